// After an upgrade, each view gets the plan of the current compiler. The earlier release of these tests has one bug: it loses the
// filters of the views that a test names.
import { expect, onTestFinished, test, vi } from "vitest"
import { PREVIOUS_RELEASE, RELEASE } from "../../coordinator/cluster/release.ts"
import { ViewSwitches } from "../../coordinator/views/jobs/view-switches.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import { outdatedViews } from "../../cql/views/stored/outdated-views.ts"
import type { TableDescriptor } from "../../data/schema/schema.ts"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { FillSession } from "../fills/fill-session.ts"
import { downgradeAll, holdRecompilation } from "../simulated/previous-release.ts"
import { NOTHING_FOUND, ViewSession } from "../simulated/view-session.ts"
import { everyNth, seedRange } from "../tiers/sample.ts"

const QUORUM = { consistency: CONSISTENCY.quorum }
const SETTLE_MS = 40_000
const view = (name: string, query: string, options = ""): string =>
  `CREATE MATERIALIZED VIEW k.${name} AS ${query} WITH semantics = 'sql' ${options && `AND ${options}`}`
const FILTERED = view("v", "SELECT p, a, b FROM k.t WHERE b > 1")
const COUNTED = view("counted", "SELECT count(*)::int AS n FROM k.t WHERE b > 1")
const CORRECT = view("correct", "SELECT p, a + 1 AS x FROM k.t")

/** Gives all views the previous release's stamp, and removes the filters of the `faulty` ones. */
async function outdate(cluster: SimulatedCluster, faulty: readonly string[]): Promise<void> {
  const { metadata } = cluster.node(1)
  const { schemaDescriptor, schemaEpoch } = metadata.current()
  const edited = (table: TableDescriptor): TableDescriptor => ({
    ...table,
    ...(table.featureLevel !== undefined && { featureLevel: PREVIOUS_RELEASE }),
    ...(faulty.includes(table.name) && { view: { ...table.view!, filters: [] } }),
  })
  const keyspaces = schemaDescriptor.keyspaces.map((each) => ({ ...each, tables: each.tables.map(edited) }))
  await cluster.wait(
    metadata.propose({ kind: "schema", expected: schemaEpoch, schema: { ...schemaDescriptor, keyspaces } }),
  )
  await cluster.sleep(1000)
}

/** Starts three nodes whose table k.t has the rows p = b = 0 to 3. Two of them pass the filter `b > 1`. */
async function start(statements: readonly string[], faulty: readonly string[]) {
  const begin = holdRecompilation()
  const session = await ViewSession.start(0)
  for (const text of [...statements, "WAIT FOR ALL VIEWS IN KEYSPACE k"]) await session.run(text)
  await outdate(session.cluster, faulty)
  for (const p of [0, 1, 2, 3]) await session.run(`INSERT INTO k.t (p, a, b) VALUES (${p}, ${p % 2}, ${p})`)
  await session.run("WAIT FOR ALL VIEWS IN KEYSPACE k")
  return { session, cluster: session.cluster, begin }
}

const keyspaceOf = (cluster: SimulatedCluster) => cluster.state.schema.keyspaces.find(({ name }) => name === "k")!
const outdatedIn = (cluster: SimulatedCluster) =>
  outdatedViews(keyspaceOf(cluster), RELEASE)
    .map(({ name }) => name)
    .sort()
const successorsIn = (cluster: SimulatedCluster) =>
  keyspaceOf(cluster).tables.flatMap(({ name, view }) => (view?.rebuild === undefined ? [] : name))
const countOf = async (session: ViewSession, name: string, node?: number): Promise<number> =>
  (await session.rows(`SELECT * FROM k.${name}`, QUORUM, node)).length
const counted = async (session: ViewSession, node?: number): Promise<unknown> =>
  (await session.rows("SELECT n FROM k.counted", QUORUM, node))[0]?.["n"]

