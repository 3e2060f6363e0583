// Different spellings of one query return the same rows, also after DESCRIBE.
import { expect, test } from "vitest"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { type Row, expectRows } from "../sql-views/harness/rows.ts"
import { Session } from "../sql-views/harness/session.ts"
import { CREATE_KEYSPACE } from "./sample-schema.ts"
import { everyNth } from "../tiers/sample.ts"

type Run = (text: string) => Promise<Row[]>

const DATA = [
  CREATE_KEYSPACE,
  "CREATE TABLE t (v int, id int PRIMARY KEY, k int)",
  "CREATE TABLE u (k int PRIMARY KEY, w int)",
  ...["1, 1, 10", "2, 1, 20", "3, 2, 5"].map((row) => `INSERT INTO t (id, k, v) VALUES (${row})`),
  ...["1, 0", "2, 100"].map((row) => `INSERT INTO u (k, w) VALUES (${row})`),
]
const JOINS = [
  "u JOIN t USING (k)",
  "u NATURAL JOIN t",
  "u LEFT JOIN t ON t.k = u.k",
  "t RIGHT JOIN u ON t.k = u.k",
  "(t FULL JOIN u ON ((t.k = u.k)))",
  "u JOIN (t JOIN (SELECT k AS j FROM u) s ON j = t.k) ON t.k = u.k",
  "t, u WHERE t.k = u.k",
]
const TABLES = ["t", "ks.t", "(SELECT * FROM t) t", "t WHERE EXISTS (SELECT 1 FROM u WHERE u.k = t.k)"]
const SUMS = "(SELECT sum(v) AS total FROM t GROUP BY k)"

async function start(): Promise<Run> {
  const cluster = await SimulatedCluster.start({ seed: 1, nodes: 1, configure: () => ({ hasViewExtensions: true }) })
  const session = new Session(cluster)
  await cluster.wait(session.run(DATA))
  return (text) => cluster.wait(session.rows(text))
}

/** Checks the view, and the one that DESCRIBE's statement creates after `change`. */
async function expectView(
  run: Run,
  definition: string,
  rows: readonly Row[],
  change: readonly string[] = [],
): Promise<void> {
  let text = `CREATE MATERIALIZED VIEW mv ${definition}`
  for (const statements of [change, []]) {
    await run(text)
    await run("WAIT FOR VIEW mv")
    expectRows(text, await run(`SELECT ${Object.keys(rows[0]!).join()} FROM mv`), rows)
    text = String((await run("DESCRIBE MATERIALIZED VIEW mv"))[0]!["create_statement"])
    for (const each of ["DROP MATERIALIZED VIEW mv", ...statements]) await run(each)
  }
}

test.for<[string, string[], Row[]]>([
  ["SELECT u.k, sum(v) AS w FROM % GROUP BY u.k, u.w HAVING w > 25", JOINS, [{ k: 2, w: 5 }]],
  ["SELECT t.id, w FROM % ORDER BY v LIMIT 1", JOINS, [{ id: 3, w: 100 }]],
  ["SELECT v / 10 AS v, count(*) AS n FROM % GROUP BY v HAVING v < 6", TABLES, [{ v: 0, n: 1 }]],
  ["SELECT g * 2 AS twice, k + 1 AS g FROM % GROUP BY g HAVING count(*) = 2", TABLES, [{ twice: 4, g: 2 }]],
])("%s", async ([query, spellings, rows]) => {
  const run = await start()
  for (const from of spellings) await expectView(run, `AS ${query.replace("%", from)}`, rows)
})

