// Changes of schema and roles beside an ailing node, and beside one that is cut off from the leader alone
// (docs/internals/ailing-nodes.md). Times are simulated.
import { expect, test, vi } from "vitest"
import { CONSISTENCY, ERROR_CODE } from "../../cql/errors.ts"
import type { ClusterOptions } from "../../simulation/cluster/cluster.ts"
import { LASTING_FAULTS, SLOW_LINK, idsOf, setLinks } from "../simulated/lasting-faults.ts"
import { ViewSession, valuesOf } from "../simulated/view-session.ts"

const ONE = { consistency: CONSISTENCY.one }
const QUORUM = { consistency: CONSISTENCY.quorum }
/** Less than one message or sync of the faulty node takes, and less than a node waits before it fetches the state. */
const PROMPT_MS = 190
const NOT_EVERYWHERE = "The schema change is committed, but not every live node has applied it yet"

const start = (factor = 3, options: Partial<ClusterOptions> = {}): Promise<ViewSession> =>
  ViewSession.start(0, { warned: () => undefined, metadataLagMs: 2, ...options }, factor)

/** Injects the fault, and writes until all other nodes have noticed, and have told the node. */
async function ail(session: ViewSession, fault: keyof typeof LASTING_FAULTS, node = 3): Promise<void> {
  const { cluster } = session
  const others = cluster.running.filter((each) => each.node !== node)
  LASTING_FAULTS[fault](cluster, node)
  for (let p = 0; !others.every(({ liveness }) => liveness.isAiling(node)); p++) {
    expect(p).toBeLessThan(60)
    for (const each of [0, 1, 2]) session.send(`DELETE FROM k.t WHERE p = ${3 * p + each}`, ONE).catch(() => undefined)
    await cluster.sleep(1000)
  }
  await cluster.sleep(15_000)
}

async function timed(session: ViewSession, text: string, node: number): Promise<number> {
  const { clock } = session.cluster.simulation
  const startMs = clock.monotonicMs()
  await session.run(text, QUORUM, node)
  return clock.monotonicMs() - startMs
}

test.each(["slow link", "slow disk", "hung disk"] as const)(
  "schema changes and TRUNCATE do not wait for a node with a %s",
  async (fault) => {
    const session = await start()
    await ail(session, fault)
    for (const node of [1, 2])
      for (const text of [`CREATE TABLE k.new${node} (p int PRIMARY KEY)`, "TRUNCATE k.t", `DROP TABLE k.new${node}`])
        expect(await timed(session, text, node), text).toBeLessThan(PROMPT_MS)
    const { warnings } = await session.cluster.wait(session.send("ALTER TABLE k.t ADD c int", QUORUM, 1))
    expect(warnings).toEqual([NOT_EVERYWHERE])
    expect(await timed(session, "DROP KEYSPACE k", 1)).toBeLessThan(PROMPT_MS)
  },
)

test("an ailing node holds its clients' requests until it has applied a change that it knows of", async () => {
  const session = await start()
  const { cluster } = session
  await session.run("INSERT INTO k.t (p, a, b) VALUES (-1, 2, 3)")
  await ail(session, "slow disk")
  await session.run("ALTER TABLE k.t DROP b", QUORUM, 1)
  await cluster.sleep(50)
  expect(cluster.node(3).metadata.current().epoch).toBeLessThan(cluster.node(1).metadata.current().epoch)
  const write = session.send("INSERT INTO k.t (p, b) VALUES (-2, 1)", QUORUM, 3).catch((error: Error) => error.message)
  expect(valuesOf(await cluster.wait(session.send("SELECT * FROM k.t WHERE p = -1", ONE, 3)))).toEqual([
    { p: -1, a: 2 },
  ])
  expect(await cluster.wait(write)).toMatch(/Undefined column name b/)
})

test("an ailing node that cannot apply a change refuses its clients, and serves again once it can", async () => {
  const session = await start()
  const { cluster } = session
  const disk = cluster.simulation.disk(3)
  const read = "SELECT * FROM k.t WHERE p = -1"
  await ail(session, "slow disk")
  await session.run(read, ONE, 3)
  disk.syncLatencyMs = [30_000, 30_000]
  await session.run("ALTER TABLE k.t DROP b", QUORUM, 1)
  await cluster.sleep(50)
  const refusal = { code: ERROR_CODE.isBootstrapping, message: expect.stringContaining("This node has not caught up") }
  await expect(session.run(read, ONE, 3)).rejects.toMatchObject(refusal)
  const refusedMs = cluster.simulation.clock.monotonicMs()
  for (const text of [read, "INSERT INTO k.t (p, a) VALUES (1, 1)"])
    await expect(session.run(text, ONE, 3)).rejects.toMatchObject(refusal)
  expect(cluster.simulation.clock.monotonicMs() - refusedMs).toBeLessThan(PROMPT_MS)
  disk.syncLatencyMs = [1, 1]
  await cluster.simulation.run(() => !cluster.node(3).metadata.isOutdated(), { maxMs: 120_000 })
  await session.run(read, ONE, 3)
})

