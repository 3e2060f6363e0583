// Derives view entries (stored view rows) from FlatRows, which are base rows decoded into reusable arrays, without
// allocating an object per cell. This is an optimized version of keysToNotify and projectEntry in view-entry.ts, which
// explains the rules. A property test checks that both produce the same bytes.
//
// An entry carries its context, a copy of the base cells that determine its key, and a witness cell if the base row
// matched that key. A key form is the one encoding shared by equal values such as 1.5 and 1.50 (key-forms.ts). See also
// docs/reference/glossary.md.
//
// This file supports the common case, in which:
// - The view has no filter, and no computed key other than a wrapped column or the constant of a whole-table aggregate.
// - It has at most one new key column (a regular base column in the view's key, as in Cassandra).
// - No other partition key column needs a key form, and the new key column needs none if it is a clustering column.
// - The row has no non-frozen collections, and is never at a null key (`reachesNullKey`).
//
// The key of such a view consists of the base row's primary key, reordered, and the value of one cell. View keys of one
// base row can therefore be compared by that value alone. A key is passed around as (row, cell): a FlatRow and the
// index of that cell.
import { Buffer } from "../../runtime/pure.ts"
import { ByteWriter, CorruptionError } from "../support/bytes.ts"
import { FlatRow, compareStamps, compareValues } from "../rows/flat-row.ts"
import { HEADER_BYTES, endFlatItem } from "../rows/flat-row-format.ts"
import type { MutationWriter } from "../rows/mutation.ts"
import { murmur3Token, tokenHigh, tokenLow } from "../ring/murmur3.ts"
import {
  MAX_KEY_SIZE,
  hasBareKey,
  partitionKeyValues,
  serializePartitionKey,
  storedPartitionKey,
} from "../ring/partition-key.ts"
import { CELL_KIND } from "../rows/row.ts"
import type { ColumnId, ColumnSchema, ComputedColumn, TableSchema } from "../schema/schema.ts"
import { type KeyForm, keyFormOf } from "../types/key-form.ts"
import { WHOLE_TABLE_KEY } from "../views/view-groups.ts"
import { type Projection, viewShape, wrappedColumnOf } from "./view-shape.ts"
import { WRAPPER_BYTES, flagOfValues } from "./wrapped-values.ts"
import { isNullIfEmpty } from "../views/empty-values.ts"

/** The precomputed layout of a view that this file supports. */
export interface FlatView {
  readonly view: TableSchema
  /**
   * The source of each key column of the view: its index in the base table's primary key, -1 for the new key column, or
   * one past the last index for the constant WHOLE_KEY (a view that aggregates the whole table).
   */
  readonly parts: readonly number[]
  readonly partitionParts: number
  /** The base table's id for the new key column, or -1 if the view has none. */
  readonly newKey: ColumnId
  /** The base table's column for failures, or -1. */
  readonly failure: ColumnId
  /**
   * Normalizes values of the new key column, if it is in the view's partition key and needs a key form (key-forms.ts).
   */
  readonly keyForm: KeyForm | null
  /** What precedes the size of the new key column's value, if the key holds it in a wrapper (wrapped-values.ts). */
  readonly wrapperFlag: Buffer | null
  readonly isNullable: boolean
  readonly isKeyNullIfEmpty: boolean
  readonly projections: readonly Projection[]
  readonly contextProjections: readonly Projection[]
  readonly witness: ColumnId
}

const WHOLE_KEY = Buffer.from(WHOLE_TABLE_KEY)

const flatViews = new WeakMap<TableSchema, readonly FlatView[] | null>()

/**
 * Returns the layouts of a base table's immediate views (those that every write updates), or null if one of them is not
 * supported.
 */
export function flatViewsOf(base: TableSchema): readonly FlatView[] | null {
  let views = flatViews.get(base)
  if (views === undefined) {
    const made = base.immediateViews.map((view) => makeFlatView(base, view))
    views = made.includes(null) ? null : (made as FlatView[])
    flatViews.set(base, views)
  }
  return views
}

/** Returns the layout of one view, or null if the view is not supported. */
export function flatViewOf(base: TableSchema, view: TableSchema): FlatView | null {
  const immediateViews = flatViewsOf(base)
  if (immediateViews !== null) for (const each of immediateViews) if (each.view === view) return each
  return makeFlatView(base, view)
}

