// Work that needs only a quorum does not wait for an ailing node (docs/internals/ailing-nodes.md). Times are simulated.
import { expect, onTestFinished, test, vi } from "vitest"
import { Stage } from "../../coordinator/views/stages/stage.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import { DEFAULT_STORAGE_SETTINGS } from "../../node/settings/storage-settings.ts"
import type { ClusterOptions } from "../../simulation/cluster/cluster.ts"
import { LASTING_FAULTS, setLinks } from "../simulated/lasting-faults.ts"
import { ViewSession } from "../simulated/view-session.ts"

type Fault = keyof typeof LASTING_FAULTS

const QUORUM = { consistency: CONSISTENCY.quorum }
/** Less than one message or sync of the faulty node takes. */
const PROMPT_MS = 1000
const put = (p: number): string => `INSERT INTO k.t (p, a) VALUES (${p}, ${p % 7})`
const batch = (p: number): string => `BEGIN BATCH ${put(p)}; ${put(p + 1000)} APPLY BATCH`

async function start(factor = 3, options: Partial<ClusterOptions> = {}): Promise<ViewSession> {
  const session = await ViewSession.start(0, { warned: () => undefined, ...options }, factor)
  await session.createView()
  return session
}

async function addStage(session: ViewSession): Promise<void> {
  await session.run("CREATE MATERIALIZED VIEW k.used AS SELECT a, count(*) AS n FROM k.t GROUP BY a")
  await session.run("CREATE MATERIALIZED VIEW k.total AS SELECT sum(n)::int AS n FROM k.used")
  await session.run("WAIT FOR ALL VIEWS IN KEYSPACE k")
}

/** Injects the fault, and overwrites row 0 until all other nodes have noticed. */
async function ail(session: ViewSession, fault: Fault, node = 3): Promise<void> {
  const { cluster } = session
  const others = cluster.running.filter((each) => each.node !== node)
  LASTING_FAULTS[fault](cluster, node)
  for (let tries = 0; !others.every(({ liveness }) => liveness.isAiling(node)); tries++) {
    expect(tries).toBeLessThan(60)
    session.send(`UPDATE k.t SET a = 0, b = ${tries} WHERE p = 0`, QUORUM, others[0]?.node).catch(() => undefined)
    await cluster.sleep(1000)
  }
}

/** Makes node 3 late enough to be ailing, but not so late that requests to it time out. */
async function delay({ cluster }: ViewSession): Promise<void> {
  setLinks(cluster, [3], [1, 2], { delayMinMs: 300, delayMaxMs: 301 })
  await cluster.simulation.run(() => cluster.node(1).liveness.isAiling(3), { maxMs: 60_000 })
}

async function runPromptly(session: ViewSession, text: string, node = 1): Promise<void> {
  const { clock } = session.cluster.simulation
  const startMs = clock.monotonicMs()
  await session.run(text, QUORUM, node)
  expect(clock.monotonicMs() - startMs, text).toBeLessThan(PROMPT_MS)
}

test.each(["slow link", "full disk"] as const)("logged batches and reads avoid a node with a %s", async (fault) => {
  const session = await start()
  await ail(session, fault)
  for (let p = 0; p < 10; p++) {
    await runPromptly(session, batch(p))
    await runPromptly(session, `SELECT * FROM k.t WHERE p = ${p}`)
  }
})

test("a logged batch succeeds if the only peer is full", async () => {
  const session = await start(2, { nodes: 2 })
  await ail(session, "full disk", 2)
  await session.run(batch(1), { consistency: CONSISTENCY.one })
  expect(await session.shown("t", { consistency: CONSISTENCY.one })).toContain("1001 0 null")
})

test.each(["slow link", "slow disk", "hung disk", "full disk"] as const)(
  "a view with a stage follows its table beside a node with a %s",
  async (fault) => {
    const session = await start()
    await addStage(session)
    await ail(session, fault)
    await session.cluster.sleep(15_000)
    for (let p = 1; p <= 15; p++) {
      await session.run(put(p), QUORUM, 1 + (p % 2))
      await runPromptly(session, "WAIT FOR VIEW k.total USING CONSISTENCY QUORUM")
      expect(await session.rows("SELECT n FROM k.total", QUORUM)).toEqual([{ n: p + 1 }])
      await session.cluster.sleep(300)
    }
  },
)

test("an ailing node still serves ALL, and takes part in a stage that needs it", async () => {
  const session = await start()
  await addStage(session)
  await session.run(put(0))
  await delay(session)
  await session.run(put(1))
  await session.run("WAIT FOR VIEW k.total")
  expect(await session.rows("SELECT n FROM k.total")).toEqual([{ n: 2 }])
  session.cluster.kill(2)
  await session.run(put(2), QUORUM)
  await session.run("WAIT FOR VIEW k.total USING CONSISTENCY QUORUM")
  expect(await session.rows("SELECT n FROM k.total", QUORUM)).toEqual([{ n: 3 }])
  expect(session.cluster.node(1).liveness.isAiling(3)).toBe(true)
})

