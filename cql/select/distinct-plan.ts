// Determines the hidden views from which a SELECT gets its distinct counts (cql/views/emit/distinct.ts).
import type { Schema, TableSchema } from "../../data/schema.ts"
import { assert } from "../../runtime/pure.ts"
import { isDistinctCall } from "./distinct-calls.ts"
import { expressionCql } from "../terms/expression-tree.ts"
import type { Selection } from "./selection.ts"
import { distinctCalls, hasPartialAggregates, viewAggregates } from "./view-aggregates.ts"

export interface DistinctPart {
  readonly table: TableSchema
  /** The part's own aggregates. */
  readonly selection: Selection
  readonly isCached: boolean
  /** For each aggregate of the SELECT, its index among those of the part, or -1. */
  readonly indexes: number[]
}

/** REQUIRES: the view has groups. */
export function distinctParts(view: TableSchema, { aggregates }: Selection, schema: Schema): DistinctPart[] {
  const texts = distinctCalls(view).map(expressionCql)
  const parts = new Map<number, DistinctPart>()
  aggregates.forEach(({ node }, selected) => {
    if (!isDistinctCall(node)) return
    const count = view.view?.groups?.distinct?.[texts.indexOf(expressionCql(node))]
    assert(count !== undefined, "every distinct count has a part")
    const table = schema.tableById(view.view?.parts?.[count.part]?.table as number) as TableSchema
    const part = parts.get(count.part) ?? {
      table,
      selection: viewAggregates(table, schema),
      isCached: hasPartialAggregates(table),
      indexes: aggregates.map(() => -1),
    }
    part.indexes[selected] = count.aggregate
    parts.set(count.part, part)
  })
  return [...parts.values()]
}
