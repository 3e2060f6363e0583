// Lookup tables that are computed once from a view's descriptor, for deriving and merging its entries (stored rows).
//
// An entry's context is a copy of the base cells that determine its key and filter. Its witness is a cell which states
// that the base row matched the key; an entry without one is a retraction. Virtual cells are unselected base cells,
// stored without their values to keep the row alive. See view-entry.ts and docs/reference/glossary.md.
import { Buffer, assert } from "../../runtime/pure.ts"
import type {
  ColumnDescriptor,
  ColumnId,
  ComputedColumn,
  TableDescriptor,
  TableId,
  TableSchema,
  ViewDescriptor,
  ViewFilter,
  ViewUnnest,
} from "../schema/schema.ts"
import { SATISFIES } from "../schema/comparison.ts"
import type { CqlType } from "../types/cql-type.ts"
import { compareValues } from "../types/type-operations.ts"
import { ValueParts } from "../types/value-parts.ts"
import { viewParts } from "../views/view-parts.ts"

/** The first id for computed columns. It is above the 16-bit ids of stored columns. */
export const FIRST_COMPUTED_ID = 0x10000
/**
 * The pseudo-column that identifies an element in a view with UNNEST or hop: a set's element, a map's key, the timeuuid of
 * a list's cell, the position in a frozen list (an int, from 1), or the start of a window.
 */
export const ELEMENT_PATH = 0xfffe
/** The pseudo-column that holds a list's element or a map's value. */
export const ELEMENT_VALUE = 0xffff

export interface UnnestShape extends ViewUnnest {
  /** The index in the view's key that holds the exact bytes of the path. */
  readonly pathIndex: number
  /** The base column whose cell gives elements their timestamp and TTL, or -1 if they come from the primary key. */
  readonly cellColumn: ColumnId
}

/** A condition of the WHERE clause that the view's key does not already imply. */
export interface FilterShape {
  readonly baseColumn: ColumnId
  /**
   * The column's index in the view's key, or -1 if it is not in the key. Then `contextColumn` holds its value, unless
   * it is computed.
   */
  readonly keyIndex: number
  readonly contextColumn: ColumnId
  /** True for a computed column or an element. Entries need not store its value, and readers rely on the witness. */
  readonly isDerived: boolean
  accepts(value: Uint8Array): boolean
}

/** A new key column (K+ in docs/internals/views.md): a regular base column in the view's primary key. */
export interface NewKeyShape {
  readonly baseColumn: ColumnId
  /** The column's index in the view's key, or -1 if the key holds only a value computed from it. */
  readonly keyIndex: number
  readonly contextColumn: ColumnId
}

/**
 * Maps a base column to the view column that its cells are copied to. If `isVirtual` is set, they are copied without
 * values.
 */
export interface Projection {
  readonly base: ColumnId
  readonly view: ColumnId
  readonly isVirtual: boolean
}

/** Describes the entries at keys that hold a null (null-entry.ts). */
export interface NullsShape {
  /** The new key columns that may be null, and then `absent`. */
  readonly inputs: ReadonlySet<ColumnId>
  /** The columns that must be null. They act like a part of the key of which only the null is stored. */
  readonly absent: readonly ColumnId[]
  /** The parts of the key that are computed from them: tuples (wrapped-values.ts), with a bit for each input used. */
  readonly wrappers: readonly { readonly keyIndex: number; readonly fields: number; readonly inputBits: number }[]
  /** Replaces the view's `virtualOf`, because without a key cell any other can keep the row alive. */
  readonly virtualOf: ReadonlyMap<ColumnId, ColumnId>
  readonly interval: ColumnId
}

