// Tests durability when the whole cluster loses power. The tests cover plain writes, counters, conditional updates,
// logged batches, and hints at ANY.
//
// Law 1: with `commitlog_sync` set to batch or group, no acknowledged write is missing after all nodes lose power at
// once. With periodic, some must be missing, which shows that the test can detect a loss.
import { expect, test } from "vitest"
import { CONSISTENCY, type Consistency, RequestError } from "../../cql/errors.ts"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { Environment, type Knobs } from "../../simulation/cluster/environment.ts"
import { forSeeds } from "../simulated/seeds.ts"

const NODES = [1, 2, 3]
const RUN_MS = 120
const MAX_RUN_MS = 30_000
/** Knobs for a run without stalls, clock skew or lost messages. */
const STEADY: Partial<Knobs> = {
  nodes: 3,
  dataCenters: 1,
  copies: 3,
  segmentBytes: 16 << 10,
  skewMs: 0,
  linkDelayMs: 0.5,
  lostPerMille: 0,
  twicePerMille: 0,
  diskStallMs: 0,
  linkStallMs: 0,
}

/** The writes that were acknowledged to clients, and those of them that were missing after the power loss. */
interface Outcome {
  readonly acknowledged: {
    plain: Set<number>
    conditional: Set<number>
    batched: Set<number>
    additions: number
    hinted: boolean
  }
  missing: string[]
}

async function start(environment: Environment): Promise<SimulatedCluster> {
  const cluster = await environment.start({ storeOptions: { commitlogSyncGroupWindowMs: 5 } })
  for (const [name, replication] of [
    ["ks", environment.replicationText],
    ["one", "{'class': 'SimpleStrategy', 'replication_factor': 1}"],
  ] as const) {
    await cql(cluster, `CREATE KEYSPACE ${name} WITH replication = ${replication}`)
    await cql(cluster, `CREATE TABLE ${name}.t (k int PRIMARY KEY, v int)`)
  }
  await cql(cluster, "CREATE TABLE ks.n (k int PRIMARY KEY, n counter)")
  return cluster
}

async function cql(
  cluster: SimulatedCluster,
  text: string,
  consistency: Consistency = CONSISTENCY.quorum,
): Promise<(Buffer | null)[][]> {
  const { rows } = await cluster.wait(cluster.client(1).query(text, { consistency }))
  return rows.map((row) => [...row])
}

/** Runs clients on every node until all nodes lose power, then restarts the nodes and looks for lost writes. */
async function powerFails(environment: Environment): Promise<Outcome> {
  const { nodes, seed } = environment
  const cluster = await start(environment)
  environment.startBackgroundFaults(cluster)
  const acknowledged: Outcome["acknowledged"] = {
    plain: new Set(),
    conditional: new Set(),
    batched: new Set(),
    additions: 0,
    hinted: false,
  }
  let key = 0
  let isOver = false
  const client = async (node: number, work: (key: number) => readonly [string, () => void]): Promise<void> => {
    while (!isOver) {
      const [text, done] = work(++key)
      const isAnswered = await cluster
        .client(node)
        .query(text, { consistency: CONSISTENCY.quorum })
        .then(
          () => true,
          (error: unknown) => {
            if (error instanceof RequestError) return false
            throw error
          },
        )
      if (isAnswered && !isOver) done()
      // A rejection can take no simulated time, so sleep to keep the loop from spinning.
      if (!isAnswered) await cluster.simulation.clock.sleep(10)
    }
  }
  for (const node of nodes) {
    const run = (work: Parameters<typeof client>[1]): void => void client(node, work).catch(() => undefined)
    run((each) => [`INSERT INTO ks.t (k, v) VALUES (${each}, 1)`, () => acknowledged.plain.add(each)])
    run((each) => [
      `INSERT INTO ks.t (k, v) VALUES (${each}, 2) IF NOT EXISTS`,
      () => acknowledged.conditional.add(each),
    ])
    run((each) => [
      `BEGIN BATCH INSERT INTO ks.t (k, v) VALUES (${each}, 3); INSERT INTO ks.t (k, v) VALUES (${-each}, 3); APPLY BATCH`,
      () => acknowledged.batched.add(each),
    ])
    run(() => ["UPDATE ks.n SET n = n + 1 WHERE k = 1", () => acknowledged.additions++])
  }
  // Vary the duration with the seed, so that it is not a multiple of the sync period.
  for (let passedMs = 0; passedMs < MAX_RUN_MS && minAcknowledged(acknowledged) < 2; passedMs += RUN_MS)
    await cluster.sleep(RUN_MS + (seed % 7))
  isOver = true
  for (const node of nodes) cluster.powerLoss(node)
  // Start all nodes at once, because a single node cannot finish what needs the others' agreement.
  await cluster.wait(Promise.all(nodes.map((node) => cluster.startNode(node))))
  await environment.settle(cluster, 10_000)
  return { acknowledged, missing: await missing(cluster, acknowledged) }
}

