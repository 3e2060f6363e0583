// Draws the next statement of a history of schema changes. Names come from small pools, so that they are used again after
// drops. Some statements are invalid, and must be refused in the same way with and without waits.
import { userTables, userViews } from "../../data/schema/logical-schema.ts"
import type { KeyspaceSchema, TableSchema } from "../../data/schema/schema.ts"
import { shownTable } from "../../data/schema/shown-table.ts"
import type { Random } from "../../runtime/random.ts"
import { oneIn, pick } from "../../simulation/operator/draws.ts"

const VIEWS = ["u", "v", "w", "z"]
const COLUMNS = ["x", "y", "n"]
const OPTIONS = [
  "comment = 'c'",
  "synchronous_updates = true",
  "synchronous_updates = false",
  "aggregation = 'totals'",
  "aggregation = 'entries'",
  "refresh = 'on_demand'",
  "refresh = 'immediate'",
]

/** The columns `id` and `g` of `t` always exist, for the concurrent writer. */
export const TABLES = ["t (id int PRIMARY KEY, g int, x int, y int)", "s (id int PRIMARY KEY, g int, x int)"]

function columnsOf(table: TableSchema): readonly string[] {
  return (table.view?.listed ?? shownTable(table).columns.map(({ name }) => name)).filter((name) => /^\w+$/.test(name))
}

export function drawWrite(random: Random, keyspace: KeyspaceSchema): string {
  const table = pick(random, userTables(keyspace))
  const columns = columnsOf(table).filter((_, at) => at === 0 || !oneIn(random, 5))
  const [key, ...rest] = columns.map((name) => `${name} = ${random.below(5)}`)
  if (rest.length === 0 || oneIn(random, 8)) return `DELETE FROM ${table.name} WHERE ${key}`
  return `UPDATE ${table.name} SET ${rest.join(", ")} WHERE ${key}`
}

export function drawView(random: Random, keyspace: KeyspaceSchema, name = pick(random, VIEWS)): string {
  const sources = [...userTables(keyspace), ...userViews(keyspace).filter((each) => each.name !== name)]
  const [a, b] = [pick(random, sources), pick(random, sources)]
  const [id, c, d] = [columnsOf(a)[0], pick(random, columnsOf(a)), pick(random, columnsOf(b))]
  const more = oneIn(random, 2) ? "" : `, max(${pick(random, columnsOf(a))}) AS ${pick(random, COLUMNS)}`
  const create = `CREATE OR REPLACE MATERIALIZED VIEW ${name} AS SELECT`
  if (oneIn(random, 8)) return `${create} * FROM ${a.name} PRIMARY KEY (${id}) WITH refresh = 'immediate'`
  const query = pick(random, [
    `* FROM ${a.name} WHERE ${c} > 0`,
    `${id} AS id, g, ${c} + 1 AS ${pick(random, COLUMNS)} FROM ${a.name}`,
    `${c} AS id, count(*)::int AS g${more} FROM ${a.name} GROUP BY 1`,
    `a.${id} AS id, b.${d} AS g FROM ${a.name} a JOIN ${b.name} b ON a.g = b.${columnsOf(b)[0]}`,
    `${id} AS id, g FROM ${a.name} a WHERE EXISTS (SELECT 1 FROM ${b.name} b WHERE b.g = a.g AND ${c} > 1)`,
    `${id} AS id, g FROM ${a.name} UNION ALL SELECT g, ${d} FROM ${b.name}`,
    `${id} AS id, ${c} AS g FROM ${a.name} ORDER BY 2 DESC, 1 LIMIT 3`,
  ])
  return `${create} ${query}${oneIn(random, 5) ? ` WITH ${pick(random, OPTIONS)}` : ""}`
}

export function drawChange(random: Random, keyspace: KeyspaceSchema): string {
  if (userViews(keyspace).length === 0) return drawView(random, keyspace)
  const [table, view] = [pick(random, userTables(keyspace)), pick(random, userViews(keyspace))]
  if (oneIn(random, 3)) return drawView(random, keyspace, view.name)
  const maybe = (text: string): string => (oneIn(random, 2) ? text : "")
  const [column, index] = [pick(random, COLUMNS), pick(random, ["i", "j"])]
  const droppable = columnsOf(table).filter((name) => COLUMNS.includes(name))
  const ofSecondTable = [
    `DROP TABLE s ${maybe("CASCADE")}`,
    `ALTER TABLE s RENAME ${pick(random, ["id TO k", "k TO id"])}`,
    "TRUNCATE s",
  ]
  return pick(random, [
    drawView(random, keyspace),
    drawView(random, keyspace),
    `ALTER TABLE ${table.name} ADD ${maybe("IF NOT EXISTS")} ${column} int`,
    `ALTER TABLE ${table.name} ADD ${table.descriptor.droppedColumns.at(-1)?.name ?? column} int`,
    `ALTER TABLE ${table.name} DROP ${maybe("IF EXISTS")} ${column}`,
    `ALTER TABLE ${table.name} DROP ${pick(random, [...droppable, column])}`,
    `CREATE INDEX ${index} ON ${view.name} (${pick(random, columnsOf(view))})`,
    `DROP INDEX ${view.view?.indexes?.[0]?.name ?? index}`,
    `ALTER MATERIALIZED VIEW ${view.name} WITH ${pick(random, OPTIONS)}`,
    `ALTER MATERIALIZED VIEW ${view.name} RENAME TO ${pick(random, VIEWS)}`,
    `DROP MATERIALIZED VIEW ${view.name} ${maybe("CASCADE")}`,
    keyspace.tables.has("s") ? pick(random, ofSecondTable) : `CREATE TABLE ${maybe("IF NOT EXISTS")} ${TABLES[1]}`,
  ])
}
