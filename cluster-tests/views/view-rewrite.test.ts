// Tests query rewrite: a query that is redirected to a view returns what the base table holds. Also tests the
// conditions under which a query is rewritten.
import { expect, test } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { formatUuid } from "../../data/types/uuids.ts"
import { Buffer } from "../../runtime/pure.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import type { ClientOptions, ClientResult } from "../../simulation/cluster/simulated-client.ts"
import {
  COMPARISONS,
  type ModelRow,
  condition,
  pick,
  randomWrite,
  randomTable,
  shuffled,
} from "../simulated/random-views.ts"
import { forSeeds } from "../simulated/seeds.ts"
import { delivered, intRows, sorted } from "../simulated/int-queries.ts"

const ONE = { consistency: CONSISTENCY.one }
const OPERATORS = [...Object.keys(COMPARISONS), "IN"]

async function start(seed: number, nodes: number): Promise<SimulatedCluster> {
  const cluster = await SimulatedCluster.start({ seed, nodes, configure: () => ({ hasViewExtensions: true }) })
  await intRows(
    cluster,
    `CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': ${nodes}}`,
  )
  return cluster
}

function groupsOf(rows: readonly ModelRow[], groupBy: readonly string[]): ModelRow[] {
  const groups =
    groupBy.length === 0 ? [rows] : [...Map.groupBy(rows, (row) => String(groupBy.map((name) => row[name]))).values()]
  return groups.map((group) => ({ n: group.length, s: group.reduce((sum, row) => sum + (row["c"] ?? 0), 0) }))
}

forSeeds("rewritten queries return the same rows as the base table", 1, async (seed) => {
  const cluster = await start(seed, 1)
  const random = cluster.simulation.random.child("rewrite")
  const table = randomTable(random, "t")
  await intRows(cluster, table.create)
  const views = [0, 1, 2, 3, 4, 5].map((index) => {
    const [filtered, ...others] = shuffled(random, table.columns)
    return {
      name: `v${index}`,
      hasGroups: index % 2 === 0,
      key: others.slice(0, 1 + random.below(2)),
      filtered: filtered!,
      filter: condition(random, filtered!, OPERATORS),
    }
  })
  for (const { name, hasGroups, key, filtered, filter } of views) {
    const whole = [...new Set([...key, ...table.rowKey])]
    const selection = hasGroups
      ? "count(*), sum(c)"
      : [...new Set([...whole, "c", pick(random, ["c", filtered])])].map((each) => `${each} AS x${each}`).join()
    const rest = hasGroups ? `GROUP BY ${key.join()}` : `PRIMARY KEY (x${whole.join(", x")})`
    await intRows(
      cluster,
      `CREATE MATERIALIZED VIEW k.${name} AS SELECT ${selection} FROM k.t WHERE ${filter.text} ${rest} WITH query_rewrite = true`,
    )
  }
  for (let count = 0; count < 60; count++) await intRows(cluster, randomWrite(random, table, count, 100_000))
  await delivered(cluster)
  const rows = await intRows(cluster, "SELECT * FROM k.t")
  let answered = 0
  for (let count = 0; count < (answered > 30 ? 150 : 3000); count++) {
    // Draw a query that is close to what one of the views can answer.
    const { hasGroups, key, filtered, filter } = pick(random, views)
    const where = [
      condition(random, key[0]!, ["=", "IN"]),
      ...[
        ...key.slice(1).map((name) => condition(random, name, OPERATORS)),
        pick(random, [filter, condition(random, filtered, OPERATORS)]),
      ].filter(() => random.below(6) > 0),
    ]
    const groupBy = hasGroups ? key.filter(() => random.below(4) > 0) : []
    const text =
      `SELECT ${hasGroups ? "count(*) AS n, sum(c) AS s" : "p, c"} FROM k.t WHERE ${where.map((each) => each.text).join(" AND ")}` +
      (groupBy.length === 0 ? "" : ` GROUP BY ${groupBy.join()}`)
    const shown = await intRows(cluster, text, { ...ONE, pageSize: 2 }).catch((error: Error) => {
      expect(error.message).toMatch(/ALLOW FILTERING|Group by|cannot be restricted/)
      return null
    })
    if (shown === null) continue
    answered++
    const found = rows.filter((row) => where.every(({ holds }) => holds(row)))
    expect(sorted(shown), text).toEqual(
      sorted(hasGroups ? groupsOf(found, groupBy) : found.map(({ p, c }) => ({ p: p!, c: c ?? null }))),
    )
  }
  expect(answered).toBeGreaterThan(30)
})