/** Lets the rebuild of k.v begin, and stops it by killing node 3. */
async function stallRebuild({ cluster, begin }: Awaited<ReturnType<typeof start>>): Promise<void> {
  cluster.kill(3)
  await cluster.sleep(10_000)
  begin()
  await cluster.sleep(10_000)
  expect(successorsIn(cluster)).toEqual(["v$new"])
}

test("faulty views are rebuilt one at a time, and keep their indexes and options", async () => {
  const { session, cluster, begin } = await start(
    [`${FILTERED} AND comment = 'mine' AND query_rewrite = true`, "CREATE INDEX by_b ON k.v (b)", COUNTED, CORRECT],
    ["v", "counted"],
  )
  const described = () => session.rows("DESCRIBE KEYSPACE k")
  const [before, { id }] = [await described(), cluster.table("k", "correct")]
  expect([await countOf(session, "v"), await counted(session)]).toEqual([4, 4])
  begin()
  let most = 0
  await cluster.simulation.run(
    () => ((most = Math.max(most, successorsIn(cluster).length)), outdatedIn(cluster).length === 0),
    { maxMs: SETTLE_MS },
  )
  expect(most).toBe(1)
  await session.run("WAIT FOR ALL VIEWS IN KEYSPACE k")
  expect([await countOf(session, "v"), await counted(session)]).toEqual([2, 2])
  expect(await session.rows("SELECT p FROM k.v WHERE b = 3")).toEqual([{ p: 3 }])
  expect(await described()).toEqual(before)
  expect(cluster.table("k", "correct").id).toBe(id)
  expect(await session.one("REPAIR MATERIALIZED VIEW k.correct DRY RUN")).toMatchObject(NOTHING_FOUND)
})

test("nothing is compiled while a member is down before the gate, and everything once it is back", async () => {
  const { session, cluster, begin } = await start([FILTERED, CORRECT], ["v"])
  const releases = await downgradeAll(cluster)
  begin()
  cluster.kill(3)
  for (const node of [1, 2]) {
    releases.delete(node)
    cluster.kill(node)
    await cluster.wait(cluster.startNode(node))
  }
  await cluster.sleep(SETTLE_MS)
  expect(outdatedIn(cluster)).toEqual(["correct", "v"])
  expect(await countOf(session, "v")).toBe(4)
  releases.clear()
  await cluster.wait(cluster.startNode(3))
  await cluster.sleep(SETTLE_MS)
  expect(outdatedIn(cluster)).toEqual([])
  expect(await countOf(session, "v", 3)).toBe(2)
})

/** Three examinations, and the start and the switch of two rebuilds. */
const STEPS = 7

test.for(everyNth(seedRange(1, STEPS), 2))("the leader is killed after schema change %i", async (step) => {
  const { session, cluster, begin } = await start([FILTERED, COUNTED, CORRECT], ["v", "counted"])
  const leader = cluster.running.find(({ metadata }) => metadata.isLeader)!
  const other = (leader.node % 3) + 1
  const epochs = new Set([leader.metadata.current().schemaEpoch])
  begin()
  await cluster.simulation.run(() => epochs.add(leader.metadata.current().schemaEpoch).size > step, {
    maxMs: SETTLE_MS,
  })
  cluster.kill(leader.node)
  await cluster.sleep(15_000)
  await session.run("INSERT INTO k.t (p, a, b) VALUES (4, 0, 4)", QUORUM, other)
  await session.run("WAIT FOR ALL VIEWS IN KEYSPACE k USING CONSISTENCY QUORUM", QUORUM, other)
  expect([3, 5]).toContain(await countOf(session, "v", other))
  expect([3, 5]).toContain(await counted(session, other))
  await cluster.wait(cluster.startNode(leader.node))
  await cluster.sleep(SETTLE_MS)
  expect(outdatedIn(cluster)).toEqual([])
  for (const node of [1, 2, 3])
    expect([await countOf(session, "v", node), await counted(session, node)]).toEqual([3, 3])
})

