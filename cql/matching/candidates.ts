// Finds the views that match a query, and compiles it as a SELECT on each.
import type { ColumnSchema, Schema, TableSchema } from "../../data/schema/schema.ts"
import { lookupIn, upstreamOf } from "../../data/views/stages.ts"
import { isImmediate } from "../../data/views/view-maintenance.ts"
import { RequestError, orRefusal } from "../errors.ts"
import type { SelectStatement } from "../language/ast-dml.ts"
import type { SqlSelect } from "../language/parse-sql-select.ts"
import { WorkExhausted } from "../language/work-budget.ts"
import type { Prepared, StandIn } from "../plan.ts"
import { stalenessWarnings } from "../rewrite/currency.ts"
import type { SelectPlan } from "../select/run/select-plan.ts"
import type { CompileContext } from "../terms/term.ts"
import type { Select } from "../views/query/query.ts"
import { match } from "./match.ts"
import { transactionNeeds } from "./named-partitions.ts"
import { queryNeeds } from "./query-needs.ts"
import { hasEqualForms, queryOfView, resolvedQuery, rewritingViews } from "./resolved-queries.ts"
import { mayFailApart } from "./surplus.ts"

export interface ParsedQuery extends SqlSelect {
  readonly sources: readonly TableSchema[]
}

export type CompileOnView = (statement: SelectStatement, tokenCount: number, standIn: StandIn) => Prepared

export interface Candidate {
  readonly view: TableSchema
  readonly statement: SelectStatement
  readonly prepared: Prepared
  readonly plan: SelectPlan
  /** See surplus.ts. */
  readonly mayFail: boolean
}

/** Returns a candidate or an error for each view that matches. `names` replace those of the query's columns. */
export function candidatesOf(
  { definition, clauses, sources, tokenCount }: ParsedQuery,
  names: readonly string[],
  context: CompileContext,
  compile: CompileOnView,
): (Candidate | RequestError)[] {
  const { schema } = context
  let resolved: Select | RequestError | undefined
  const candidateOf = (view: TableSchema): Candidate | null => {
    const { keyspace, name } = view
    if (!follows(view, sources, schema)) return null
    const query = (resolved ??= orRefusal(() => resolvedQuery(definition, view, schema)))
    const ofView = queryOfView(view, schema)
    if (query instanceof RequestError || ofView instanceof RequestError) return null
    const columns = query.columns.map((each, at) => ({ ...each, name: names[at] ?? each.name }))
    const remainder = match({ ...query, columns }, ofView)
    if (remainder === null) return null
    const statement = { ...clauses, ...remainder, table: { keyspace, name } }
    const onView = compile(statement, tokenCount, {
      warnings: stalenessWarnings(view, schema),
      needs: transactionNeeds(query, sources, schema),
    })
    const prepared = { ...onView, needs: { ...onView.needs, ...queryNeeds(query, sources, schema) } }
    return {
      view,
      statement,
      prepared,
      plan: prepared.plan as SelectPlan,
      mayFail: mayFailApart(query, ofView, view),
    }
  }
  const found: (Candidate | RequestError)[] = []
  try {
    for (const view of rewritingViews(schema)) {
      const candidate = orRefusal(() => candidateOf(view))
      if (candidate !== null) found.push(candidate)
    }
  } catch (error) {
    // The work for later views must not fail a query that an earlier one answers.
    if (!(error instanceof WorkExhausted) || found.length === 0) throw error
  }
  return found
}

export function isUsable({ plan, prepared }: Candidate, markerCount: number): boolean {
  // A marker in a column of a subquery gets no type if that column is unused.
  if (Object.keys(prepared.bindVariables).length < markerCount) return false
  const { table, where } = plan.definition
  // A lookup by bytes would miss the rows that have 1.50 for 1.5.
  const isByBytes = (column: ColumnSchema): boolean =>
    hasEqualForms(column) && table.view?.equalForms?.joined.includes(column.id) !== true
  return !(where.keys !== null && table.semantics === "cql" && table.partitionKey.some(isByBytes))
}

/** CQL clients omit ALLOW FILTERING to rule filtering out, and filtering a view costs as much as filtering its table. */
export function needsFiltering({ plan, statement }: Candidate): boolean {
  const { where, filtersImplicitly, groupFilter } = plan.definition
  const scansGroups =
    groupFilter !== null && where.keys === null && statement.where.length > 0 && !statement.allowFiltering
  return filtersImplicitly || scansGroups
}

/** A view on a refreshed view may be updated from that view's table, and then has rows that its source does not show. */
function follows(view: TableSchema, sources: readonly TableSchema[], schema: Schema): boolean {
  if (sources.some(({ keyspace }) => keyspace !== view.keyspace)) return false
  const followed = upstreamOf(view.descriptor, lookupIn(schema)).map(({ id }) => id)
  return sources.every((source) => isImmediate(source) || followed.includes(source.id))
}