test("rewriting depends on each request's values, consistency level and paging state and on the view's state; the trace gives the reason", async () => {
  const cluster = await start(1, 3)
  const client = cluster.client(1)
  await intRows(cluster, "CREATE TABLE k.t (id int PRIMARY KEY, a int)")
  for (let id = 0; id < 8; id++) await intRows(cluster, `INSERT INTO k.t (id, a) VALUES (${id}, ${id % 2})`)
  const { prepared } = await cluster.wait(client.prepare("SELECT id FROM k.t WHERE a = ? ALLOW FILTERING"))
  const ask = async (a: number, options: ClientOptions = {}): Promise<ClientResult & { traceText: string }> => {
    const result = await cluster.wait(
      client.execute(prepared!.id, { ...ONE, values: [Buffer.from([0, 0, 0, a])], traced: true, ...options }),
    )
    await cluster.sleep(500)
    const events = `SELECT activity FROM system_traces.events WHERE session_id = ${formatUuid(result.tracingId!)}`
    const { rows } = await cluster.wait(client.query(events, ONE))
    return {
      ...result,
      traceText: rows
        .map(String)
        .filter((line) => /aterialized view/.test(line))
        .join(),
    }
  }
  const USED = "Query rewritten to read materialized view k.v"
  const alter = (options: string): Promise<unknown> => intRows(cluster, `ALTER MATERIALIZED VIEW k.v WITH ${options}`)

  cluster.kill(3)
  await cluster.sleep(2000)
  await intRows(
    cluster,
    "CREATE MATERIALIZED VIEW k.v AS SELECT id AS x, a AS y FROM k.t WHERE a > 0 PRIMARY KEY (y, x)",
  )
  expect((await ask(1)).traceText).toBe("")
  await alter("query_rewrite = true")
  const ofTable = await ask(1, { pageSize: 3 })
  expect(ofTable.traceText).toMatch(/being built/)
  await cluster.restart(3)
  await delivered(cluster)
  const ofView = await ask(1, { pageSize: 3 })
  expect([ofView.traceText, ofView.metadata]).toEqual([USED, prepared!.resultMetadata])
  for (const [first, expectedTrace] of [
    [ofTable, /first page/],
    [ofView, USED],
  ] as const) {
    const rest = await ask(1, { pagingState: first.pagingState })
    expect(rest.traceText).toMatch(expectedTrace)
    expect([...first.rows, ...rest.rows].map(([id]) => id!.readInt32BE()).sort()).toEqual([1, 3, 5, 7])
  }
  expect((await ask(0)).rows).toHaveLength(4)
  expect((await ask(1, { consistency: CONSISTENCY.quorum })).traceText).toMatch(/needs synchronous_updates/)
  await alter("synchronous_updates = true")
  expect((await ask(1, { consistency: CONSISTENCY.quorum })).traceText).toBe(USED)
  await alter("synchronous_updates = false AND refresh = 'on_demand'")
  expect((await ask(1)).traceText).toMatch(/not refreshed immediately/)
})

test("a query that its table can answer is rewritten only when the view reads no more, in the same order", async () => {
  const cluster = await start(1, 1)
  await intRows(cluster, "CREATE TABLE k.t (p int, c int, a int, b int, s text, PRIMARY KEY (p, c))")
  const isRewritten = async (viewKey: string, where: string): Promise<boolean> => {
    const definition = `SELECT * FROM k.t PRIMARY KEY (${viewKey}) WITH query_rewrite = true`
    await intRows(cluster, `CREATE MATERIALIZED VIEW k.v AS ${definition}`)
    await delivered(cluster)
    await intRows(cluster, `SELECT * FROM k.t WHERE ${where} ALLOW FILTERING`, ONE)
    const view = cluster.state.schema.keyspaces.flatMap(({ tables }) => tables).find(({ name }) => name === "v")!
    const wasRead = cluster.node(1).parts.executor.latencies.of(view.id) !== null
    await intRows(cluster, "DROP MATERIALIZED VIEW k.v")
    return wasRead
  }
  const many = Array.from({ length: 40 }, (_, index) => index).join()
  const cases: [viewKey: string, where: string, expected: boolean][] = [
    ["a, p, c", "a = 1", true],
    ["a, p, c", "a IN (1, 2) AND p = 1 AND c = 1", false],
    ["a, p, c", "a = 1 AND p = 1 AND c > 0 ORDER BY c DESC LIMIT 1", true],
    ["a, b, p, c", "a = 1 AND b > 0 AND c = 1", false],
    ["a, c, b, p", "a = 1 AND b > 0 AND c = 1", true],
    // Reads of a single base row are not rewritten, nor are reads of a base partition that the view would have to
    // filter for.
    ["a, p, c", "p = 1 AND c = 1 AND a = 1", false],
    ["a, b, p, c", "p = 1 AND c = 1 AND a = 1 AND b > 0", false],
    ["a, c, p", "p = 1 AND a = 1", false],
    // The view would return the rows of a base partition apart from each other, or in another order.
    ["a, c, p", "a = 1", false],
    ["a, p, b, c", "a = 1 AND b > 0", false],
    // The view lacks rows whose text is too long for a key.
    ["a, c, s, p", "a = 1 AND c = 1 AND s > 'a'", false],
    ["(a, b), c, p", "a IN (1, 2) AND b IN (1, 2) AND c = 1", true],
    ["(a, b), c, p", `a IN (${many}) AND b IN (${many}) AND c = 1`, false],
  ]
  const found = []
  for (const [viewKey, where] of cases) found.push([viewKey, where, await isRewritten(viewKey, where)])
  expect(found).toEqual(cases)
})
