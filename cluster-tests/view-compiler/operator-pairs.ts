// One query for each operator. operator-pairs.slow.test.ts compares every pair with SQLite, and the manual's tables of
// combinations are generated from the same queries (cluster-tests/manual/combinations.ts).
import type { Table } from "../sql-views/harness/tables.ts"

export interface Query {
  readonly cql: string
  /** The same query for SQLite. */
  readonly sqlite: string
}

export const query = (cql: string, sqlite = cql): Query => ({ cql, sqlite })
const best = (columns: string, from: string, ties: string): Query =>
  query(
    `SELECT DISTINCT ON (k) ${columns} FROM ${from} ORDER BY k, v DESC`,
    `SELECT ${columns} FROM (SELECT *, row_number() OVER (PARTITION BY k ORDER BY v DESC NULLS FIRST${ties}) AS place FROM ${from})
      WHERE place = 1`,
  )

/** Each has the columns id, k, v and tags. */
export const INPUTS: Readonly<Record<string, Query>> = {
  filter: query("SELECT id, k, v, tags FROM a WHERE v > 0"),
  aggregate: query("SELECT k, max(id) AS id, sum(v) AS v, max(tags) AS tags FROM a GROUP BY k"),
  distinct: query("SELECT k, max(id) AS id, CAST(count(DISTINCT v) AS int) AS v, max(tags) AS tags FROM a GROUP BY k"),
  rank: best("id, k, v, tags", "a", ", id"),
  join: query("SELECT a.id, a.k, b.v, a.tags FROM a JOIN b ON a.k = b.id"),
  union: query("SELECT id, k, v, tags, 1 AS side FROM a UNION ALL SELECT id, k, v, tags, 2 FROM b"),
  unnest: query(
    "SELECT id, k, e AS v, tags FROM a, UNNEST(tags) AS e",
    "SELECT a.id, k, e.value AS v, tags FROM a, json_each(tags) AS e",
  ),
}

/** Each selects from `source`. */
export const OPERATORS: Readonly<Record<string, Query>> = {
  filter: query("SELECT * FROM source x WHERE v > 1"),
  aggregate: query("SELECT k, sum(v) AS s FROM source x GROUP BY k"),
  distinct: query("SELECT k, count(DISTINCT v) AS n FROM source x GROUP BY k"),
  rank: best("k, v", "source x", ""),
  join: query("SELECT x.k, x.v, c.w FROM source x JOIN c ON x.k = c.cid"),
  union: query("SELECT k, v, 1 AS s FROM source x UNION ALL SELECT cid, w, 2 FROM c"),
  unnest: query(
    "SELECT k, t FROM source x, UNNEST(tags) AS t",
    "SELECT k, t.value AS t FROM source x, json_each(tags) AS t",
  ),
}

export const TABLES = [table("a", "id", "k", "v", "tags"), table("b", "id", "k", "v", "tags"), table("c", "cid", "w")]

function table(name: string, ...names: string[]): Table {
  const columns = names.map((each) => ({ name: each, type: each === "tags" ? "frozen<set<int>>" : "int", values: [] }))
  return { name, key: columns.slice(0, 1), regulars: columns.slice(1) }
}
