// No row is left out for a null in a key. Each view is compared with SQLite, by `SELECT *`, after its
// build and after each kind of write. Pages are tiny, so that stages and reads resume at rows with nulls.
import { expect, test } from "vitest"
import { DEFAULT_SIZES } from "../../data/support/internal-sizes.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { CREATE_KEYSPACE } from "../view-compiler/sample-schema.ts"
import { expectRows } from "./harness/rows.ts"
import { Session } from "./harness/session.ts"
import { Sqlite, readBase } from "./harness/sqlite.ts"
import { type Table, createTable } from "./harness/tables.ts"

/** These warnings are about the cost of reading a join, and not about its rows. */
const READ_COSTS = /, from its join\. | is filtered when it is read, /

function table(name: string, ...names: string[]): Table {
  const columns = names.map((each) => ({ name: each, type: each === "country" ? "text" : "int", values: [] }))
  return { name, key: columns.slice(0, 1), regulars: columns.slice(1) }
}

const TABLES = [
  table("users", "id", "country", "referrer"),
  table("orders", "id", "user_id", "total", "a", "b", "c"),
  table("notes", "id", "user_id", "order_id"),
]
const insert = (name: string, ...rows: string[]): string[] => {
  const { key, regulars } = TABLES.find((each) => each.name === name)!
  return rows.map(
    (row) => `INSERT INTO ${name} (${[...key, ...regulars].map((each) => each.name).join()}) VALUES (${row})`,
  )
}

const STEPS: Readonly<Record<string, readonly string[]>> = {
  build: [
    ...insert("users", "1, 'NO', null", "2, null, 1", "3, 'NO', 2", "4, '', 9", "5, null, null"),
    ...insert("orders", "1, 1, 10, 1, 1, 1", "2, 1, 70, 1, 1, null", "3, null, 5, null, null, null"),
    ...insert(
      "orders",
      "4, 2, null, 1, 1, null",
      "5, 9, 300, 2, null, 1",
      "6, null, 5, null, null, null",
      "7, 1, 10, 1, 1, 1",
    ),
    ...insert("notes", "1, 1, 1", "2, 3, null", "3, 3, 4", "4, null, 1", "5, 3, 4"),
  ],
  updates: [
    "UPDATE users SET country = null WHERE id = 1",
    "UPDATE users SET country = 'DE', referrer = 3 WHERE id = 5",
    "UPDATE orders SET user_id = 3, total = null WHERE id = 3",
    "UPDATE orders SET user_id = null WHERE id = 4",
    "UPDATE orders USING TTL 5 SET user_id = 4 WHERE id = 5",
    "UPDATE users USING TTL 5 SET country = 'JP' WHERE id = 2",
  ],
  expiry: [],
  deletes: ["DELETE FROM orders WHERE id IN (1, 2, 7)", "DELETE FROM users WHERE id = 2"],
}

const TO_MANY = "users u LEFT JOIN orders o ON o.user_id = u.id"
const TO_ONE = "orders o LEFT JOIN users u ON u.id = o.user_id"
const SIZE = "CASE WHEN total < 50 THEN 'small' WHEN total < 200 THEN 'medium' ELSE 'large' END"