function makeFlatView(base: TableSchema, view: TableSchema): FlatView | null {
  const shape = viewShape(view)
  const wrapper = [...shape.computed.values()].find((each) => wrapsAsItIs(each, base, shape.newKeys[0]?.baseColumn))
  // A branch of a union has further constants in its key.
  const isComputed = shape.computed.size > Number(view.view?.groups?.isWhole === true) + Number(wrapper !== undefined)
  if (shape.filters.length > 0 || isComputed || shape.newKeys.length > 1 || shape.unnest !== null) return null
  if (view.view?.absentColumns !== undefined) return null
  const keyIndex = shape.newKeys[0]?.keyIndex ?? -1
  if (view.keyForms.partition?.some((form, index) => form !== null && index !== keyIndex) === true) return null
  if (new Set(shape.keyColumns).size < shape.keyColumns.length) return null
  // This file compares keys by their bytes. In a clustering, 10.50 and 10.5 are the same row, and a pending view update
  // may use either form, so views with such a clustering column are not supported.
  const clustered = shape.keyColumns.slice(shape.partitionColumns).map((id) => base.columnById[id])
  if (clustered.some((column) => column?.kind === "regular" && keyFormOf(column.type) !== null)) return null
  const parts = shape.keyColumns.map((id) => {
    if (id === wrapper?.id) return -1
    if (shape.computed.has(id)) return base.partitionKey.length + base.clustering.length
    const column = base.columnById[id]
    return column?.kind === "partition_key"
      ? column.position
      : column?.kind === "clustering"
        ? base.partitionKey.length + column.position
        : -1
  })
  if (parts.filter((part) => part < 0).length !== shape.newKeys.length) return null
  return {
    view,
    parts,
    partitionParts: shape.partitionColumns,
    newKey: shape.newKeys[0]?.baseColumn ?? -1,
    failure: base.hidden.find(({ hidden }) => hidden === "failure")?.id ?? -1,
    keyForm: view.keyForms.partition?.[keyIndex] ?? null,
    wrapperFlag: wrapper === undefined ? null : flagOfValues(wrapper.text.includes("nulls_first")),
    isNullable: shape.nulls !== null,
    isKeyNullIfEmpty: isNullIfEmpty(shape, base.columnById[shape.newKeys[0]?.baseColumn ?? -1]),
    projections: shape.projections,
    contextProjections: shape.contextProjections,
    witness: shape.witness,
  }
}

/** Wrapping changes some values, such as a negative zero or a duration. */
function wrapsAsItIs(computed: ComputedColumn, base: TableSchema, column: ColumnId | undefined): boolean {
  if (wrappedColumnOf(computed) !== column) return false
  const { type } = base.columnById[column] as ColumnSchema
  return type.kind === "native" && type.name !== "duration" && keyFormOf(type) === null
}

/** Whether the row outlives its cell of a nullable key column, so that it has a null entry (null-entry.ts), or that cell is null. */
export function reachesNullKey(view: FlatView, row: FlatRow): boolean {
  if (hasEmptyKey(view, row)) return true
  if (!view.isNullable) return false
  const keyEnd = endOf(row, row.find(view.newKey, 0))
  if (keyEnd === Infinity) return false
  for (let cell = 0; cell < row.count; cell++) if (endOf(row, cell) > keyEnd) return true
  return row.hasMarker && (row.markerExpiresAt || Infinity) > keyEnd
}

/** Whether the row's cell of the new key column is an empty value that means null. */
export function hasEmptyKey(view: FlatView, row: FlatRow): boolean {
  const cell = view.isKeyNullIfEmpty ? row.find(view.newKey, 0) : -1
  return cell >= 0 && row.kinds[cell] !== CELL_KIND.tombstone && row.starts[cell] === row.ends[cell]
}

/** Whether the write can leave a replica that has missed others at a null key (`staleNullKeys` in null-entry.ts). */
export function omitsNullableKey(view: FlatView, write: FlatRow, merged: FlatRow): boolean {
  if (!view.isNullable || !(write.hasMarker || write.count > 0)) return false
  const [written, kept] = [write.find(view.newKey, 0), merged.find(view.newKey, 0)]
  return (
    !hasValue(write, view.newKey) ||
    write.highs[written] !== merged.highs[kept] ||
    write.lows[written] !== merged.lows[kept]
  )
}

/** Returns the second from which the cell is dead. */
function endOf(row: FlatRow, cell: number): number {
  if (cell < 0 || row.kinds[cell] === CELL_KIND.tombstone || row.shadows(cell)) return 0
  return row.kinds[cell] === CELL_KIND.plain ? Infinity : (row.expiries[cell] as number) >>> 0
}

/** The location of each value of a base row's primary key. One instance is reused for row after row. */
export class KeyParts {
  /** The buffers that hold the partition key values and the clustering values. */
  partition: Buffer = Buffer.alloc(0)
  clustering: Buffer = Buffer.alloc(0)
  #partitionParts = 0
  #parts = 0
  readonly #starts: number[] = []
  readonly #ends: number[] = []

