// What clients see while later statements change a pending replacement, and what a replacement must leave unchanged.
import { expect, test } from "vitest"
import { CONSISTENCY, OverloadedError, UnpreparedError } from "../../cql/errors.ts"
import { ViewSession } from "../simulated/view-session.ts"
import { TableLoads } from "../../node/admin/table-loads.ts"
import { withSameBindings } from "../../cql/lifecycle/same-bindings.ts"
import { pendingDropsWarning } from "../../cli/backup/pending-drops.ts"

const define = (name: string, query: string): string =>
  `CREATE OR REPLACE MATERIALIZED VIEW k.${name} AS SELECT ${query}`
const SUMS = define("v", "a, sum(b) AS s FROM t GROUP BY a")
const COUNTS = define("v", "a, count(*) AS n FROM t GROUP BY a")
const WAIT = "WAIT FOR ALL VIEWS IN k"
const READ = "SELECT * FROM k.v WHERE a = 0"

async function start(nodes: number, ...statements: string[]): Promise<ViewSession> {
  const session = await ViewSession.start(10, { nodes, warned() {} }, nodes)
  for (const text of [...statements, WAIT]) await session.run(text)
  return session
}

test("the old version serves beside later statements, and cancelling says what goes with the new one", async () => {
  const session = await start(2, SUMS)
  const before = await session.rows("DESCRIBE KEYSPACE k")
  const feed = session.starve(2)
  await session.run(COUNTS)
  for (const text of ["CREATE INDEX i ON k.v (n)", define("w", "max(n) AS m FROM v"), "ALTER TABLE k.t DROP b"])
    expect((await session.run(text)).warnings.join(), text).toContain("takes effect when materialized view v switches")
  expect(await session.rows("DESCRIBE KEYSPACE k")).toEqual(before)
  await session.run("UPDATE k.t SET b = 100 WHERE p = 0")
  expect(await session.rows(READ)).toEqual([{ a: 0, s: 105 }])
  await expect(session.run("SELECT n FROM k.v")).rejects.toThrow(/^Undefined column name n.*WAIT FOR VIEW/)
  await expect(session.run("SELECT * FROM k.w")).rejects.toThrow(OverloadedError)
  const { schema } = session.cluster.state
  expect(pendingDropsWarning(schema, null)).toMatch(/:\nALTER TABLE k.t DROP b;\n$/)
  const part = { keyspace: "k", table: "t", toKeyspace: "Other", toTable: "u", isMerge: false }
  expect(pendingDropsWarning(schema, part)).toContain('ALTER TABLE "Other".u DROP b;')
  expect(pendingDropsWarning(schema, { ...part, table: "x" })).toBe("")
  expect(await session.operate("cancel", { job: (await session.status())["replacement_job"] })).toEqual({
    undone: ["the new version of v, with its options", "the index i", "the drop of column b of t", "the new view w"],
  })
  feed()
  expect(await session.rows("DESCRIBE KEYSPACE k")).toEqual(before)
  await session.run(COUNTS)
  expect(await session.rows("SELECT n FROM k.v WHERE a = 0")).toEqual([{ n: 2 }])
})

test("a view whose old version cannot continue returns no partial rows, and other replacements keep theirs", async () => {
  const session = await start(
    2,
    SUMS,
    "CREATE TABLE k.u (p int PRIMARY KEY)",
    "INSERT INTO k.u (p) VALUES (1)",
    define("w", "max(p) AS m FROM u"),
  )
  const feed = session.starve(2)
  for (const text of [define("w", "min(-p) AS m FROM u"), COUNTS, "ALTER TABLE k.t DROP b"]) await session.run(text)
  const job = (await session.status())["replacement_job"]
  await session.operate("pause", { job })
  await expect(session.run("ALTER TABLE k.t ADD b int")).rejects.toThrow(`resume or cancel job ${job}`)
  await session.operate("resume", { job })
  const load = new TableLoads(session.cluster.node(1).parts).begin("files", [session.cluster.table("k", "t")], true)
  await expect(session.cluster.wait(load)).rejects.toThrow("The drop of column b of t in k waits")
  expect((await session.run("ALTER TABLE k.t ADD IF NOT EXISTS b int")).warnings.join()).toContain(
    "The old versions of v cannot continue",
  )
  await expect(session.run(READ)).rejects.toThrow("k.v cannot be read until a replacement is built")
  expect(await session.rows("SELECT m FROM k.w")).toEqual([{ m: 1 }])
  feed()
  await session.run("WAIT FOR VIEW k.v")
  expect(await session.rows(READ)).toEqual([{ a: 0, n: 2 }])
  expect(await session.rows("SELECT b FROM k.t WHERE p = 1")).toEqual([{ b: null }])
})

test.for([
  "p FROM t o WHERE EXISTS (SELECT 1 FROM v WHERE v.p = o.p AND b > 6)",
  "o.p, b FROM t o JOIN v ON v.p = o.p",
  "a % 2 AS b, count(*) AS n FROM v GROUP BY b",
  "count(*) AS n FROM (SELECT DISTINCT * FROM v) d",
  "p, to_json(v) AS j FROM v",
])("a column that its source gains does not change SELECT %s", async (query) => {
  const session = await start(1, define("v", "p, a FROM t"), define("d", query))
  const before = await session.rows("SELECT * FROM k.d")
  for (const text of [define("v", "p, a, -1 AS b FROM t"), WAIT]) await session.run(text)
  expect(await session.rows("SELECT * FROM k.d")).toEqual(before)
})

