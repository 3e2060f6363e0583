// Whom a range is copied from.
//
//   a table    so many owners that one of them is in every quorum of the configured factor, overall and in each data
//              centre, however few owners are left; among them all that are up and give the range up, so that what
//              they alone have is not lost either
//   a view     one owner: what others know beside that is still owed, and so to this node as well (docs/internals/views.md, section 8)
//   rebuild    all other owners that are up, and at least as many as for a table
//
// An owner that is down is waited for as long as it takes, since it may have the last copy of a write. Only an operator gives it up.
import type { Placement } from "../../data/topology.ts"
import type { NodeId } from "../../runtime/network.ts"
import type { Liveness, Snapshot } from "../cluster/cluster-metadata.ts"
import { outsideQuorum } from "../cluster/consistency.ts"
import { isLost } from "../cluster/moves.ts"
import { type Replication, factorOf } from "../cluster/replication.ts"

/** Without any of either, no owner is left. */
export interface Sources {
  readonly nodes: readonly NodeId[]
  /** Owners that are down while `nodes` are too few. */
  readonly awaited: readonly NodeId[]
}

/** Owners among which quorums are counted, and how many replicas they are configured to be. */
interface QuorumGroup {
  readonly owners: readonly NodeId[]
  readonly factor: number
}

export function sourcesOfMove(
  snapshot: Snapshot,
  liveness: Liveness,
  keyspace: string,
  { read, next }: Placement,
  isView: boolean,
): Sources {
  const left = read.filter((node) => !isLost(snapshot, node))
  const going = left.filter((node) => liveness.isAlive(node) && !next.includes(node))
  const preferred = [...going, ...left.filter((node) => next.includes(node))]
  const ordered = [...preferred, ...left.filter((node) => !preferred.includes(node))]
  if (isView) return choose(liveness, [{ owners: ordered, factor: 1 }], [])
  return choose(liveness, quorumGroups(snapshot, readReplication(snapshot, keyspace), ordered), going)
}

/** `dataCenter` null: of any. */
export function sourcesOfRebuild(
  snapshot: Snapshot,
  liveness: Liveness,
  self: NodeId,
  { read }: Placement,
  dataCenter: string | null,
  keyspace: string,
): Sources {
  const isThere = (node: NodeId): boolean => dataCenter === null || snapshot.nodes.get(node)?.dataCenter === dataCenter
  const others = read.filter((node) => node !== self && !isLost(snapshot, node) && isThere(node))
  const replication = readReplication(snapshot, keyspace)
  const groups =
    dataCenter === null
      ? quorumGroups(snapshot, replication, others)
      : [{ owners: others, factor: factorOf(replication, dataCenter) }]
  return choose(
    liveness,
    groups,
    others.filter((node) => liveness.isAlive(node)),
  )
}

function readReplication(snapshot: Snapshot, keyspace: string): Replication {
  const replication = snapshot.replication(keyspace)
  return replication.readers ?? replication
}

/**
 * Each data centre for LOCAL_QUORUM and EACH_QUORUM, then all owners for QUORUM, which adds sources if a data centre is
 * lost.
 */
function quorumGroups({ nodes }: Snapshot, replication: Replication, owners: readonly NodeId[]): QuorumGroup[] {
  const local = [...replication.dataCenters].map(([name, factor]) => ({
    owners: owners.filter((node) => nodes.get(node)?.dataCenter === name),
    factor,
  }))
  return [...local, { owners, factor: replication.factor }]
}

/** Adds owners to `required`, in their order, until one of them is in every quorum of each group. */
function choose(liveness: Liveness, groups: readonly QuorumGroup[], required: readonly NodeId[]): Sources {
  const nodes = new Set(required)
  const awaited = new Set<NodeId>()
  for (const { owners, factor } of groups) {
    const needed = Math.min(owners.length, outsideQuorum(factor) + 1)
    const isShort = (): boolean => owners.filter((node) => nodes.has(node)).length < needed
    for (const node of owners) if (isShort() && liveness.isAlive(node)) nodes.add(node)
    if (isShort()) for (const node of owners) if (!nodes.has(node)) awaited.add(node)
  }
  return { nodes: [...nodes], awaited: [...awaited] }
}
