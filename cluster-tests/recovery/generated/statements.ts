// The schema of the generated recovery workload (run.ts), and the statements that change it. Many are refused in a given
// state, such as a second DROP, which is harmless.
import { resultWithin } from "../../../runtime/clock.ts"
import type { Value } from "./rows.ts"
import type { Site } from "./site.ts"

export const GRACE_SECONDS = 10_800
const GRACE = `gc_grace_seconds = ${GRACE_SECONDS}`
const replication = (factor: number): string =>
  `replication = {'class': 'SimpleStrategy', 'replication_factor': ${factor}}`

export const SCHEMA = [
  `CREATE KEYSPACE ks WITH ${replication(3)}`,
  "CREATE TYPE ks.address (zip int, street int)",
  `CREATE TABLE ks.wide (k int, id int, v int, g int, home frozen<address>, PRIMARY KEY (k, id)) WITH ${GRACE}`,
  `CREATE TABLE ks.plain (id int, c int, v int, home address, extra int, PRIMARY KEY (id, c)) WITH ${GRACE}`,
  `CREATE TABLE ks.locks (id int PRIMARY KEY, v int, x int) WITH ${GRACE}`,
  `CREATE TABLE ks.accounts (id int PRIMARY KEY, v int) WITH ${GRACE} AND transactional_mode = 'full'`,
]

type Contents = (table: "wide" | "locks") => readonly (readonly [id: number, v: number])[]

/** Each view's query, the columns that are compared, and what they must hold. */
export const VIEWS: Record<string, { query: string; columns: string; expected: (rowsOf: Contents) => Value[][] }> = {
  by_g: {
    query:
      "SELECT g, k, id, v FROM ks.wide WHERE g IS NOT NULL AND k IS NOT NULL AND id IS NOT NULL PRIMARY KEY (g, k, id)",
    columns: "g, id, v",
    expected: (rowsOf) => rowsOf("wide").map(([id, v]) => [v % 3, id, v]),
  },
  sums: {
    query: "SELECT g, sum(v) AS total FROM ks.wide GROUP BY g",
    columns: "g, total",
    expected: (rowsOf) =>
      [...Map.groupBy(rowsOf("wide"), ([, v]) => v % 3)].map(([g, rows]) => [
        g,
        rows.reduce((sum, [, v]) => sum + v, 0),
      ]),
  },
  staged: {
    query: "SELECT w.g, count(*) AS n FROM ks.wide w JOIN ks.locks l ON l.id = w.id GROUP BY w.g",
    columns: "g, n",
    expected: (rowsOf) => {
      const joined = rowsOf("wide").filter(([id]) => rowsOf("locks").some(([other]) => other === id))
      return [...Map.groupBy(joined, ([, v]) => v % 3)].map(([g, rows]) => [g, rows.length])
    },
  },
}

const forViews = (text: (view: string, query: string) => string): string[] =>
  Object.entries(VIEWS).map(([name, { query }]) => text(`ks.${name}`, query))

/** By the parser's kind, in an order in which each succeeds. */
export const STATEMENTS: Record<string, readonly string[]> = {
  createKeyspace: [`CREATE KEYSPACE other WITH ${replication(3)}`],
  alterKeyspace: [`ALTER KEYSPACE other WITH ${replication(2)}`],
  createType: ["CREATE TYPE ks.spare (a int)"],
  alterType: ["ALTER TYPE ks.address ADD floor int", "ALTER TYPE ks.address RENAME street TO road"],
  createTable: ["CREATE TABLE ks.scratch (id int PRIMARY KEY)"],
  alterTable: [
    "ALTER TABLE ks.wide ADD note text",
    // CREATE TABLE numbers columns by name, so a table from schema.cql has these two the other way round.
    "ALTER TABLE ks.locks ADD w int",
    "ALTER TABLE ks.locks DROP x",
    "ALTER TABLE ks.plain DROP extra",
    "ALTER TABLE ks.plain ADD extra int",
    "ALTER TABLE ks.plain RENAME c TO d",
    "ALTER TABLE ks.plain ALTER extra MASKED WITH DEFAULT",
    "ALTER TABLE ks.plain WITH cdc = true",
    "ALTER TABLE ks.wide WITH compression = {'enabled': false}",
    ...["Leveled", "TimeWindow", "Unified"].map(
      (name) => `ALTER TABLE ks.wide WITH compaction = {'class': '${name}CompactionStrategy'}`,
    ),
  ],
  createIndex: ["CREATE INDEX wide_g ON ks.wide (g)"],
  createView: forViews((view, query) => `CREATE MATERIALIZED VIEW ${view} AS ${query}`),
  alterView: forViews((view) => `ALTER MATERIALIZED VIEW ${view} WITH synchronous_updates = true`),
  viewWait: forViews((view) => `WAIT FOR VIEW ${view}`),
  viewJob: forViews((view) => `REFRESH MATERIALIZED VIEW CONCURRENTLY ${view} USING RATE 1`),
  viewLog: ["CREATE MATERIALIZED VIEW LOG ON ks.wide"],
  truncate: ["TRUNCATE ks.scratch"],
  dropView: forViews((view) => `DROP MATERIALIZED VIEW ${view}`),
  dropIndex: ["DROP INDEX ks.wide_g"],
  dropTable: ["DROP TABLE ks.scratch"],
  dropType: ["DROP TYPE ks.spare"],
  dropKeyspace: ["DROP KEYSPACE other"],
}

export const EXEMPT_STATEMENTS: Record<string, string> = {
  "annotate copyTable": "They need the dialect cassandra-6, and store what ALTER TABLE and CREATE TABLE do.",
  "createFunction dropFunction createAggregate dropAggregate":
    "Functions have no files, and their sandbox reads a real clock.",
  "createTrigger dropTrigger": "Triggers are always refused.",
}

export async function createSchema(site: Site): Promise<void> {
  for (const text of SCHEMA) await site.persist(text, () => site.cql(text))
  const optional = ["createIndex", "createView", "alterView"].flatMap((kind) => STATEMENTS[kind]!)
  for (const text of optional) if (site.oneIn(2)) await send(site, text)
}

export async function anyStatement(site: Site): Promise<void> {
  await send(site, site.pick(Object.values(STATEMENTS).flat()))
}

/** A long statement continues beside the next steps. */
async function send(site: Site, text: string): Promise<void> {
  site.note(text)
  await resultWithin(site.clock, 500, site.refusal(site.cql(text)), null)
}
