// Chooses the replicas for a read: as many as the consistency level needs, this node first and then the fastest.
// Ailing and damaged nodes come last.
import { CONSISTENCY, type Consistency, UnavailableError } from "../../cql/errors.ts"
import type { NodeId } from "../../runtime/network.ts"
import { pushAll } from "../../data/support/arrays.ts"
import type { ClusterView } from "../cluster/cluster-view.ts"
import { isEachQuorum, quorum } from "../cluster/consistency.ts"
import type { ReplicaLatency } from "./replica-latency.ts"
import type { TableSchema } from "../../data/schema/schema.ts"
import type { Snapshot } from "../cluster/cluster-metadata.ts"
import { isDerivedApart } from "../cluster/home.ts"

export interface ReadReplicas {
  readonly required: number
  /** The replicas to contact; there are `required` of them. */
  readonly contacts: NodeId[]
  /** The other live replicas, for speculative retry or to replace a failed contact. */
  readonly spares: NodeId[]
}

/**
 * Like `chooseReplicas`. Each centre's stages give their results timestamps of their own, so a merge of two centres could
 * prefer the older result. What derives from those results is therefore read in one centre, if any has a quorum.
 */
export function chooseReplicasOf(
  view: ClusterView,
  latency: Pick<ReplicaLatency, "sort">,
  table: TableSchema,
  replicas: readonly NodeId[],
  consistency: Consistency,
): ReadReplicas | UnavailableError {
  const chosen = chooseReplicas(view, latency, table.keyspace, replicas, consistency)
  if (chosen instanceof UnavailableError || chosen.required < 2 || !isStagedApart(view.snapshot(), table)) return chosen
  const { dataCenters } = view.readReplication(table.keyspace)
  const centres = Map.groupBy([...chosen.contacts, ...chosen.spares], (node) => view.dataCenterOf(node))
  const usable = [...dataCenters].flatMap(([name, factor]) => {
    const nodes = centres.get(name) ?? []
    const required = consistency === CONSISTENCY.all ? factor : quorum(factor)
    return nodes.length < required
      ? []
      : { required, contacts: nodes.slice(0, required), spares: nodes.slice(required) }
  })
  const isUnwell = (node: NodeId): boolean => view.isAiling(node) || view.snapshot().damage.nodes.has(node)
  const costOf = ({ contacts }: ReadReplicas): number =>
    2 * Number(contacts.some(isUnwell)) + Number(!contacts.some((node) => view.isInOwnDataCenter(node)))
  return usable.toSorted((a, b) => costOf(a) - costOf(b))[0] ?? chosen
}

/** Whether the table is a result table that each centre derives on its own, or a view of one. */
export function isStagedApart(snapshot: Snapshot, table: TableSchema): boolean {
  const result = table.view === null ? table : snapshot.schema.tableById(table.view.baseTable)
  return result?.descriptor.stage !== undefined && isDerivedApart(snapshot, result)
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
