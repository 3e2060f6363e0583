// Chooses the replicas (owners) from which a range is streamed, for a move (a range movement) or `nodetool rebuild`.
//
// - For a move: enough owners to intersect every quorum of the configured replication factor, overall and in each data
//   centre, however few owners are left. Every live owner that is losing the range is included, so that data that only
//   it has is not lost.
//   If those are down, it can do without the data centres that it does not involve (`requiredGroups`).
// - For a rebuild: all other live owners, and at least as many as for a move.
//
// A move waits indefinitely for a required owner that is down, since it may have the last copy of a write. Only an
// operator can declare it lost. An owner that is incomplete in the range counts as down (ownership-copy.ts).
import type { Placement, Token } from "../../data/ring/topology.ts"
import { isBuiltInKeyspace } from "../../data/schema/built-in-keyspaces.ts"
import type { NodeId } from "../../runtime/network.ts"
import type { Liveness, Snapshot } from "../cluster/cluster-metadata.ts"
import { outsideQuorum } from "../cluster/consistency.ts"
import { isLost } from "../cluster/moves.ts"
import { type Replication, factorOf } from "../cluster/replication.ts"
import type { TableSchema } from "../../data/schema/schema.ts"
import { excusedNodes, uninvolvedNodes } from "./uninvolved-nodes.ts"

/** The sources of one range. If both lists are empty, the range has no owner left. */
export interface Sources {
  readonly nodes: readonly NodeId[]
  /** The down owners to wait for. Empty if `nodes` is sufficient. */
  readonly awaited: readonly NodeId[]
}

/** A set of owners among which quorums are counted, and its configured replication factor. */
interface QuorumGroup {
  readonly owners: readonly NodeId[]
  readonly factor: number
}

/**
 * Returns the part of the cluster from which the token's range is streamed. A table that stays at home comes from there,
 * unless no source is left at home. The scrub that follows then removes the entries that no base replica at home has.
 */
export function sourceScope(snapshot: Snapshot, table: TableSchema, { high, low }: Token, receiver?: NodeId): Snapshot {
  const scope = snapshot.scopeOf(table)
  const isSource = (node: NodeId): boolean => node !== receiver && !isLost(snapshot, node)
  return scope.placement(table.keyspace, high, low).read.some(isSource) ? scope : snapshot
}

export function sourcesOfMove(
  snapshot: Snapshot,
  liveness: Pick<Liveness, "isAlive">,
  keyspace: string,
  { read, next }: Placement,
): Sources {
  const remaining = read.filter((node) => !isLost(snapshot, node))
  const losingRange = remaining.filter((node) => liveness.isAlive(node) && !next.includes(node))
  const preferred = [...losingRange, ...remaining.filter((node) => next.includes(node))]
  const ordered = [...preferred, ...remaining.filter((node) => !preferred.includes(node))]
  const groups = quorumGroups(snapshot, readReplication(snapshot, keyspace), ordered)
  const sources = choose(liveness, groups, losingRange)
  if (sources.awaited.length === 0) return sources
  return choose(liveness, requiredGroups(snapshot, liveness, keyspace, groups), losingRange)
}

/** The sources for `nodetool rebuild`. If `dataCenter` is null, they may be in any data centre. */
export function sourcesOfRebuild(
  snapshot: Snapshot,
  liveness: Pick<Liveness, "isAlive">,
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

export function readReplication(snapshot: Snapshot, keyspace: string): Replication {
  const replication = snapshot.replication(keyspace)
  return replication.readers ?? replication
}

/**
 * One group per data centre, for LOCAL_QUORUM and EACH_QUORUM, and then one of all owners, for QUORUM. The last group
 * adds sources if a data centre is lost.
 */
function quorumGroups({ nodes }: Snapshot, replication: Replication, owners: readonly NodeId[]): QuorumGroup[] {
  const local = [...replication.dataCenters].map(([name, factor]) => ({
    owners: owners.filter((node) => nodes.get(node)?.dataCenter === name),
    factor,
  }))
  return [...local, { owners, factor: replication.factor }]
}

/**
 * Reduces the `quorumGroups` to what a move cannot do without (docs/internals/movements-in-centres.md). An uninvolved data
 * centre keeps its replicas, and so needs no group of its own.
 */
function requiredGroups(
  snapshot: Snapshot,
  liveness: Pick<Liveness, "isAlive">,
  keyspace: string,
  groups: readonly QuorumGroup[],
): QuorumGroup[] {
  const [uninvolved, excused] = [uninvolvedNodes(snapshot), excusedNodes(snapshot, liveness)]
  const [local, all] = [groups.slice(0, -1), groups.at(-1) as QuorumGroup]
  // With one replica gone, the only quorum that avoids all other owners is that replica and this whole centre. The centre has
  // half of the replicas, and so intersects every later quorum. With two of them, it also survives the replacement of one.
  const isHalf = ({ owners, factor }: QuorumGroup): boolean =>
    factor > 1 && 2 * factor === all.factor && owners.filter((node) => excused.includes(node)).length === factor
  const half = all.owners.length === all.factor - 1 ? local.find(isHalf) : undefined
  const skipped = isBuiltInKeyspace(keyspace) ? excused : (half?.owners ?? [])
  return [
    ...local.filter(({ owners }) => !owners.some((node) => uninvolved.includes(node))),
    { ...all, owners: all.owners.filter((node) => !skipped.includes(node)) },
  ]
}

/** Adds owners to `required`, in their order, until one of them is in every quorum of each group. */
function choose(
  liveness: Pick<Liveness, "isAlive">,
  groups: readonly QuorumGroup[],
  required: readonly NodeId[],
): Sources {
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
