// Values that are equal in SQL but have different bytes, in every place where a view makes a key of them.
import { afterAll, beforeAll, expect, test } from "vitest"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { NOTHING_FOUND } from "../simulated/view-session.ts"
import { Session } from "../sql-views/harness/session.ts"
import { CREATE_KEYSPACE } from "../view-compiler/sample-schema.ts"
import { PostgresServer } from "./server.ts"
import { everyNth } from "../tiers/sample.ts"

const FLOATS = ["0.0", "-0.0", "NaN", "NaN", "1.5", "-0.0"]
const NUMBERS = ["1.5", "1.50", "1e2", "100.0", "1", "1.500"]
/** The type of the column v, its values, and the expression that is compared. */
const KINDS = [
  ["double", FLOATS, "v"],
  ["decimal", NUMBERS, "v"],
  ["text", NUMBERS.map((each) => `'{"a": [${each}]}'`), "v::jsonb"],
  ["double", FLOATS, "ARRAY[v]"],
] as const

/** Only the column n is compared, because either of two equal values may stand for both. `a.X` is the expression. */
const QUERIES = [
  "SELECT count(DISTINCT a.X) AS n FROM t a",
  "SELECT count(DISTINCT (a.X, id / 4)) AS n FROM t a",
  "SELECT jsonb_array_length(jsonb_agg(DISTINCT a.X)) AS n FROM t a",
  "SELECT a.X AS x, count(*) AS n FROM t a GROUP BY 1",
  "SELECT a.X AS x, count(*) AS n FROM t a WHERE v IS NOT NULL GROUP BY 1",
  "SELECT DISTINCT id / 4 AS n, a.X AS x FROM t a WHERE v IS NOT NULL",
  "SELECT count(*) OVER (PARTITION BY a.X) AS n, a.X AS x FROM t a WHERE v IS NOT NULL",
  "SELECT rank() OVER (ORDER BY a.X) AS n, a.X AS x FROM t a WHERE v IS NOT NULL",
  "SELECT a.id * 10 + b.id AS n, a.X AS x FROM t a JOIN t b ON a.X = b.X",
  "SELECT a.id * 10 + coalesce(b.id, 9) AS n FROM t a LEFT JOIN keyed b ON a.X = b.X",
  "SELECT a.id * 10 + b.id AS n FROM t a, keyed b WHERE a.X = b.X",
  "SELECT count(*) AS n FROM t a JOIN t b ON a.X = b.X GROUP BY b.id",
  "SELECT count(*) AS n FROM t a JOIN keyed b ON a.X = b.X GROUP BY a.id + b.id",
  "SELECT count(*) AS n, b.X AS x FROM t a LEFT JOIN keyed b ON a.X = b.X GROUP BY 2",
  "SELECT a.id * 10 + c.id AS n FROM t a JOIN keyed b ON a.id = b.id JOIN t c ON b.X = c.X",
  "SELECT rank() OVER (ORDER BY b.X) AS n FROM t a JOIN keyed b ON a.X = b.X",
  "SELECT a.id AS n FROM t a JOIN keyed b ON a.X = b.X UNION ALL SELECT id FROM t",
  "SELECT a.id AS n FROM t a JOIN t b ON a.id + 1 = b.id WHERE a.X <= b.X",
  "SELECT id AS n FROM t a WHERE a.X IN (SELECT b.X FROM keyed b)",
  "SELECT 1 AS n, a.X AS x FROM t a WHERE id % 2 = 0 INTERSECT SELECT 1, b.X FROM t b WHERE id % 2 = 1",
  "SELECT 1 AS n, a.X AS x FROM t a EXCEPT ALL SELECT 1, b.X FROM t b WHERE id = 0",
]
const OF_NUMBERS = [
  "SELECT id AS n, v AS x FROM t",
  "SELECT id AS n FROM t WHERE v >= 0",
  "SELECT count(*) AS n FROM keyed GROUP BY v, id",
  "SELECT id AS n FROM t WHERE ARRAY[v] = ARRAY[-v] AND ARRAY[v] @> ARRAY[-v] AND array_position(ARRAY[v], -v) = 1",
  "SELECT id AS n FROM t GROUP BY id HAVING array_agg(v) = array_agg(-v)",
  "SELECT count(*) AS n, e AS x FROM t, unnest(ARRAY[v, v]) e GROUP BY e",
  "SELECT id AS n, min(v) AS x FROM t GROUP BY id HAVING min(v) = 0",
  "SELECT id AS n, v AS x FROM t WHERE v IS NOT NULL PRIMARY KEY (x, n)",
]
const CONDITIONS = ["= 0", "= -0.0", "IN (0, 1.50)", "< 0", "> -0.0"].map((each) => `WHERE x ${each}`)