const QUERIES = [
  "SELECT country, count(*) AS n FROM users GROUP BY country",
  "SELECT count(*) AS n FROM users GROUP BY country",
  "SELECT upper(country) AS c, count(*) AS n FROM users GROUP BY country HAVING country IS NULL OR count(*) > 0",
  "SELECT a, b, count(DISTINCT total) AS n FROM orders GROUP BY a, b",
  "SELECT a % 2 AS a, count(*) AS n FROM orders GROUP BY a",
  "SELECT DISTINCT user_id, total, a, b, c FROM orders",
  "SELECT DISTINCT a % 2 AS a FROM orders",
  "SELECT id, total, count(*) AS n FROM orders GROUP BY id, total",
  `SELECT ${SIZE} AS size, count(*) AS n FROM orders GROUP BY 1`,
  "SELECT coalesce(country, 'none') AS c, count(*) AS n FROM users GROUP BY 1",
  "SELECT n, count(*) AS m FROM (SELECT user_id, count(*) AS n FROM orders GROUP BY user_id) x GROUP BY n",
  "SELECT k, count(*) AS n FROM (SELECT a AS k FROM orders UNION ALL SELECT referrer FROM users) x GROUP BY k",
  "SELECT a AS k, count(*) AS n FROM orders GROUP BY a UNION ALL SELECT id, count(*) FROM users GROUP BY id",
  `SELECT o.id, coalesce(u.country, 'guest') AS c FROM ${TO_ONE}`,
  `SELECT o.id FROM ${TO_ONE} WHERE u.id IS NULL`,
  `SELECT u.country, count(*) AS n, max(o.total) AS most FROM ${TO_ONE} GROUP BY u.country`,
  `SELECT o.user_id, count(u.id) AS n FROM ${TO_ONE} GROUP BY o.user_id`,
  `SELECT o.a, count(u.id) AS n FROM ${TO_ONE} GROUP BY o.a`,
  `SELECT u.id, u.country, count(o.id) AS n FROM ${TO_MANY} GROUP BY u.id, u.country`,
  `SELECT u.country, count(o.id) AS n FROM ${TO_MANY} GROUP BY u.country`,
  `SELECT u.id, o.total, count(*) AS n FROM ${TO_MANY} GROUP BY u.id, o.total`,
  `SELECT o.id, o.total, count(*) AS n FROM ${TO_MANY} AND o.total > u.id + 8 GROUP BY o.id, o.total`,
  `SELECT u.id, o.id AS o, n.id AS n FROM ${TO_MANY} LEFT JOIN notes n ON n.order_id = o.id`,
  `SELECT o.a, n.order_id, count(*) AS m FROM ${TO_MANY} LEFT JOIN notes n ON n.user_id = u.id GROUP BY 1, 2`,
  `SELECT o.id, r.country FROM ${TO_ONE} LEFT JOIN users r ON r.id = u.referrer`,
  "SELECT o.id, n.id AS n FROM orders o LEFT JOIN notes n ON n.user_id = o.user_id",
  "SELECT o.id, n.id AS n FROM orders o JOIN notes n ON n.user_id IS NOT DISTINCT FROM o.user_id",
  "SELECT o.id, u.country FROM orders o JOIN users u ON u.id = coalesce(o.user_id, 1)",
  "SELECT o.id, u.country FROM orders o JOIN users u ON u.id = coalesce(o.a, 3) WHERE coalesce(o.b, 0) <= o.a",
  "SELECT id, spent FROM users u JOIN (SELECT user_id, total AS spent FROM orders) s ON s.user_id = u.id",
  "SELECT u.id, s.n FROM users u LEFT JOIN (SELECT user_id, count(*) AS n FROM orders GROUP BY user_id) s ON s.user_id = u.id",
  "SELECT * FROM (SELECT country, count(*) AS n FROM users GROUP BY country) x WHERE n > 0",
  "SELECT country, id FROM users PRIMARY KEY (country, id)",
  `SELECT u.country, u.id, o.id AS o FROM ${TO_MANY} PRIMARY KEY (country, id, o)`,
]

async function withSession(work: (session: Session) => Promise<void>): Promise<void> {
  const sizes = { ...DEFAULT_SIZES, stagePageRows: 2, joinCommandRows: 2 }
  const cluster = await SimulatedCluster.start({
    seed: 1,
    nodes: 1,
    configure: () => ({ hasViewExtensions: true, sizes }),
  })
  const session = new Session(cluster)
  await cluster.wait(session.run([CREATE_KEYSPACE, ...TABLES.map(createTable), ...STEPS["build"]!]))
  await cluster.wait(work(session))
}

