// An expression of a view follows SQL wherever it is evaluated, and a query on a table keeps CQL's rules.
import { expect, test } from "vitest"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { Session } from "./harness/session.ts"

interface Database {
  run(text: string): Promise<unknown[][]>
  /** Creates the view, and waits for it. */
  view(name: string, query: string): Promise<void>
}

async function start(nodes = 1): Promise<Database> {
  const cluster = await SimulatedCluster.start({ seed: 1, nodes, configure: () => ({ hasViewExtensions: true }) })
  const session = new Session(cluster)
  const run: Database["run"] = async (text) => (await cluster.wait(session.rows(text))).map(Object.values)
  await run(`CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': ${nodes}}`)
  await run("CREATE TABLE t (id int PRIMARY KEY, g int, n int, x double, opened timestamp, closed timestamp)")
  await run("INSERT INTO t (id, g, n, x, opened, closed) VALUES (1, 1, 1, 2.7, '2024-01-01', '2024-01-02 01:00Z')")
  await run("INSERT INTO t (id, g, n, x, opened, closed) VALUES (2, 1, 2, 0.6, '2024-01-03', '2024-01-03 02:00Z')")
  const view: Database["view"] = async (name, query) => {
    await run(`CREATE MATERIALIZED VIEW ${name} AS ${query}`)
    await run(`WAIT FOR VIEW ${name}`)
  }
  return { run, view }
}

// The cast rounds 2.7 and 0.6 to 3 and 1, whereas CQL's would truncate them to 2 and 0.
test.for([
  ["a column", "SELECT id, x::int AS r FROM t", [1, 3]],
  ["a key", "SELECT id, x::int AS r FROM t PRIMARY KEY (r, id)", [1, 3]],
  ["a filter", "SELECT id, id AS r FROM t WHERE x::int = 1", [2]],
  ["a constant", "SELECT id, id AS r FROM t WHERE n = CAST(1.6 AS int)", [2]],
  ["an aggregate's argument", "SELECT g, max(x::int) AS r FROM t WHERE g > 0 GROUP BY g", [3]],
  ["a group", "SELECT g, max(x)::int AS r FROM t WHERE g > 0 GROUP BY g", [3]],
  ["a join", "SELECT a.id, (a.x * b.n)::int AS r FROM t a JOIN t b ON a.g = b.id", [1, 3]],
  [
    "a ranking",
    "SELECT id, (x * rank() OVER (ORDER BY id))::int AS r FROM t QUALIFY rank() OVER (ORDER BY id) <= 1",
    [3],
  ],
  ["a stage", "SELECT g, m::int AS r FROM (SELECT g, max(x) AS m FROM t WHERE g > 0 GROUP BY g)", [3]],
  ["a union", "SELECT id, x::int AS r FROM t WHERE id = 1 UNION ALL SELECT id, n FROM t WHERE id = 1", [1, 3]],
] as const)("SQL's rules apply in %s", async ([, query, expected]) => {
  const { run, view } = await start()
  await view("s", query)
  expect((await run("SELECT r FROM s")).flat().map(Number).sort()).toEqual(expected)
})

test("a query on a table keeps CQL's answer when a view serves it", async () => {
  const { run, view } = await start()
  const options = `WITH query_rewrite = true AND synchronous_updates = true`
  await view("rows", `SELECT g, id, x FROM t WHERE g > 0 PRIMARY KEY (g, id) ${options}`)
  await view("groups", `SELECT g, max(CAST(x AS int)) FROM t WHERE g > 0 GROUP BY g ${options}`)
  expect(await run("SELECT CAST(x AS int) AS r FROM t WHERE g = 1")).toEqual([[2], [0]])
  expect(await run("SELECT max(CAST(x AS int)) AS r FROM t WHERE g = 1")).toEqual([[2]])
})

test("views subtract and compare times", async () => {
  const { run, view } = await start()
  await view("slow", `SELECT id, closed - opened AS took FROM t WHERE closed - opened > INTERVAL '1 day'`)
  const span = "max(closed) - min(opened)"
  await view("spans", `SELECT g, ${span} AS took FROM t WHERE g > 0 GROUP BY g HAVING ${span} >= 50h`)
  expect(await run("SELECT id, took::text AS took FROM slow")).toEqual([[1, "1 day 01:00:00"]])
  expect(await run("SELECT took::text AS took FROM spans WHERE took < '3 days'")).toEqual([["2 days 02:00:00"]])
})

const GROUPS = "SELECT g, sum(n) AS total, 10 / min(n) AS r FROM t WHERE g > 0 GROUP BY g"

