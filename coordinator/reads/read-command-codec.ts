// A ReadCommand as the payload of VERB.read. Big-endian.
//
//   u32  requiredEpoch   the replica must know the metadata up to here: the table's and the range's last change
//   u32  tableId
//   u32  nowSeconds
//   u32  limit, u32 perPartitionLimit
//   u8   flags           1: range (else one partition), 2: reversed, 4: slices given, 8: after given, 16: after has a clustering,
//                        32: figures are wanted, 128: names of the nearest rows are (nearest-response.ts)
//   partition:  i64 token, u16 keySize, key
//   range:      i64 start, i64 end
//   [nearest]   u16 column, u32 count, u8 similarity, u32 dimension, f32 × dimension
//   [after]     i64 token, u16 keySize, key, [size (data/clustering-size.ts), clustering]
//   [slices]    u32 count, { u8 bounds (1: start inclusive, 2: end inclusive, 4: sizes are u32), u16 size, start, u16 size, end }
//               each: a limit may be longer than any clustering
//   [figures]   u8 level; only with slices
//
// The message's flag 1 asks for a digest instead of the data; 2 says that the answer is part of a copy of many rows, and is in no hurry
// (bulk-turns.ts). Releases that do not know it answer at once. 4 says that it is for a round of Paxos (replica.ts); releases that do not
// know it answer as to any read. The upper five bits hold the answer's byte limit (answer-size.ts); releases that do
// not know it answer without one. Versions: the transport's handshake fixes them. 1: this one.
// What is bad about it: the whole command goes to every replica again for each page.
import { type ByteReader, type ByteWriter } from "../../data/bytes.ts"
import { readClusteringSize, writeClusteringSize } from "../../data/clustering-size.ts"
import type { ClusteringSlice, ReadCommand } from "../../data/read-command.ts"
import type { TableSchema } from "../../data/schema.ts"
import type { Token } from "../../data/topology.ts"
import { type Nearest, SIMILARITIES, WantedVector } from "../../data/vector-similarity.ts"

export const READ_FLAG = { digest: 1, bulk: 2, serial: 4 } as const

const MAX_SHORT = 0xffff
const FLAG = { range: 1, reversed: 2, slices: 4, after: 8, clustering: 16, figures: 32, nearest: 128 } as const

export function encodeReadCommand(command: ReadCommand, requiredEpoch: number, out: ByteWriter): void {
  const { table, target, slices, after } = command
  out.uint32(requiredEpoch)
  out.uint32(table.id)
  out.uint32(command.nowSeconds)
  out.uint32(command.limit)
  out.uint32(command.perPartitionLimit)
  out.uint8(
    (target.kind === "range" ? FLAG.range : 0) |
      (command.reversed ? FLAG.reversed : 0) |
      (slices !== null ? FLAG.slices : 0) |
      (after !== null ? FLAG.after : 0) |
      (after !== null && after.clustering !== null ? FLAG.clustering : 0) |
      (command.figures !== undefined ? FLAG.figures : 0) |
      (command.namesOf !== undefined ? FLAG.nearest : 0),
  )
  if (target.kind === "partition") {
    out.timestamp(target.token.high, target.token.low)
    sized(target.key, out)
  } else {
    out.timestamp(target.range.start.high, target.range.start.low)
    out.timestamp(target.range.end.high, target.range.end.low)
  }
  if (command.namesOf !== undefined) encodeNearest(command.namesOf, out)
  if (after !== null) {
    out.timestamp(after.token.high, after.token.low)
    sized(after.key, out)
    if (after.clustering !== null) {
      writeClusteringSize(out, after.clustering.length)
      out.bytes(after.clustering)
    }
  }
  if (slices === null) return
  out.uint32(slices.length)
  for (const slice of slices) {
    const isLong = slice.start.length > MAX_SHORT || slice.end.length > MAX_SHORT
    out.uint8((slice.startInclusive ? 1 : 0) | (slice.endInclusive ? 2 : 0) | (isLong ? 4 : 0))
    for (const limit of [slice.start, slice.end]) {
      if (isLong) out.uint32(limit.length)
      else out.uint16(limit.length)
      out.bytes(limit)
    }
  }
  if (command.figures !== undefined) out.uint8(command.figures)
}

