// Tests that views with computed columns, views on views, and joins equal their own query after a random history with
// faults.
//
// The model's rows are then written to an ordinary table with the view's key, and the view and that table must return
// the same results for random reads.
import { expect, test, vi } from "vitest"
import { CONSISTENCY, RequestError } from "../../cql/errors.ts"
import type { Random } from "../../runtime/random.ts"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import type { Environment } from "../../simulation/cluster/environment.ts"
import {
  type ModelRow,
  type Modelled,
  pick,
  randomJoin,
  randomRead,
  randomTable,
  randomView,
  randomWrite,
  tableText,
} from "../simulated/random-views.ts"
import { forSeeds } from "../simulated/seeds.ts"
import { delivered, intRows, sorted } from "../simulated/int-queries.ts"
import { runNemesis } from "../simulated/view-nemesis.ts"
import { NOTHING_FOUND, ViewSession, scrub } from "../simulated/view-session.ts"
import { DEFAULT_SIZES } from "../../data/support/internal-sizes.ts"

const RUN_MS = 4000
/** Far longer than a history: nothing expires between the read of a table and that of its view. */
const TTL_SECONDS = 100_000

forSeeds("computed columns and views on views equal their queries", 1, (_, environment) =>
  runHistory(environment, ["t"], (random, [table]) => {
    const parent = randomView(random, "v0", table!)
    const child = randomView(random, "v1", parent)
    return [parent, child, randomView(random, "v2", pick(random, [table!, child]))]
  }),
)

forSeeds("joins equal their queries", 1, (_, environment) =>
  runHistory(environment, ["t", "u"], (random, tables) =>
    ["v0", "v1", "v2"].map((name) => randomJoin(random, name, pick(random, tables), pick(random, tables))),
  ),
)

forSeeds("joins of full tables are read as tables are", 1, async (seed) => {
  const { cluster } = await ViewSession.start(0, { seed, nodes: 1 }, 1)
  const random = cluster.simulation.random.child("views")
  const tables = ["u", "w"].map((name) => randomTable(random, name))
  for (const { create } of tables) await intRows(cluster, create)
  for (let count = 0; count < 120; count++)
    await intRows(cluster, randomWrite(random, pick(random, tables), count, TTL_SECONDS))
  const rows = new Map<string, ModelRow[]>()
  for (const { name } of tables) rows.set(name, await intRows(cluster, `SELECT * FROM k.${name}`))
  for (let index = 0; index < 4; index++) {
    const view = randomJoin(random, `v${index}`, pick(random, tables), pick(random, tables))
    await intRows(cluster, view.create)
    await delivered(cluster)
    await expectReadLikeTable(cluster, random, view, view.rows(rows), 40)
  }
})

test("a side of a join may have more rows in a partition than one read returns", async () => {
  const session = await ViewSession.start(0, { nodes: 1 }, 1)
  const insert = (p: number): Promise<unknown> =>
    session.send(`INSERT INTO k.t (p, a, b) VALUES (${p}, 0, ${p < 2 ? 0 : 1})`)
  await session.cluster.wait(Promise.all(Array.from({ length: 1001 }, (_, p) => insert(p))))
  for (const [left, right] of ["ab", "ba"]) {
    const join = `k.t x JOIN k.t y ON x.${left} = y.${right} PRIMARY KEY (x.${left}, x.p, q)`
    await session.run(`CREATE MATERIALIZED VIEW k.${left} AS SELECT y.p AS q FROM ${join}`)
    await session.run(`WAIT FOR VIEW k.${left}`)
    expect(await session.one(`SELECT count(*), sum(p + q) AS sum FROM k.${left}`)).toEqual({
      count: 2002,
      sum: 1001 * 1001,
    })
  }
})

test("a side of a join is read in pages that are bounded in bytes", async () => {
  const session = await ViewSession.start(0, { nodes: 1, sizes: { ...DEFAULT_SIZES, joinCommandBytes: 1 } }, 1)
  for (let p = 0; p < 5; p++) await session.run(`INSERT INTO k.t (p, a, b) VALUES (${p}, 0, 0)`)
  const join = "k.t x JOIN k.t y ON x.a = y.b PRIMARY KEY (x.a, x.p, q)"
  await session.run(`CREATE MATERIALIZED VIEW k.pairs AS SELECT y.p AS q FROM ${join}`)
  await session.run("WAIT FOR VIEW k.pairs")
  const read = vi.spyOn(session.cluster.node(1).store, "read")
  expect(await session.one("SELECT count(*), sum(p + q) AS sum FROM k.pairs")).toEqual({ count: 25, sum: 100 })
  // Every row is larger than a page, so each takes a read of its own.
  expect(read.mock.calls.length).toBeGreaterThanOrEqual(25)
})

