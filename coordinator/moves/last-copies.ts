// The check that every change of owners passes: a quorum of the replicas that keep a range must be up and complete. They
// have streamed what the old quorums acknowledged, so nothing then depends on the replicas that give the range up.
//
// Half of them suffice if the rest are in data centres that the move does not involve (uninvolved-nodes.ts).
//
// The leader checks before reads switch and before the old owners stop receiving writes, and each node checks again before
// it deletes a range (move-cleanup.ts). A movement waits for replicas that are down or incomplete. If too many are lost,
// it is reverted where that helps, and otherwise proceeds after a snapshot.
//
// In the switch and revert steps, `Placement.read` has the owners that keep a range if the step ends, and `next` the
// other set.
import type { Placement, TokenRange } from "../../data/ring/topology.ts"
import type { NodeId } from "../../runtime/network.ts"
import { incompleteIn, splitAtMarks } from "../cluster/cluster-damage.ts"
import type { Liveness, Snapshot } from "../cluster/cluster-metadata.ts"
import { quorum } from "../cluster/consistency.ts"
import type { DroppedReplicas } from "../cluster/move.ts"
import { isLost, subjectsOf } from "../cluster/moves.ts"
import { rangeOfPlaced } from "../cluster/placement.ts"
import { areEnough, excusedNodes } from "./uninvolved-nodes.ts"

type Aliveness = Pick<Liveness, "isAlive">

/** A range whose keepers, the replicas that own it after the change, fail the check. */
export interface Shortfall {
  readonly keyspace: string
  readonly range: TokenRange
  /** The keepers that are down or incomplete. Empty if so many are lost that no others are left to wait for. */
  readonly awaited: readonly NodeId[]
}

/** Checks the keepers of each range of the keyspace. `keepersOf` returns null for a range that needs no check. */
export function shortfalls(
  snapshot: Snapshot,
  liveness: Aliveness,
  keyspace: string,
  keepersOf: (placement: Placement) => readonly NodeId[] | null,
): Shortfall[] {
  // Indexes and views can be derived again, and no old owner has what is in doubt.
  const marks = snapshot.damage.all.filter(
    ({ table, cause }) => table.keyspace === keyspace && table.kind === "table" && cause !== "doubt",
  )
  const byTable = [[], ...Map.groupBy(marks, ({ table }) => table).values()]
  const excused = excusedNodes(snapshot, liveness)
  return snapshot.ranges(keyspace).flatMap((placed) => {
    const keepers = keepersOf(placed.placement) ?? []
    const left = keepers.filter((node) => !isLost(snapshot, node))
    return (keepers.length === 0 ? [] : byTable).flatMap((own) =>
      splitAtMarks(own, rangeOfPlaced(placed)).flatMap((range) => {
        const incomplete = incompleteIn(own, range)
        const awaited = left.filter((node) => !liveness.isAlive(node) || incomplete.includes(node))
        const isUsable = (node: NodeId): boolean => left.includes(node) && !awaited.includes(node)
        return areEnough(keyspace, keepers, isUsable, excused) ? [] : { keyspace, range, awaited }
      }),
    )
  })
}

/** The replicas for which the end of the copy, switch or revert step must wait. */
export function awaitedKeepers(snapshot: Snapshot, liveness: Aliveness): NodeId[] {
  const keepersOf = ({ read, next }: Placement): readonly NodeId[] | null => {
    const [keepers, others] = snapshot.move?.step === "copy" ? [next, read] : [read, next]
    return others.some((node) => !keepers.includes(node) && !isLost(snapshot, node)) ? keepers : null
  }
  const found = snapshot.schemaDescriptor.keyspaces.flatMap(({ name, tables }) =>
    tables.length === 0 ? [] : shortfalls(snapshot, liveness, name, keepersOf),
  )
  return [...new Set(found.flatMap(({ awaited }) => awaited))]
}

/**
 * A move is reverted if the loss of a new owner has put a range at risk, unless another range would be worse off with its
 * old owners. If that depends on nodes that are down, the decision waits until they are back or lost.
 */
