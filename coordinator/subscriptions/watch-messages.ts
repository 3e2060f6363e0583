// The messages of change notifications (watches.ts). Big-endian. The envelope's request id is the session's id.
//
// VERB.watch, from a coordinator. With the flag SESSION_ENDED it has no payload, and releases the session.
//   u32  sequence     1 opens the session; each further request adds 1
//   u32  count, and for each added target:
//        u32 id, u32 table, u8 1 if an i64 token follows or 0 for the whole table
//   u32  count, and the u32 id of each removed target
//   u32  count, and for each added target that is only part of its partition:
//        u32 id, u32 size, and its slices as in a read command (reads/read-command-codec.ts)
//
// VERB.watchNotice, from a replica. With SESSION_ENDED it has no payload: the replica does not have the session.
//   u32  number       starts at random; each further notice adds 1
//   u32  sequence     of the last request that the replica has applied
//   u32  count, and the u32 id of each target that changed since the previous notice
import { type ByteReader, type ByteWriter, unpooledCopy } from "../../data/support/bytes.ts"
import type { TableId } from "../../data/schema/schema.ts"
import type { Token } from "../../data/ring/topology.ts"

export const SESSION_ENDED = 1

/** A watched partition, or a whole table if `token` is null. The coordinator chooses the id. */
export interface WatchTarget {
  readonly id: number
  readonly table: TableId
  readonly token: Token | null
  /** The encoded slices to which a partition is narrowed, if any. */
  readonly slices?: Uint8Array | undefined
}

export interface WatchRequest {
  readonly sequence: number
  readonly added: readonly WatchTarget[]
  readonly removed: readonly number[]
}

export interface WatchNotice {
  readonly number: number
  readonly sequence: number
  readonly changed: readonly number[]
}

export function writeWatchRequest(out: ByteWriter, { sequence, added, removed }: WatchRequest): void {
  out.uint32(sequence)
  out.uint32(added.length)
  for (const { id, table, token } of added) {
    out.uint32(id)
    out.uint32(table)
    out.uint8(token === null ? 0 : 1)
    if (token === null) continue
    out.int32(token.high)
    out.uint32(token.low)
  }
  writeIds(out, removed)
  out.uint32(added.filter(({ slices }) => slices !== undefined).length)
  for (const { id, slices } of added) {
    if (slices === undefined) continue
    out.uint32(id)
    out.uint32(slices.length)
    out.bytes(slices)
  }
}

export function readWatchRequest(reader: ByteReader): WatchRequest {
  const sequence = reader.uint32("sequence")
  const added: WatchTarget[] = []
  for (let left = reader.uint32("added"); left > 0; left--) {
    const id = reader.uint32("id")
    const table = reader.uint32("table")
    const token = reader.uint8("has token") === 0 ? null : { high: reader.int32("high"), low: reader.uint32("low") }
    added.push({ id, table, token })
  }
  const removed = readIds(reader, "removed")
  const slices = new Map<number, Uint8Array>()
  for (let left = reader.uint32("narrowed"); left > 0; left--)
    slices.set(reader.uint32("id"), unpooledCopy(reader.bytes(reader.uint32("size"), "slices")))
  return { sequence, added: added.map((target) => ({ ...target, slices: slices.get(target.id) })), removed }
}

export function writeWatchNotice(out: ByteWriter, { number, sequence, changed }: WatchNotice): void {
  out.uint32(number)
  out.uint32(sequence)
  writeIds(out, changed)
}

export function readWatchNotice(reader: ByteReader): WatchNotice {
  return { number: reader.uint32("number"), sequence: reader.uint32("sequence"), changed: readIds(reader, "changed") }
}

/** Returns the value that follows in a u32 counter. */
export function successor(value: number): number {
  return (value + 1) >>> 0
}

function writeIds(out: ByteWriter, ids: readonly number[]): void {
  out.uint32(ids.length)
  for (const id of ids) out.uint32(id)
}

function readIds(reader: ByteReader, what: string): number[] {
  const ids: number[] = []
  for (let left = reader.uint32(what); left > 0; left--) ids.push(reader.uint32("id"))
  return ids
}
