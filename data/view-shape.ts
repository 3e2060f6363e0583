// A view's descriptor in the form that deriving and merging entries work with, made once per view.
import { Buffer, assert } from "../runtime/pure.ts"
import type { ColumnId, ComputedColumn, TableId, TableSchema, ViewDescriptor, ViewFilter } from "./schema.ts"
import type { CqlType } from "./cql-type.ts"
import { compareValues } from "./types/type-operations.ts"
import { ValueParts } from "./types/value-parts.ts"

/** Above the ids of stored columns. */
export const FIRST_COMPUTED_ID = 0x10000

/** One condition of the WHERE clause beyond IS NOT NULL. */
export interface FilterShape {
  readonly baseColumn: ColumnId
  /** Index in the view's key of a column that the view's key holds; -1 otherwise: then `contextColumn` holds it, unless it is computed. */
  readonly keyIndex: number
  readonly contextColumn: ColumnId
  accepts(value: Uint8Array): boolean
}

/** A K+ column: a regular column of the base in the view's key. */
export interface NewKeyShape {
  readonly baseColumn: ColumnId
  /** -1: the key holds only what is computed from it. */
  readonly keyIndex: number
  readonly contextColumn: ColumnId
}

/** What becomes of a base column's cell: a cell of the view's column; `isVirtual`: without its value. */
export interface Projection {
  readonly base: ColumnId
  readonly view: ColumnId
  readonly isVirtual: boolean
}

export interface ViewShape {
  /** For every key column of the view, in key order, the base column it holds. */
  readonly keyColumns: readonly ColumnId[]
  /** How many of them make the view's partition key. */
  readonly partitionColumns: number
  /** What each clustering column counts towards the limit of the clustering, beside its value. */
  readonly clusteringOverheadBytes: number
  readonly newKeys: readonly NewKeyShape[]
  readonly filters: readonly FilterShape[]
  /**
   * IS NOT NULL on non-frozen columns: the view's columns, selected or virtual, that need a live element. Elements
   * merge one by one and cannot be context, so only readers apply these conditions.
   */
  readonly nonEmpty: readonly ColumnId[]
  /** Those of `keyColumns` and of the filters' columns that are computed, by id. */
  readonly computed: ReadonlyMap<ColumnId, ComputedColumn>
  /** Base column to view column. */
  readonly contextOf: ReadonlyMap<ColumnId, ColumnId>
  readonly selectedOf: ReadonlyMap<ColumnId, ColumnId>
  readonly virtualOf: ReadonlyMap<ColumnId, ColumnId>
  /** View columns that hold the context, ascending. */
  readonly contextColumns: readonly ColumnId[]
  /** View columns that readers see. */
  readonly selectedColumns: ReadonlySet<ColumnId>
  readonly witness: ColumnId
  /** All projections of an entry, and those of a mask (the context's); both by view column. */
  readonly projections: readonly Projection[]
  readonly contextProjections: readonly Projection[]
}

const shapes = new WeakMap<TableSchema, ViewShape>()

/** REQUIRES: `view` is a view. */
export function viewShape(view: TableSchema): ViewShape {
  let shape = shapes.get(view)
  if (shape === undefined) {
    shape = buildShape(view)
    shapes.set(view, shape)
  }
  return shape
}

