// The tree of token ranges that replicas are compared by. A range is cut into FANOUT equal leaves; a leaf that differs and holds many rows
// is cut again, so that the lower levels of the tree exist only where they are needed.
import { maxOf } from "../../data/arrays.ts"
import type { LeafDigest } from "../../data/range-digest.ts"
import { compareTokens } from "../../data/token.ts"
import { lowOfBigInt, toBigInt } from "../../data/timestamp.ts"
import type { TokenRange } from "../../data/topology.ts"
import { Buffer, assert } from "../../runtime/pure.ts"

export const FANOUT = 256

/** A part of the ring where replicas differ. */
export interface Difference {
  readonly range: TokenRange
  /** Of the replica that has most. */
  readonly rows: number
  readonly bytes: number
}

/** Equal parts of the range, as many as asked for where it has so many tokens. REQUIRES: it does not go over the seam of the ring. */
export function splitRange({ start, end }: TokenRange, parts: number): TokenRange[] {
  assert(compareTokens(start, end) < 0, "a range that is split does not go over the seam")
  const width = toBigInt(end.high, end.low) - toBigInt(start.high, start.low)
  // start + width * part / parts, in halves: with bigints this took 5 % of a profile of simulated clusters.
  const step = width / BigInt(parts)
  const [stepHigh, stepLow, rest] = [Number(step >> 32n), lowOfBigInt(step), Number(width % BigInt(parts))]
  const ranges: TokenRange[] = []
  let from = start
  for (let part = 1; part <= parts; part++) {
    const low = start.low + stepLow * part + Math.floor((rest * part) / parts)
    const to = { high: (start.high + stepHigh * part + Math.floor(low / 2 ** 32)) | 0, low: low >>> 0 }
    if (compareTokens(from, to) >= 0) continue
    ranges.push({ start: from, end: to })
    from = to
  }
  return ranges
}

/** Leaves that are not the same on all replicas, in ring order. A replica that has nothing in a leaf does not name it. */
export function differences(leaves: readonly TokenRange[], replicas: readonly (readonly LeafDigest[])[]): Difference[] {
  const byLeaf = new Map<number, LeafDigest[]>()
  for (const digests of replicas) {
    for (const digest of digests) {
      const others = byLeaf.get(digest.leaf)
      if (others === undefined) byLeaf.set(digest.leaf, [digest])
      else others.push(digest)
    }
  }
  const found: Difference[] = []
  for (const [leaf, digests] of [...byLeaf].sort(([a], [b]) => a - b)) {
    const [first] = digests as [LeafDigest]
    if (digests.length === replicas.length && digests.every(({ digest }) => Buffer.compare(digest, first.digest) === 0))
      continue
    const range = leaves[leaf]
    assert(range !== undefined, "a digest is of a leaf of the range")
    found.push({ range, rows: maxOf(digests.map(({ rows }) => rows)), bytes: maxOf(digests.map(({ bytes }) => bytes)) })
  }
  return found
}

/** Neighbours become one while they have at most so many rows: each costs a round of messages. */
export function joinNeighbours(all: readonly Difference[], mostRows: number): Difference[] {
  const joined: Difference[] = []
  for (const next of all) {
    const last = joined.at(-1)
    if (
      last !== undefined &&
      last.rows + next.rows <= mostRows &&
      compareTokens(last.range.end, next.range.start) === 0
    ) {
      joined[joined.length - 1] = {
        range: { start: last.range.start, end: next.range.end },
        rows: last.rows + next.rows,
        bytes: last.bytes + next.bytes,
      }
    } else joined.push(next)
  }
  return joined
}
