// An expression keeps the semantics of the view that defines it, wherever it is evaluated.
import { expect, test } from "vitest"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { Session } from "./harness/session.ts"

const SQL = "WITH semantics = 'sql'"

interface Database {
  run(text: string): Promise<unknown[][]>
  /** Creates the view, and waits for it. Returns the warnings. */
  view(name: string, query: string): Promise<readonly string[]>
}

async function start(): Promise<Database> {
  const cluster = await SimulatedCluster.start({ seed: 1, nodes: 1, configure: () => ({ hasViewExtensions: true }) })
  const session = new Session(cluster)
  const run: Database["run"] = async (text) => (await cluster.wait(session.rows(text))).map(Object.values)
  await run("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
  await run("CREATE TABLE t (id int PRIMARY KEY, g int, n int, x double, opened timestamp, closed timestamp)")
  await run("INSERT INTO t (id, g, n, x, opened, closed) VALUES (1, 1, 1, 2.7, '2024-01-01', '2024-01-02 01:00Z')")
  await run("INSERT INTO t (id, g, n, x, opened, closed) VALUES (2, 1, 2, 0.6, '2024-01-03', '2024-01-03 02:00Z')")
  const view: Database["view"] = async (name, query) => {
    const { warnings } = await cluster.wait(session.send(`CREATE MATERIALIZED VIEW ${name} AS ${query}`))
    await run(`WAIT FOR VIEW ${name}`)
    return warnings
  }
  return { run, view }
}

// Under 'sql' the cast rounds 2.7 and 0.6 to 3 and 1, and under 'cql' it truncates them to 2 and 0.
test.for([
  ["a column", "SELECT id, x::int AS r FROM t", [1, 3], [0, 2]],
  ["a key", "SELECT id, x::int AS r FROM t PRIMARY KEY (r, id)", [1, 3], [0, 2]],
  ["a filter", "SELECT id, id AS r FROM t WHERE x::int = 1", [2], []],
  ["a constant", "SELECT id, id AS r FROM t WHERE n = CAST(1.6 AS int)", [2], [1]],
  ["an aggregate's argument", "SELECT g, max(x::int) AS r FROM t WHERE g > 0 GROUP BY g", [3], [2]],
  ["a group", "SELECT g, max(x)::int AS r FROM t WHERE g > 0 GROUP BY g", [3], [2]],
  ["a join", "SELECT a.id, (a.x * b.n)::int AS r FROM t a JOIN t b ON a.g = b.id", [1, 3], [0, 2]],
  [
    "a ranking",
    "SELECT id, (x * rank() OVER (ORDER BY id))::int AS r FROM t QUALIFY rank() OVER (ORDER BY id) <= 1",
    [3],
    [2],
  ],
  ["a stage", "SELECT g, m::int AS r FROM (SELECT g, max(x) AS m FROM t WHERE g > 0 GROUP BY g)", [3], [2]],
  ["a union", "SELECT id, x::int AS r FROM t WHERE id = 1 UNION ALL SELECT id, n FROM t WHERE id = 1", [1, 3], [1, 2]],
] as const)("the semantics apply in %s", async ([, query, inSql, inCql]) => {
  const { run, view } = await start()
  await view("s", `${query} ${SQL}`)
  await view("c", query)
  expect((await run("SELECT r FROM s")).flat().map(Number).sort()).toEqual(inSql)
  expect((await run("SELECT r FROM c")).flat().map(Number).sort()).toEqual(inCql)
})

test("views and queries apply their own semantics to the values of a view with others", async () => {
  const { run, view } = await start()
  await view("s", `SELECT id, x, x::int AS a FROM t WHERE x::int = 3 ${SQL}`)
  await view("c", "SELECT id, x, a, (a * x)::int AS b FROM s")
  await view("s2", `SELECT id, a, b, (b + x)::int AS d FROM c WHERE id > 0 PRIMARY KEY (b, id) ${SQL}`)
  await view("c2", "SELECT id, (x * 0.95 + a)::int AS e FROM s")
  expect(await run("SELECT a, b, d FROM s2")).toEqual([[3, 8, 11]])
  expect(await run("SELECT e FROM c2")).toEqual([[5]])
  expect(await run("SELECT x::int AS r FROM s")).toEqual([[3]])
  expect(await run("SELECT x::int AS r FROM c")).toEqual([[2]])
})

test("a query on a table keeps CQL's answer when a view serves it", async () => {
  const { run, view } = await start()
  const options = `${SQL} AND query_rewrite = true AND synchronous_updates = true`
  await view("rows", `SELECT g, id, x FROM t WHERE g > 0 PRIMARY KEY (g, id) ${options}`)
  await view("groups", `SELECT g, max(CAST(x AS int)) FROM t WHERE g > 0 GROUP BY g ${options}`)
  expect(await run("SELECT CAST(x AS int) AS r FROM t WHERE g = 1")).toEqual([[2], [0]])
  expect(await run("SELECT max(CAST(x AS int)) AS r FROM t WHERE g = 1")).toEqual([[2]])
})

test.for(["", SQL])("views subtract and compare times %s", async (option) => {
  const { run, view } = await start()
  await view("slow", `SELECT id, closed - opened AS took FROM t WHERE closed - opened > INTERVAL '1 day' ${option}`)
  const span = "max(closed) - min(opened)"
  await view("spans", `SELECT g, ${span} AS took FROM t WHERE g > 0 GROUP BY g HAVING ${span} >= 50h ${option}`)
  expect(await run("SELECT id, took::text AS took FROM slow")).toEqual([[1, "1 day 01:00:00"]])
  expect(await run("SELECT took::text AS took FROM spans WHERE took < '3 days'")).toEqual([["2 days 02:00:00"]])
})
