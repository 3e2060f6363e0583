// Which ranges of the ring a move is about, for one node.
import type { TableSchema } from "../../data/schema.ts"
import { equalTokens } from "../../data/token.ts"
import type { Token, TokenRange } from "../../data/topology.ts"
import type { NodeId } from "../../runtime/network.ts"
import type { Snapshot } from "../cluster/cluster-metadata.ts"
import type { DroppedReplicas } from "../cluster/move.ts"
import { isLost } from "../cluster/moves.ts"
import type { PlacedRange } from "../cluster/placement.ts"
import { quorum, weakensQuorums } from "../cluster/consistency.ts"

/** Neighbours with the same owners are one range. */
function rangesWhere(snapshot: Snapshot, keyspace: string, isWanted: (range: PlacedRange) => boolean): TokenRange[] {
  const wanted: TokenRange[] = []
  let owners = ""
  for (const range of snapshot.ranges(keyspace) as readonly PlacedRange[]) {
    if (!isWanted(range)) continue
    const start: Token = { high: range.startHigh, low: range.startLow }
    const end: Token = { high: range.endHigh, low: range.endLow }
    const before = wanted.at(-1)
    const own = `${range.placement.read.toSorted().join()}/${range.placement.next.toSorted().join()}`
    if (before !== undefined && own === owners && equalTokens(before.end, start))
      wanted[wanted.length - 1] = { start: before.start, end }
    else wanted.push({ start, end })
    owners = own
  }
  return wanted
}

/**
 * What the node is about to own, and lacks. Where ALTER KEYSPACE leaves out replicas, those that stay may lack what only the others have
 * acknowledged, and copy as well; but for views, of which each owner is told all. So they do where it lowers the factor
 * of a keyspace that has too few nodes for the former one, unless `isLegacy`: older releases do not.
 */
export function missingRanges(
  snapshot: Snapshot,
  keyspace: string,
  node: NodeId,
  kind: TableSchema["kind"] = "table",
  isLegacy = false,
): TokenRange[] {
  const replication = snapshot.replication(keyspace)
  const former = kind === "view" ? null : replication.readers
  const dataCenterOf = (owner: NodeId): string => snapshot.nodes.get(owner)?.dataCenter ?? ""
  return rangesWhere(snapshot, keyspace, ({ placement: { pending, read, next } }) => {
    if (pending.includes(node)) return true
    if (former === null || !next.includes(node)) return false
    return (
      read.some((owner) => !next.includes(owner)) ||
      (!isLegacy && weakensQuorums(former, replication, read.map(dataCenterOf)))
    )
  })
}

/** What writes go to the node for. */
export function ownedRanges(snapshot: Snapshot, keyspace: string, node: NodeId): TokenRange[] {
  return rangesWhere(snapshot, keyspace, ({ placement }) => placement.write.includes(node))
}

/**
 * Who has to be done before the move goes on from its step; null: it goes on by itself. `isLegacy`: see
 * `missingRanges`.
 */
export function awaited(snapshot: Snapshot, isLegacy = false): readonly NodeId[] | null {
  const { move, nodes, schema } = snapshot
  if (move === null || move.step === "switch") return null
  const members = [...nodes.keys()].filter((node) => !isLost(snapshot, node))
  if (move.step === "clean") return members.filter((node) => node === move.node || nodes.get(node)?.tokens.length !== 0)
  const keyspaces = [...schema.keyspaces.keys()]
  const copying = members.filter((node) =>
    keyspaces.some((keyspace) => missingRanges(snapshot, keyspace, node, "table", isLegacy).length > 0),
  )
  // Whoever leaves hands over what it has for others.
  return move.kind === "leave" && !copying.includes(move.node) ? [...copying, move.node] : copying
}

/** Of every range a quorum of those who were read, and of those who are, know something. */
export function isKnownByQuorums(snapshot: Snapshot, knows: (node: NodeId) => boolean): boolean {
  return [...snapshot.schema.keyspaces.keys()].every((keyspace) =>
    snapshot
      .ranges(keyspace)
      .every(({ placement }) =>
        [placement.read, placement.next].every(
          (owners) => owners.length === 0 || owners.filter(knows).length >= quorum(owners.length),
        ),
      ),
  )
}

/** REQUIRES: the switch step of a replication move. */
export function droppedReplicas(snapshot: Snapshot): DroppedReplicas {
  return Object.fromEntries(
    [...snapshot.formerReplications.keys()].map((keyspace) => {
      const nodes = snapshot
        .ranges(keyspace)
        .flatMap(({ placement: { read, write } }) => write.filter((node) => !read.includes(node)))
      return [keyspace, [...new Set(nodes)]]
    }),
  )
}

/**
 * Whether ALTER KEYSPACE has taken ranges of the keyspace from the node, which has yet to take its snapshot and clean
 * up.
 */
export function isSnapshotDue(snapshot: Snapshot, keyspace: string, node: NodeId): boolean {
  const {
    move,
    schemaDescriptor: { keyspaces },
  } = snapshot
  if (move?.step !== "clean" || move.done.includes(node)) return false
  if (move.dropped !== undefined) {
    return Object.hasOwn(move.dropped, keyspace) && move.dropped[keyspace]?.includes(node) === true
  }
  // Beside an older release the move does not say what was lowered: any of the users' keyspaces may have been.
  return move.kind === "replication" && move.isAborted !== true && keyspaces.some(({ name }) => name === keyspace)
}
