// Tests admission control for many large, concurrent reads through one coordinator. The memory that their responses
// hold is bounded, and every read gets its own result or error.
import { expect, test } from "vitest"
import { CONSISTENCY, OverloadedError, ReadTimeoutError } from "../../cql/errors.ts"
import { HEALTHY_LINK } from "../../runtime/simulated/simulated-network.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import type { ClientResult, SimulatedClient } from "../../simulation/cluster/simulated-client.ts"

const READS = 200
const PARTITION_BYTES = 100_000
const BOUND = 10 * PARTITION_BYTES
const SELECT = "SELECT * FROM ks.t WHERE k = 1"

async function start(
  seed: number,
  nodes: number,
  replication: number,
  maxHeldAnswerBytes = BOUND,
): Promise<SimulatedCluster> {
  const cluster = await SimulatedCluster.start({
    seed,
    nodes,
    schema: { keyspaces: [], nextTableId: 1000 },
    configure: () => ({ tuning: { maxHeldAnswerBytes } }),
  })
  const run = (text: string): Promise<unknown> =>
    cluster.wait(cluster.client(1).query(text, { consistency: CONSISTENCY.all }))
  await run(`CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': ${replication}}`)
  await run("CREATE TABLE ks.t (k int, c int, v text, PRIMARY KEY (k, c))")
  await cluster.sleep(1000)
  for (const key of [1, 2])
    for (let row = 0; row < 10; row++)
      await run(`INSERT INTO ks.t (k, c, v) VALUES (${key}, ${row}, '${"x".repeat(PARTITION_BYTES / 10)}')`)
  return cluster
}

/** Wraps a node's store to count the reads that have begun for requests whose client has no response yet. */
class Unanswered {
  readonly #perRequest: number
  begun = 0
  answered = 0
  peak = 0

