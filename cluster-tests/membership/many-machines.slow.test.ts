// A cluster of machines with many nodes each. For the full size, run it with MACHINES=10 NODES_PER_MACHINE=32.
import { expect, test } from "vitest"
import { CONSISTENCY, RequestError } from "../../cql/errors.ts"
import { Machines } from "../simulated/machines.ts"
import { rowsOf, run } from "../simulated/members.ts"
import { askParts } from "../simulated/commands.ts"

const MACHINES = Number(process.env["MACHINES"] ?? 4)
const NODES_PER_MACHINE = Number(process.env["NODES_PER_MACHINE"] ?? 3)
const NODES = MACHINES * NODES_PER_MACHINE
const SCHEMA = [
  "CREATE KEYSPACE ks WITH replication = {'class': 'NetworkTopologyStrategy', 'replication_factor': 3}",
  "CREATE TABLE ks.t (k int PRIMARY KEY, v int)",
  "CREATE MATERIALIZED VIEW ks.by_v AS SELECT * FROM ks.t WHERE v IS NOT NULL AND k IS NOT NULL PRIMARY KEY (v, k)",
]

/** Writes new rows through the given nodes, every fourth with Paxos, until it is stopped. */
function startLoad(
  { cluster }: Machines,
  nodes: readonly number[],
): { acknowledged: string[]; stop(): Promise<unknown> } {
  const acknowledged: string[] = []
  let isStopped = false
  let next = 0
  const write = async (): Promise<void> => {
    for (; !isStopped; await cluster.simulation.clock.sleep(20)) {
      const k = next++
      const text = `INSERT INTO ks.t (k, v) VALUES (${k}, ${-k - 1})${k % 4 === 0 ? " IF NOT EXISTS" : ""}`
      try {
        await cluster.client(nodes[k % nodes.length]!).query(text, { consistency: CONSISTENCY.quorum })
        acknowledged.push(`${k} ${-k - 1}`)
      } catch (error) {
        if (!(error instanceof RequestError)) throw error
      }
    }
  }
  const writing = Promise.all([write(), write(), write()])
  const stop = (): Promise<unknown> => {
    isStopped = true
    return cluster.wait(writing)
  }
  return { acknowledged, stop }
}

test(
  "machines start together, change the schema, and lose and replace a machine under load",
  { timeout: 600_000 + NODES * 20_000 },
  async () => {
    const machines = new Machines({ seed: Number(process.env["SEED"] ?? 1) })
    const { cluster } = machines
    const all = Array.from({ length: MACHINES }, () => machines.add(NODES_PER_MACHINE))
    await machines.start(...all)
    expect(new Set(cluster.state.nodes.map(({ rack }) => rack)).size).toBe(MACHINES)
    for (const text of SCHEMA) await run(cluster, NODES, text)
    const load = startLoad(machines, all.slice(1).flat())
    await run(cluster, NODES, "ALTER TABLE ks.t ADD more text")
    await machines.until(() => load.acknowledged.length > 200)

    // The first machine has the metadata leader.
    machines.kill(all[0]!)
    await cluster.sleep(1000)
    const before = load.acknowledged.length
    const replacement = machines.add(NODES_PER_MACHINE, { replace: "10.0.0.1", seeds: ["10.0.0.2:7000"] })
    await machines.start(replacement)
    await load.stop()
    expect(machines.moves).toEqual([`replace ${NODES_PER_MACHINE}`])
    expect(cluster.state.nodes).toHaveLength(NODES)
    expect(load.acknowledged.length).toBeGreaterThan(before + 20)

    // Every replica is read on its own, since a quorum would hide a replacement that has streamed nothing.
    await cluster.converged("ks", "t")
    await cluster.converged("ks", "by_v")
    const rows = await rowsOf(cluster, replacement[0]!, "t")
    expect([...new Set(load.acknowledged).difference(new Set(rows))]).toEqual([])
    expect(await rowsOf(cluster, replacement[0]!, "by_v")).toEqual(rows)
    expect(cluster.running.filter(({ parts }) => parts.bugs.count > 0)).toHaveLength(0)
  },
)

test("forcerecovery takes the address of a machine", async () => {
  const machines = new Machines({ seed: 1 })
  const { cluster } = machines
  const [first, second, survivor] = [machines.add(2), machines.add(2), machines.add(1)]
  await machines.start(first, second, survivor)
  await cluster.sleep(5000)
  machines.kill([...first, ...second])
  await cluster.sleep(10_000)
  const lost = new URLSearchParams("lost=10.0.0.1&lost=10.0.0.2")
  expect((await cluster.wait(askParts(cluster.node(5).parts, "forcerecovery", lost)))["lost"]).toHaveLength(4)
})