export function decideOnSwitch(snapshot: Snapshot, liveness: Aliveness): "proceed" | "wait" | "revert" {
  if (!dependsOnNewOwners(snapshot, liveness, (node) => isLost(snapshot, node))) return "proceed"
  const harmsRange = (counted?: Aliveness): boolean =>
    placementsOf(snapshot).some(
      ({ read, next }) =>
        lastHolders(snapshot, next, read, counted).length > 0 &&
        countLeft(snapshot, next, counted) < countLeft(snapshot, read),
    )
  if (harmsRange()) return "proceed"
  return harmsRange(liveness) ? "wait" : "revert"
}

/** Whether ending the switch step could delete the last copy of a range that has moved to one of the given nodes. */
export function dependsOnNewOwners(
  snapshot: Snapshot,
  liveness: Aliveness,
  isGone: (node: NodeId) => boolean,
): boolean {
  // An abandoned removal would start again at once.
  if (snapshot.move?.step !== "switch" || snapshot.move.kind === "remove") return false
  return placementsOf(snapshot).some(
    ({ read, next }) =>
      read.some((node) => isGone(node) && (!next.includes(node) || read.length < next.length)) &&
      lastHolders(snapshot, read, next, liveness).length > 0,
  )
}

/**
 * The move's `dropped`, plus the nodes whose cleanup could delete a last copy if the current step ends now. Null if there
 * are no such nodes.
 */
export function snapshotTakers(snapshot: Snapshot, liveness: Aliveness): DroppedReplicas | null {
  const earlier = new Map(Object.entries(snapshot.move?.dropped ?? {}))
  const takers = new Map<string, readonly NodeId[]>()
  const excused = excusedNodes(snapshot, liveness)
  const isUp = (node: NodeId): boolean => !isLost(snapshot, node) && liveness.isAlive(node)
  for (const keyspace of snapshot.schema.keyspaces.keys()) {
    const holders = snapshot
      .ranges(keyspace)
      .filter(({ placement }) => !areEnough(keyspace, placement.read, isUp, excused))
      .flatMap(({ placement: { read, next } }) => lastHolders(snapshot, read, next, liveness))
    if (holders.length > 0) takers.set(keyspace, [...new Set([...(earlier.get(keyspace) ?? []), ...holders])])
  }
  return takers.size === 0 ? null : Object.fromEntries([...earlier, ...takers])
}

/** Whether the node, which is a member `before` but not `after`, may have the last copy of some rows. */
export function mayLeaveWithLastCopy(before: Snapshot, after: Snapshot, node: NodeId): boolean {
  if (Object.values(after.move?.dropped ?? {}).some((nodes) => nodes.includes(node))) return true
  // A node that has missed the end of its move cannot know the leader's finding, which requires a lost replica.
  const leavers = subjectsOf(before.move)
  return (
    leavers.includes(node) &&
    before.move?.kind === "leave" &&
    after.move?.epoch !== before.move.epoch &&
    [...before.nodes.keys()].some((other) => !leavers.includes(other) && isLost(after, other))
  )
}

function placementsOf(snapshot: Snapshot): Placement[] {
  return snapshot.schemaDescriptor.keyspaces.flatMap(({ name }) =>
    snapshot.ranges(name).map(({ placement }) => placement),
  )
}

/** The nodes that give up a range although no quorum of its `keepers` is left. */
function lastHolders(
  snapshot: Snapshot,
  keepers: readonly NodeId[],
  others: readonly NodeId[],
  liveness?: Aliveness,
): NodeId[] {
  if (countLeft(snapshot, keepers, liveness) >= quorum(keepers.length)) return []
  return others.filter((node) => !keepers.includes(node) && !isLost(snapshot, node))
}

/** With `liveness`, nodes that are down do not count, because those of a dead machine may be declared lost one by one. */
function countLeft(snapshot: Snapshot, nodes: readonly NodeId[], liveness?: Aliveness): number {
  return nodes.filter((node) => !isLost(snapshot, node) && liveness?.isAlive(node) !== false).length
}