test("waiting, status and repair cover the hidden side of a join, and computed keys", async () => {
  const session = await ViewSession.start(10)
  await session.run("CREATE TABLE k.u (id int PRIMARY KEY)")
  await session.run(
    "CREATE MATERIALIZED VIEW k.v AS SELECT b * 2 AS twice FROM k.u JOIN k.t ON id = a WHERE b IS NOT NULL PRIMARY KEY (id, twice, p)",
  )
  await session.run("INSERT INTO k.u (id) VALUES (1)")
  await session.run("WAIT FOR VIEW k.v")
  const feed = session.starve(3)
  await session.run("DELETE FROM k.t WHERE p = 6")
  await expect(session.run("WAIT FOR VIEW k.v USING TIMEOUT 1s")).rejects.toThrow(/has pending updates/)
  expect(await session.status()).toMatchObject({ backlog_rows: 2, unreachable_nodes: 0 })
  feed()
  await session.run("WAIT FOR VIEW k.v")
  await session.writeBypassingViews("UPDATE k.t SET b = 50 WHERE p = 1")
  expect(await session.one("REPAIR MATERIALIZED VIEW k.v WHERE id = 2")).toMatchObject(NOTHING_FOUND)
  expect(await session.one("REPAIR MATERIALIZED VIEW k.v WHERE id = 1")).toMatchObject({
    ...NOTHING_FOUND,
    ghost: 3,
    missing: 3,
  })
  expect(await session.rows("SELECT id, twice, p FROM k.v")).toEqual([{ id: 1, twice: 100, p: 1 }])
})

async function runHistory(
  environment: Environment,
  names: string[],
  viewsOf: (random: Random, tables: Modelled[]) => Modelled[],
): Promise<void> {
  const cluster = await environment.start({
    configure: () => ({ hasViewExtensions: true }),
  })
  const random = cluster.simulation.random.child("views")
  const tables = names.map((name) => randomTable(random, name))
  const views = viewsOf(random, tables)
  const late = views.at(-1)!
  await intRows(cluster, `CREATE KEYSPACE k WITH replication = ${environment.replicationText}`)
  for (const { create } of [...tables, ...views.slice(0, -1)]) await intRows(cluster, create)

  environment.startBackgroundFaults(cluster)
  const { clock } = cluster.simulation
  const endMs = clock.monotonicMs() + RUN_MS
  const isOver = (): boolean => clock.monotonicMs() >= endMs
  const send = (text: string): void => {
    if (cluster.running.length === 0) return
    const consistency = pick(random, [CONSISTENCY.one, CONSISTENCY.quorum])
    cluster
      .client(pick(random, cluster.running).node)
      .query(text, { consistency })
      .catch((error: unknown) => expect(error).toBeInstanceOf(RequestError))
  }
  const writes = async (): Promise<void> => {
    for (let count = 0; !isOver(); count++) {
      send(count === 50 ? late.create : randomWrite(random, pick(random, tables), count, TTL_SECONDS))
      if (count % 20 === 0) send(`SELECT * FROM k.${pick(random, views).name}`)
      await clock.sleep(random.below(2) * random.float() * 150)
    }
  }
  const truncated = `k.${pick(random, names)}`
  await cluster.wait(
    Promise.all([
      writes(),
      runNemesis(cluster, environment, random.child("nemesis"), { isOver, truncated, note: () => undefined }),
    ]),
  )
  // Let the requests that are still in flight finish or time out.
  await environment.settle(cluster, 12_000)
  await intRows(cluster, late.create)
  await delivered(cluster)

  for (const laterSeconds of [0, 2 * TTL_SECONDS]) {
    const nowSeconds = Math.floor(clock.nowMicros() / 1e6) + laterSeconds
    const rows = new Map<string, ModelRow[]>()
    // A read at ALL repairs the base table, and those repairs are passed on to the views.
    for (const name of names) rows.set(name, await intRows(cluster, `SELECT * FROM k.${name}`, { nowSeconds }))
    await delivered(cluster)
    for (const view of views) {
      const options = {
        nowSeconds,
        node: pick(random, environment.nodes),
        consistency: pick(random, [CONSISTENCY.one, CONSISTENCY.all]),
      }
      const shown = await intRows(cluster, `SELECT * FROM k.${view.name}`, options)
      expect(sorted(shown), `${view.create} in ${laterSeconds} s`).toEqual(sorted(view.rows(rows)))
      if (laterSeconds === 0) await expectReadLikeTable(cluster, random, view, shown)
    }
  }
  expect(await scrub(cluster, pick(random, views).name, false)).toMatchObject(NOTHING_FOUND)
}

async function expectReadLikeTable(
  cluster: SimulatedCluster,
  random: Random,
  view: Modelled,
  rows: readonly ModelRow[],
  reads = 5,
): Promise<void> {
  if (rows.length === 0) return
  const twin = `${view.name}_twin`
  await intRows(cluster, tableText(twin, view))
  for (const row of rows) await intRows(cluster, `INSERT INTO k.${twin} JSON '${JSON.stringify(row)}'`)
  for (let count = 0; count < reads; count++) {
    const read = randomRead(random, view, pick(random, rows))
    const pageSize = pick(random, [1, 2, 3, 7, 100])
    const shown = await intRows(cluster, read.replace("$", `k.${view.name}`), {
      pageSize,
      consistency: CONSISTENCY.quorum,
    })
    const expected = await intRows(cluster, read.replace("$", `k.${twin}`), { consistency: CONSISTENCY.one })
    // A sum of no numbers is 0 in a table, and null in a view.
    const inSql = expected.map((row) => (row["n"] === 0 ? { ...row, total: null } : row))
    expect(shown, `${view.create}\n${read}, in pages of ${pageSize}`).toEqual(inSql)
  }
}