test("a source cannot gain a column that a natural join would compare", async () => {
  const session = await start(1, define("v", "p FROM t"), define("d", "p FROM t NATURAL JOIN v"))
  await expect(session.run(define("v", "p, -1 AS b FROM t"))).rejects.toThrow(
    "the change of b gives its query another meaning",
  )
})

test("a name does not pass to another table when its source loses the column", async () => {
  const reader = define("d", "p FROM t o WHERE EXISTS (SELECT 1 FROM v WHERE v.p = o.p AND b < 0)")
  const session = await start(1, define("v", "p, -1 AS b FROM t"), reader)
  await expect(session.run(define("v", "p FROM t"))).rejects.toThrow("materialized view d would be invalid")
})

test("a replacement cannot make an atomic view asynchronous", async () => {
  const view = define("v", "a, count(*) AS n FROM x GROUP BY a")
  const table = "CREATE TABLE k.x (p int PRIMARY KEY, a int) WITH transactional_mode = 'full'"
  const session = await start(1, table, `${view} WITH synchronous_updates = true`)
  await expect(session.run(view)).rejects.toThrow("k.v must stay synchronous")
})

test("a serial read of a view on a pending version waits for the switch", async () => {
  const atomic = (name: string, query: string): string => `${define(name, query)} WITH synchronous_updates = true`
  const session = await start(
    2,
    "ALTER TABLE k.t WITH transactional_mode = 'full' AND serial_scans = true",
    atomic("v", "p, a FROM t"),
  )
  const feed = session.starve(2)
  await session.run(atomic("v", "p, -a AS a FROM t"))
  const job = (await session.status())["replacement_job"]
  await session.operate("pause", { job })
  await session.run(atomic("w", "p, a FROM v"))
  feed()
  await session.cluster.sleep(10_000)
  const read = () => session.rows("SELECT a FROM k.w WHERE p = 1", { consistency: CONSISTENCY.serial })
  await expect(read()).rejects.toThrow("the replacement that materialized view k.w needs")
  await session.operate("resume", { job })
  await session.run(WAIT)
  expect(await read()).toEqual([{ a: -1 }])
})

test("a read that waits for a build reports that its view was dropped", async () => {
  const session = await start(2)
  session.starve(2)
  await session.run(SUMS)
  const read = session.send(READ).catch((error: Error) => error.message)
  await session.run("DROP MATERIALIZED VIEW k.v")
  expect(await session.cluster.wait(read)).toBe("table v does not exist")
})

test("a query whose old meaning is unknown is not carried over", async () => {
  const session = await start(1, define("v", "p, b FROM t"))
  const schema = () => session.cluster.node(1).metadata.current().schema
  const before = schema()
  for (const text of [define("v", "p FROM t"), WAIT]) await session.run(text)
  const ambiguous = "SELECT t.p, b FROM t JOIN v ON v.p = t.p"
  expect(() => withSameBindings(before.table("k", "v")!, ambiguous, before, schema())).toThrow("cannot be checked")
})

test("only the statements that bind a retyped column get another id, and not for the Node.js driver", async () => {
  const session = await start(1, SUMS)
  const { cluster } = session
  const [client, node] = [cluster.client(1), cluster.client(1)]
  Object.assign(node.state, { driverName: "Apache Cassandra Node.js Driver" })
  const conditions = ["s > ?", "a > 0 AND s BETWEEN 1 AND :a", "a = ? AND s > 0"]
  const idsOf = (each: typeof client) =>
    cluster.wait(
      Promise.all(
        conditions.map(
          async (where) => (await each.prepare(`SELECT s FROM k.v WHERE ${where} ALLOW FILTERING`)).prepared!.id,
        ),
      ),
    )
  const old = await idsOf(client)
  const { warnings } = await session.run(define("v", "a, sum(b::double) AS s FROM t GROUP BY a"))
  expect(warnings.join()).toContain("changes the type of s from bigint to double")
  await session.run(WAIT)
  expect(await idsOf(node)).toEqual(old)
  expect((await idsOf(client)).map((id, at) => id.equals(old[at]!))).toEqual([false, false, true])
  await expect(cluster.wait(client.execute(old[0]!, { values: [Buffer.alloc(8)] }))).rejects.toThrow(UnpreparedError)
})

test("access ends at once, and both versions follow an added column", async () => {
  const joined = define("w", "x.p FROM t x JOIN t y ON x.a = y.p")
  const all = "CREATE MATERIALIZED VIEW k.u AS SELECT * FROM t PRIMARY KEY (p) WITH refresh = 'immediate'"
  const session = await start(
    2,
    `${SUMS} WITH security = 'definer'`,
    define("w", "max(s) AS m FROM v"),
    all,
    "CREATE INDEX ON k.u (a)",
  )
  session.starve(2)
  for (const text of [
    joined,
    COUNTS,
    "ALTER TABLE k.t ADD c int",
    "ALTER MATERIALIZED VIEW k.v WITH security = 'invoker'",
  ])
    await session.run(text)
  const { create_statement: text } = await session.one("DESCRIBE MATERIALIZED VIEW k.v")
  expect(text).toContain("sum(b)")
  expect(text).not.toContain("definer")
})
