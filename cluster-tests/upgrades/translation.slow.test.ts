// After an upgrade, the extended views with the semantics 'cql' are translated to SQL. testdata/e9f755d5-cql-views.json is the
// schema that release 0.8.0 stored for the statements in the file of that name with `.cql`.
import { readFileSync } from "node:fs"
import { expect, test } from "vitest"
import { RELEASE } from "../../coordinator/cluster/release.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import { outdatedViews } from "../../cql/views/stored/outdated-views.ts"
import type { SchemaDescriptor } from "../../data/schema/schema.ts"
import { typeName } from "../../data/types/type-name.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { AT_QUORUM, FillSession } from "../fills/fill-session.ts"
import { holdRecompilation } from "../simulated/previous-release.ts"
import { everyNth, seedRange } from "../tiers/sample.ts"

const SCHEMA = JSON.parse(
  readFileSync(new URL("testdata/e9f755d5-cql-views.json", import.meta.url), "utf8"),
) as SchemaDescriptor
const SETTLE_MS = 90_000
const WAIT = "WAIT FOR ALL VIEWS IN KEYSPACE k USING CONSISTENCY QUORUM"
const AT_ONE = { consistency: CONSISTENCY.one }
const ORDERS = ["1, 7, 4, 2", "2, 7, 5, 0", "3, 8, 1, 1", "4, null, 3, 1", "5, 9, null, 1"]
/** The columns of SELECT *, and then its sorted rows. */
const RESULTS = {
  per_shop: ["shop int, avg_quantity int, total int", "7 4 9", "8 1 1", "9 0 0"],
  big: ["shop int, total int", "7 9"],
  daily: ["scope text, total int", "all 10"],
  counted: ["shop int, total int", "7 9", "8 1", "9 0"],
  top: ["scope text, quantity int, id int", "all 4 1", "all 5 2"],
  ratio: ["id int, quantity_parts int", "1 2", "2 null", "3 1", "4 3", "5 null"],
  synced: ["shop int, id int, parts int, quantity int", "7 1 2 4", "7 2 0 5", "8 3 1 1", "9 5 1 null"],
}

async function start() {
  const begin = holdRecompilation()
  const cluster = await SimulatedCluster.start({
    seed: 1,
    nodes: 3,
    warned: () => undefined,
    configure: () => ({ hasViewExtensions: true }),
  })
  await cluster.wait(cluster.startSchema(SCHEMA))
  await cluster.sleep(5000)
  const session = new FillSession(cluster)
  for (const values of ORDERS)
    await session.run(`INSERT INTO k.orders (id, shop, quantity, parts) VALUES (${values})`, AT_QUORUM)
  await session.run(WAIT)
  await session.run("REFRESH MATERIALIZED VIEW k.daily")
  return { session, cluster, begin }
}

async function translated(): Promise<FillSession> {
  const { session, cluster, begin } = await start()
  begin()
  await cluster.sleep(SETTLE_MS)
  return session
}

async function resultOf(session: FillSession, query: string, node = 1, options = AT_QUORUM): Promise<string[]> {
  const { metadata } = await session.run(query, options, node)
  const rows = await session.rows(query, options, node)
  const columns = metadata!.columns.map(({ name, type }) => `${name} ${typeName(type)}`).join(", ")
  return [columns, ...rows.map((row) => Object.values(row).map(String).join(" ")).sort()]
}

async function expectResults(session: FillSession, node = 1): Promise<void> {
  for (const [name, expected] of Object.entries(RESULTS))
    expect(await resultOf(session, `SELECT * FROM k.${name}`, node), name).toEqual(expected)
}

const outdatedIn = ({ cluster }: FillSession): string[] =>
  outdatedViews(cluster.state.schema.keyspaces[0]!, RELEASE).map(
    ({ name, recompilation }) => recompilation?.refusal ?? name,
  )
const described = async (session: FillSession, name: string): Promise<string> =>
  (await session.one(`DESCRIBE MATERIALIZED VIEW k.${name}`))["create_statement"] as string

test("views keep their columns and rows, and a refreshed one is translated by its next refresh", async () => {
  const { session, cluster, begin } = await start()
  await expectResults(session)
  begin()
  await cluster.sleep(SETTLE_MS)
  expect(outdatedIn(session)).toEqual(["daily"])
  await session.run("INSERT INTO k.orders (id, shop, quantity) VALUES (6, 8, 2)", AT_QUORUM)
  await session.run(WAIT)
  expect(await resultOf(session, "SELECT total FROM k.daily")).toEqual(["total int", "10"])
  expect(await resultOf(session, "SELECT shop FROM k.per_shop WHERE total = 3")).toEqual(["shop int", "8"])
  await session.run("DELETE FROM k.orders WHERE id = 6", AT_QUORUM)
  await session.run(WAIT)
  await session.run("REFRESH MATERIALIZED VIEW k.daily")
  expect(outdatedIn(session)).toEqual([])
  await expectResults(session)
})

