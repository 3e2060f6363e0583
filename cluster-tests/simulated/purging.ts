// Helpers for tests of purging on a cluster with the table ks.t (disk-copies.ts).
import { expect } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { operate, run } from "./members.ts"

export const KEYS = Array.from({ length: 12 }, (_, k) => k)

export async function insertAll(cluster: SimulatedCluster, clause = ""): Promise<void> {
  for (const k of KEYS) await run(cluster, 1, `INSERT INTO ks.t (k, v) VALUES (${k}, ${k}) ${clause}`, CONSISTENCY.all)
}

export async function deleteAll(cluster: SimulatedCluster): Promise<void> {
  for (const k of KEYS) await run(cluster, 1, `DELETE FROM ks.t WHERE k = ${k}`)
}

/** Skips time in equal steps, and lets the nodes run after each, so that scheduled repair keeps up. */
export async function pass(cluster: SimulatedCluster, seconds: number, steps = 1): Promise<void> {
  for (let step = 0; step < steps; step++) {
    cluster.simulation.scheduler.jump((seconds / steps) * 1e6)
    await cluster.sleep(6000)
  }
}

/** Flushes and compacts the keyspace on the given nodes, by default on all that are running. */
export async function compact(
  cluster: SimulatedCluster,
  nodes = cluster.running.map(({ node }) => node),
): Promise<void> {
  for (const node of nodes) await operate(cluster, node, "compact", { keyspace: "ks" })
}

/** Runs `nodetool repair` on one node, and expects it to succeed. */
export async function repair(cluster: SimulatedCluster, node = 1): Promise<void> {
  const { command } = await operate(cluster, node, "repair", { keyspace: "ks" })
  const state = (): string | undefined => cluster.node(node).parts.repairCommands.progress(Number(command))?.state
  await cluster.simulation.run(() => state() !== "running", { maxMs: 60_000 })
  expect(state()).toBe("completed")
}

/** The running nodes that store anything of the table, whether live or dead. */
export async function holders(cluster: SimulatedCluster, name = "t"): Promise<number[]> {
  const found: number[] = []
  for (const { node } of cluster.running)
    if ((await cluster.contents(node, cluster.table("ks", name))).length > 0) found.push(node)
  return found.sort()
}

/** The rows of KEYS that a read at ALL returns. */
export function survivors(cluster: SimulatedCluster): Promise<string[]> {
  return run(cluster, 1, `SELECT k FROM ks.t WHERE k IN (${KEYS.join()})`, CONSISTENCY.all)
}

/** The causes that `nodetool status` on the node gives for held tombstones, as "endpoint reason". */
export async function holds(cluster: SimulatedCluster, node = 1): Promise<string[]> {
  const { heldTombstones } = await operate(cluster, node, "status")
  return (heldTombstones as { endpoint: string; reason: string }[]).map(
    ({ endpoint, reason }) => `${endpoint} ${reason}`,
  )
}