test.for([
  ["ALTER TABLE k.t ADD c int", "v", 2],
  ["ALTER MATERIALIZED VIEW k.v WITH comment = 'mine'", "v", 2],
  ["ALTER MATERIALIZED VIEW k.v RENAME TO w", "w", 2],
  ["CREATE INDEX ON k.v (b)", "v", 2],
  [view("above", "SELECT p, b FROM k.v WHERE b < 3"), "above", 1],
  [FILTERED.replace("CREATE", "CREATE OR REPLACE").replace("b > 1", "b > 2"), "v", 1],
  ["DROP MATERIALIZED VIEW k.v", "t", 4],
] as const)("a rebuild that cannot finish does not delay %s", async ([statement, name, count]) => {
  const started = await start([FILTERED], ["v"])
  const { session, cluster } = started
  await stallRebuild(started)
  await session.run(statement, QUORUM)
  await cluster.wait(cluster.startNode(3))
  await cluster.sleep(SETTLE_MS)
  expect([outdatedIn(cluster), successorsIn(cluster)]).toEqual([[], []])
  expect(await countOf(session, name)).toBe(count)
})

test("a statement on another table leaves a rebuild running", async () => {
  const started = await start([FILTERED], ["v"])
  await stallRebuild(started)
  const { id } = started.cluster.table("k", "v$new")
  await started.session.run("CREATE TABLE k.other (p int PRIMARY KEY)", QUORUM)
  await started.cluster.sleep(5000)
  expect(started.cluster.table("k", "v$new").id).toBe(id)
})

test.for([
  ["a faulty view", "SELECT count(*)::int AS n FROM k.t WHERE b > 1", ["counted"]],
  ["a view on a faulty view", "SELECT count(*)::int AS n FROM k.v", ["v", "counted"]],
  ["a view on faulty groups", "SELECT sum(n)::int AS n FROM k.groups", ["groups"]],
] as const)("%s keeps its refreshed rows until its next refresh", async ([, query, faulty]) => {
  const groups = view("groups", "SELECT a, count(*) AS n FROM k.t WHERE b > 1 GROUP BY a")
  const { session, cluster, begin } = await start(
    [FILTERED, groups, view("counted", query, "refresh = 'on_demand'")],
    faulty,
  )
  await session.run("REFRESH MATERIALIZED VIEW k.counted")
  await session.run("INSERT INTO k.t (p, a, b) VALUES (4, 0, 4)")
  begin()
  await cluster.sleep(SETTLE_MS)
  await session.run("WAIT FOR ALL VIEWS IN KEYSPACE k")
  expect(await counted(session)).toBe(4)
  expect(outdatedIn(cluster)).not.toContain("v")
  await session.run("REFRESH MATERIALIZED VIEW k.counted")
  expect(await counted(session)).toBe(3)
  await cluster.sleep(5000)
  expect(outdatedIn(cluster)).toEqual([])
})

test("a view with a stage is rebuilt beside a refreshed view that reads the stage", async () => {
  const { session, cluster, begin } = await start(
    [
      view("v", "SELECT a, n FROM (SELECT a, count(*) AS n FROM k.t GROUP BY a) g WHERE n > 2"),
      view("live", "SELECT a FROM k.v"),
      view("daily", "SELECT a, n FROM k.v", "refresh = 'on_demand'"),
    ],
    ["v", "live", "daily"],
  )
  const counts = async () => [
    await countOf(session, "v"),
    await countOf(session, "live"),
    await countOf(session, "daily"),
  ]
  await session.run("REFRESH MATERIALIZED VIEW k.daily")
  await session.run("INSERT INTO k.t (p, a, b) VALUES (4, 0, 4)")
  await session.run("WAIT FOR ALL VIEWS IN KEYSPACE k")
  expect(await counts()).toEqual([2, 2, 2])
  begin()
  await session.run("WAIT FOR ALL VIEWS IN KEYSPACE k")
  expect([await counts(), outdatedIn(cluster)]).toEqual([[1, 1, 2], ["daily"]])
  const status = await session.one(
    "SELECT advice FROM system_views.view_status WHERE keyspace_name = 'k' AND view_name = 'daily'",
  )
  expect(status["advice"]).toContain("lacks the corrections of this release until its next refresh")
  await session.run("REFRESH MATERIALIZED VIEW k.daily")
  expect([await counts(), outdatedIn(cluster)]).toEqual([[1, 1, 1], []])
})

