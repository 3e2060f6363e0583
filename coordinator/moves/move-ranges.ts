// Which ranges of the ring a move is about, for one node.
import type { TableSchema } from "../../data/schema.ts"
import { equalTokens } from "../../data/token.ts"
import type { Token, TokenRange } from "../../data/topology.ts"
import type { NodeId } from "../../runtime/network.ts"
import type { Snapshot } from "../cluster/cluster-metadata.ts"
import { isLost } from "../cluster/moves.ts"
import type { PlacedRange } from "../cluster/placement.ts"
import { quorum } from "../cluster/consistency.ts"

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
    if (before !== undefined && own === owners && equalTokens(before.end, start)) wanted[wanted.length - 1] = { start: before.start, end }
    else wanted.push({ start, end })
    owners = own
  }
  return wanted
}

/**
 * What the node is about to own, and lacks. Where ALTER KEYSPACE leaves out replicas, those that stay may lack what only the others have
 * acknowledged, and copy as well; but for views, of which each owner is told all.
 */
export function missingRanges(snapshot: Snapshot, keyspace: string, node: NodeId, kind: TableSchema["kind"] = "table"): TokenRange[] {
  const isAltered = snapshot.replication(keyspace).readers !== null && kind !== "view"
  return rangesWhere(snapshot, keyspace, ({ placement: { pending, read, next } }) =>
    pending.includes(node) || (isAltered && next.includes(node) && read.some((owner) => !next.includes(owner))))
}

/** What writes go to the node for. */
export function ownedRanges(snapshot: Snapshot, keyspace: string, node: NodeId): TokenRange[] {
  return rangesWhere(snapshot, keyspace, ({ placement }) => placement.write.includes(node))
}

/** Who has to be done before the move goes on from its step; null: it goes on by itself. */
export function awaited(snapshot: Snapshot): readonly NodeId[] | null {
  const { move, nodes, schema } = snapshot
  if (move === null || move.step === "switch") return null
  const members = [...nodes.keys()].filter((node) => !isLost(snapshot, node))
  if (move.step === "clean") return members.filter((node) => node === move.node || nodes.get(node)?.tokens.length !== 0)
  const keyspaces = [...schema.keyspaces.keys()]
  const copying = members.filter((node) => keyspaces.some((keyspace) => missingRanges(snapshot, keyspace, node).length > 0))
  // Whoever leaves hands over what it has for others.
  return move.kind === "leave" && !copying.includes(move.node) ? [...copying, move.node] : copying
}

/** Of every range a quorum of those who were read, and of those who are, know something. */
export function isKnownByQuorums(snapshot: Snapshot, knows: (node: NodeId) => boolean): boolean {
  return [...snapshot.schema.keyspaces.keys()].every((keyspace) => snapshot.ranges(keyspace).every(({ placement }) =>
    [placement.read, placement.next].every((owners) => owners.length === 0 || owners.filter(knows).length >= quorum(owners.length))))
}
