import type { SimulatedCluster } from "./cluster.ts"

/** Advances simulated time, and returns the number of messages that each running node has sent meanwhile. */
export async function countSent(cluster: SimulatedCluster, ms: number): Promise<number[]> {
  const starts = cluster.running.map(({ process: { network } }) => ({ network, count: network.sentCount }))
  await cluster.sleep(ms)
  return starts.map(({ network, count }) => network.sentCount - count)
}