  /** Locates the values in the partition key `key[from, to)` and in the clustering of `row`. Throws CorruptionError. */
  set(base: TableSchema, key: Buffer, from: number, to: number, row: FlatRow): void {
    if (!hasBareKey(base)) return this.#locate(base, key, from, to, row)
    const wrapped = serializePartitionKey(partitionKeyValues(base, key.subarray(from, to)))
    this.#locate(base, wrapped, 0, wrapped.length, row)
  }

  #locate(base: TableSchema, key: Buffer, from: number, to: number, row: FlatRow): void {
    this.partition = key
    this.clustering = row.clusteringIn
    this.#partitionParts = base.partitionKey.length
    let parts = 0
    if (this.#partitionParts === 1) {
      this.#starts[0] = from
      this.#ends[0] = to
      parts = 1
    } else {
      for (let at = from; parts < this.#partitionParts; parts++) {
        const size = key.readUInt16BE(at)
        this.#starts[parts] = at + 2
        this.#ends[parts] = at + 2 + size
        at += size + 3
        if (at > to) throw new CorruptionError(`component ${parts} of a partition key ends beyond it`, at)
      }
    }
    const wanted = parts + base.clustering.length
    for (let at = row.clusteringStart; parts < wanted; parts++) {
      const size = at + 4 <= row.clusteringEnd ? this.clustering.readInt32BE(at) : -1
      if (size < 0 || at + 4 + size > row.clusteringEnd)
        throw new CorruptionError(`expected ${base.clustering.length} clustering values`, at)
      this.#starts[parts] = at + 4
      this.#ends[parts] = at + 4 + size
      at += 4 + size
    }
    this.#parts = parts
    this.#starts[parts] = 0
    this.#ends[parts] = WHOLE_KEY.length
  }

  bytes(part: number): Buffer {
    return part < this.#partitionParts ? this.partition : part < this.#parts ? this.clustering : WHOLE_KEY
  }
  start(part: number): number {
    return this.#starts[part] as number
  }
  end(part: number): number {
    return this.#ends[part] as number
  }
}

/**
 * The view keys that one write must update: at most three, all different. Key i is (`rows[i]`, `cells[i]`), a row and
 * the index of its cell for the new key column. The index is -1 if the view has no new key column.
 */
export class KeysToNotify {
  count = 0
  /** Whether the view may omit a state of the row: its key is too long, or it stands for the error of a stage. */
  isSuspect = false
  readonly rows: FlatRow[] = []
  readonly cells: number[] = []
  /** Scratch rows, one per key. Each has a single cell that holds the key form of the key's value. */
  readonly #keyFormRows = [new FlatRow(), new FlatRow(), new FlatRow()]

  /** Finds the keys for a write, like keysToNotify in view-entry.ts. */
  find(view: FlatView, parts: KeyParts, existing: FlatRow | null, incoming: FlatRow, merged: FlatRow): void {
    this.count = 0
    this.isSuspect = view.failure >= 0 && (hasValue(existing, view.failure) || hasValue(merged, view.failure))
    if (view.newKey < 0) {
      if (fits(view, parts, merged, -1)) this.#add(merged, -1)
      else this.isSuspect = true
      return
    }
    if (existing !== null) this.#addValue(view, parts, existing, true)
    this.#addValue(view, parts, merged, true)
    // The incoming key gets an update even if its cell loses or a deletion shadows it, so that the view survives the
    // loss of one replica's base data (rule L in docs/internals/views.md).
    this.#addValue(view, parts, incoming, false)
  }

  #addValue(view: FlatView, parts: KeyParts, row: FlatRow, underDeletion: boolean): void {
    const cell = row.find(view.newKey, 0)
    if (cell < 0 || row.kinds[cell] === CELL_KIND.tombstone || (underDeletion && row.shadows(cell))) return
    if (!fits(view, parts, row, cell)) {
      this.isSuspect = true
      return
    }
    if (view.keyForm === null) return this.#addNew(row, cell)
    const formed = this.#keyFormRows[this.count] as FlatRow
    const form = view.keyForm(valueOf(row, cell))
    formed.setOnly(view.newKey, form, 0, form.length)
    this.#addNew(formed, 0)
  }

  #addNew(row: FlatRow, cell: number): void {
    for (let index = 0; index < this.count; index++) {
      if (compareValues(this.rows[index] as FlatRow, this.cells[index] as number, row, cell) === 0) return
    }
    this.#add(row, cell)
  }

  #add(row: FlatRow, cell: number): void {
    this.rows[this.count] = row
    this.cells[this.count++] = cell
  }
}

