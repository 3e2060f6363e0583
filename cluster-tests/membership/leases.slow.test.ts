// A request runs under a lease, or after its node has caught up with the leader (docs/internals/metadata.md). Times are
// simulated. lasting-leases.slow.test.ts checks the same rule under random faults.
import { expect, test, vi } from "vitest"
import { CONSISTENCY, ERROR_CODE } from "../../cql/errors.ts"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { type ClientResult, boundValues } from "../../simulation/cluster/simulated-client.ts"
import { LASTING_FAULTS, setLinks } from "../simulated/lasting-faults.ts"
import { securedNode } from "../simulated/secured-node.ts"
import { valuesOf } from "../simulated/view-session.ts"

const READ = "SELECT * FROM k.t WHERE p = 1"
const WRITE = "INSERT INTO k.t (p, v) VALUES (1, 1)"
const REVOKE = "REVOKE ALL ON k.t FROM u"
const REFUSED = { code: ERROR_CODE.isBootstrapping }
const UNAUTHORIZED = { code: ERROR_CODE.unauthorized }
/** Less than the interval at which a node repeats its request to the leader. */
const NO_WAIT_MS = 90

interface Setup {
  readonly cluster: SimulatedCluster
  /** Runs a statement of the superuser through node 1, which is the leader. */
  change(text: string): Promise<ClientResult>
  /** Sends a statement of the role `u` at ONE, without advancing simulated time. */
  send(text: string, node?: number): Promise<ClientResult>
}

async function start(): Promise<Setup> {
  const options = { nodes: 3, warned: () => undefined, metadataLagMs: 2 }
  const { cluster, ask, prepareWith } = await securedNode({}, { tokensPerNode: 2 }, options)
  await prepareWith(
    "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}",
    "CREATE TABLE k.t (p int PRIMARY KEY, v int) WITH default_time_to_live = 3600",
    "GRANT ALL ON k.t TO u",
  )
  // By then the commit log has nothing left to sync.
  await cluster.sleep(25_000)
  expect(cluster.node(3).metadata.leader).toBe(1)
  const send: Setup["send"] = (text, node = 3) => {
    const client = cluster.client(node)
    client.state.role = "u"
    return client.query(text, { consistency: CONSISTENCY.one })
  }
  return { cluster, change: (text) => ask("cassandra", text), send }
}

/** Reads through node 1 until it finds node 3 ailing. */
async function untilAiling({ cluster, send }: Setup): Promise<void> {
  for (let left = 120; !cluster.node(1).liveness.isAiling(3); left--) {
    expect(left).toBeGreaterThan(0)
    await cluster.wait(send("SELECT key FROM system.local", 1))
    await cluster.sleep(500)
  }
}

async function delayUntilAiling(setup: Setup, delayMs: number): Promise<void> {
  setLinks(setup.cluster, [3], [1, 2], { delayMinMs: delayMs, delayMaxMs: delayMs + 1 })
  await untilAiling(setup)
}

function dropOutgoing({ simulation: { hub } }: SimulatedCluster): void {
  for (const node of [1, 2]) hub.setConditions(3, node, { ...hub.conditions, dropRate: 1 })
}

async function elapsedMs(cluster: SimulatedCluster, work: Promise<unknown>): Promise<number> {
  const startMs = cluster.simulation.clock.monotonicMs()
  await cluster.wait(work)
  return cluster.simulation.clock.monotonicMs() - startMs
}

test("a node whose disk hangs while clients only read does not serve under a revoked grant", async () => {
  const setup = await start()
  const { cluster, change, send } = setup
  LASTING_FAULTS["hung disk"](cluster, 3)
  await change(REVOKE)
  await expect(cluster.wait(send(READ))).rejects.toMatchObject(REFUSED)
  await cluster.sleep(120_000)
  await expect(cluster.wait(send(READ))).rejects.toMatchObject(REFUSED)
})

test("a node becomes ailing if only the sync of its metadata log hangs", async () => {
  const setup = await start()
  LASTING_FAULTS["hung disk"](setup.cluster, 3)
  await setup.change(REVOKE)
  await untilAiling(setup)
})