export interface ViewShape {
  /** The base column for each key column of the view, in key order. */
  readonly keyColumns: readonly ColumnId[]
  /** The number of `keyColumns` that form the view's partition key. */
  readonly partitionColumns: number
  /** The bytes that each clustering column counts towards the clustering size limit, in addition to its value. */
  readonly clusteringOverheadBytes: number
  readonly newKeys: readonly NewKeyShape[]
  readonly filters: readonly FilterShape[]
  /**
   * The view columns (selected or virtual) that need a live element, because of IS NOT NULL on a non-frozen column.
   * Elements merge individually and cannot be part of the context, so only readers apply these conditions.
   */
  readonly nonEmpty: readonly ColumnId[]
  /** The computed columns among `keyColumns` and the filter columns, by id. */
  readonly computed: ReadonlyMap<ColumnId, ComputedColumn>
  /** These three maps take a base column id to a view column id. */
  readonly contextOf: ReadonlyMap<ColumnId, ColumnId>
  readonly selectedOf: ReadonlyMap<ColumnId, ColumnId>
  readonly virtualOf: ReadonlyMap<ColumnId, ColumnId>
  /** The view columns that hold the context, in ascending order. */
  readonly contextColumns: readonly ColumnId[]
  /** View columns that readers see. */
  readonly selectedColumns: ReadonlySet<ColumnId>
  readonly witness: ColumnId
  readonly unnest: UnnestShape | null
  readonly nulls: NullsShape | null
  readonly nullsEmptyValues?: true
  /**
   * The projections for a full entry and for a retraction, which has only the context. Both are sorted by view column.
   */
  readonly projections: readonly Projection[]
  readonly contextProjections: readonly Projection[]
}

const shapes = new WeakMap<TableSchema, ViewShape>()

/** Returns the view's shape, which is cached. REQUIRES: `view` is a view. */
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
  // A base column may appear in the key twice. Reversing the list makes its first position win.
  const keyIndexOf = new Map(descriptor.keyColumns.map((id, index) => [id, index] as const).toReversed())
  const computed = new Map(descriptor.computed?.map((column) => [column.id, column]))
  const selectedOf = columnMap(descriptor.selected)
  const nulls = nullsShape(view, descriptor)
  const virtual = descriptor.virtual.filter(
    ({ base }) => nulls === null || descriptor.filters.some(({ column }) => column === base),
  )
  const virtualOf = columnMap(virtual)
  const derived = new Map([...computed.values(), ...(descriptor.unnest?.columns ?? [])].map((each) => [each.id, each]))
  const elementsOf = ({ column }: ViewFilter): ColumnId | undefined =>
    contextOf.has(column) || derived.has(column) ? undefined : (selectedOf.get(column) ?? virtualOf.get(column))
  return {
    contextProjections,
    projections: [
      ...contextProjections,
      ...projectionsOf(descriptor.selected, false),
      ...projectionsOf(virtual, true),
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
      .map((filter) =>
        filterShape(view, filter, keyIndexOf.get(filter.column) ?? -1, contextOf, derived.get(filter.column)),
      ),
    nonEmpty: descriptor.filters.flatMap((filter) => elementsOf(filter) ?? []),
    computed,
    contextOf,
    selectedOf,
    virtualOf,
    contextColumns: descriptor.context.map((column) => column.view).toSorted((a, b) => a - b),
    selectedColumns: new Set(descriptor.selected.map((column) => column.view)),
    witness: descriptor.witness,
    unnest: unnestShape(descriptor),
    nulls,
    ...(descriptor.nullsEmptyValues && { nullsEmptyValues: true }),
  }
}

export function hasNullEntries(view: ViewDescriptor | null): boolean {
  return (view?.nullableKeyColumns ?? view?.absentColumns) !== undefined
}

function nullsShape(view: TableSchema, descriptor: ViewDescriptor): NullsShape | null {
  if (!hasNullEntries(descriptor)) return null
  const { nullableKeyColumns = [], absentColumns: absent = [], keyColumns, computed, virtual, unnest } = descriptor
  const inputs = new Set([...nullableKeyColumns, ...absent])
  assert(unnest === undefined, "the elements of a row have no null entries")
  const wrappers = keyColumns.flatMap((id, keyIndex) => {
    const column = computed?.find((each) => each.id === id)
    if (column?.sources.some((source) => inputs.has(source)) !== true) return []
    assert(column.type.kind === "tuple", "a key holds a null only in a wrapper")
    const inputBits = nullableKeyColumns.reduce(
      (bits, input, bit) => bits | (Number(column.sources.includes(input)) << bit),
      0,
    )
    return { keyIndex, fields: column.type.elements.length, inputBits }
  })
  const interval = view.hidden.find(({ hidden }) => hidden === "interval")?.id ?? -1
  return { inputs, absent, wrappers, virtualOf: columnMap(virtual), interval }
}

