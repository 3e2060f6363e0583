// The chain of a view: the stored views and result tables through which a write reaches it (docs/internals/stages.md).
import type { Schema, TableId, TableSchema } from "../../data/schema/schema.ts"
import { inputIdsOf } from "../../data/views/derived-apart.ts"

/** Returns the chain of a view or result table, which comes last. Each element follows those that it depends on. */
export function chainOf(schema: Schema, last: TableSchema): TableSchema[] {
  const chain = new Map<TableId, TableSchema>()
  const visit = (table: TableSchema | null): void => {
    if (table === null || chain.has(table.id) || (table.view === null && table.descriptor.stage === undefined)) return
    for (const id of inputIdsOf(table.descriptor)) visit(schema.tableById(id))
    chain.set(table.id, table)
  }
  visit(last)
  return [...chain.values()].filter((table) => table.view !== null || isResult(table))
}

/** Groups a chain by the number of stages up to and including each table. */
export function layersOf(chain: readonly TableSchema[]): TableSchema[][] {
  const depths = new Map<TableId, number>()
  const layers: TableSchema[][] = [[]]
  for (const table of chain) {
    const before = inputIdsOf(table.descriptor).reduce((most, id) => Math.max(most, depths.get(id) ?? 0), 0)
    const depth = before + Number(isResult(table))
    depths.set(table.id, depth)
    layers[depth] = [...(layers[depth] ?? []), table]
  }
  return layers
}

/** Whether a stage maintains the table. The results within a view with totals have none. */
export function isResult({ descriptor }: TableSchema): boolean {
  return descriptor.stage !== undefined && descriptor.unstored === undefined
}
