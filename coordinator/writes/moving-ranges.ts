// Writes to a range that changes its owners, or has got more of them: the owners of today, who are read, and those to be must each
// reach the level by themselves. One acknowledgement counts for both. So a read of either finds the write, and a new owner that
// stalls stops nobody.
import { type Consistency, UnavailableError } from "../../cql/errors.ts"
import type { Placement } from "../../data/topology.ts"
import type { NodeId } from "../../runtime/network.ts"
import type { ClusterView } from "../cluster/cluster-view.ts"
import { isEachQuorum, quorumsByDataCenter } from "../cluster/consistency.ts"
import type { Replication } from "../cluster/replication.ts"

/** What one set of owners must acknowledge. */
export interface OwnersQuorum {
  readonly nodes: readonly NodeId[]
  readonly required: number
  /** EACH_QUORUM: of each data centre. */
  readonly byDataCenter: ReadonlyMap<string, number> | null
}

export function ownersQuorum(
  view: ClusterView,
  nodes: readonly NodeId[],
  replication: Replication,
  consistency: Consistency,
): OwnersQuorum {
  const byDataCenter = isEachQuorum(consistency, replication) ? quorumsByDataCenter(replication) : null
  return { nodes, required: view.blockFor(consistency, replication), byDataCenter }
}

/** Null where nothing moves. */
export function quorumsOfMove(
  view: ClusterView,
  keyspace: string,
  placement: Placement,
  consistency: Consistency,
): readonly OwnersQuorum[] | null {
  if (placement.next === placement.read) return null
  const of = (nodes: readonly NodeId[], replication: Replication): OwnersQuorum =>
    ownersQuorum(view, nodes, replication, consistency)
  return [of(placement.read, view.readReplication(keyspace)), of(placement.next, view.snapshot().replication(keyspace))]
}

/** Whether those that are `given` are enough of these owners. */
export function isReached(
  view: ClusterView,
  { nodes, required, byDataCenter }: OwnersQuorum,
  consistency: Consistency,
  given: (node: NodeId) => boolean,
): boolean {
  const counted = nodes.filter((node) => view.counts(node, consistency) && given(node))
  if (byDataCenter === null) return counted.length >= required
  return [...byDataCenter].every(
    ([dataCenter, factor]) => counted.filter((node) => view.dataCenterOf(node) === dataCenter).length >= factor,
  )
}

/** Why too few of them are up; null: enough are. */
export function unavailableForMove(
  view: ClusterView,
  quorums: readonly OwnersQuorum[],
  consistency: Consistency,
): UnavailableError | null {
  const isAlive = (node: NodeId): boolean => view.isAlive(node)
  const missed = quorums.find((owners) => !isReached(view, owners, consistency, isAlive))
  if (missed === undefined) return null
  return new UnavailableError(
    consistency,
    missed.required,
    missed.nodes.filter((node) => view.counts(node, consistency) && isAlive(node)).length,
  )
}
