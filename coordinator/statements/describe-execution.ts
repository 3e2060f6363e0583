// Answers DESCRIBE from this node's metadata.
import type { DescribePlan } from "../../cql/plan.ts"
import type { QueryOptions, Reply } from "../../cql/request.ts"
import type { ClusterMetadata } from "../cluster/cluster-metadata.ts"
import { rangeOwnership } from "../cluster/range-ownership.ts"

export interface DescribeDeps {
  readonly metadata: ClusterMetadata
  readonly partitioner?: string
  readonly snitch?: string
}

const PARTITIONER = "org.apache.cassandra.dht.Murmur3Partitioner"
const SNITCH = "org.apache.cassandra.locator.SimpleSnitch"

export function executeDescribe(deps: DescribeDeps, plan: DescribePlan, options: QueryOptions, reply: Reply): void {
  const snapshot = deps.metadata.current()
  const context = {
    clusterName: snapshot.clusterName,
    partitioner: deps.partitioner ?? PARTITIONER,
    snitch: deps.snitch ?? SNITCH,
    keyspace: options.keyspace ?? reply.client.keyspace,
    rangeOwnership: (keyspace: string) => rangeOwnership(snapshot, keyspace),
  }
  const { metadata, count, rows, pagingState } = plan.run(snapshot.schema, context, options)
  reply.rows(metadata, options.skipMetadata, false, pagingState, count, rows)
}