// Each query divides by n, and has a column r.
test.for([
  ["a column", "SELECT id, 10 / n AS r FROM t"],
  ["an operand of coalesce", "SELECT id, coalesce(10 / n, 0) AS r FROM t"],
  ["WHERE", "SELECT id, n AS r FROM t WHERE 10 / n > 6"],
  ["a key", "SELECT id, 10 / n AS r FROM t WHERE n IS NOT NULL PRIMARY KEY (r, id)"],
  ["a grouping term", "SELECT 10 / n AS r, count(*) FROM t GROUP BY 1"],
  ["an aggregate's argument", "SELECT g, sum(10 / n) AS r FROM t WHERE g > 0 GROUP BY g"],
  ["a distinct count", "SELECT g, count(DISTINCT 10 / n) AS r FROM t WHERE g > 0 GROUP BY g"],
  ["HAVING", "SELECT g, count(*) AS r FROM t WHERE g > 0 GROUP BY g HAVING 10 / min(n) > 6"],
  ["a ranking", "SELECT id, n AS r FROM t ORDER BY 10 / n LIMIT 2"],
  ["a window", "SELECT id, sum(10 / n) OVER (ORDER BY id) AS r FROM t"],
  ["a join's WHERE", "SELECT a.id, b.n AS r FROM t a JOIN t b ON a.id = b.id WHERE 10 / a.n > 6"],
  ["a LEFT JOIN's key", "SELECT a.id, b.n AS r FROM t a LEFT JOIN t b ON 1 / a.n = b.id"],
  ["a branch", "SELECT id, n AS r FROM t WHERE 10 / n > 6 UNION ALL SELECT id, g FROM t"],
  ["a stage that is filtered", `SELECT g, r FROM (${GROUPS}) WHERE r > 6`],
  ["a stage that is ranked", `${GROUPS} ORDER BY r DESC LIMIT 1`],
  ["a stage with HAVING", `SELECT g, r FROM (${GROUPS} HAVING 10 / min(n) > 6)`],
  ["a stage that is joined", `SELECT t.id, s.r FROM t JOIN (${GROUPS}) s ON t.g = s.g WHERE s.r > 6`],
  [
    "the first of three stages",
    `SELECT max(c) AS r FROM (SELECT total, count(*) AS c FROM (${GROUPS}) WHERE r > 6 GROUP BY total)`,
  ],
  ["a moving window", "SELECT id, n AS r FROM t WHERE opened < now() + (10 / n) * interval '10 years'"],
  ["a column over the clock", "SELECT id, (current_date - opened::date) / n AS r FROM t"],
  ["a group over the clock", "SELECT (current_date - opened::date) / n AS r, count(*) FROM t GROUP BY 1"],
  ["a stage before the clock", `SELECT g, (current_date - DATE '2000-01-01') / r AS r FROM (${GROUPS})`],
  ["a named view", "SELECT * FROM named WHERE r > 6"],
] as const)("a division by zero in %s fails reads until the row is corrected", async ([, query]) => {
  const { run, view } = await start(2)
  await view("named", GROUPS)
  await view("v", query)
  const read = async (): Promise<unknown[][]> => {
    await run("WAIT FOR VIEW v")
    return await run("SELECT r FROM v")
  }
  const before = await read()
  expect(before).not.toEqual([])
  await run("UPDATE t SET n = 0 WHERE id = 2")
  await run("WAIT FOR VIEW v")
  await expect(run("SELECT r FROM v")).rejects.toMatchObject({ functionName: "division_by_zero" })
  await run("UPDATE t SET n = 2 WHERE id = 2")
  expect(await read()).toEqual(before)
})

test("other rows can be read, and keep changing, while one fails", async () => {
  const { run, view } = await start()
  await run("INSERT INTO t (id, g, n) VALUES (3, 2, 0)")
  await run("INSERT INTO t (id, g, n) VALUES (4, 3, 20)")
  await view("named", `${GROUPS} HAVING 10 / min(n) > 0`)
  await view("v", `SELECT g, r FROM named PRIMARY KEY (g)`)
  await run("UPDATE t SET n = 5 WHERE id = 1")
  await run("WAIT FOR VIEW v")
  expect(await run("SELECT * FROM v WHERE g IN (1, 3)")).toEqual([[1, 5]])
  await expect(run("SELECT * FROM v WHERE g = 2")).rejects.toThrow("division by zero (division_by_zero)")
  await run("DELETE FROM t WHERE id = 3")
  await run("WAIT FOR VIEW v")
  expect(await run("SELECT * FROM v")).toEqual([[1, 5]])
})

test("a condition guards against a failure", async () => {
  const { run, view } = await start()
  await run("UPDATE t SET n = 0 WHERE id = 2")
  await view("v", `SELECT id, 10 / n AS r FROM t WHERE 10 / n > 1 AND n <> 0`)
  await view("w", `SELECT id, 10 / n AS r FROM t WHERE n <> 0 OR n IS NULL`)
  expect(await run("SELECT * FROM v")).toEqual([[1, 10]])
  expect(await run("SELECT * FROM w WHERE r > 1 ALLOW FILTERING")).toEqual([[1, 10]])
})

const LONG = "n * interval '2000000 hours'"

test.for([
  ["SELECT opened::date AS d, count(*) AS r FROM t GROUP BY 1", "opened = 1700000000000000000", "opened = 0"],
  [`SELECT count(s) AS r FROM (SELECT sum(${LONG}) AS s FROM t GROUP BY g)`, "n = 1", "n = 0"],
  [`SELECT count(s) AS r FROM (SELECT sum(${LONG}) OVER (ORDER BY id) AS s FROM t)`, "n = 1", "n = 0"],
])("a time out of range fails reads, and stalls no stage, in %s", async ([query, wrong, right]) => {
  const { run, view } = await start()
  await run(`UPDATE t SET ${wrong} WHERE id = 2`)
  await view("v", query)
  await expect(run("SELECT r FROM v")).rejects.toMatchObject({ functionName: expect.any(String) as unknown })
  await run(`UPDATE t SET ${right} WHERE id = 2`)
  await run("WAIT FOR VIEW v")
  expect(await run("SELECT r FROM v")).not.toEqual([])
})
