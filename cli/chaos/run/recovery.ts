// Brings a cluster back to health.
import { setTimeout as sleep } from "node:timers/promises"
import type { LocalCluster } from "../../../node/local/local-cluster.ts"
import { failureOf, watchCluster } from "../../local/cluster-watch.ts"

const POLL_MS = 50
const CONNECT_TIMEOUT_MS = 60_000

/** Ends all faults, including those that the command injected, and restarts the nodes that are not serving. */
export async function healEverything(cluster: LocalCluster, signal: AbortSignal): Promise<void> {
  await cluster.faults.heal()
  await Promise.all(
    cluster.nodes.map(async (node) => {
      if ((await failureOf(node)) !== null) await node.kill()
      if (node.state !== "running") await node.start()
    }),
  )
  await waitUntilConnected(cluster, signal)
}

/** Resolves when every node considers every node up. */
export async function waitUntilConnected(cluster: LocalCluster, signal: AbortSignal): Promise<void> {
  for (const deadlineMs = performance.now() + CONNECT_TIMEOUT_MS; ; await sleep(POLL_MS, null, { signal })) {
    const { nodes } = await watchCluster(cluster)
    const behind = nodes.find((node) => node.figures?.up.length !== nodes.length)
    if (behind === undefined) return
    if (performance.now() > deadlineMs)
      throw new Error(`${behind.name} does not reach all nodes after ${CONNECT_TIMEOUT_MS / 1000} s`)
  }
}
