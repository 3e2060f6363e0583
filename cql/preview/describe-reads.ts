// Describes the reads of a computed query, for EXPLAIN and for the errors about its limits.
import { shownTable } from "../../data/schema/shown-table.ts"
import { quoteIdentifier } from "../../data/types/type-name.ts"
import { explainRow, qualifiedName } from "../explain/explain-rows.ts"
import type { ExplainRow, ReadPlan } from "../plan.ts"
import { isUnselected } from "../roles/definer-reads.ts"
import type { CompiledPreview } from "./compile-preview.ts"
import { type Access, type InputRead, isKeyed } from "./input-reads.ts"

export function explainReads({ reads }: CompiledPreview, warningOf: (read: ReadPlan) => string | null): ExplainRow[] {
  const rows = reads.map(({ input, accesses }) => {
    const access = accesses[0] as Access
    const parts = [
      ...access.bounds.map(({ column, operator }) => `${quoteIdentifier(column)} ${operator} ?`),
      ...access.joins.map(
        ({ read, columns }) => `${listOf(columns)} from ${qualifiedName((reads[read] as InputRead).input.source)}`,
      ),
    ]
    const restrictions = parts.length === 0 ? "" : ` with ${parts.join(", ")}`
    const limit = access.limit === null ? "" : ", until it has enough rows for LIMIT"
    return explainRow(
      "step",
      input.source,
      `${isKeyed(access) ? "Reads by key" : "Scans all partitions"}${restrictions}${limit}`,
    )
  })
  const warnings = reads.flatMap(({ input, accesses }) => {
    const warning = warningOf((accesses[0] as Access).plan)
    return warning === null ? [] : explainRow("advice", input.source, warning)
  })
  return [...rows, ...warnings, explainRow("step", null, "Computes the query on the coordinator")]
}

/** Says how the query can need less memory and time. */
export function limitAdvice({ reads }: CompiledPreview): string {
  const scans = reads.filter(({ accesses }) => !accesses.some(isKeyed))
  const cures = (scans.length > 0 ? scans : reads).flatMap(({ input: { source, partitionKey, clustering } }) => {
    const [verb, columns, how] =
      scans.length > 0 ? ["restrict", partitionKey, " with = or IN"] : ["narrow", clustering.slice(0, 1), ""]
    if (columns.length === 0) return []
    const missing = columns.filter((name) => isUnselected(name, shownTable(source)))
    return missing.length === 0
      ? `${verb} ${listOf(columns)} of ${qualifiedName(source)}${how}, or `
      : `add ${listOf(missing)} to the select list of ${qualifiedName(source)} and ${verb} ${listOf(columns)}${how}, or `
  })
  return `${[...new Set(cures)].join("")}store its result with CREATE MATERIALIZED VIEW ... AS this query, without the conditions that vary`
}

function listOf(columns: readonly string[]): string {
  return columns.map(quoteIdentifier).join(" and ")
}
