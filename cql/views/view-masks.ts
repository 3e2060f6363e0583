// Masks of the columns of views follow those of their tables. What is computed from a masked column is masked by
// mask_null: it may be of another type, and would give the value away.
import type { ColumnDescriptor, ColumnId, MaskDescriptor, TableDescriptor, ViewDescriptor } from "../../data/schema.ts"
import { baseColumnOf } from "../../data/view-shape.ts"

const MASK_NULL: MaskDescriptor = { keyspace: "system", name: "mask_null", argumentTypes: [], arguments: [] }

type MaskOf = (id: ColumnId) => MaskDescriptor | undefined

/** The view with the masks that `base` has now. */
export function withMasksOf(base: TableDescriptor, table: TableDescriptor): TableDescriptor {
  const view = table.view as ViewDescriptor
  const ofBase = masksIn(base)
  const columns = masked(table.columns, (id) => {
    const held = baseColumnOf(view, id) as ColumnId
    const computed = view.computed?.find((each) => each.id === held)
    return computed === undefined ? ofBase(held) : maskOfComputed(computed.sources, ofBase)
  })
  return { ...table, columns }
}

function masksIn({ columns }: TableDescriptor): MaskOf {
  return (id) => columns.find((column) => column.id === id)?.mask
}

function maskOfComputed(sources: readonly ColumnId[], maskOf: MaskOf): MaskDescriptor | undefined {
  return sources.some((id) => maskOf(id) !== undefined) ? MASK_NULL : undefined
}

/** `maskOf`: of the columns that are stored. */
function masked(columns: readonly ColumnDescriptor[], maskOf: MaskOf): ColumnDescriptor[] {
  return columns.map(({ mask: _, ...column }) => {
    if (column.hidden !== null) return column
    const mask = column.computed === undefined ? maskOf(column.id) : maskOfComputed(column.computed.sources, maskOf)
    return mask === undefined ? column : { ...column, mask }
  })
}
