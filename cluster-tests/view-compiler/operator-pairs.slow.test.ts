// Operators compose: each works over each other, whether its input is a subquery or a named view, and names resolve
// alike over a table and over a join. Every view is compared with SQLite after its build and after each kind of write.
import { expect, test } from "vitest"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { type Row, expectRows } from "../sql-views/harness/rows.ts"
import { Session } from "../sql-views/harness/session.ts"
import { Sqlite, readBase } from "../sql-views/harness/sqlite.ts"
import { createTable } from "../sql-views/harness/tables.ts"
import { INPUTS, OPERATORS, type Query, TABLES, query } from "./operator-pairs.ts"
import { CREATE_KEYSPACE } from "./sample-schema.ts"
import { everyNth } from "../tiers/sample.ts"

/** Each selects from `source`, which is the table a or its join with c on the column `joined`. */
const NAME_RULES: Readonly<Record<string, Query & { readonly joined?: string }>> = {
  "a constant beside groups": query("SELECT k, 1 AS one, count(*) AS n FROM source GROUP BY k"),
  "an expression of the group": query("SELECT k, k + 1 AS next, count(*) AS n FROM source GROUP BY k"),
  "a group selected twice": query("SELECT k, k AS again, count(*) AS n FROM source GROUP BY k"),
  "a group in parentheses": query("SELECT k, count(*) AS n FROM source GROUP BY (k)"),
  "a repeated group": query("SELECT k, count(*) AS n FROM source GROUP BY k, k"),
  "a column that the group determines": {
    ...query("SELECT id, v, count(*) AS n FROM source GROUP BY id"),
    joined: "id",
  },
  "an alias in WHERE": query("SELECT k, v * 2 AS twice FROM source WHERE twice > 1"),
  "an earlier alias in the select list": query(
    "SELECT k, v + 1 AS next, next * 2 AS more FROM source",
    "SELECT k, v + 1 AS next, (v + 1) * 2 AS more FROM source",
  ),
  "an alias of an aggregate in the select list": query(
    "SELECT k, count(*) AS n, n + 1 AS more FROM source GROUP BY k",
    "SELECT k, count(*) AS n, count(*) + 1 AS more FROM source GROUP BY k",
  ),
  "a group named like a column that is aggregated": query("SELECT k % 2 AS k, sum(k) AS s FROM source GROUP BY k"),
  "a group named like the table's key": query("SELECT k AS id, count(*) AS n FROM source GROUP BY k"),
  "a qualified group that an alias hides": query("SELECT a.k % 2 AS k, count(*) AS n FROM source GROUP BY a.k"),
  "a qualified column in HAVING that an alias hides": query(
    "SELECT a.k AS g, count(*) AS k FROM source GROUP BY 1 HAVING a.k > 1",
  ),
}

const insert = (name: string, ...rows: string[]): string[] =>
  rows.map((row) => `INSERT INTO ${name} (${name === "c" ? "cid, w" : "id, k, v, tags"}) VALUES (${row})`)

// The sets have elements of one digit and none starts with another, so SQLite orders their JSON as CQL orders them.
const STEPS: Readonly<Record<string, readonly string[]>> = {
  build: [
    ...insert("a", "1, 1, 2, {1, 2}", "2, 1, 2, {2, 3}", "3, 1, 5, {1, 4}", "4, 2, 0, {5}", "5, 2, 3, null"),
    ...insert("a", "6, null, 4, {1, 2}", "7, 3, 1, {0, 7}", "8, 2, null, {2, 3}"),
    ...insert("b", "1, 1, 2, {2, 3}", "2, 4, 7, {6}", "5, null, 1, null"),
    ...insert("c", "1, 10", "2, null", "4, 40"),
  ],
  inserts: [
    ...insert("a", "9, 4, 6, {3, 4}", "10, 4, 6, {3, 5}", "11, 1, 9, {8}"),
    ...insert("b", "3, 3, 4, {1, 2}", "4, 2, 2, {5}"),
    ...insert("c", "3, 30"),
  ],
  updates: [
    "UPDATE a SET k = 3 WHERE id = 3",
    "UPDATE a SET k = 2, v = 8, tags = {4, 9} WHERE id = 6",
    "UPDATE a SET v = -1, tags = {0, 7} WHERE id = 11",
    "UPDATE a SET k = null WHERE id = 2",
    "UPDATE b SET k = 2, v = 3 WHERE id = 1",
    "UPDATE c SET w = 11 WHERE cid = 1",
  ],
  deletes: [
    "DELETE FROM a WHERE id IN (6, 9, 10)",
    "DELETE v, tags FROM a WHERE id = 7",
    "DELETE FROM b WHERE id = 2",
    "DELETE FROM c WHERE cid = 2",
  ],
}

interface Case extends Query {
  readonly name: string
  /** The query of the view `source`, if there is one. */
  readonly named?: string
}

function over(outer: Query, source: Query): Query {
  return query(outer.cql.replace("source", source.cql), outer.sqlite.replace("source", source.sqlite))
}

const CASES: readonly Case[] = [
  ...Object.entries(INPUTS).flatMap(([inner, input], row) =>
    Object.entries(OPERATORS).flatMap(([outer, operator], column) => {
      const nested = over(operator, query(`(${input.cql})`, `(${input.sqlite})`))
      const forms = [
        { ...nested, name: `${outer} over ${inner}, as a subquery` },
        { ...nested, name: `${outer} over ${inner}, by name`, cql: operator.cql, named: input.cql },
      ]
      return everyNth(forms, 2, row + column)
    }),
  ),
  ...Object.entries(NAME_RULES).flatMap(([name, rule]) => [
    { ...over(rule, query("a")), name: `${name}, over a table` },
    { ...over(rule, query(`a JOIN c ON a.${rule.joined ?? "k"} = c.cid`)), name: `${name}, over a join` },
  ]),
]

async function start({ named }: Case): Promise<Session> {
  const cluster = await SimulatedCluster.start({ seed: 1, nodes: 1, configure: () => ({ hasViewExtensions: true }) })
  const session = new Session(cluster)
  const views = named === undefined ? [] : [`CREATE MATERIALIZED VIEW source AS ${named}`]
  await cluster.wait(session.run([CREATE_KEYSPACE, ...TABLES.map(createTable), ...STEPS["build"]!, ...views]))
  return session
}

async function expectedRows(session: Session, { sqlite: sql }: Case): Promise<Row[]> {
  using sqlite = new Sqlite(await readBase(TABLES, (text) => session.rows(text)), [])
  const rows = sqlite.rows(sql)
  expect(rows).not.toEqual([])
  return rows
}

async function check(session: Session, each: Case): Promise<void> {
  const create = `CREATE MATERIALIZED VIEW m AS ${each.cql}`
  await session.send(create)
  for (const [step, writes] of Object.entries(STEPS)) {
    await session.run([...(step === "build" ? [] : writes), "WAIT FOR VIEW m"])
    const expected = await expectedRows(session, each)
    // A view also has the key columns that its query does not select.
    const rows = await session.rows(`SELECT ${Object.keys(expected[0]!).join()} FROM m`)
    expectRows(`after the ${step}: ${each.cql}`, rows, expected)
  }
}

test.for(CASES.map((each) => [each.name, each] as const))("%s", async ([, each]) => {
  const session = await start(each)
  await session.cluster.wait(check(session, each))
})