/** Whether this column of an entry holds copies of base cells. */
export function isData({ witness, nulls }: ViewShape, column: ColumnId): boolean {
  return column !== witness && column !== nulls?.interval
}

function unnestShape({ unnest, keyColumns, newKeyColumns, computed }: ViewDescriptor): UnnestShape | null {
  if (unnest === undefined) return null
  const pathIndex = keyColumns.lastIndexOf(ELEMENT_PATH)
  assert(pathIndex >= 0, "the key identifies the element")
  assert(
    newKeyColumns.every((id) => id < ELEMENT_PATH),
    "pseudo-columns are not in the context",
  )
  const sources = computed?.find(({ id }) => id === unnest.source)?.sources ?? [unnest.source]
  return { ...unnest, pathIndex, cellColumn: sources.find((id) => newKeyColumns.includes(id)) ?? -1 }
}

/** Returns the hidden column that computes a view's read condition (cql/select/run/read-condition.ts), or null. */
export function conditionColumn({ view, columns }: TableDescriptor): ColumnDescriptor | null {
  if (view === null) return null
  return (view.join?.columns ?? columns).find(({ hidden }) => hidden === "condition") ?? null
}

/** Returns the ids of the base tables of the view and its parts. */
export function baseTablesOf(view: ViewDescriptor): TableId[] {
  return [...new Set([view.baseTable, ...viewParts(view).map(({ base }) => base)])]
}

/**
 * Returns the id of the base column or computed key column that a view column holds, or null for any other column,
 * including the witness and virtual columns. The id of a view's key column equals its index in the key.
 */
export function baseColumnOf(descriptor: ViewDescriptor, id: ColumnId): ColumnId | null {
  let held = heldColumns.get(descriptor)
  if (held === undefined) {
    held = new Map([...descriptor.context, ...descriptor.selected].map(({ base, view }) => [view, base]))
    heldColumns.set(descriptor, held)
  }
  return descriptor.keyColumns[id] ?? held.get(id) ?? null
}

/** Returns the base column that a computed column only wraps (wrapped-values.ts), or null. */
export function wrappedColumnOf({ text, sources }: ComputedColumn): ColumnId | null {
  return /^"key\$nulls_(first|last)"\(s0\)$/.test(text) ? (sources[0] as ColumnId) : null
}

/** Returns `keyColumns`, with each wrapped base column in place of its wrapper. */
export function unwrappedKeyColumns({ keyColumns, computed }: ViewDescriptor): ColumnId[] {
  const held = new Map(computed?.map((each) => [each.id, wrappedColumnOf(each)]))
  return keyColumns.map((id) => held.get(id) ?? id)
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
  contextOf: ViewShape["contextOf"],
  derived: { readonly type: CqlType } | undefined,
): FilterShape {
  const contextColumn = contextOf.get(filter.column) ?? -1
  const inKey = view.partitionKey[keyIndex] ?? view.clustering[keyIndex - view.partitionKey.length]
  const holder = derived ?? (keyIndex >= 0 ? inKey : view.columnById[contextColumn])
  assert(holder !== undefined && holder !== null, "every filter column is in the key or in the context")
  const operand = Buffer.from(filter.value, "base64")
  return {
    baseColumn: filter.column,
    keyIndex,
    contextColumn,
    isDerived: derived !== undefined,
    accepts: condition(filter.operator, holder.type, operand),
  }
}

function condition(operator: ViewFilter["operator"], type: CqlType, operand: Buffer): (value: Uint8Array) => boolean {
  if (operator === "IS NOT NULL") return () => true
  if (operator === "IN") {
    const values = new ValueParts({ kind: "list", element: type, frozen: true }, operand)
    return (value) => values.find("values", value) >= 0
  }
  const [compare, satisfies] = [compareValues(type), SATISFIES[operator]]
  return (value) => satisfies(compare(value, 0, value.length, operand, 0, operand.length))
}

/** The id of window_end while a view is compiled. It is the lowest id that the base table must leave unused. */
export const WINDOW_END = ELEMENT_PATH - 1
/** Likewise the id of the column that unwraps ELEMENT_VALUE. No view has both. */
export const NULLABLE_ELEMENT = WINDOW_END

export function isElement(id: ColumnId): boolean {
  return id >= WINDOW_END && id <= ELEMENT_VALUE
}
