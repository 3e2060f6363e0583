// No request fails or stalls while nodes restart, join and leave. The tests on real processes need long timeouts for a
// busy machine. Simulated time has no such noise, so these keep the default timeouts and also bound each request.
import { expect } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { errorOf } from "../../cql/protocol/client-side.ts"
import { OPCODE } from "../../cql/protocol/opcode.ts"
import { drainNode, stopNode } from "../../node/wiring/stop-node.ts"
import type { CqlClient } from "../../simulation/client/cql-client.ts"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { connect, firstRows, operate, rowsOf, run, startMembers, untilMembers } from "../simulated/members.ts"
import { forSeeds } from "../simulated/seeds.ts"

/** A quarter of the default write timeout. */
const MAX_REQUEST_MS = 500
const FIRST_ROWS = 50
const PAUSE_MS = 20

/** Writes and reads at QUORUM through all nodes in turn. Like a driver, it resends only if a connection closes. */
class Load {
  readonly failures: string[] = []
  rows = FIRST_ROWS
  readonly #cluster: SimulatedCluster
  readonly #ended: Promise<unknown>
  #turn = 0
  #isStopped = false

  constructor(cluster: SimulatedCluster) {
    this.#cluster = cluster
    this.#ended = Promise.all([this.#run(), this.#run()])
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await this.#cluster.wait(this.#ended)
  }

  async #run(): Promise<void> {
    const { clock } = this.#cluster.simulation
    // A connection carries one request at a time, so the loops cannot share them.
    const clients = new Map<number, CqlClient>()
    while (!this.#isStopped) {
      const k = this.rows++
      for (const text of [`INSERT INTO ks.t (k, v) VALUES (${k}, ${k})`, `SELECT v FROM ks.t WHERE k = ${k}`]) {
        const startMs = clock.monotonicMs()
        const error = await this.#send(clients, text)
        const ms = clock.monotonicMs() - startMs
        if (error !== null || ms > MAX_REQUEST_MS) this.failures.push(`${text}: ${error ?? "done"} after ${ms} ms`)
        await clock.sleep(PAUSE_MS)
      }
    }
  }

  async #send(clients: Map<number, CqlClient>, text: string): Promise<string | null> {
    const { nodes } = this.#cluster.state
    const first = this.#turn++ % nodes.length
    for (const { node } of [...nodes.slice(first), ...nodes.slice(0, first)]) {
      const response = await this.#clientOf(clients, node)
        .then((client) => client.query(text, { consistency: CONSISTENCY.quorum }))
        .catch(() => null)
      if (response !== null) return response.opcode === OPCODE.error ? errorOf(response).message : null
    }
    return "no node answered"
  }

  async #clientOf(clients: Map<number, CqlClient>, node: number): Promise<CqlClient> {
    if (clients.get(node)?.isClosed !== false) clients.set(node, await connect(this.#cluster, node))
    return clients.get(node)!
  }
}

async function underLoad(seed: number, change: (cluster: SimulatedCluster) => Promise<void>): Promise<void> {
  const cluster = await startMembers({ seed, nodes: 3, factor: 3, rows: FIRST_ROWS })
  const load = new Load(cluster)
  await cluster.sleep(500)
  await change(cluster)
  await load.stop()
  expect(load.failures).toEqual([])
  expect(load.rows).toBeGreaterThan(2 * FIRST_ROWS)
  const { node } = cluster.running[0]!
  await run(cluster, node, "WAIT FOR VIEW ks.by_v")
  for (const table of ["t", "by_v"]) expect(await rowsOf(cluster, node, table)).toEqual(firstRows(load.rows))
}

forSeeds("no request fails or stalls in a rolling restart", 20, (seed) =>
  underLoad(seed, async (cluster) => {
    for (const node of [1, 2, 3]) {
      const { parts } = cluster.node(node)
      if ((seed + node) % 2 === 0) await cluster.wait(drainNode(parts))
      await cluster.wait(stopNode(parts))
      cluster.kill(node)
      await cluster.sleep([10, 500, 5000][(seed + node) % 3]!)
      await cluster.restart(node)
      // Without a lease, this node's reads would wait for an election if the leader stopped next.
      const { metadata, ports } = cluster.node(node).parts
      expect(metadata.mayBeStale(ports.clock.monotonicMs())).toBe(false)
      await cluster.simulation.run(() => cluster.isStable, { maxMs: 10_000 })
    }
  }),
)

forSeeds("no request fails or stalls while a cluster grows and shrinks", 20, (seed) =>
  underLoad(seed, async (cluster) => {
    for (const node of [4, 5]) {
      await cluster.restart(node)
      await untilMembers(cluster, node)
    }
    for (const node of [1, 2 + (seed % 4)]) {
      await operate(cluster, node, "decommission")
      await untilMembers(cluster, cluster.running.length - 1)
      cluster.kill(node)
    }
  }),
)