/** The first two fields, which tell whether the rest can be understood yet. */
export function decodeReadHead(reader: ByteReader): { requiredEpoch: number; tableId: number } {
  return { requiredEpoch: reader.uint32("required epoch"), tableId: reader.uint32("table id") }
}

/** REQUIRES: the reader is behind the head. Byte fields are views. Throws CorruptionError. */
export function decodeReadCommand(table: TableSchema, reader: ByteReader): ReadCommand {
  const nowSeconds = reader.uint32("now")
  const limit = reader.uint32("limit")
  const perPartitionLimit = reader.uint32("limit per partition")
  const flags = reader.uint8("flags")
  const target: ReadCommand["target"] =
    (flags & FLAG.range) === 0
      ? { kind: "partition", token: decodeToken(reader), key: bytes(reader) }
      : { kind: "range", range: { start: decodeToken(reader), end: decodeToken(reader) } }
  const namesOf = (flags & FLAG.nearest) === 0 ? undefined : decodeNearest(reader)
  const after =
    (flags & FLAG.after) === 0
      ? null
      : {
          token: decodeToken(reader),
          key: bytes(reader),
          clustering: (flags & FLAG.clustering) === 0 ? null : clustering(reader),
        }
  const slices = (flags & FLAG.slices) === 0 ? null : decodeSlices(reader)
  const figures = (flags & FLAG.figures) === 0 ? undefined : reader.uint8("level of figures")
  if (reader.remaining !== 0) reader.fail("the end of a read command")
  return {
    table,
    nowSeconds,
    target,
    slices,
    reversed: (flags & FLAG.reversed) !== 0,
    limit,
    perPartitionLimit,
    after,
    namesOf,
    figures,
  }
}

function encodeNearest({ column, count, wanted: { similarity, floats } }: Nearest, out: ByteWriter): void {
  out.uint16(column)
  out.uint32(count)
  out.uint8(SIMILARITIES.indexOf(similarity))
  out.uint32(floats.length)
  for (const bits of new Uint32Array(floats.buffer)) out.uint32(bits)
}

function decodeNearest(reader: ByteReader): Nearest {
  const column = reader.uint16("column")
  const count = reader.uint32("rows to name")
  const similarity = SIMILARITIES[reader.uint8("similarity")] ?? reader.fail("a similarity")
  const dimension = reader.uint32("dimension")
  return { column, count, wanted: new WantedVector(reader.bytes(4 * dimension, "vector"), dimension, similarity) }
}

function decodeSlices(reader: ByteReader): ClusteringSlice[] {
  const slices: ClusteringSlice[] = []
  for (let left = reader.uint32("slices"); left > 0; left--) {
    const bounds = reader.uint8("bounds")
    const limit = (): Buffer => ((bounds & 4) === 0 ? bytes(reader) : reader.bytes(reader.uint32("size"), "bytes"))
    slices.push({ start: limit(), startInclusive: (bounds & 1) !== 0, end: limit(), endInclusive: (bounds & 2) !== 0 })
  }
  return slices
}

function sized(value: Uint8Array, out: ByteWriter): void {
  out.uint16(value.length)
  out.bytes(value)
}

function clustering(reader: ByteReader): Buffer {
  return reader.bytes(readClusteringSize(reader, "size"), "bytes")
}

function bytes(reader: ByteReader): Buffer {
  return reader.bytes(reader.uint16("size"), "bytes")
}

function decodeToken(reader: ByteReader): Token {
  return { high: reader.int32("token"), low: reader.uint32("token") }
}
