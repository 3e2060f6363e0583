// Whom a range is copied from.
//
//   a table    so many owners that one of them is in every quorum, in each data centre; among them all that are up and give the
//              range up, so that what they alone have is not lost either
//   a view     one owner: what others know beside that is still owed, and so to this node as well (docs/views.md, section 8)
//   rebuild    all other owners that are up
//
// An owner that is down is waited for as long as it takes, since it may have the last copy of a write. Only an operator gives it up.
import type { Placement } from "../../data/topology.ts"
import type { NodeId } from "../../runtime/network.ts"
import type { Liveness, Snapshot } from "../cluster/cluster-metadata.ts"
import { quorum } from "../cluster/consistency.ts"
import { isLost } from "../cluster/moves.ts"

/** Without any of either, no owner is left. */
export interface Sources {
  readonly nodes: readonly NodeId[]
  /** Owners that are down while `nodes` are too few. */
  readonly awaited: readonly NodeId[]
}

export function sourcesOfMove(snapshot: Snapshot, liveness: Liveness, keyspace: string, { read, next }: Placement, isView: boolean): Sources {
  const replication = snapshot.replication(keyspace)
  const isByDataCenter = !isView && (replication.readers ?? replication).kind === "networkTopology"
  const groups = Map.groupBy(read, (node) => (isByDataCenter ? snapshot.nodes.get(node)?.dataCenter : ""))
  const nodes: NodeId[] = []
  const awaited: NodeId[] = []
  for (const owners of groups.values()) {
    const left = owners.filter((node) => !isLost(snapshot, node))
    const up = left.filter((node) => liveness.isAlive(node))
    const going = up.filter((node) => !next.includes(node))
    const needed = Math.min(left.length, isView ? 1 : Math.max(going.length, owners.length - quorum(owners.length) + 1))
    nodes.push(...[...going, ...up.filter((node) => next.includes(node))].slice(0, needed))
    if (up.length < needed) awaited.push(...left.filter((node) => !up.includes(node)))
  }
  return { nodes, awaited }
}

/** `dataCenter` null: of any. */
export function sourcesOfRebuild(snapshot: Snapshot, liveness: Liveness, self: NodeId, { read }: Placement, dataCenter: string | null): Sources {
  const isThere = (node: NodeId): boolean => dataCenter === null || snapshot.nodes.get(node)?.dataCenter === dataCenter
  const others = read.filter((node) => node !== self && !isLost(snapshot, node) && isThere(node))
  const nodes = others.filter((node) => liveness.isAlive(node))
  return { nodes, awaited: nodes.length === 0 ? others : [] }
}