test.for<[string, Row]>([
  // An alias precedes a key column that the subquery does not select.
  [`AS SELECT total AS k FROM ${SUMS} WHERE k > 6`, { k: 30 }],
  [`AS SELECT total AS k FROM (SELECT * FROM ${SUMS}) WHERE k + 1 > 6`, { k: 30 }],
  [`AS SELECT total AS k FROM ${SUMS} ORDER BY -k LIMIT 1`, { k: 30 }],
  [`AS SELECT total AS k, sum(k) AS n FROM ${SUMS} WHERE k > 6 GROUP BY 1`, { k: 30, n: 30 }],
  ["AS SELECT x AS id FROM (SELECT v AS x FROM t UNION ALL SELECT k FROM t) WHERE id > 10", { id: 20 }],
  [`AS SELECT total FROM ${SUMS} WHERE k = 2`, { total: 5 }],
  [`AS SELECT total FROM ${SUMS} s JOIN u ON u.k = s.k WHERE w > 0`, { total: 5 }],
  // The names of a column list are not visible in the query.
  ["(k, v) AS SELECT k, sum(v) FROM t WHERE v > 5 GROUP BY k", { k: 1, v: 30 }],
  ["(v, k) AS SELECT k, v FROM t WHERE v = 5", { v: 2, k: 5 }],
  ["(a, b) AS SELECT t.k, u.k FROM t JOIN u ON u.k = t.id WHERE v = 20", { a: 1, b: 2 }],
  ["(a) AS SELECT * FROM u WHERE w > 0", { a: 2, w: 100 }],
  ["(a) AS (SELECT id FROM t WHERE v = 5) UNION ALL SELECT k FROM u WHERE w < 0", { a: 3 }],
  ["AS SELECT s.*, u.* FROM (SELECT id FROM t) s JOIN u ON s.id = u.k WHERE w > 0", { id: 2, k: 2, w: 100 }],
  ["AS SELECT -v AS y, t.* FROM t ORDER BY 1 LIMIT 1", { y: -20, id: 2 }],
  ["AS SELECT t.id, w FROM t RIGHT JOIN u ON t.k = u.k WHERE v = 5 PRIMARY KEY (u.k, t.id)", { id: 3, w: 100 }],
  ["AS SELECT sum(v) AS n FROM t GROUP BY CUBE (k, id) HAVING grouping(k, id) = 3", { n: 35 }],
  ["AS SELECT w, s FROM u JOIN (VALUES (2, 'b'), (3, 'c')) x (k, s) USING (k)", { w: 100, s: "b" }],
  ["AS SELECT ARRAY(SELECT v FROM t WHERE k = u.k ORDER BY v DESC) AS l FROM u WHERE w = 0", { l: "[20,10]" }],
])("%s", async ([definition, row]) => expectView(await start(), definition, [row]))

test.for<[string, Row]>([
  ["AS SELECT * FROM t WHERE false UNION ALL SELECT 7, 8, 9", { v: 7, id: 8, k: 9 }],
  ["AS SELECT * FROM (SELECT * FROM t) s INTERSECT SELECT 5, 3, 2", { v: 5, id: 3, k: 2 }],
  ["AS WITH s (a, b, c) AS (SELECT * FROM t) SELECT b FROM s WHERE a = 5", { b: 3 }],
  ["AS SELECT b FROM t s (a, b) WHERE a = 5", { b: 3 }],
  ["(a, b, c) AS SELECT * FROM t WHERE v = 5", { a: 5, b: 3, c: 2 }],
  ["AS SELECT * FROM t ORDER BY 1 LIMIT 1", { id: 3 }],
  ["AS SELECT w FROM u WHERE (5, 3, k) IN (SELECT * FROM t)", { w: 100 }],
  ["AS SELECT row_to_json(t) AS doc FROM t WHERE id = 3", { doc: '{"v":5,"id":3,"k":2}' }],
])("positions follow CREATE TABLE, also once the table has other columns: %s", async ([definition, row]) => {
  const reordered = ["DROP TABLE t", "CREATE TABLE t (id int PRIMARY KEY, a int, k int, v int)", ...DATA.slice(3)]
  await expectView(await start(), definition, [row], reordered)
})

test("DISTINCT * keeps null rows after DESCRIBE", async () => {
  const run = await start()
  await run("INSERT INTO u (k) VALUES (3)")
  await expectView(run, "AS SELECT DISTINCT * FROM u WHERE k = 3", [{ k: 3, w: null }])
})

test.for(everyNth(["JOIN", "LEFT JOIN"], 2))("a chain of 32 tables by %s is the longest", async (join) => {
  const run = await start()
  const chain = (count: number): string => {
    const steps = Array.from({ length: count - 1 }, (_, at) => `${join} t t${at + 1} ON t${at + 1}.id = t${at}.k`)
    return `AS SELECT t0.id, t${count - 1}.v FROM t t0 ${steps.join(" ")}`
  }
  await expectView(
    run,
    chain(32),
    [1, 2, 3].map((id) => ({ id, v: 10 })),
  )
  await expect(run(`CREATE MATERIALIZED VIEW mv ${chain(33)}`)).rejects.toThrow(
    "at most 32 tables, but has another at line 1:",
  )
})