function buildShape(view: TableSchema): ViewShape {
  const descriptor = view.view
  assert(descriptor !== null, `${view.keyspace}.${view.name} is a view`)
  const contextOf = columnMap(descriptor.context)
  const contextProjections = projectionsOf(descriptor.context, false)
  // A base column may be in the key twice; its first place counts.
  const keyIndexOf = new Map(descriptor.keyColumns.map((id, index) => [id, index] as const).toReversed())
  const computed = new Map(descriptor.computed?.map((column) => [column.id, column]))
  const selectedOf = columnMap(descriptor.selected)
  const virtualOf = columnMap(descriptor.virtual)
  const elementsOf = ({ column }: ViewFilter): ColumnId | undefined =>
    contextOf.has(column) ? undefined : (selectedOf.get(column) ?? virtualOf.get(column))
  return {
    contextProjections,
    projections: [
      ...contextProjections,
      ...projectionsOf(descriptor.selected, false),
      ...projectionsOf(descriptor.virtual, true),
    ].toSorted(byViewColumn),
    keyColumns: descriptor.keyColumns,
    partitionColumns: view.partitionKey.length,
    clusteringOverheadBytes: descriptor.longKeys === true ? 0 : 4,
    newKeys: descriptor.newKeyColumns.map((baseColumn) => {
      const contextColumn = contextOf.get(baseColumn)
      assert(contextColumn !== undefined, "every new key column is in the context")
      return { baseColumn, keyIndex: keyIndexOf.get(baseColumn) ?? -1, contextColumn }
    }),
    filters: descriptor.filters
      .filter((filter) => elementsOf(filter) === undefined)
      .map((filter) => filterShape(view, filter, keyIndexOf.get(filter.column) ?? -1, { contextOf, computed })),
    nonEmpty: descriptor.filters.flatMap((filter) => elementsOf(filter) ?? []),
    computed,
    contextOf,
    selectedOf,
    virtualOf,
    contextColumns: descriptor.context.map((column) => column.view).toSorted((a, b) => a - b),
    selectedColumns: new Set(descriptor.selected.map((column) => column.view)),
    witness: descriptor.witness,
  }
}

/** The base table, and the other table of a join. */
export function baseTablesOf({ baseTable, join }: ViewDescriptor): TableId[] {
  return [...new Set([baseTable, join?.rightTable ?? baseTable])]
}

/** What a column of the view holds: a column of the base, or a computed key. Null: neither. Ids of key columns are their indexes. */
export function baseColumnOf(descriptor: ViewDescriptor, id: ColumnId): ColumnId | null {
  let held = heldColumns.get(descriptor)
  if (held === undefined) {
    held = new Map([...descriptor.context, ...descriptor.selected].map(({ base, view }) => [view, base]))
    heldColumns.set(descriptor, held)
  }
  return descriptor.keyColumns[id] ?? held.get(id) ?? null
}

const heldColumns = new WeakMap<ViewDescriptor, ReadonlyMap<ColumnId, ColumnId>>()

function projectionsOf(
  pairs: readonly { readonly base: ColumnId; readonly view: ColumnId }[],
  isVirtual: boolean,
): Projection[] {
  return pairs.map(({ base, view }) => ({ base, view, isVirtual })).toSorted(byViewColumn)
}

function byViewColumn(a: Projection, b: Projection): number {
  return a.view - b.view
}

function columnMap(
  pairs: readonly { readonly base: ColumnId; readonly view: ColumnId }[],
): ReadonlyMap<ColumnId, ColumnId> {
  return new Map(pairs.map(({ base, view }) => [base, view]))
}

function filterShape(
  view: TableSchema,
  filter: ViewFilter,
  keyIndex: number,
  { contextOf, computed }: Pick<ViewShape, "contextOf" | "computed">,
): FilterShape {
  const contextColumn = contextOf.get(filter.column) ?? -1
  const inKey = view.partitionKey[keyIndex] ?? view.clustering[keyIndex - view.partitionKey.length]
  const holder = computed.get(filter.column) ?? (keyIndex >= 0 ? inKey : view.columnById[contextColumn])
  assert(holder !== undefined && holder !== null, "every filter column is in the key or in the context")
  const operand = Buffer.from(filter.value, "base64")
  return {
    baseColumn: filter.column,
    keyIndex,
    contextColumn,
    accepts: condition(filter.operator, holder.type, operand),
  }
}

function condition(operator: ViewFilter["operator"], type: CqlType, operand: Buffer): (value: Uint8Array) => boolean {
  const compare = compareValues(type)
  const order = (value: Uint8Array): number => compare(value, 0, value.length, operand, 0, operand.length)
  switch (operator) {
    case "IS NOT NULL":
      return () => true
    case "IN": {
      const values = new ValueParts({ kind: "list", element: type, frozen: true }, operand)
      return (value) => values.find("values", value) >= 0
    }
    case "=":
      return (value) => order(value) === 0
    case "<":
      return (value) => order(value) < 0
    case "<=":
      return (value) => order(value) <= 0
    case ">":
      return (value) => order(value) > 0
    case ">=":
      return (value) => order(value) >= 0
  }
}
