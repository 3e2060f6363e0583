// Chooses the replicas for a read: as many as the consistency level needs, this node first and then the fastest.
// Ailing and damaged nodes come last.
import { type Consistency, UnavailableError } from "../../cql/errors.ts"
import type { NodeId } from "../../runtime/network.ts"
import { pushAll } from "../../data/support/arrays.ts"
import type { ClusterView } from "../cluster/cluster-view.ts"
import { isEachQuorum, quorum } from "../cluster/consistency.ts"
import type { ReplicaLatency } from "./replica-latency.ts"

export interface ReadReplicas {
  readonly required: number
  /** The replicas to contact; there are `required` of them. */
  readonly contacts: NodeId[]
  /** The other live replicas, for speculative retry or to replace a failed contact. */
  readonly spares: NodeId[]
}

export function chooseReplicas(
  view: ClusterView,
  latency: Pick<ReplicaLatency, "sort">,
  keyspace: string,
  replicas: readonly NodeId[],
  consistency: Consistency,
): ReadReplicas | UnavailableError {
  const required = view.requiredForRead(keyspace, consistency)
  const alive = replicas.filter((node) => view.isAlive(node) && view.counts(node, consistency))
  latency.sort(alive, view.self)
  view.orderByHealth(alive)
  const damaged = view.snapshot().damage.nodes
  if (damaged.size > 0) alive.sort((a, b) => Number(damaged.has(a)) - Number(damaged.has(b)))
  const replication = view.readReplication(keyspace)
  if (!isEachQuorum(consistency, replication)) {
    if (alive.length < required) return new UnavailableError(consistency, required, alive.length)
    return { required, contacts: alive.slice(0, required), spares: alive.slice(required) }
  }
  const contacts: NodeId[] = []
  for (const [dataCenter, factor] of replication.dataCenters) {
    const nodes = alive.filter((node) => view.dataCenterOf(node) === dataCenter)
    const needed = quorum(factor)
    if (nodes.length < needed) return new UnavailableError(consistency, needed, nodes.length)
    pushAll(contacts, nodes.slice(0, needed))
  }
  // EACH_QUORUM uses no spares, because a replica in one data centre cannot replace one in another.
  return { required, contacts, spares: [] }
}
