// Ballots of Paxos: microseconds, and the node that proposes.
//
// INVARIANT: only one ballot of any microsecond is ever promised by a quorum: acceptors promise when the microseconds are
// greater than all they have seen, not when merely the node is. So a decided value may use the ballot's microseconds as its
// write timestamp, and no other decided value of the partition has the same.
//
// Stored and shown as time UUIDs: the time in steps of 100 ns, the node as the last six bytes.
import { type ByteReader, ByteWriter, readUint16, readUint32 } from "../../data/bytes.ts"
import { highOf, lowOf, toNumber } from "../../data/timestamp.ts"
import { formatUuid } from "../../data/types/uuids.ts"
import type { Buffer } from "../../runtime/pure.ts"

export interface Ballot {
  /** Since 1970, below 2^53. */
  readonly micros: number
  /** Its number in the low 16 bits; above them its generation (ballots.ts). */
  readonly node: number
}

/** Steps of 100 ns from 1582, where time UUIDs begin, to 1970. In halves, to do without BigInt. */
const UNIX_STEPS_HIGH = 0x01b21dd2
const UNIX_STEPS_LOW = 0x13814000
const HALF = 2 ** 32

export function equalBallots(a: Ballot, b: Ballot): boolean {
  return a.micros === b.micros && a.node === b.node
}

/** The later one; null is before all. */
export function laterBallot(a: Ballot | null, b: Ballot | null): Ballot | null {
  if (a === null || b === null) return a ?? b
  return b.micros > a.micros ? b : a
}

export function isAfter(a: Ballot, b: Ballot | null): boolean {
  return b === null || a.micros > b.micros
}

export function writeBallot(ballot: Ballot, out: ByteWriter): void {
  out.timestamp(highOf(ballot.micros), lowOf(ballot.micros))
  out.uint32(ballot.node)
}

export function readBallot(reader: ByteReader): Ballot {
  const high = reader.int32("ballot")
  const low = reader.uint32("ballot")
  return { micros: toNumber(high, low), node: reader.uint32("ballot's node") }
}

export function ballotUuid(ballot: Ballot): Buffer {
  const out = new ByteWriter(16)
  writeBallotUuid(ballot, out)
  return out.buffer
}

export function writeBallotUuid({ micros, node }: Ballot, out: ByteWriter): void {
  const low = lowOf(micros) * 10 + UNIX_STEPS_LOW
  const high = highOf(micros) * 10 + UNIX_STEPS_HIGH + Math.floor(low / HALF)
  out.uint32(low >>> 0)
  out.uint16(high)
  out.uint16(((high >>> 16) & 0x0fff) | 0x1000)
  out.uint16(0x8000)
  out.uint16(highOf(node))
  out.uint32(lowOf(node))
}

/** As traces show it. */
export function ballotText(ballot: Ballot): string {
  return formatUuid(ballotUuid(ballot))
}

export function ballotOfUuid(bytes: Buffer, at = 0): Ballot {
  const high = (readUint16(bytes, at + 6) & 0x0fff) * 0x10000 + readUint16(bytes, at + 4) - UNIX_STEPS_HIGH
  const rest = (high % 10) * HALF + readUint32(bytes, at) - UNIX_STEPS_LOW
  return {
    micros: Math.trunc(high / 10) * HALF + Math.floor(rest / 10),
    node: readUint16(bytes, at + 10) * HALF + readUint32(bytes, at + 12),
  }
}
