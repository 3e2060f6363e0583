// Generates the manual's tables of what can be combined, by asking a cluster about the queries that
// operator-pairs.slow.test.ts compares with SQLite.
import { ServerError } from "../../cli/client/response.ts"
import { ERROR_CODE } from "../../cql/errors.ts"
import { createTable } from "../sql-views/harness/tables.ts"
import { INPUTS, OPERATORS, TABLES } from "../view-compiler/operator-pairs.ts"
import { CREATE_KEYSPACE } from "../view-compiler/sample-schema.ts"
import { ExampleSession } from "./example-session.ts"

/** The manual's names for the operators, where they differ from those of the test. */
const LABELS: Readonly<Record<string, string>> = {
  distinct: "`count(DISTINCT)`",
  rank: "top-N",
  union: "`UNION ALL`",
  unnest: "`UNNEST`",
}
const OPTIONS = ["synchronous_updates = true", "refresh = 'on_demand'", "build = 'deferred'", "query_rewrite = true"]
const REFUSALS: readonly number[] = [ERROR_CODE.invalid, ERROR_CODE.config]
const STAGED = "SELECT k, sum(v) AS s FROM a GROUP BY k ORDER BY s LIMIT 3"

/** The number of stages that each operator needs over each other, as a subquery and as a named view. */
export async function stagesTable(): Promise<string> {
  const session = await start()
  const stagesOf = async (query: string): Promise<number> => {
    const { rows } = await session.query(`EXPLAIN CREATE MATERIALIZED VIEW m AS ${query}`)
    return rows.filter(([item, target]) => String(item) === "stored" && String(target).includes("$result")).length
  }
  const rows: string[][] = []
  for (const [name, input] of Object.entries(INPUTS)) {
    await session.query(`CREATE MATERIALIZED VIEW source AS ${input.cql}`)
    const cells = [labelOf(name)]
    for (const { cql } of Object.values(OPERATORS)) {
      const counts = [await stagesOf(cql.replace("source", `(${input.cql})`)), await stagesOf(cql)]
      cells.push([...new Set(counts)].join(" / "))
    }
    rows.push(cells)
    await session.query("DROP MATERIALIZED VIEW source")
  }
  return markdownTable(["Input", ...Object.keys(OPERATORS).map(labelOf)], rows)
}

/** Which kinds of views accept each option, and reads with WITH CHECK. */
export async function optionsTable(): Promise<string> {
  const session = await start()
  const answer = async (statement: string): Promise<string> => {
    try {
      await session.query(statement)
      return "yes"
    } catch (error) {
      if (error instanceof ServerError && REFUSALS.includes(error.code)) return "no"
      throw error
    }
  }
  const rows: string[][] = []
  for (const [name, { cql }] of Object.entries({ ...INPUTS, "with a stage": { cql: STAGED } })) {
    const create = `CREATE MATERIALIZED VIEW m AS ${cql}`
    const cells = [labelOf(name)]
    for (const option of OPTIONS) cells.push(await answer(`EXPLAIN ${create} WITH ${option}`))
    await session.query(create)
    rows.push([...cells, await answer("SELECT * FROM m WITH CHECK")])
    await session.query("DROP MATERIALIZED VIEW m")
  }
  return markdownTable(["View", ...OPTIONS.map((option) => `\`${option.split(" ")[0]}\``), "`WITH CHECK`"], rows)
}

/** Under 'cql', no stage is added to keep null keys. */
async function start(): Promise<ExampleSession> {
  const session = await ExampleSession.start(1, "cql")
  for (const statement of [CREATE_KEYSPACE, "USE ks", ...TABLES.map(createTable)]) await session.query(statement)
  return session
}

function labelOf(name: string): string {
  return LABELS[name] ?? name
}

function markdownTable(header: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string => `| ${cells.join(" | ")} |\n`
  return `${line(header)}|${"---|".repeat(header.length)}\n${rows.map(line).join("")}`
}