test("an outdated node goes on refusing its clients when its peers no longer leave it out", async () => {
  const session = await start()
  const { cluster } = session
  await ail(session, "hung disk")
  await session.run("ALTER TABLE k.t DROP b", QUORUM, 1)
  // With a second hung disk, no majority is well.
  LASTING_FAULTS["hung disk"](cluster, 2)
  await session.run("DELETE FROM k.t WHERE p = 1", ONE, 1)
  await cluster.simulation.run(() => cluster.node(3).liveness.avoiders.size === 0, { maxMs: 60_000 })
  await expect(session.run("SELECT * FROM k.t WHERE p = 1", ONE, 3)).rejects.toThrow("This node has not caught up")
})

test("a node with a hung disk serves while the entries that it misses change nothing for clients", async () => {
  const session = await start()
  const { cluster } = session
  await ail(session, "hung disk")
  const installs = vi.spyOn(cluster.node(3).metadata, "install")
  for (let count = 0; count < 100; count++) {
    const control = { isPaused: false, rowsPerSecond: count }
    await cluster.wait(cluster.node(1).metadata.propose({ kind: "viewJob", step: "control", id: "scrub-1", control }))
    await cluster.sleep(100)
  }
  await cluster.sleep(1000)
  expect(cluster.node(1).metadata.current().epoch - cluster.node(3).metadata.current().epoch).toBeGreaterThan(99)
  expect(await session.rows("SELECT key FROM system.local", ONE, 3)).toEqual([{ key: "local" }])
  expect(installs).toHaveBeenCalledTimes(1)
})

test.each([1, 2])(
  "with replication factor %d, a new table can be used at once beside an ailing node",
  async (factor) => {
    const session = await start(factor)
    await ail(session, "slow disk")
    await session.run("CREATE TABLE k.fresh (p int PRIMARY KEY)", QUORUM, 1)
    expect(session.cluster.node(3).metadata.current().schema.table("k", "fresh")).not.toBeNull()
  },
)

test("a schema change does not wait for a node that cannot store, although a quorum needs it", async () => {
  const session = await start(2)
  await ail(session, "hung disk")
  expect(await timed(session, "CREATE TABLE k.fresh (p int PRIMARY KEY)", 1)).toBeLessThan(PROMPT_MS)
  await expect(session.run("TRUNCATE k.t", QUORUM, 1)).rejects.toThrow("too few replicas have truncated k.t")
})

test("a change waits for an ailing node that a quorum of its data centre needs", async () => {
  const session = await start(3, { nodes: 6, configure: (node) => ({ dataCenter: node <= 3 ? "west" : "east" }) })
  const { cluster } = session
  for (const [keyspace, east] of [
    ["few", 2],
    ["many", 3],
  ])
    await session.run(
      `CREATE KEYSPACE ${keyspace} WITH replication = {'class': 'NetworkTopologyStrategy', 'west': 3, 'east': ${east}}`,
    )
  await ail(session, "slow link", 6)
  expect(await timed(session, "CREATE TABLE many.t (p int PRIMARY KEY)", 4)).toBeLessThan(PROMPT_MS)
  await session.run("CREATE TABLE few.t (p int PRIMARY KEY)", QUORUM, 4)
  expect(cluster.node(6).metadata.current().schema.table("few", "t")).not.toBeNull()
})

const BAD_LINKS = {
  cut: ({ cluster }, node, leader) => cluster.simulation.hub.cut(node, leader),
  slow: ({ cluster }, node, leader) => setLinks(cluster, [node], [leader], SLOW_LINK),
} satisfies Record<string, (session: ViewSession, node: number, leader: number) => void>

test.each([
  ["cut", 3],
  ["slow", 3],
  ["cut", 5],
] as const)("a node whose link to the leader is %s reaches it through a peer, among %d nodes", async (link, nodes) => {
  const session = await start(3, { nodes })
  const { cluster } = session
  const { leader } = cluster.node(1).metadata
  const node = (leader % nodes) + 1
  BAD_LINKS[link](session, node, leader)
  await cluster.sleep(60_000)
  for (const through of idsOf(cluster)) {
    expect(await timed(session, `CREATE TABLE k.new${through} (p int PRIMARY KEY)`, through)).toBeLessThan(PROMPT_MS)
    expect(await timed(session, `SELECT * FROM k.new${through} WHERE p = 1`, node)).toBeLessThan(PROMPT_MS)
  }
  expect(cluster.running.map(({ metadata }) => metadata.leader)).toEqual(idsOf(cluster).map(() => leader))
  // The relay must not keep a dead leader in office.
  cluster.kill(leader)
  await cluster.sleep(10_000)
  await session.run("CREATE TABLE k.last (p int PRIMARY KEY)", QUORUM, node)
})

test("a node that is cut off gets no lease through an ailing peer, so changes wait for neither", async () => {
  const session = await start(5, { nodes: 5 })
  const { cluster } = session
  for (const node of [1, 2, 3]) cluster.simulation.hub.cut(5, node)
  setLinks(cluster, [4], [1, 2, 3], { delayMinMs: 600, delayMaxMs: 601 })
  await cluster.sleep(60_000)
  for (const node of [1, 2, 3])
    expect(await timed(session, `CREATE TABLE k.new${node} (p int PRIMARY KEY)`, node)).toBeLessThan(PROMPT_MS)
})
