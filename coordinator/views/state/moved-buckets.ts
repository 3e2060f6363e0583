// Finds the part of the token ring whose replicas differ between two metadata snapshots.
import { MAX_TOKEN, MIN_TOKEN, compareTokens, equalTokens } from "../../../data/token.ts"
import type { Snapshot } from "../../cluster/cluster-metadata.ts"
import { ALL_BUCKETS, type Buckets, bucketsTouching } from "../../cluster/ring-buckets.ts"

/**
 * Returns the buckets in which the keyspace's replicas for reads or for writes have changed. If there are epochs between
 * the snapshots, that is all of them, because a range may have moved away and back.
 */
export function movedBuckets(previous: Snapshot, next: Snapshot, keyspace: string): Buckets {
  if (previous.placement(keyspace, 0, 0).since === next.placement(keyspace, 0, 0).since) return 0n
  if (next.epoch !== previous.epoch + 1) return ALL_BUCKETS
  const ends = [...previous.ranges(keyspace), ...next.ranges(keyspace)]
    .map(({ endHigh, endLow }) => ({ high: endHigh, low: endLow }))
    .sort(compareTokens)
  let moved = 0n
  let start = MIN_TOKEN
  for (const end of [...ends, MAX_TOKEN]) {
    if (equalTokens(start, end)) continue
    const before = previous.placement(keyspace, end.high, end.low)
    const after = next.placement(keyspace, end.high, end.low)
    if (!isSameSet(before.read, after.read) || !isSameSet(before.write, after.write))
      moved |= bucketsTouching({ start, end })
    start = end
  }
  return moved
}

function isSameSet(a: readonly number[], b: readonly number[]): boolean {
  return a.length === b.length && a.every((node) => b.includes(node))
}