test.each([0, 15_000])("a write through a node that has been ailing for %d ms gets the new TTL", async (ailingMs) => {
  const setup = await start()
  const { cluster, change, send } = setup
  await delayUntilAiling(setup, 400)
  await cluster.sleep(ailingMs)
  await change("ALTER TABLE k.t WITH default_time_to_live = 0")
  await cluster.wait(send(WRITE))
  expect(valuesOf(await cluster.wait(send("SELECT v, TTL(v) AS left FROM k.t")))).toEqual([{ v: 1, left: null }])
})

test("an ailing node refuses its clients if the leader's responses come too late", async () => {
  const setup = await start()
  const { cluster, change, send } = setup
  await delayUntilAiling(setup, 3000)
  await cluster.sleep(15_000)
  await cluster.wait(send(READ).catch(() => undefined))
  await change(REVOKE)
  await expect(cluster.wait(send(READ))).rejects.toMatchObject(REFUSED)
})

test("writes and batches that waited in the sockets of a paused node obey a revocation", async () => {
  const { cluster, change, send } = await start()
  const { clock } = cluster.node(3).process
  clock.isPaused = true
  await change(REVOKE)
  clock.isPaused = false
  const client = cluster.client(3)
  client.state.role = "u"
  const batch = client.batch("UNLOGGED", [{ query: WRITE, preparedId: null, values: boundValues([]) }])
  const outcomes = await cluster.wait(Promise.allSettled([send(WRITE), batch]))
  expect(outcomes).toMatchObject([{ reason: UNAUTHORIZED }, { reason: UNAUTHORIZED }])
})

test("a node that is paused while it asks the leader does not conclude that there is none", async () => {
  const { cluster, change, send } = await start()
  const { clock } = cluster.node(3).process
  cluster.partition([1, 2], [3])
  await cluster.sleep(3100)
  const concurrent = send(READ).catch(() => undefined)
  clock.isPaused = true
  await change(REVOKE)
  await cluster.sleep(10_000)
  clock.isPaused = false
  await cluster.sleep(1)
  const later = send(READ)
  cluster.heal()
  await expect(cluster.wait(later)).rejects.toMatchObject(UNAUTHORIZED)
  await cluster.wait(concurrent)
})

test.each([
  ["is cut off", (cluster) => cluster.partition([1, 2], [3])],
  ["only hears its peers", dropOutgoing],
  ["has lost its peers", (cluster) => [1, 2].forEach((node) => cluster.kill(node))],
] satisfies [string, (cluster: SimulatedCluster) => void][])(
  "a node that %s keeps serving, and only its first request waits",
  async (_, fault) => {
    const { cluster, send } = await start()
    fault(cluster)
    await cluster.sleep(5000)
    await cluster.wait(send(WRITE))
    for (const text of [READ, WRITE, READ]) {
      await cluster.sleep(5000)
      expect(await elapsedMs(cluster, send(text))).toBeLessThan(NO_WAIT_MS)
    }
  },
)

test("a node that reaches no leader refuses its clients once it knows of a change that it cannot apply", async () => {
  const { cluster, change, send } = await start()
  dropOutgoing(cluster)
  LASTING_FAULTS["hung disk"](cluster, 3)
  await cluster.sleep(5000)
  await cluster.wait(send(READ))
  await change(REVOKE)
  await cluster.simulation.run(() => cluster.node(3).metadata.appliedEpoch(1) === cluster.state.epoch, {
    maxMs: 10_000,
  })
  await expect(cluster.wait(send(READ))).rejects.toMatchObject(REFUSED)
})

test("requests do not wait while every node takes a few seconds to apply a change", async () => {
  const { cluster, send } = await start()
  for (const node of [1, 2, 3]) {
    const { store, process } = cluster.node(node)
    const truncate = store.truncate.bind(store)
    vi.spyOn(store, "truncate").mockImplementation((...all) => process.clock.sleep(6000).then(() => truncate(...all)))
  }
  let isTruncated = false
  void send("TRUNCATE k.t", 1).then(() => (isTruncated = true))
  for (let count = 0; count < 10; count++) {
    await cluster.sleep(500)
    expect(await elapsedMs(cluster, send("SELECT key FROM system.local"))).toBeLessThan(NO_WAIT_MS)
  }
  expect(isTruncated).toBe(false)
  await cluster.simulation.run(() => isTruncated)
})
