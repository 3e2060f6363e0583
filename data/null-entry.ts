// Null entries: the entries at a view key that holds a null (docs/internals/views.md, 3.7).
//
// Other entries are ordered by the cells of their key. A null has no such cell, or loses it in a purge. So a null entry
// holds one replica's whole version of the row, also as a retraction, and a merge keeps the greatest version
// (row-order.ts). Versions are never combined, so the base replica can state when its version is at the key.
//
// That interval is the value of a hidden cell, which also marks the entry as a null entry. Big-endian:
//   u32 the first second, u32 the second at which it ends or 0 for never
// The value is empty in a retraction, and if the row is always at the key. The cell's timestamp has no meaning.
import { Buffer } from "../runtime/pure.ts"
import { asBuffer } from "./bytes.ts"
import { insertCell, projectCells, projectComplexDeletions, witnessCell } from "./entry-cells.ts"
import { normalizeViewKey, writtenClustering } from "./key-forms.ts"
import type { KeyedRow } from "./local-store.ts"
import { isLiveCell, mergeRows } from "./reconcile.ts"
import { encodeClustering, rowBytes } from "./row-format.ts"
import { compareVersions } from "./row-order.ts"
import { CELL_KIND, type Cell, type Row } from "./row.ts"
import type { TableSchema } from "./schema.ts"
import { unpackTuple } from "./types/tuples.ts"
import { equalKeys, keyOf, matchesFilters } from "./view-key.ts"
import { type NullsShape, type ViewShape, isData, viewShape } from "./view-shape.ts"
import { type CellValue, baseKeyValues, findCell } from "./view-values.ts"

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

export function isNullKey({ nulls }: ViewShape, key: readonly Buffer[]): boolean {
  if (nulls === null) return false
  return nulls.wrappers.some(({ keyIndex, fields }) => {
    const values = unpackTuple(key[keyIndex] as Buffer)
    return values.length < fields || values.includes(null)
  })
}

/** Returns the null keys at which this version of a row is at any time. */
export function nullKeysOf(base: TableSchema, view: TableSchema, row: KeyedRow): (readonly Buffer[])[] {
  return staysOf(base, view, row).map(({ key }) => key)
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
  return nullEntry(shape, data, stay)
}

/** Makes a null entry of the projected data. Without an interval, it is a retraction. */
export function nullEntry(shape: ViewShape, data: Row, interval: Interval | null): Row {
  const cells = [...data.cells]
  const witness = witnessCell(shape, cells, data.marker ?? data.deletion)
  if (interval !== null) insertCell(cells, witness)
  insertCell(cells, {
    ...witness,
    column: (shape.nulls as NullsShape).interval,
    value: encodeInterval(interval ?? ALWAYS),
  })
  return { ...data, cells }
}

/** The inverse of `nullEntry`. */
export function dataOf(shape: ViewShape, entry: Row): Row {
  return { ...entry, cells: entry.cells.filter(({ column }) => isData(shape, column)) }
}

/** Returns null for any entry other than a null entry. */
export function intervalOf({ nulls }: ViewShape, entry: Row): Interval | null {
  const value = nulls === null ? null : (findCell(entry, nulls.interval)?.value ?? null)
  if (value === null) return null
  if (value.length === 0) return ALWAYS
  return { fromSeconds: asBuffer(value).readUInt32BE(0), untilSeconds: asBuffer(value).readUInt32BE(4) || Infinity }
}

/** Entries with the same data differ at most in the past, or in the spelling of their key. */
export function compareNullEntries(shape: ViewShape, a: Row, b: Row): number {
  return compareVersions(dataOf(shape, a), dataOf(shape, b)) || Buffer.compare(rowBytes(a), rowBytes(b))
}

function encodeInterval({ fromSeconds, untilSeconds }: Interval): Buffer {
  if (fromSeconds === 0 && untilSeconds === Infinity) return Buffer.alloc(0)
  const value = Buffer.alloc(8)
  value.writeUInt32BE(fromSeconds, 0)
  value.writeUInt32BE(untilSeconds === Infinity ? 0 : untilSeconds, 4)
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
    const written = keyOf(base, shape, primaryKey, valueOf)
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
