// The build status of a materialized view as reads see it. A view counts as built only when its hidden parts and the
// stages below it are too.
import type { TableSchema } from "../../data/schema/schema.ts"
import { hasParts } from "../../data/views/view-parts.ts"
import type { Snapshot } from "./cluster-metadata.ts"
import { chainOf } from "./view-chain.ts"
import type { NodeDescriptor } from "../../data/ring/topology.ts"
import { isUpgradedTo } from "./release.ts"

/** The status of the view's build on `node`, or null if that node has not started the build. */
export function buildStatus(
  { schema, viewBuilds }: Pick<Snapshot, "schema" | "viewBuilds">,
  table: TableSchema,
  node: number,
): "STARTED" | "SUCCESS" | null {
  const status = viewBuilds.get(table.id)?.get(node) ?? null
  if (status !== "SUCCESS" || !(hasParts(table.view) || table.view?.isStaged === true)) return status
  return chainOf(schema, table).every(({ id }) => viewBuilds.get(id)?.get(node) === "SUCCESS") ? "SUCCESS" : "STARTED"
}

/** The nodes whose builds the keyspace's views wait for: those with tokens, in the data centres that have its replicas. */
export function buildersOf(snapshot: Snapshot, keyspace: string): NodeDescriptor[] {
  const { dataCenters, readers } = snapshot.replication(keyspace)
  // The state machine must agree (view-jobs.ts), and that of 0.9.0 waits for every node.
  const isEverywhere = dataCenters.size === 0 || readers !== null || !isUpgradedTo("0.10.0", snapshot)
  return [...snapshot.nodes.values()].filter(
    ({ tokens, dataCenter }) => tokens.length > 0 && (isEverywhere || dataCenters.has(dataCenter)),
  )
}
