// The messages of reduced scans (reduced-scan.ts). They are big-endian, and a sized part follows its u32
// size. Property names of the JSON are part of the format.
//
//   VERB.scan         sized ScanHead as JSON, position `after`, and for a digest request the bounds of the leaves
//   VERB.scanAnswer   for each leaf: its bound, i32 and i32 hash, sized items. It is empty if the replica refuses.
//
//   position   u8 0 (none), or u8 1 (after a partition) or 2 (after a row), i64 token, sized key, sized clustering
//   item       u8 1, i64 token, sized key: a partition | u8 2, a row | u8 3, sized clustering, sized states: a fold
//              | u8 4, u32: the leaf's rows that are not among its items.
import { readSized, writeSized } from "../../cql/functions/accumulators.ts"
import type { Reduction } from "../../cql/select/run/reduction.ts"
import { ByteReader, type ByteWriter } from "../../data/support/bytes.ts"
import type { ClusteringSlice } from "../../data/store/read-command.ts"
import type { RowPosition } from "../../data/store/row-observer.ts"
import type { Epoch, TableId } from "../../data/schema/schema.ts"
import type { TokenRange } from "../../data/ring/topology.ts"
import { Buffer } from "../../runtime/pure.ts"

export const ITEM = { partition: 1, row: 2, fold: 3, unsent: 4 } as const
const POSITION = { none: 0, partition: 1, row: 2 } as const
const NO_BYTES = Buffer.alloc(0)

/** The end of a leaf, which includes it. Null is the end of the range. */
export type Bound = RowPosition | null

interface ScanHead {
  /** A replica with other metadata refuses. */
  readonly epoch: Epoch
  readonly table: TableId
  /** REQUIRES: it does not wrap around. */
  readonly range: TokenRange
  readonly slices: readonly ClusteringSlice[] | null
  readonly bypassesCache: boolean
  readonly nowSeconds: number
  /** Null if no hashes are needed. */
  readonly seed: number | null
  /** Null in a digest request. */
  readonly reduction: Reduction | null
  /** A response ends after this many leaves, or with the leaf in which it has this many rows. */
  readonly maxLeaves: number
  readonly maxRows: number
  /** It also ends after half of this time. */
  readonly timeoutMs: number
}

export interface ScanRequest extends ScanHead {
  readonly after: RowPosition | null
  readonly bounds: readonly Bound[]
}

export interface Leaf {
  readonly bound: Bound
  readonly high: number
  readonly low: number
  readonly items: Buffer
}

export function writeRequest({ after, bounds, ...head }: ScanRequest, out: ByteWriter): void {
  writeSized(Buffer.from(JSON.stringify(head, bytesAsText)), out)
  for (const position of [after, ...bounds]) writePosition(position, out)
}

/** The request points into `bytes`. Throws CorruptionError. */
export function readRequest(bytes: Buffer): ScanRequest {
  const reader = new ByteReader(bytes)
  const head = JSON.parse(readSized(reader).toString(), textAsBytes) as ScanHead
  const [after, bounds] = [readPosition(reader), [] as Bound[]]
  while (reader.remaining > 0) bounds.push(readPosition(reader))
  return { ...head, after, bounds }
}

export function writeLeaves(leaves: readonly Leaf[], out: ByteWriter): void {
  for (const { bound, high, low, items } of leaves) {
    writePosition(bound, out)
    out.int32(high)
    out.int32(low)
    writeSized(items, out)
  }
}

/** The leaves point into `bytes`. Throws CorruptionError. */
export function readLeaves(bytes: Buffer): Leaf[] {
  const [reader, leaves] = [new ByteReader(bytes), [] as Leaf[]]
  while (reader.remaining > 0) {
    const bound = readPosition(reader)
    leaves.push({ bound, high: reader.int32("hash"), low: reader.int32("hash"), items: readSized(reader) })
  }
  return leaves
}

function writePosition(position: RowPosition | null, out: ByteWriter): void {
  if (position === null) return out.uint8(POSITION.none)
  out.uint8(position.clustering === null ? POSITION.partition : POSITION.row)
  out.timestamp(position.high, position.low)
  writeSized(position.key, out)
  writeSized(position.clustering ?? NO_BYTES, out)
}

function readPosition(reader: ByteReader): RowPosition | null {
  const kind = reader.uint8("kind of position")
  if (kind === POSITION.none) return null
  const [high, low] = [reader.int32("token"), reader.uint32("token")]
  const [key, clustering] = [readSized(reader), readSized(reader)]
  return { high, low, key, clustering: kind === POSITION.row ? clustering : null }
}

function bytesAsText(this: Record<string, unknown>, name: string, value: unknown): unknown {
  const given = this[name]
  return given instanceof Uint8Array ? { base64: Buffer.from(given).toString("base64") } : value
}

function textAsBytes(_name: string, value: unknown): unknown {
  const text = (value as { readonly base64?: unknown } | null)?.base64
  return typeof text === "string" ? Buffer.from(text, "base64") : value
}