test.for(["", "AND refresh = 'on_demand'"])(
  "a rebuild does not undo the REFRESH of a deferred view %s",
  async (option) => {
    const begin = holdRecompilation()
    const session = await ViewSession.start(4)
    const { cluster } = session
    await session.run(`${FILTERED} AND build = 'deferred' ${option}`)
    await outdate(cluster, ["v"])
    // A range movement delays the switch in the same way.
    const switches = vi.spyOn(ViewSwitches.prototype, "follow").mockReturnValue()
    onTestFinished(() => switches.mockRestore())
    begin()
    await cluster.sleep(5000)
    expect(successorsIn(cluster)).toEqual(["v$new"])
    const refresh = session.send("REFRESH MATERIALIZED VIEW k.v")
    await cluster.sleep(5000)
    switches.mockRestore()
    await session.run("CREATE TABLE k.other (p int PRIMARY KEY)")
    await cluster.wait(refresh)
    await cluster.sleep(SETTLE_MS)
    expect(await countOf(session, "v")).toBe(option === "" ? 2 : 4)
  },
)

test("a paused replacement delays only the views that it reads or replaces", async () => {
  const { session, cluster, begin } = await start([FILTERED, COUNTED, CORRECT], ["v", "counted"])
  const feed = session.starve(3)
  await session.run(view("correct", "SELECT p, a + 2 AS x FROM k.v").replace("CREATE", "CREATE OR REPLACE"))
  const job = `build-${cluster.table("k", "correct$new").id}`
  await session.operate("pause", { job })
  feed()
  begin()
  await session.run("WAIT FOR VIEW k.counted")
  expect(outdatedIn(cluster)).toEqual(["correct", "v"])
  await session.operate("resume", { job })
  await cluster.sleep(SETTLE_MS)
  expect([outdatedIn(cluster), await counted(session), await countOf(session, "correct")]).toEqual([[], 2, 2])
})

test("a scheduled refresh takes the new plan", async () => {
  const { session, cluster, begin } = await start([`${COUNTED} AND refresh = {'every': '1m'}`], ["counted"])
  await session.run("REFRESH MATERIALIZED VIEW k.counted")
  begin()
  await cluster.sleep(150_000)
  expect([await counted(session), outdatedIn(cluster)]).toEqual([2, []])
})