test.each([1, 2])("a stage with replication factor %d uses its ailing replica", async (factor) => {
  const session = await start(factor)
  await addStage(session)
  await session.run(put(0))
  await delay(session)
  for (let p = 1; p < 10; p++) await session.run(batch(p), QUORUM)
  await session.run("WAIT FOR VIEW k.total USING CONSISTENCY QUORUM")
  expect(await session.rows("SELECT n FROM k.total", QUORUM)).toEqual([{ n: 19 }])
})

test("a full replica causes no back pressure, and gets its view updates once it has space", async () => {
  const storage = { ...DEFAULT_STORAGE_SETTINGS, maxPendingViewUpdates: 50 }
  const session = await start(3, { configure: () => ({ storage }) })
  const { cluster } = session
  await ail(session, "full disk")
  for (let p = 1; p <= 100; p++) {
    await session.run(put(p), QUORUM)
    await cluster.sleep(50)
  }
  expect(cluster.node(1).views).toMatchObject({ liveBacklog: 0, liveRetries: 0 })
  cluster.simulation.disk(3).capacityBytes = 2 ** 40
  await cluster.simulation.run(() => cluster.running.every(({ views }) => views.pending === 0), { maxMs: 60_000 })
  expect(await session.shown("v")).toHaveLength(101)
})

test("a replica that is always behind in the schema of another table still takes view updates", async () => {
  const session = await start()
  const { cluster } = session
  await session.run("CREATE TABLE k.other (p int PRIMARY KEY)")
  await ail(session, "slow disk")
  cluster.simulation.disk(3).syncLatencyMs = [3000, 3000]
  const backlogs = []
  for (let p = 1; p <= 120; p++) {
    await session.run(`ALTER TABLE k.other WITH comment = '${p}'`, QUORUM)
    await session.run(put(p), QUORUM)
    await cluster.sleep(1000)
    backlogs.push(cluster.node(1).views.liveBacklog + cluster.node(1).views.liveRetries)
  }
  expect(cluster.node(3).metadata.current().epoch).toBeLessThan(cluster.node(1).metadata.current().epoch)
  // The updates of the last few syncs.
  expect(Math.max(...backlogs.slice(60))).toBeLessThan(30)
})

test.each(["slow disk", "hung disk"] as const)("a leader with a %s is replaced", async (fault) => {
  const session = await start()
  const { cluster } = session
  const { leader } = cluster.node(1).metadata
  const other = cluster.node((leader % 3) + 1)
  await ail(session, fault, leader)
  await cluster.simulation.run(() => ![0, leader].includes(other.metadata.leader), { maxMs: 30_000 })
  await session.run("CREATE TABLE k.added (p int PRIMARY KEY)", QUORUM, other.node)
  expect(other.metadata.current().schema.table("k", "added")).not.toBeNull()
})

test("a cluster whose disks are all full keeps its leader", async () => {
  const { cluster } = await start()
  const { leader } = cluster.node(1).metadata
  for (const node of [1, 2, 3]) LASTING_FAULTS["full disk"](cluster, node)
  await cluster.simulation.run(() => cluster.node(1).liveness.isAiling(2), { maxMs: 120_000 })
  await cluster.sleep(10_000)
  expect(cluster.running.map(({ metadata }) => metadata.leader)).toEqual([leader, leader, leader])
})

test.each([
  ["the fast path", 3],
  ["a full round", 4],
])("%s of Paxos uses an ailing replica once a well one falls silent", async (_, nodes) => {
  const session = await start(nodes, { nodes })
  const { cluster } = session
  await ail(session, "slow disk")
  // The verdict outlasts the fault.
  cluster.simulation.disk(3).syncLatencyMs = [1, 1]
  await cluster.sleep(2000)
  setLinks(cluster, [1], [2], { dropRate: 1 })
  expect(cluster.node(1).liveness.isAiling(3)).toBe(true)
  await runPromptly(session, `${put(5)} IF NOT EXISTS`)
})

test("a wait does not expect deliveries between two nodes that are cut from each other", async () => {
  const session = await start()
  const { cluster } = session
  const { clock, hub } = cluster.simulation
  await addStage(session)
  hub.cut(2, 3)
  await cluster.sleep(15_000)
  for (let p = 1; p <= 5; p++) {
    await session.run(put(p), QUORUM)
    const startMs = clock.monotonicMs()
    await session.run("WAIT FOR VIEW k.total USING CONSISTENCY QUORUM")
    // A step gives a live node 125 ms.
    expect(clock.monotonicMs() - startMs).toBeLessThan(125)
    expect(await session.rows("SELECT n FROM k.total", QUORUM)).toEqual([{ n: p }])
  }
})

test("a stage that is behind slows writers, unless its replica is ailing", async () => {
  const session = await start()
  const { cluster } = session
  await addStage(session)
  const pressure = vi.spyOn(Stage.prototype, "pressure", "get").mockImplementation(function (this: Stage) {
    return this.deps.self === 3 ? 1 : 0
  })
  onTestFinished(() => pressure.mockRestore())
  const isThrottled = async (): Promise<boolean> => {
    await cluster.sleep(3000)
    const startMs = cluster.simulation.clock.monotonicMs()
    await session.run(put(1), QUORUM)
    return cluster.simulation.clock.monotonicMs() - startMs >= 500
  }
  expect(await isThrottled()).toBe(true)
  await ail(session, "slow disk")
  expect(await isThrottled()).toBe(false)
})