function hasValue(row: FlatRow | null, column: ColumnId): boolean {
  const cell = row?.find(column, 0) ?? -1
  return cell >= 0 && row?.kinds[cell] !== CELL_KIND.tombstone
}

/** Returns false if the view key exceeds the maximum key size (see viewKeyExcess). */
function fits(view: FlatView, parts: KeyParts, row: FlatRow, cell: number): boolean {
  let partition = 0
  let clustering = 0
  for (let index = 0; index < view.parts.length; index++) {
    const part = view.parts[index] as number
    const size =
      part < 0
        ? (row.ends[cell] as number) - (row.starts[cell] as number) + (view.wrapperFlag === null ? 0 : WRAPPER_BYTES)
        : parts.end(part) - parts.start(part)
    if (index < view.partitionParts) partition += view.partitionParts === 1 ? size : size + 3
    else clustering += size + 4
  }
  if (clustering > MAX_KEY_SIZE) {
    clustering -= (view.parts.length - view.partitionParts) * (4 - viewShape(view.view).clusteringOverheadBytes)
  }
  return partition <= MAX_KEY_SIZE && clustering <= MAX_KEY_SIZE
}

/** Encodes view entries as mutations. All views of a node share one instance, whose fields are scratch space. */
export class FlatEntryWriter {
  readonly #entry = new FlatRow()
  /** Holds the serialized partition key if it has several columns or a wrapper. */
  readonly #scratch = new ByteWriter(256)
  /** The view partition key that the last `locate` found: `#keyBytes[#keyStart, #keyEnd)`. */
  #keyBytes: Buffer = this.#scratch.buffer
  #keyStart = 0
  #keyEnd = 0
  /** The token that the last `locateWithToken` computed. */
  tokenHigh = 0
  tokenLow = 0

  /** Calls `locate`, and also computes the token of the key. */
  locateWithToken(view: FlatView, parts: KeyParts, row: FlatRow, cell: number): void {
    this.locate(view, parts, row, cell)
    murmur3Token(this.#keyBytes, this.#keyStart, this.#keyEnd - this.#keyStart)
    this.tokenHigh = tokenHigh
    this.tokenLow = tokenLow
  }

  /** Selects the view key (row, cell) for the next `write`. */
  locate(view: FlatView, parts: KeyParts, row: FlatRow, cell: number): void {
    const part = view.parts[0] as number
    if (view.partitionParts === 1 && (part >= 0 || view.wrapperFlag === null)) {
      this.#keyBytes = part < 0 ? (row.sources[cell] as Buffer) : parts.bytes(part)
      this.#keyStart = part < 0 ? (row.starts[cell] as number) : parts.start(part)
      this.#keyEnd = part < 0 ? (row.ends[cell] as number) : parts.end(part)
    } else {
      this.#joinKey(view, parts, row, cell)
    }
    if (!hasBareKey(view.view)) return
    this.#keyBytes = storedPartitionKey(view.view, this.#keyBytes.subarray(this.#keyStart, this.#keyEnd))
    this.#keyStart = 0
    this.#keyEnd = this.#keyBytes.length
  }

  #joinKey(view: FlatView, parts: KeyParts, row: FlatRow, cell: number): void {
    const key = this.#scratch
    const isComposite = view.partitionParts > 1
    key.reset()
    for (let index = 0; index < view.partitionParts; index++) {
      const at = isComposite ? key.grow(2) : 0
      writeContent(key, view, index, parts, row, cell)
      if (!isComposite) break
      key.buffer.writeUInt16BE(key.length - at - 2, at)
      key.uint8(0)
    }
    this.#keyBytes = key.buffer
    this.#keyStart = 0
    this.#keyEnd = key.length
  }

