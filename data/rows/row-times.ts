// Reads the timestamps, expiry times and local deletion times of an encoded row without decoding it. row-format.ts has
// the layout that the offsets here refer to.
import type { Buffer } from "../../runtime/pure.ts"
import { readUint16, readUint32 } from "../support/bytes.ts"
import { FLAG, skipPath, cellKindOf, clusteringEnd, itemFlags, simpleTimestampAt } from "./row-format.ts"
import { CELL_KIND } from "./row.ts"

/**
 * Returns true if anything in the row was deleted or expired before the second `before`. It avoids decoding the row,
 * because most rows have no dead data.
 */
export function hasDead(bytes: Buffer, at: number, before: number): boolean {
  if ((itemFlags(bytes, at) & FLAG.simple) !== 0) return false
  let found = false
  visitTimes(bytes, at, (_high, _low, second) => {
    if (second < before) found = true
  })
  return found
}

/**
 * Calls `visit` with each timestamp in the row and the matching local deletion time or expiry, in seconds. `second` is
 * Infinity for data that is neither a tombstone nor expiring. `isExpiry` tells an expiry from a deletion.
 */
export function visitTimes(
  bytes: Buffer,
  at: number,
  visit: (high: number, low: number, second: number, isExpiry: boolean) => void,
): void {
  const one = (from: number, second: number, isExpiry = false): void =>
    visit(bytes.readInt32BE(from), readUint32(bytes, from + 4), second, isExpiry)
  const flags = itemFlags(bytes, at)
  if ((flags & FLAG.simple) !== 0) {
    one(simpleTimestampAt(bytes, at), Number.POSITIVE_INFINITY)
    return
  }
  let to = clusteringEnd(bytes, at)
  if ((flags & FLAG.marker) !== 0) {
    const expiresAt = readUint32(bytes, to + 12)
    one(to, expiresAt || Number.POSITIVE_INFINITY, expiresAt !== 0)
    to += 16
  }
  if ((flags & FLAG.deletion) !== 0) {
    one(to, readUint32(bytes, to + 8))
    to += 12
  }
  const complexDeletions = readUint16(bytes, to)
  to += 2
  for (let left = complexDeletions; left > 0; left--) {
    one(to + 2, readUint32(bytes, to + 10))
    to += 14
  }
  const cells = readUint32(bytes, to)
  to += 4
  for (let left = cells; left > 0; left--) {
    const kindByte = bytes[to + 2] as number
    const kind = cellKindOf(kindByte)
    one(
      to + 3,
      kind === CELL_KIND.expiring
        ? readUint32(bytes, to + 15)
        : kind === CELL_KIND.tombstone
          ? readUint32(bytes, to + 11)
          : Number.POSITIVE_INFINITY,
      kind === CELL_KIND.expiring,
    )
    to += kind === CELL_KIND.expiring ? 19 : kind === CELL_KIND.tombstone ? 15 : 11
    to = skipPath(bytes, to, kindByte)
  }
}

/** Whether the row has a live marker or a live cell at `nowSeconds`. Reads the bytes in place. */
export function isLiveRow(bytes: Buffer, at: number, nowSeconds: number): boolean {
  const flags = itemFlags(bytes, at)
  // A simple row has a marker or a plain cell, and neither expires.
  if ((flags & FLAG.simple) !== 0) return true
  let to = clusteringEnd(bytes, at)
  if ((flags & FLAG.marker) !== 0) {
    const expiresAt = readUint32(bytes, to + 12)
    if (expiresAt === 0 || expiresAt > nowSeconds) return true
    to += 16
  }
  if ((flags & FLAG.deletion) !== 0) to += 12
  to += 2 + 14 * readUint16(bytes, to)
  const cells = readUint32(bytes, to)
  to += 4
  for (let left = cells; left > 0; left--) {
    const kindByte = bytes[to + 2] as number
    const kind = cellKindOf(kindByte)
    to += 11
    if (kind === CELL_KIND.plain) return true
    if (kind === CELL_KIND.expiring) {
      if (readUint32(bytes, to + 4) > nowSeconds) return true
      to += 8
    } else {
      to += 4
    }
    to = skipPath(bytes, to, kindByte)
  }
  return false
}
