// Null entries: the entries at a view key that holds a null, and all entries of a view with `absentColumns`
// (docs/internals/views.md, 3.7).
//
// Other entries are ordered by the cells of their key. A null has no such cell, or loses it in a purge. So a null entry
// holds one replica's whole version of the row, also as a retraction, and a merge keeps the greatest version
// (`compareNullEntries`). Versions are never combined, so the base replica can state when its version is at the key.
//
// That interval is in a hidden cell, which also marks the entry as a null entry. Its timestamp has no meaning. Big-endian:
//   u8        a bit for each of `nullableKeyColumns`, set if this key needs a value of that column
//   [u32 u32] the first second, and the second at which it ends or 0 for never
// The seconds are absent in a retraction, and if the row is always at the key.
import { Buffer } from "../../runtime/pure.ts"
import { asBuffer } from "../support/bytes.ts"
import { insertCell, projectCells, projectComplexDeletions, witnessCell } from "./entry-cells.ts"
import { normalizeViewKey, writtenClustering } from "../schema/key-forms.ts"
import type { KeyedRow } from "../store/local-store.ts"
import { isLiveCell, mergeRows } from "../rows/reconcile.ts"
import { encodeClustering, rowBytes } from "../rows/row-format.ts"
import { compareVersions } from "../rows/row-order.ts"
import { CELL_KIND, type Cell, type Marker, type Row } from "../rows/row.ts"
import type { ColumnId, TableSchema } from "../schema/schema.ts"
import { unpackTuple } from "../types/tuples.ts"
import { equalKeys, keyOf, matchesFilters } from "./view-key.ts"
import { type NullsShape, type ViewShape, isData, viewShape } from "./view-shape.ts"
import { type CellValue, baseKeyValues, columnValue, findCell } from "./view-values.ts"

export interface Interval {
  readonly fromSeconds: number
  readonly untilSeconds: number
}

/** A null key at which a row is during an interval. */
interface Stay extends Interval {
  readonly key: readonly Buffer[]
  /** The key before it was normalized (key-forms.ts). */
  readonly written: readonly Buffer[]
}

export const ALWAYS: Interval = { fromSeconds: 0, untilSeconds: Infinity }
const LASTING_MARKER: Marker = { timestampHigh: 0, timestampLow: 0, ttlSeconds: 0, expiresAt: 0 }

export function isNullKey({ nulls }: ViewShape, key: readonly Buffer[]): boolean {
  return nulls !== null && (nulls.absent.length > 0 || nulls.wrappers.some((wrapper) => holdsNull(key, wrapper)))
}

/** Returns the null keys at which this version of a row is at any time. */
export function nullKeysOf(base: TableSchema, view: TableSchema, row: KeyedRow): (readonly Buffer[])[] {
  return staysOf(base, view, row).map(({ key }) => key)
}

/**
 * Returns the null keys at which another replica has the row after this write, if it has missed earlier ones. Its version
 * would outrank the retractions that those sent. Cells with one timestamp are taken to be missed together.
 */
export function staleNullKeys(
  base: TableSchema,
  view: TableSchema,
  { row: write }: KeyedRow,
  merged: KeyedRow,
): (readonly Buffer[])[] {
  const { contextOf, nulls } = viewShape(view)
  if (nulls === null || (write.marker === null && write.cells.length + write.complexDeletions.length === 0)) return []
  const context = merged.row.cells.filter(({ column, value }) => contextOf.has(column) && value !== null)
  // A cell of the write that loses here may lose to a tombstone there.
  const earlier = context.filter((cell) => timestampOf(cell) !== timestampOf(findCell(write, cell.column)))
  let contexts = [context]
  for (const missed of Map.groupBy(earlier, timestampOf).values())
    if (missed.some(({ column }) => nulls.inputs.has(column)))
      contexts = contexts.flatMap((cells) => [cells, cells.filter((cell) => !missed.includes(cell))])
  return contexts
    .flatMap((cells) =>
      staysOf(base, view, { ...merged, row: { ...merged.row, deletion: null, marker: LASTING_MARKER, cells } }),
    )
    .filter(({ fromSeconds }) => fromSeconds === 0)
    .map(({ key }) => key)
}

function timestampOf(cell: Cell | null): string {
  return `${cell?.timestampHigh} ${cell?.timestampLow}`
}

/** Like `projectEntry`. REQUIRES: `viewKey` is a null key. */
export function projectNullEntry(
  base: TableSchema,
  view: TableSchema,
  keyed: KeyedRow,
  viewKey: readonly Buffer[],
): Row {
  const shape = viewShape(view)
  const columns = { ...shape, virtualOf: (shape.nulls as NullsShape).virtualOf }
  const [row, key] = [mergeRows([keyed.row], null) ?? keyed.row, normalizeViewKey(view, viewKey)]
  const stay = staysOf(base, view, keyed).find((each) => equalKeys(each.key, key)) ?? null
  const data: Row = {
    ...row,
    clustering:
      stay === null ? encodeClustering(key.slice(shape.partitionColumns)) : writtenClustering(view, stay.written),
    complexDeletions: projectComplexDeletions(columns, row.complexDeletions),
    cells: projectCells(columns, row, true),
  }
  const { wrappers } = shape.nulls as NullsShape
  return nullEntry(
    shape,
    data,
    stay,
    wrappers.reduce((bits, each) => (holdsNull(key, each) ? bits : bits | each.inputBits), 0),
  )
}