test("an overflow is an error, also in the views on the view", async () => {
  const session = await translated()
  for (const id of [11, 12])
    await session.run(`INSERT INTO k.orders (id, shop, quantity) VALUES (${id}, 1, 2000000000)`, AT_QUORUM)
  await session.run(WAIT)
  for (const name of ["per_shop", "counted", "big"])
    await expect(session.run(`SELECT total FROM k.${name} WHERE shop = 1`, AT_QUORUM)).rejects.toThrow("out of range")
  expect(await resultOf(session, "SELECT total FROM k.per_shop WHERE shop = 7")).toEqual(["total int", "9"])
})

test("DESCRIBE shows the translation, which creates the same view", async () => {
  const session = await translated()
  expect(await described(session, "counted")).toContain("SELECT shop, coalesce(CAST(sum(quantity) AS int), 0) AS total")
  expect(await described(session, "top")).toMatch(/WHERE quantity IS NOT NULL.*listed_columns = 'scope, quantity, id'/s)
  for (const name of ["per_shop", "counted", "top", "ratio", "synced"] as const) {
    await session.run((await described(session, name)).replace(`k.${name}`, `k.${name}2`))
    await session.run(WAIT)
    expect(await resultOf(session, `SELECT * FROM k.${name}2`)).toEqual(RESULTS[name])
  }
})

test("a view that only rekeys goes on following ALTER TABLE", async () => {
  const session = await translated()
  await session.run("ALTER TABLE k.orders ADD note text")
  expect((await resultOf(session, "SELECT * FROM k.synced"))[0]).toContain("note text")
})

test("query rewrite answers throughout, but not a query that asks for the null group", async () => {
  const { session, cluster, begin } = await start()
  const sums = (where: string) =>
    resultOf(
      session,
      `SELECT shop, sum(quantity) AS n FROM k.orders ${where} GROUP BY shop ORDER BY shop LIMIT 1`,
      1,
      AT_ONE,
    )
  expect(await sums("WHERE shop IS NOT NULL")).toEqual(["shop int, n int", "7 9"])
  await expect(sums("")).rejects.toThrow("Group by is currently only supported")
  begin()
  await cluster.sleep(SETTLE_MS)
  expect(await sums("WHERE shop IS NOT NULL")).toEqual(["shop int, n bigint", "7 9"])
  await expect(sums("")).rejects.toThrow("Group by is currently only supported")
})

test("a sum wraps around as in release 0.8.0 until its view is translated, and then fails", async () => {
  const { session, cluster, begin } = await start()
  for (const id of [10, 11])
    await session.run(`INSERT INTO k.orders (id, shop, quantity) VALUES (${id}, 1, 2000000000)`, AT_QUORUM)
  await session.run(WAIT)
  const total = "SELECT total FROM k.per_shop WHERE shop = 1"
  expect(await session.rows(total, AT_QUORUM)).toEqual([{ total: -294_967_296 }])
  begin()
  await cluster.sleep(SETTLE_MS)
  await expect(session.rows(total, AT_QUORUM)).rejects.toThrow("out of range")
})

test("a filled table keeps its closed rows, and gets no wrapped sum", async () => {
  const { session, cluster, begin } = await start()
  await session.write("a", 0, 5)
  await session.passTo(10.1)
  await session.write("a", 10, 6)
  begin()
  await cluster.sleep(SETTLE_MS)
  expect(outdatedIn(session)).toEqual(["daily"])
  for (const hours of [10.01, 10.02]) await session.write("b", hours, 2_000_000_000)
  await session.passTo(18)
  expect(await session.totals()).toEqual(["a 0 5", "a 10 6"])
})

test("the views serve while a node is down, and are translated when it is back", async () => {
  const { session, cluster, begin } = await start()
  cluster.kill(3)
  await cluster.sleep(10_000)
  begin()
  await cluster.sleep(SETTLE_MS)
  await expectResults(session)
  await cluster.wait(cluster.startNode(3))
  await cluster.sleep(SETTLE_MS)
  expect(outdatedIn(session)).toEqual(["daily"])
  await expectResults(session, 3)
})

const STEPS = 20

test.for(everyNth(seedRange(1, STEPS), 7))("the leader is killed after schema change %i", async (step) => {
  const { session, cluster, begin } = await start()
  const leader = cluster.running.find(({ metadata }) => metadata.isLeader)!
  const epochs = new Set([leader.metadata.current().schemaEpoch])
  begin()
  await cluster.simulation.run(() => epochs.add(leader.metadata.current().schemaEpoch).size > step, {
    maxMs: SETTLE_MS,
  })
  cluster.kill(leader.node)
  await cluster.sleep(15_000)
  await expectResults(session, (leader.node % 3) + 1)
  await cluster.wait(cluster.startNode(leader.node))
  await cluster.sleep(SETTLE_MS)
  expect(outdatedIn(session)).toEqual(["daily"])
  await expectResults(session, leader.node)
})
