// Starts two data centres of three nodes, with the keyspace k and the tables of fill-session.ts.
import { CONSISTENCY } from "../../cql/errors.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { FillSession, HOURS, READINGS } from "../fills/fill-session.ts"

export const EAST: readonly number[] = [1, 2, 3]
export const WEST: readonly number[] = [4, 5, 6]
export const LOCALLY = { consistency: CONSISTENCY.localQuorum }

export function replicationIn(...centres: string[]): string {
  return `replication = {'class': 'NetworkTopologyStrategy', ${centres.map((name) => `'${name}': 3`).join(", ")}}`
}

/** `centres` hold the keyspace. */
export async function eastAndWest(centres: string[], seed = 1): Promise<FillSession> {
  const cluster = await SimulatedCluster.start({
    seed,
    nodes: 6,
    warned: () => undefined,
    obligationChecksPerEvent: 0.05,
    configure: (node) => ({
      dataCenter: WEST.includes(node) ? "west" : "east",
      tokensPerNode: 2,
      hasViewExtensions: true,
    }),
  })
  const session = new FillSession(cluster)
  for (const text of [`CREATE KEYSPACE k WITH ${replicationIn(...centres)}`, READINGS, HOURS]) await session.run(text)
  return session
}
