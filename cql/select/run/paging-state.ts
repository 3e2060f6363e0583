// The paging state of a SELECT. It holds all that the next page needs besides the statement and its values, so
// that any node can resume. Big-endian.
//
//   offset  field
//   0       u8   version       1
//   1       u32  crc           CRC-32 of what follows
//   5       u32  tableId
//   9       u32  limit         rows (or groups) that LIMIT still allows
//   13      u32  taken         rows (or groups) already returned from the partition
//   17      u8   inside        1: the clustering follows the key; 2, 3: a bookmark too; 0: the partition is finished
//   18      u16  keySize, key
//           u8   size, bookmark   if inside is 2, which only views with windows use; the size is a u16 if inside is 3
//           clustering         the remaining bytes, unless inside is 0
//
// A read that the coordinator sorts has version 2, which has the same fields up to `limit`, and then:
//
//   13      cursor             the remaining bytes: the sort record of the last row (sort-records.ts)
//
// Drawback: only the table id ties a paging state to its statement.
import { Buffer, crc32 } from "../../../runtime/pure.ts"
import { ByteReader, ByteWriter, CorruptionError } from "../../../data/support/bytes.ts"
import type { TableId } from "../../../data/schema/schema.ts"
import { InvalidRequestError } from "../../errors.ts"

export interface PagingState {
  readonly limit: number
  readonly taken: number
  readonly key: Buffer
  /** The clustering to resume after, or null if the partition is finished. */
  readonly clustering: Buffer | null
  /** The state of a row source at `clustering` (row-source.ts), of less than 64 KiB. */
  readonly bookmark?: Buffer | undefined
}

export interface SortedPagingState {
  readonly limit: number
  readonly cursor: Buffer
}

const VERSION = 1
const SORTED_VERSION = 2
const CHECKED_FROM = 5

export function encodePagingState(table: TableId, state: PagingState): Buffer {
  const out = startState(VERSION, table, state.limit)
  out.uint32(state.taken)
  const isLong = (state.bookmark?.length ?? 0) > 255
  out.uint8(state.clustering === null ? 0 : state.bookmark === undefined ? 1 : isLong ? 3 : 2)
  out.uint16(state.key.length)
  out.bytes(state.key)
  if (state.clustering !== null && state.bookmark !== undefined) {
    if (isLong) out.uint16(state.bookmark.length)
    else out.uint8(state.bookmark.length)
    out.bytes(state.bookmark)
  }
  if (state.clustering !== null) out.bytes(state.clustering)
  return finishState(out)
}

export function encodeSortedPagingState(table: TableId, { limit, cursor }: SortedPagingState): Buffer {
  const out = startState(SORTED_VERSION, table, limit)
  out.bytes(cursor)
  return finishState(out)
}

function startState(version: number, table: TableId, limit: number): ByteWriter {
  const out = new ByteWriter(64)
  out.uint8(version)
  out.uint32(0)
  out.uint32(table)
  out.uint32(limit)
  return out
}

function finishState(out: ByteWriter): Buffer {
  out.patchUint32(1, crc32(out.view(CHECKED_FROM)))
  return out.take()
}

/**
 * Decodes a paging state into newly allocated buffers. Throws InvalidRequestError if the bytes are not a valid paging state
 * for this table.
 */
export function decodePagingState(table: TableId, bytes: Uint8Array): PagingState {
  return decode(VERSION, table, bytes, readPosition)
}

/** Like `decodePagingState`. */
export function decodeSortedPagingState(table: TableId, bytes: Uint8Array): SortedPagingState {
  return decode(SORTED_VERSION, table, bytes, (reader) => ({
    limit: reader.uint32("limit"),
    cursor: reader.bytes(reader.remaining, "cursor"),
  }))
}

/** Returns the rows that LIMIT still allows, from a state of either version. Throws like `decodePagingState`. */
export function limitOfPagingState(table: TableId, bytes: Uint8Array): number {
  return (bytes[0] === SORTED_VERSION ? decodeSortedPagingState : decodePagingState)(table, bytes).limit
}

function decode<State>(version: number, table: TableId, bytes: Uint8Array, read: (reader: ByteReader) => State): State {
  const reader = new ByteReader(Buffer.from(bytes))
  try {
    if (reader.uint8("version") !== version) reader.fail(`version ${version}`)
    const crc = reader.uint32("CRC")
    if (crc !== crc32(reader.buffer.subarray(CHECKED_FROM))) reader.fail("a matching CRC")
    if (reader.uint32("table") !== table) reader.fail(`table ${table}`)
    return read(reader)
  } catch (error) {
    if (error instanceof CorruptionError) throw invalidPagingState()
    throw error
  }
}

/**
 * Cassandra sends a protocol error, after which drivers close the connection. But a correct client gets here too: after a
 * schema change, its statement may read another table, or have another kind of paging state.
 */
export function invalidPagingState(): InvalidRequestError {
  return new InvalidRequestError(
    "Invalid value for the paging state. If the schema has changed since the first page, run the query again",
  )
}

/** Returns the table id in a paging state without validating it, or null if the bytes are too short. */
export function tableOfPagingState(bytes: Uint8Array): TableId | null {
  return bytes.length < CHECKED_FROM + 4 ? null : Buffer.from(bytes).readUInt32BE(CHECKED_FROM)
}

function readPosition(reader: ByteReader): PagingState {
  const limit = reader.uint32("limit")
  const taken = reader.uint32("taken")
  const inside = reader.uint8("inside")
  if (inside > 3) reader.fail("0 to 3")
  const key = reader.bytes(reader.uint16("key size"), "key")
  const bookmark =
    inside >= 2 ? reader.bytes(reader[inside === 2 ? "uint8" : "uint16"]("bookmark size"), "bookmark") : undefined
  return { limit, taken, key, bookmark, clustering: inside > 0 ? reader.bytes(reader.remaining, "clustering") : null }
}
