// An extended view that only selects, filters and rekeys follows its table, and drivers see the key that a view declares.
import { expect, test } from "vitest"
import { ViewSession } from "../simulated/view-session.ts"

const KEYED = "a IS NOT NULL AND p IS NOT NULL"

async function withView(query: string, options = ""): Promise<ViewSession> {
  const session = await ViewSession.start(3, { nodes: 1, warned: () => undefined }, 1)
  await session.run(`CREATE MATERIALIZED VIEW k.v AS ${query} WITH semantics = 'sql'${options}`)
  await session.run("WAIT FOR VIEW k.v")
  return session
}

async function namesOf(session: ViewSession, view = "v"): Promise<string> {
  return Object.keys(await session.one(`SELECT * FROM k.${view}`)).join(" ")
}

/** Returns the names of the columns that drivers see, by kind and in key order. */
async function driversColumns(session: ViewSession): Promise<string[][]> {
  const rows = await session.rows("SELECT * FROM system_schema.columns WHERE keyspace_name = 'k' AND table_name = 'v'")
  const sorted = rows.toSorted((a, b) => Number(a["position"]) - Number(b["position"]))
  return ["partition_key", "clustering", "regular"].map((wanted) =>
    sorted.filter(({ kind }) => kind === wanted).map((row) => String(row["column_name"])),
  )
}

/** Returns the statement that a driver exports for k.v, under the name k.w. */
async function exported(session: ViewSession): Promise<string> {
  const view = await session.one("SELECT * FROM system_schema.views WHERE keyspace_name = 'k' AND view_name = 'v'")
  const [partition = [], clustering = [], regular = []] = await driversColumns(session)
  const columns = view["include_all_columns"] === true ? "*" : [...partition, ...clustering, ...regular].join()
  const key = [`(${partition.join()})`, ...clustering].join()
  return `CREATE MATERIALIZED VIEW k.w AS SELECT ${columns} FROM k.t WHERE ${String(view["where_clause"])} PRIMARY KEY (${key})`
}

test.for([
  [`SELECT * FROM k.t WHERE ${KEYED} PRIMARY KEY (a, p)`, "", "a id b c"],
  [`SELECT * FROM k.t WHERE ${KEYED} PRIMARY KEY (a, p)`, " AND synchronous_updates = true", "a id b c"],
  ["SELECT * FROM k.t x WHERE x.a > 0 AND (p = 2 OR b IS NULL) PRIMARY KEY (a, p)", "", "a id b c"],
  [`SELECT * FROM k.t WHERE ${KEYED} AND a + b > 0 PRIMARY KEY (a, p)`, "", "a id b c"],
  ["SELECT * FROM k.t WHERE a > 0", "", "id a b c"],
  ["SELECT b, p, a FROM k.t WHERE a > 0 AND b != 1 PRIMARY KEY (a, p)", "", "b id a"],
] as const)("follows ALTER TABLE, and its export loads: %s%s", async ([query, options, names]) => {
  const session = await withView(query, options)
  await session.run("ALTER TABLE k.t ADD c int")
  await session.run("ALTER TABLE k.t RENAME p TO id")
  await session.run("UPDATE k.t SET c = 7 WHERE id = 2")
  await session.run(await exported(session))
  const described = await session.one("DESCRIBE MATERIALIZED VIEW k.v")
  await session.run(String(described["create_statement"]).replace("k.v", "k.d"))
  for (const view of ["v", "w", "d"]) await session.run(`WAIT FOR VIEW k.${view}`)
  expect([await namesOf(session), await namesOf(session, "d")]).toEqual([names, names])
  const rows = await session.rows("SELECT * FROM k.v")
  expect(rows).toContainEqual({ id: 2, a: 2, b: 2, ...(query.includes("*") && { c: 7 }) })
  for (const view of ["w", "d"]) expect(await session.rows(`SELECT * FROM k.${view}`)).toEqual(rows)
})

test.for([
  "SELECT * FROM k.t PRIMARY KEY (a, p)",
  `SELECT * FROM k.t WHERE ${KEYED} AND b IS NOT NULL PRIMARY KEY (a, p)`,
])("an export that could have other rows does not load: %s", async (query) => {
  expect(await exported(await withView(query))).toContain("INCOMPLETE")
})

test.for([
  ["SELECT l.p, r.b FROM k.t l JOIN k.t r ON l.a = r.p PRIMARY KEY (p)", [["p"], [], ["b"]]],
  ["SELECT l.p, l.a, r.b FROM k.t l JOIN k.t r ON l.a = r.p PRIMARY KEY (p)", [["p"], [], ["a", "b"]]],
  ["SELECT l.p, l.a, r.b FROM k.t l LEFT JOIN k.t r ON l.a = r.p PRIMARY KEY (p)", [["p"], [], ["a", "b"]]],
  ["SELECT l.p, l.a, r.b FROM k.t l LEFT JOIN k.t r ON l.a = r.p PRIMARY KEY (b, p)", [["b"], ["p"], ["a"]]],
  ["SELECT l.p, l.a, r.b FROM k.t l JOIN k.t r ON l.a = r.p PRIMARY KEY (a, p)", [["a"], ["p"], ["b"]]],
  ["SELECT l.p, l.a, r.b FROM k.t l JOIN k.t r ON l.b = r.p PRIMARY KEY (p, a)", [["p"], ["a"], ["b"]]],
  ["SELECT p, 1 AS n FROM k.t UNION ALL SELECT p, 2 FROM k.t PRIMARY KEY (p, n)", [["p"], ["n"], []]],
  ["SELECT a, b, count(*) AS n FROM k.t GROUP BY a, b PRIMARY KEY (b, a)", [["b"], ["a"], ["n"]]],
  ["SELECT * FROM (SELECT a, count(*) AS n FROM k.t GROUP BY a) g PRIMARY KEY (n, a)", [["n"], ["a"], []]],
  ["SELECT p, e FROM k.t, UNNEST(ARRAY[a, b]) WITH ORDINALITY u (x, e) PRIMARY KEY (p, e)", [["p"], ["e"], []]],
] as const)("drivers see the declared key: %s", async ([query, columns]) => {
  expect(await driversColumns(await withView(query))).toEqual(columns)
})
