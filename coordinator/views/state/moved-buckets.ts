// Finds what the changes of owners between two metadata snapshots mean for views.
import { MAX_TOKEN, MIN_TOKEN, compareTokens, equalTokens } from "../../../data/ring/token.ts"
import type { Snapshot } from "../../cluster/cluster-metadata.ts"
import { ALL_BUCKETS, type Buckets, bucketsTouching } from "../../cluster/ring-buckets.ts"
import type { TableSchema } from "../../../data/schema/schema.ts"
import { isLost, subjectsOf } from "../../cluster/moves.ts"
import { ownersOf } from "../../cluster/range-ownership.ts"
import { baseTableOf, buildState } from "./view-state.ts"
import { isDerivedApart } from "../../cluster/home.ts"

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

/**
 * If the centres have just ceased to derive the view apart, returns the view replicas in the other centres, and otherwise
 * null. They lack the updates of this centre's earlier writes, and waits no longer repair the table first.
 */
export function lackingAbroad(previous: Snapshot, next: Snapshot, view: TableSchema): readonly number[] | null {
  if (!isDerivedApart(previous, view) || isDerivedApart(next, view)) return null
  // A stage's results are current in every centre that has their inputs.
  if (baseTableOf(next, view)?.descriptor.stage !== undefined) return null
  return ownersOf(next, view.keyspace).filter((node) => !next.home.nodes.has(node))
}

/**
 * Returns the replicas that the changes may have left without acknowledged writes, or null if any may be
 * (waits/handover.ts). A node may miss a whole movement, but every quorum has a node that saw its switch step.
 */
export function lackingAfter(previous: Snapshot, next: Snapshot, view: TableSchema): readonly number[] | null {
  const [before, { move }] = [previous.move, next]
  const leavers = move?.kind === "leave" ? subjectsOf(move) : []
  const hasLostDisk = ownersOf(previous, view.keyspace).some((node) => isLost(next, node) && !leavers.includes(node))
  const hasMissedEnd = before !== null && before.step !== "clean" && before.epoch !== move?.epoch
  if (hasLostDisk || hasMissedEnd || move?.step === "revert") return null
  // No obligation covers the rows that a build has yet to reach.
  if (move?.since !== before?.since && buildState(previous, view) !== "built") return null
  if (move?.step !== "clean" || (move.isAborted === true && before?.step !== "switch")) return []
  // The only replica of a centre has streamed base rows from the others, and its centre's view may never have had those.
  if (next.scopeOf(view) !== next && next.home.replication(view.keyspace).factor === 1) return null
  return move.handovers?.find(({ views }) => views.includes(view.id))?.lacking ?? null
}

function isSameSet(a: readonly number[], b: readonly number[]): boolean {
  return a.length === b.length && a.every((node) => b.includes(node))
}