  constructor(cluster: SimulatedCluster, node: number, perRequest = 1) {
    this.#perRequest = perRequest
    const { store } = cluster.node(node)
    const read = store.read.bind(store)
    store.read = (command, sink) => {
      if (command.table.keyspace === "ks")
        this.peak = Math.max(this.peak, ++this.begun - this.answered * this.#perRequest)
      return read(command, sink)
    }
  }
}

function readAll(
  client: SimulatedClient,
  unanswered: Unanswered | null,
  text = SELECT,
): Promise<(ClientResult | Error)[]> {
  return Promise.all(
    Array.from({ length: READS }, async () => {
      const result = await client.query(text, { consistency: CONSISTENCY.quorum }).catch((error: Error) => error)
      if (unanswered !== null) unanswered.answered++
      return result
    }),
  )
}

function rowsOf(result: ClientResult | Error): number {
  return result instanceof Error ? -1 : result.rows.length
}

test("reads queue while too many response bytes are held, and all of them complete", async () => {
  const cluster = await start(1, 3, 3)
  const unanswered = new Unanswered(cluster, 1)
  const results = await cluster.wait(readAll(cluster.client(1), unanswered))
  expect(new Set(results.map(rowsOf))).toEqual(new Set([10]))
  expect(unanswered.peak).toBeLessThanOrEqual(BOUND / PARTITION_BYTES + 1)
  expect(cluster.node(1).coordinator.heldResponseBytes).toBe(0)
})

test("a request that has read part of its data continues before new requests are admitted", async () => {
  const cluster = await start(2, 3, 3)
  const unanswered = new Unanswered(cluster, 1, 2)
  const results = await cluster.wait(readAll(cluster.client(1), unanswered, "SELECT * FROM ks.t WHERE k IN (1, 2)"))
  expect(new Set(results.map(rowsOf))).toEqual(new Set([20]))
  expect(unanswered.begun).toBe(2 * READS)
  expect(unanswered.peak).toBeLessThanOrEqual(2 * (BOUND / PARTITION_BYTES + 1))
})

test("when the other replicas are silent, each read times out or is rejected in time, and all memory is released", async () => {
  const cluster = await start(3, 3, 3)
  const { hub } = cluster.simulation
  const unanswered = new Unanswered(cluster, 1)
  for (const node of [2, 3]) hub.setConditions(node, 1, { ...HEALTHY_LINK, dropRate: 1 })
  const begunMs = cluster.simulation.scheduler.nowMicros / 1000
  const results = await cluster.wait(readAll(cluster.client(1), unanswered))
  expect(cluster.simulation.scheduler.nowMicros / 1000 - begunMs).toBeLessThan(5100)
  const refused = results.filter((result) => result instanceof OverloadedError).length
  expect(refused).toBeGreaterThanOrEqual(READS - BOUND / PARTITION_BYTES - 1)
  expect(results.filter((result) => result instanceof ReadTimeoutError).length).toBe(READS - refused)
  expect(unanswered.peak).toBeLessThanOrEqual(BOUND / PARTITION_BYTES + 1)
  expect(cluster.node(1).coordinator.heldResponseBytes).toBe(0)
})

test("queued reads whose client has disconnected are dropped instead of admitted", async () => {
  const cluster = await start(4, 3, 3)
  const client = cluster.client(1)
  const unanswered = new Unanswered(cluster, 1)
  const reading = readAll(client, unanswered)
  client.state.acceptsResponses = false
  await cluster.wait(reading)
  expect(unanswered.begun).toBeLessThanOrEqual(BOUND / PARTITION_BYTES + 1)
})

test("a single read that exceeds the limit completes, even when replicas differ", async () => {
  const cluster = await start(7, 3, 3, PARTITION_BYTES / 4)
  cluster.simulation.hub.setConditions(1, 3, { ...HEALTHY_LINK, dropRate: 1 })
  await cluster.wait(
    cluster.client(1).query(`INSERT INTO ks.t (k, c, v) VALUES (1, 10, '${"y".repeat(PARTITION_BYTES / 10)}')`, {
      consistency: CONSISTENCY.quorum,
    }),
  )
  cluster.simulation.hub.setConditions(1, 3, null)
  const result = await cluster.wait(cluster.client(1).query(SELECT, { consistency: CONSISTENCY.all }))
  expect(result.rows.length).toBe(11)
  expect(cluster.node(1).coordinator.heldResponseBytes).toBe(0)
})

test("small reads of other tables do not wait for large ones", async () => {
  const cluster = await start(6, 3, 3)
  const client = cluster.client(1)
  await cluster.wait(client.query("CREATE TABLE ks.small (k int PRIMARY KEY)"))
  await cluster.sleep(1000)
  const unanswered = new Unanswered(cluster, 1)
  const reading = readAll(client, unanswered)
  const small = client.query("SELECT * FROM ks.small WHERE k = 1", { consistency: CONSISTENCY.quorum })
  await cluster.wait(small)
  expect(unanswered.answered).toBeLessThan(READS / 2)
  await cluster.wait(reading)
})

test("responses from other nodes are bounded too, even if all requests were sent before the first response arrived", async () => {
  const cluster = await start(5, 4, 2)
  const reads = new Map([1, 2, 3, 4].map((node) => [node, new Unanswered(cluster, node)]))
  await cluster.wait(cluster.client(1).query(SELECT, { consistency: CONSISTENCY.all }))
  const owners = [...reads.keys()].filter((node) => reads.get(node)?.begun !== 0)
  const other = [...reads.keys()].find((node) => !owners.includes(node)) as number
  const { coordinator } = cluster.node(other)
  let peakBytes = 0
  let refused = 0
  // One replica is asked for data and the other for digests, so slow down each of them in turn.
  for (const slow of owners) {
    cluster.simulation.hub.setConditions(slow, other, { ...HEALTHY_LINK, delayMinMs: 1000, delayMaxMs: 1000 })
    const reading = readAll(cluster.client(other), null)
    for (let tick = 0; tick < 50; tick++) {
      await cluster.sleep(1)
      peakBytes = Math.max(peakBytes, coordinator.heldResponseBytes)
    }
    const results = await cluster.wait(reading)
    refused += results.filter((result) => result instanceof OverloadedError).length
    expect(results.filter((result) => !(result instanceof OverloadedError) && rowsOf(result) !== 10)).toEqual([])
    cluster.simulation.hub.setConditions(slow, other, null)
    expect(coordinator.heldResponseBytes).toBe(0)
  }
  expect(refused).toBeGreaterThan(0)
  expect(peakBytes).toBeGreaterThan(BOUND)
  expect(peakBytes).toBeLessThan(2 * BOUND + 2 * PARTITION_BYTES)
})
