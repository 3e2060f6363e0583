// Stacks the row sources (row-source.ts) that derive a view's rows from stored tables.
import { DistinctCounts } from "./distinct-counts.ts"
import { JoinedRows } from "./join-read.ts"
import { RankedRows } from "./ranked-rows.ts"
import { rankingPlan } from "./ranking-plan.ts"
import { type RowSource, STORED_ROWS } from "./row-source.ts"
import type { SelectDefinition } from "./select-definition.ts"
import { UnionBranch } from "./union-branch.ts"
import { UnionRows } from "./union-rows.ts"

/** Returns a function that creates the source for one page, or null if the SELECT reads stored rows. */
export function sourceOf(definition: SelectDefinition): (() => RowSource) | null {
  if (definition.distinctParts.length > 0) return () => new DistinctCounts(definition.distinctParts, definition.sizes)
  const { join, sizes } = definition
  const ranking = rankingPlan(definition)
  const branches = definition.branches?.map((table) => new UnionBranch(table, definition))
  const inputs = branches === undefined ? STORED_ROWS : new UnionRows(branches, sizes)
  if (branches === undefined && join === null && ranking === null) return null
  return () => {
    const rows = join === null ? inputs : new JoinedRows(join, STORED_ROWS, STORED_ROWS, sizes)
    return ranking === null ? rows : new RankedRows(ranking, rows)
  }
}