async function check(session: Session, query: string): Promise<void> {
  for (const [step, writes] of Object.entries(STEPS)) {
    if (step === "expiry") await session.sleep(7000)
    await session.run([...(step === "build" ? [] : writes), "WAIT FOR VIEW m"])
    using sqlite = new Sqlite(await readBase(TABLES, (text) => session.rows(text)), [])
    const expected = sqlite.rows(query.replace(/ PRIMARY KEY.*/, ""))
    const rows = await session.rows("SELECT * FROM m", { pageSize: 2 })
    expect(Object.keys(rows[0]!)).toEqual(Object.keys(expected[0]!))
    expectRows(`after the ${step}: ${query}`, rows, expected)
  }
}

test.for(QUERIES)("%s", (query) =>
  withSession(async (session) => {
    const { warnings } = await session.send(`CREATE MATERIALIZED VIEW m AS ${query}`)
    expect(warnings.filter((text) => !READ_COSTS.test(text))).toEqual([])
    // The view that is checked is the one that DESCRIBE prints.
    const [described] = await session.rows("DESCRIBE MATERIALIZED VIEW m")
    await session.run(["DROP MATERIALIZED VIEW m", described!["create_statement"] as string])
    await check(session, query)
  }),
)

test.for([
  `SELECT ${SIZE} AS size, count(*) AS n FROM orders GROUP BY 1`,
  `SELECT o.id, r.country FROM ${TO_ONE} LEFT JOIN users r ON r.id = u.referrer WHERE o.user_id IS NOT NULL`,
])("a key that replaces nulls works: %s", (query) =>
  withSession(async (session) => {
    const { warnings } = await session.send(`CREATE MATERIALIZED VIEW cql AS ${query}`)
    expect(warnings.filter((text) => !READ_COSTS.test(text))).toEqual([])
    await session.send("WAIT FOR VIEW cql")
    using sqlite = new Sqlite(await readBase(TABLES, (text) => session.rows(text)), [])
    const expected = sqlite.rows(query)
    expectRows(query, await session.rows(`SELECT ${Object.keys(expected[0]!).join()} FROM cql`), expected)
    expect(Object.keys((await session.rows("SELECT * FROM cql"))[0]!).join()).not.toContain("$")
  }),
)

test("a read by a column that can be null uses the key", () =>
  withSession(async (session) => {
    await session.run([
      "CREATE MATERIALIZED VIEW m AS SELECT user_id, total, count(*) AS n FROM orders GROUP BY 1, 2",
      "CREATE MATERIALIZED VIEW above AS SELECT * FROM m WHERE n > 0",
      "WAIT FOR VIEW above",
    ])
    for (const view of ["m", "above"]) {
      const totals = async (where: string): Promise<unknown[]> =>
        (await session.rows(`SELECT total FROM ${view} WHERE ${where}`)).map(({ total }) => total)
      expect(await totals("user_id = 1")).toEqual([10, 70])
      expect(await totals("user_id IN (2, 9)")).toEqual([null, 300])
      expect(await totals("user_id IS NULL")).toEqual([5])
      expect(await totals("user_id = 2 AND total IS NULL")).toEqual([null])
      expect(await totals("user_id IN (1, 2) AND total > 10 ALLOW FILTERING")).toEqual([70])
      const plan = JSON.stringify(await session.rows(`EXPLAIN SELECT * FROM ${view} WHERE user_id = 1`))
      expect(plan).toMatch(/view key: 1 partition/)
    }
  }))

test("columns get PostgreSQL's names and order", () =>
  withSession(async (session) => {
    const query = "SELECT max(total), a, count(*), max(b), CAST(b AS text), a + 1 FROM orders GROUP BY a, b"
    await session.run([`CREATE MATERIALIZED VIEW m AS ${query}`, "WAIT FOR VIEW m"])
    expect(Object.keys((await session.rows("SELECT * FROM m"))[0]!)).toEqual([
      "max",
      "a",
      "count",
      "max_b",
      "b",
      "?column?",
    ])
  }))
