import type { ClusterShape } from "../../cql/plan.ts"
import type { Snapshot } from "./cluster-metadata.ts"

/**
 * Counts the nodes and racks of each data centre, including nodes that are joining. CREATE and ALTER KEYSPACE check
 * replication options against these counts.
 */
export function clusterShape(snapshot: Snapshot): ClusterShape {
  const dataCenters = new Map<string, { nodes: number; readonly names: Set<string> }>()
  for (const { dataCenter, rack, state } of snapshot.nodes.values()) {
    if (state === "left") continue
    const centre = dataCenters.get(dataCenter) ?? { nodes: 0, names: new Set<string>() }
    centre.nodes++
    centre.names.add(rack)
    dataCenters.set(dataCenter, centre)
  }
  return {
    dataCenters: new Map([...dataCenters].map(([name, { nodes, names }]) => [name, { nodes, racks: names.size }])),
  }
}