let server: PostgresServer
beforeAll(() => void (server = new PostgresServer()))
afterAll(() => server.stop())

test.for(everyNth(KINDS, 2, 0))("equal values are one key: %s %s as %s", async ([type, values, term]) => {
  const cluster = await SimulatedCluster.start({ seed: 1, nodes: 1, configure: () => ({ hasViewExtensions: true }) })
  const session = new Session(cluster)
  const setup = [
    `CREATE TABLE t (id int PRIMARY KEY, v ${type})`,
    `CREATE TABLE keyed (v ${type} PRIMARY KEY, id int)`,
    ...[...values, "null"].map((value, id) => `INSERT INTO t (id, v) VALUES (${id}, ${value})`),
    ...[0, 1, 2, 3]
      .filter((id) => id < 3 || values !== FLOATS)
      .map((id) => `INSERT INTO keyed (id, v) VALUES (${id}, ${values[id]})`),
  ]
  const change = `UPDATE t SET v = ${values[0]} WHERE id = 5`
  const views = [...QUERIES, ...(term === "v" ? OF_NUMBERS : []), QUERIES[4]!].map((text, at, { length }) => ({
    name: `v${at}`,
    query: text.replaceAll(/(\w)\.X/g, term.replace("v", "$$1.v")),
    aggregation: at === length - 1 ? "totals" : "entries",
    conditions: term === "v" && text.includes(" AS x") ? ["", ...CONDITIONS] : [""],
  }))
  await cluster.wait(session.run([CREATE_KEYSPACE, ...setup]))
  for (const { name, query, aggregation } of views)
    await cluster.wait(session.send(`CREATE MATERIALIZED VIEW ${name} AS ${query} WITH aggregation = '${aggregation}'`))
  await cluster.wait(session.run(["WAIT FOR ALL VIEWS", change, "WAIT FOR ALL VIEWS"]))
  const reads = views.flatMap((view) => view.conditions.map((condition) => ({ ...view, condition })))
  const script = reads.map(
    ({ query, condition }) =>
      `SELECT string_agg(n::text, ',' ORDER BY n::text) FROM (${query.replace(/PRIMARY.*/, "")}) q ${condition};`,
  )
  // Equal values are different partitions of keyed, which a key in PostgreSQL would reject.
  const loading = [...setup, change]
    .join(";")
    .replaceAll(" PRIMARY KEY, id", ", id")
    .replaceAll("TABLE", "TEMPORARY TABLE")
    .replaceAll("double", "float8")
  const expected = server.run([`${loading.replaceAll(/NaN|-0\.0/g, "'$&'")};`, ...script].join("\n")).split("\n")
  for (const [at, { name, query, condition }] of reads.entries()) {
    const rows = await cluster.wait(session.rows(`SELECT n FROM ${name} ${condition}`))
    expect
      .soft(
        rows
          .map(({ n }) => String(n))
          .sort()
          .join(),
        `${query} ${condition}`,
      )
      .toBe(expected[at])
  }
  for (const { name } of views.slice(0, -1)) {
    expect(await cluster.wait(session.rows(`REPAIR MATERIALIZED VIEW ${name} DRY RUN`))).toMatchObject([NOTHING_FOUND])
    const [described] = await cluster.wait(session.rows(`DESCRIBE MATERIALIZED VIEW ${name}`))
    await cluster.wait(session.run([`DROP MATERIALIZED VIEW ${name}`, `EXPLAIN ${described!["create_statement"]}`]))
  }
})