/** Returns the null entry with other data and another interval. */
export function withData(shape: ViewShape, entry: Row, data: Row, interval: Interval): Row {
  return nullEntry(shape, data, interval, neededBitsOf(shape, entry))
}

/** Without an interval, the entry is a retraction. */
function nullEntry(shape: ViewShape, data: Row, interval: Interval | null, neededBits: number): Row {
  const cells = [...data.cells]
  const witness = witnessCell(shape, cells, data.marker ?? data.deletion)
  if (interval !== null) insertCell(cells, witness)
  insertCell(cells, {
    ...witness,
    column: (shape.nulls as NullsShape).interval,
    value: encodeInterval(interval ?? ALWAYS, neededBits),
  })
  return { ...data, cells }
}

/** Returns what a null entry has copied from its row. */
export function dataOf(shape: ViewShape, entry: Row): Row {
  return { ...entry, cells: entry.cells.filter(({ column }) => isData(shape, column)) }
}

/** Returns null for any entry other than a null entry. */
export function intervalOf({ nulls }: ViewShape, entry: Row): Interval | null {
  const value = nulls === null ? null : (findCell(entry, nulls.interval)?.value ?? null)
  if (value === null) return null
  if (value.length === 1) return ALWAYS
  return { fromSeconds: asBuffer(value).readUInt32BE(1), untilSeconds: asBuffer(value).readUInt32BE(5) || Infinity }
}

/**
 * Compares the context cells that the key and the filters need, as for other entries, and then the whole versions
 * (row-order.ts). Entries with the same data differ at most in the past, or in the spelling of their key.
 */
export function compareNullEntries(shape: ViewShape, a: Row, b: Row): number {
  const neededBits = neededBitsOf(shape, a) | neededBitsOf(shape, b)
  const optional = [...(shape.nulls as NullsShape).inputs].filter((_, bit) => (neededBits & (1 << bit)) === 0)
  for (const [base, column] of shape.contextOf) {
    const order = optional.includes(base) ? 0 : compareVersions(stateOf(a, column), stateOf(b, column))
    if (order !== 0) return order
  }
  return compareVersions(dataOf(shape, a), dataOf(shape, b)) || Buffer.compare(rowBytes(a), rowBytes(b))
}

/** Returns a row with only the column's cell, or else the deletion that may have removed it. */
function stateOf(entry: Row, column: ColumnId): Row {
  const cells = entry.cells.filter((cell) => cell.column === column)
  return { ...entry, marker: null, complexDeletions: [], deletion: cells.length === 0 ? entry.deletion : null, cells }
}

function neededBitsOf({ nulls }: ViewShape, entry: Row): number {
  return findCell(entry, (nulls as NullsShape).interval)?.value?.[0] ?? 0
}

/** The key form of a tuple omits its trailing nulls. */
function holdsNull(key: readonly Buffer[], { keyIndex, fields }: NullsShape["wrappers"][number]): boolean {
  const values = unpackTuple(key[keyIndex] as Buffer)
  return values.length < fields || values.includes(null)
}

function encodeInterval({ fromSeconds, untilSeconds }: Interval, neededBits: number): Buffer {
  if (fromSeconds === 0 && untilSeconds === Infinity) return Buffer.alloc(1, neededBits)
  const value = Buffer.alloc(9, neededBits)
  value.writeUInt32BE(fromSeconds, 1)
  value.writeUInt32BE(untilSeconds === Infinity ? 0 : untilSeconds, 5)
  return value
}

/** Follows the row while its context expires. A part of the key that has become null stays null, so no key recurs. */
function staysOf(base: TableSchema, view: TableSchema, keyed: KeyedRow): Stay[] {
  const shape = viewShape(view)
  const row = shape.nulls === null || keyed.row.isStatic ? null : mergeRows([keyed.row], null)
  if (row === null) return []
  const primaryKey = baseKeyValues(base, keyed)
  const context = row.cells.filter(({ column }) => shape.contextOf.has(column))
  const ofMarker = row.marker === null ? 0 : row.marker.expiresAt || Infinity
  const deathSeconds = row.cells.reduce((last, cell) => Math.max(last, endOf(cell)), ofMarker)
  const stays: Stay[] = []
  for (let fromSeconds = 0; fromSeconds < deathSeconds;) {
    const live = context.filter((cell) => isLiveCell(cell, fromSeconds))
    const untilSeconds = live.reduce((first, cell) => Math.min(first, endOf(cell)), deathSeconds)
    const valueOf: CellValue = (id) => {
      const value = live.find(({ column }) => column === id)?.value ?? null
      return value === null ? null : asBuffer(value)
    }
    if (!matchesFilters(base, shape, primaryKey, valueOf)) break
    const isExcluded = (shape.nulls as NullsShape).absent.some(
      (id) => columnValue(base, shape, primaryKey, id, valueOf) !== null,
    )
    const written = isExcluded ? null : keyOf(base, shape, primaryKey, valueOf)
    const key = written === null ? null : normalizeViewKey(view, written)
    if (written !== null && key !== null && isNullKey(shape, key)) {
      const continued = equalKeys(stays.at(-1)?.key ?? [], key) ? stays.pop() : undefined
      stays.push({ key, written, fromSeconds: continued?.fromSeconds ?? fromSeconds, untilSeconds })
    }
    fromSeconds = untilSeconds
  }
  return stays
}

function endOf({ kind, expiresAt }: Cell): number {
  return kind === CELL_KIND.plain ? Infinity : kind === CELL_KIND.expiring ? expiresAt : 0
}
