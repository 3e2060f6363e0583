// Derives the index entries for a write. An entry is a row of the index's hidden table (index-table.ts) that maps a
// term, the indexed value or element, to a base row. It has the timestamp and TTL of the cell that produced the term.
//
// The exception is a term that several cells of a row can produce. That applies to an index on a key column (any cell
// keeps the row alive), to equal elements of a list, and to equal values of a map. The newest such cell may expire or
// be deleted while an older one is live or has yet to arrive. These entries therefore never expire, and their timestamp
// is their position in this node's commit log. An entry written after an index sweep (the background removal of stale
// entries) is then always newer than the sweep's tombstone.
import { Buffer } from "../../runtime/pure.ts"
import { isMultiCell } from "../types/cql-type.ts"
import {
  ENTRY_CLASS,
  type EntryClass,
  encodeEntry,
  hasFrozenElements,
  hasSharedTerms,
  shardKey,
  shardOf,
  shardToken,
} from "./index-table.ts"
import { analyze } from "./index-analyzer.ts"
import { splitPartitionKey } from "../ring/partition-key.ts"
import { CELL_KIND, type Cell, type Marker, type Row } from "../rows/row.ts"
import { MISSING_VALUE, decodeClustering } from "../rows/row-format.ts"
import type { IndexSchema, TableSchema } from "../schema/schema.ts"
import type { LogPosition } from "../store/local-store.ts"
import { type SasiIndex, sasiEntries } from "./sasi-index.ts"
import { packTuple } from "../types/tuples.ts"
import type { Token } from "../ring/topology.ts"
import { unpackCollection } from "../types/collections.ts"

export interface IndexEntry {
  readonly index: IndexSchema
  readonly shardToken: Token
  readonly shardKey: Buffer
  readonly row: Row
}

type TermVisitor = (term: Uint8Array, cell: Cell | null) => void

const NO_BYTES = Buffer.alloc(0)
/**
 * Added to the log segment number to form the high half of a timestamp. The result exceeds real cell timestamps, which
 * stored entries may have.
 */
const LOG_TIME_HIGH = 1 << 30

export interface EntrySource {
  /** The position of the write in the commit log, or the log's end for a row that is already stored. */
  readonly position: LogPosition
  /** Limits the entries to those of one index. */
  readonly index?: IndexSchema
}

/** Calls `add` for each index entry that the row produces. `row` may be a static row or a partial row. */
export function indexEntries(
  table: TableSchema,
  token: Token,
  key: Uint8Array,
  row: Row,
  add: (entry: IndexEntry) => void,
  source: EntrySource,
): void {
  const { segment, offset } = source.position
  const logPositionMarker: Marker = {
    timestampHigh: LOG_TIME_HIGH + segment,
    timestampLow: offset,
    ttlSeconds: 0,
    expiresAt: 0,
  }
  const { clustering: form } = table.keyForms
  for (const index of table.indexes) {
    if (source.index !== undefined && index !== source.index) continue
    const anyRow = row.isStatic || index.column.kind === "partition_key"
    visitTerms(table, index, key, row, (term, cell) => {
      const marker = cell === null ? logPositionMarker : markerOfCell(cell)
      const rowPart = anyRow ? NO_BYTES : form === null ? row.clustering : form(row.clustering)
      if (index.sasi === null) add(entryOf(index, analyze(index, term), ENTRY_CLASS.term, token, key, rowPart, marker))
      else
        visitSasiEntries(index.sasi, term, (part, entryClass) =>
          add(entryOf(index, part, entryClass, token, key, rowPart, marker)),
        )
    })
  }
}

function entryOf(
  index: IndexSchema,
  term: Uint8Array,
  entryClass: EntryClass,
  token: Token,
  key: Uint8Array,
  rowPart: Uint8Array,
  marker: Marker,
): IndexEntry {
  const shard = shardOf(token)
  const row: Row = {
    isStatic: false,
    clustering: encodeEntry(term, token, key, rowPart, entryClass),
    marker,
    deletion: null,
    complexDeletions: [],
    cells: [],
  }
  return { index, shardToken: shardToken(shard), shardKey: shardKey(shard), row }
}

function visitSasiEntries(
  sasi: SasiIndex,
  value: Uint8Array,
  visit: (term: Uint8Array, entryClass: EntryClass) => void,
): void {
  const { terms, parts, isCut } = sasiEntries(sasi, value)
  for (const term of terms) visit(term, ENTRY_CLASS.term)
  for (const part of parts) visit(part, ENTRY_CLASS.part)
  if (isCut) visit(NO_BYTES, ENTRY_CLASS.long)
}

/**
 * Calls `visitTerm` for each term that the row produces in the index. `cell` is the cell that produced the term, or
 * null if other cells of the row can produce the same term.
 */
export function visitTerms(
  table: TableSchema,
  index: IndexSchema,
  key: Uint8Array,
  row: Row,
  visitTerm: TermVisitor,
): void {
  const { column } = index
  const visit = hasFrozenElements(column, index.descriptor.part) ? elementVisitor(index, visitTerm) : visitTerm
  // Vector indexes are never searched by value. Similarity is computed from the rows, so they need no entries.
  if (column.type.kind === "vector" && index.isStorageAttached) return
  switch (column.kind) {
    case "partition_key":
    case "clustering": {
      if (column.kind === "clustering" && row.isStatic) return
      if (row.marker === null && row.cells.every(({ kind }) => kind === CELL_KIND.tombstone)) return
      const values =
        column.kind === "clustering"
          ? decodeClustering(row.clustering)
          : splitPartitionKey(table.partitionKey.length, key)
      const value = values[column.position] as Buffer
      if (value !== MISSING_VALUE) visit(value, null)
      return
    }
    case "static":
    case "regular":
      if (row.isStatic !== (column.kind === "static")) return
      for (const cell of row.cells) {
        if (cell.column === column.id && cell.kind !== CELL_KIND.tombstone)
          visit(termOf(index, cell), hasSharedTerms(column, index.descriptor.part) ? null : cell)
      }
  }
}

/** Returns a visitor of frozen collections that calls `visit` for each indexed element. */
function elementVisitor({ column, descriptor: { part } }: IndexSchema, visit: TermVisitor): TermVisitor {
  const step = column.type.kind === "map" ? 2 : 1
  return (value, cell) => {
    const parts = unpackCollection(Buffer.from(value.buffer, value.byteOffset, value.byteLength))
    for (let at = 0; at < parts.length; at += step) {
      if (part === "entries") visit(packTuple(parts.slice(at, at + step)), cell)
      else visit(parts[part === "keys" ? at : at + step - 1] as Buffer, cell)
    }
  }
}

function termOf({ column, descriptor }: IndexSchema, cell: Cell): Uint8Array {
  const value = cell.value as Uint8Array
  if (!isMultiCell(column.type)) return value
  const path = cell.path as Uint8Array
  switch (descriptor.part) {
    case "keys":
      return path
    case "entries":
      return packTuple([path, value])
    default:
      return column.type.kind === "set" ? path : value
  }
}

function markerOfCell({ timestampHigh, timestampLow, ttlSeconds, expiresAt, kind }: Cell): Marker {
  return { timestampHigh, timestampLow, ttlSeconds, expiresAt: kind === CELL_KIND.expiring ? expiresAt : 0 }
}