  /**
   * Writes the mutation for the entry that the base row `merged` produces at the view key (row, cell). REQUIRES: the
   * last call of `locateWithToken` or `locate` was for this key.
   */
  write(
    writer: MutationWriter,
    view: FlatView,
    parts: KeyParts,
    row: FlatRow,
    cell: number,
    merged: FlatRow,
    tokenHigh: number,
    tokenLow: number,
  ): void {
    writer.beginWithToken(this.#keyBytes, this.#keyStart, this.#keyEnd, tokenHigh, tokenLow)
    writer.beginUpdate(view.view.id)
    const at = writer.beginItem()
    writer.out.grow(HEADER_BYTES)
    for (let index = view.partitionParts; index < view.parts.length; index++)
      writeValue(writer.out, view, index, parts, row, cell)
    const matches = matchesViewKey(view, row, cell, merged)
    if (matches && view.keyForm !== null) writeWrittenForm(writer.out, at + HEADER_BYTES, view, row, cell, merged)
    this.#project(view, matches, merged)
    endFlatItem(this.#entry, writer.out, at)
    writer.endUpdate()
    writer.end()
  }

  /**
   * Builds the entry, like projectEntry in view-entry.ts. REQUIRES: `merged` holds nothing that its own deletion
   * shadows.
   */
  #project(view: FlatView, matches: boolean, merged: FlatRow): void {
    const entry = this.#entry
    entry.clear(merged.clusteringIn, 0, 0)
    if (merged.hasDeletion) entry.setDeletion(merged.deletionHigh, merged.deletionLow, merged.deletionTime)
    const projections = matches ? view.projections : view.contextProjections
    let hint = 0
    for (let index = 0; index < projections.length; index++) {
      const { base, view: column, isVirtual } = projections[index] as Projection
      const found = merged.find(base, hint)
      if (found < 0) continue
      entry.add(merged, found, column, isVirtual)
      hint = found + 1
    }
    if (!matches) return
    if (view.newKey < 0 && merged.hasMarker)
      entry.setMarker(merged.markerHigh, merged.markerLow, merged.markerTtl, merged.markerExpiresAt)
    insertWitness(entry, view.witness)
  }
}

/** Returns true if the base row `merged` belongs at the view key (row, cell). */
function matchesViewKey(view: FlatView, row: FlatRow, cell: number, merged: FlatRow): boolean {
  if (view.newKey < 0) return true
  const mergedCell = merged.find(view.newKey, 0)
  if (mergedCell < 0 || merged.kinds[mergedCell] === CELL_KIND.tombstone) return false
  if ((row === merged && mergedCell === cell) || compareValues(merged, mergedCell, row, cell) === 0) return true
  return view.keyForm !== null && view.keyForm(valueOf(merged, mergedCell)).equals(valueOf(row, cell))
}

/**
 * Appends the key value, as the client wrote it, to the entry's clustering, which starts at `from`. It does nothing if
 * that value equals its key form, or would make the clustering too long. This mirrors writtenClustering in
 * key-forms.ts.
 */
function writeWrittenForm(
  out: ByteWriter,
  from: number,
  view: FlatView,
  row: FlatRow,
  cell: number,
  merged: FlatRow,
): void {
  const mergedCell = merged.find(view.newKey, 0)
  if (compareValues(merged, mergedCell, row, cell) === 0) return
  const value = valueOf(merged, mergedCell)
  if (out.length - from + 8 + value.length > MAX_KEY_SIZE) return
  out.uint32(4 + value.length)
  out.uint32(value.length)
  out.bytes(value)
}

function valueOf(row: FlatRow, cell: number): Buffer {
  return (row.sources[cell] as Buffer).subarray(row.starts[cell], row.ends[cell])
}

/**
 * Adds the witness cell. It gets the entry's greatest timestamp, so that a base row in the compact SIMPLE encoding (one
 * timestamp; see row-format.ts) produces an entry in that encoding.
 */
function insertWitness(entry: FlatRow, column: ColumnId): void {
  let high = entry.hasMarker ? entry.markerHigh : -0x80000000
  let low = entry.hasMarker ? entry.markerLow : 0
  if (!entry.hasMarker && entry.count === 0) high = 0
  for (let index = 0; index < entry.count; index++) {
    if (compareStamps(entry.highs[index] as number, entry.lows[index] as number, high, low) <= 0) continue
    high = entry.highs[index] as number
    low = entry.lows[index] as number
  }
  entry.insertEmpty(column, high, low)
}

/** Appends the value of the view's key column at `index` as protocol [bytes]. */
export function writeValue(
  out: ByteWriter,
  view: FlatView,
  index: number,
  parts: KeyParts,
  row: FlatRow,
  cell: number,
): void {
  const at = out.grow(4)
  writeContent(out, view, index, parts, row, cell)
  out.patchUint32(at, out.length - at - 4)
}

function writeContent(
  out: ByteWriter,
  view: FlatView,
  index: number,
  parts: KeyParts,
  row: FlatRow,
  cell: number,
): void {
  const part = view.parts[index] as number
  const source = part < 0 ? (row.sources[cell] as Buffer) : parts.bytes(part)
  const start = part < 0 ? (row.starts[cell] as number) : parts.start(part)
  const end = part < 0 ? (row.ends[cell] as number) : parts.end(part)
  if (part < 0 && view.wrapperFlag !== null) {
    out.copy(view.wrapperFlag, 0, view.wrapperFlag.length)
    out.uint32(end - start)
  }
  out.copy(source, start, end)
}