function minAcknowledged({ plain, conditional, batched, additions }: Outcome["acknowledged"]): number {
  return Math.min(plain.size, conditional.size, batched.size, additions)
}

async function missing(cluster: SimulatedCluster, acknowledged: Outcome["acknowledged"]): Promise<string[]> {
  const found = new Set((await cql(cluster, "SELECT k FROM ks.t")).map(([k]) => (k as Buffer).readInt32BE(0)))
  const wrong: string[] = []
  for (const kind of ["plain", "conditional", "batched"] as const)
    for (const key of acknowledged[kind]) if (!found.has(key)) wrong.push(`${kind} ${key}`)
  for (const key of acknowledged.batched) if (!found.has(-key)) wrong.push(`batched ${-key}`)
  const sum = (await cql(cluster, "SELECT n FROM ks.n WHERE k = 1"))[0]?.[0] ?? null
  const counted = sum === null ? 0 : Number(sum.readBigInt64BE(0))
  if (counted < acknowledged.additions) wrong.push(`counter: ${counted} of ${acknowledged.additions}`)
  return wrong
}

for (const mode of ["batch", "group"] as const) {
  forSeeds(
    `${mode}: nothing acknowledged is missing after the power failed everywhere`,
    2,
    async (_seed, environment) => {
      const { acknowledged, missing } = await powerFails(environment)
      expect(acknowledged.plain.size).toBeGreaterThan(0)
      expect(missing).toEqual([])
    },
    { sync: mode },
  )
}

test("periodic: writes that were not yet synced may be missing", async () => {
  const outcomes = [await powerFails(new Environment(1, { ...STEADY, sync: "periodic" }))]
  expect(outcomes.some(({ missing }) => missing.length > 0)).toBe(true)
})

test.each([
  ["batch", true],
  ["periodic", false],
] as const)(
  "%s: a write at ANY that was stored only as a hint always reaches its replica after a power loss: %s",
  async (mode, always) => {
    let reached = 0
    for (let seed = 1; seed <= 5; seed++) {
      const cluster = await start(new Environment(seed, { ...STEADY, sync: mode }))
      // Find a key that node 1 does not own, so that its replica can be down when it is written.
      let owner = 1
      let key = 0
      while (owner === 1) {
        key++
        await cql(cluster, `INSERT INTO one.t (k, v) VALUES (${key}, 0)`, CONSISTENCY.one)
        const holders = NODES.filter(
          (node) => cluster.node(node).store.stats(cluster.table("one", "t").id).memtableRows > 0,
        )
        owner = holders.find((node) => node !== 1) ?? 1
      }
      cluster.kill(owner)
      await cluster.sleep(6_000)
      await cql(cluster, `INSERT INTO one.t (k, v) VALUES (${key}, 7)`, CONSISTENCY.any)
      cluster.powerLoss(1)
      await cluster.restart(1)
      await cluster.restart(owner)
      await cluster.sleep(20_000)
      const value = (await cql(cluster, `SELECT v FROM one.t WHERE k = ${key}`, CONSISTENCY.one))[0]?.[0] as Buffer
      if (value.readInt32BE(0) === 7) reached++
    }
    if (always) expect(reached).toBe(5)
    else expect(reached).toBeLessThan(5)
  },
)