test("a view that kept the literal 'now' keeps the time of its creation", async () => {
  const begin = holdRecompilation()
  const session = await ViewSession.start(0, { nodes: 1 }, 1)
  const { cluster } = session
  await session.run("CREATE TABLE k.due (p int PRIMARY KEY, at timestamp)")
  cluster.simulation.scheduler.jump(2 * 365 * 86_400e6)
  await session.run(view("v", "SELECT p, at FROM k.due WHERE at < 'now'"))
  await outdate(cluster, [])
  const { metadata } = cluster.node(1)
  const { schemaDescriptor, schemaEpoch } = metadata.current()
  const stored = JSON.stringify(schemaDescriptor).replaceAll(/at < [^"\\]*'20[^']*'/g, "at < 'now'")
  expect(stored).toContain("'now'")
  await cluster.wait(metadata.propose({ kind: "schema", expected: schemaEpoch, schema: JSON.parse(stored) }))
  await cluster.sleep(60_000)
  for (const [p, age] of [
    [1, "1h"],
    [2, "1s"],
  ])
    await session.run(`INSERT INTO k.due (p, at) VALUES (${p}, current_timestamp() - ${age})`)
  begin()
  await session.run("WAIT FOR VIEW k.v")
  expect(outdatedIn(cluster)).toEqual([])
  expect(await session.rows("SELECT p FROM k.v")).toEqual([{ p: 1 }])
  expect((await session.one("DESCRIBE MATERIALIZED VIEW k.v"))["create_statement"]).not.toContain("'now'")
})

test("an unstamped view whose key calls a corrected function is rebuilt", async () => {
  const begin = holdRecompilation()
  const session = await ViewSession.start(1, { nodes: 1 }, 1)
  const { cluster } = session
  await session.run(
    "CREATE MATERIALIZED VIEW k.keyed AS SELECT round(cast(b AS double)) AS x, p FROM k.t PRIMARY KEY (x, p)",
  )
  await session.run(
    "CREATE MATERIALIZED VIEW k.shown AS SELECT round(cast(b AS double)) AS x, p FROM k.t PRIMARY KEY (p)",
  )
  const { metadata } = cluster.node(1)
  const { schemaDescriptor, schemaEpoch } = metadata.current()
  const stored = JSON.stringify(schemaDescriptor, (name, value) => (name === "featureLevel" ? undefined : value))
  await cluster.wait(metadata.propose({ kind: "schema", expected: schemaEpoch, schema: JSON.parse(stored) }))
  const ids = () => ["keyed", "shown"].map((name) => cluster.table("k", name).id)
  const before = ids()
  begin()
  await session.run("WAIT FOR ALL VIEWS IN KEYSPACE k")
  expect(ids().map((id, at) => id === before[at])).toEqual([false, true])
})

test("views of 0.8.0 map the case of all letters, and only one with such a key is rebuilt", async () => {
  const begin = holdRecompilation()
  const session = await ViewSession.start(0, { nodes: 1 }, 1)
  const { cluster } = session
  await session.run("CREATE TABLE k.names (p int PRIMARY KEY, name text)")
  const queries = {
    keyed: "SELECT lower(name) AS x, p FROM k.names WHERE name IS NOT NULL PRIMARY KEY (x, p)",
    shown: "SELECT lower(name) AS x, p FROM k.names PRIMARY KEY (p)",
    greatest: "SELECT max(lower(name)) AS x FROM k.names",
  }
  for (const [name, query] of Object.entries(queries)) await session.run(view(name, query))
  const { metadata } = cluster.node(1)
  const { schemaDescriptor, schemaEpoch } = metadata.current()
  const stored = JSON.stringify(schemaDescriptor, (name, value) => (name === "hasFullRanges" ? undefined : value))
  await cluster.wait(metadata.propose({ kind: "schema", expected: schemaEpoch, schema: JSON.parse(stored) }))
  await outdate(cluster, [])
  await session.run("INSERT INTO k.names (p, name) VALUES (1, 'ÉA')")
  const names = Object.keys(queries)
  const values = async (): Promise<unknown[]> => {
    await session.run("WAIT FOR ALL VIEWS IN KEYSPACE k")
    const found = []
    for (const name of names) found.push((await session.one(`SELECT x FROM k.${name}`))["x"])
    return found
  }
  const ids = names.map((name) => cluster.table("k", name).id)
  expect(await values()).toEqual(["Éa", "Éa", "Éa"])
  begin()
  expect(await values()).toEqual(["éa", "éa", "éa"])
  expect(names.filter((name, at) => cluster.table("k", name).id !== ids[at])).toEqual(["keyed"])
})

test("closed history keeps its rows when its view is rebuilt", async () => {
  const begin = holdRecompilation()
  const session = await FillSession.open()
  await session.fillHours(
    "AND aggregation = 'entries'",
    "SELECT device, date_trunc('hour', ts) AS hour, sum(value) AS total FROM k.readings WHERE value > 0 GROUP BY 1, 2",
  )
  await outdate(session.cluster, ["open_hours"])
  const writeBoth = async (hour: number): Promise<void> => {
    await session.write("a", hour, 5)
    await session.write("a", hour + 0.001, -1)
    await session.wait()
  }
  await writeBoth(0)
  await session.passTo(10.1)
  await writeBoth(10)
  await session.passTo(11.5)
  await session.wait()
  expect(await session.totals()).toEqual(["a 0 4", "a 10 4"])
  begin()
  await session.wait()
  await session.cluster.sleep(SETTLE_MS)
  expect(outdatedIn(session.cluster)).toEqual([])
  expect(await session.totals()).toEqual(["a 0 4", "a 10 5"])
})
