// Injects seeded random faults into a cluster of real processes. Each fault is temporary: afterwards all nodes are
// running and connected again.
import { setTimeout as sleep } from "node:timers/promises"
import type { Random } from "../../runtime/random.ts"
import type { TestCluster } from "../processes/cluster.ts"

export const FAULT_KINDS = ["kill", "pause", "lag", "partition", "losses"] as const
export type FaultKind = (typeof FAULT_KINDS)[number]

/** Injects one fault, undoes it after at most `maxMs`, and resolves with a description of it. */
export async function injectFault(
  kind: FaultKind,
  cluster: TestCluster,
  random: Random,
  maxMs: number,
): Promise<string> {
  const ms = random.below(maxMs)
  const nodes = cluster.local.nodes.map(({ node }) => node)
  const node = nodes[random.below(nodes.length)] as number
  const others = nodes.filter((other) => other !== node)
  switch (kind) {
    case "kill":
      await cluster.kill(node)
      await sleep(ms)
      await cluster.restart(node)
      return `kill -9 node${node}, started after ${ms} ms`
    case "pause":
      cluster.local.node(node).pause()
      await sleep(ms)
      cluster.local.node(node).resume()
      return `pause node${node} for ${ms} ms`
    case "lag": {
      const other = others[random.below(others.length)] as number
      const delayMs = 20 + random.below(250)
      const lag = await cluster.fault(`delay ${delayMs}ms node${node}-node${other}`)
      await sleep(ms)
      await cluster.heal(lag)
      return `lag of ${delayMs} ms between node${node} and node${other} for ${ms} ms`
    }
    case "partition":
      await cluster.fault(`partition node${node}`)
      await sleep(ms)
      await cluster.heal()
      return `node${node} cut off for ${ms} ms`
    case "losses": {
      // These partitions are too short for any node to be marked as down, so individual requests or responses are lost.
      const untilMs = performance.now() + ms
      // Use a separate random stream. The number of draws depends on the machine's speed, and must not affect later
      // faults.
      const pauses = random.child("losses")
      while (performance.now() < untilMs) {
        await cluster.fault(`partition node${node}`)
        await sleep(pauses.below(30))
        await cluster.heal()
        await sleep(pauses.below(60))
      }
      return `node${node} loses messages for ${ms} ms`
    }
  }
}
