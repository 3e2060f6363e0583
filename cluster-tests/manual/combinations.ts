// Generates the manual's table of what can be combined, by asking a cluster about the queries that
// operator-pairs.slow.test.ts compares with SQLite.
import { createTable } from "../sql-views/harness/tables.ts"
import { INPUTS, OPERATORS, TABLES } from "../view-compiler/operator-pairs.ts"
import { CREATE_KEYSPACE } from "../view-compiler/sample-schema.ts"
import { ExampleSession } from "./example-session.ts"
import { table } from "./markdown.ts"

/** The manual's names for the operators, where they differ from those of the test. */
const LABELS: Readonly<Record<string, string>> = {
  distinct: "`count(DISTINCT)`",
  rank: "top-N",
  union: "`UNION ALL`",
  unnest: "`UNNEST`",
}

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
  return `${table(["Input", ...Object.keys(OPERATORS).map(labelOf)], rows).join("")}\n`
}

async function start(): Promise<ExampleSession> {
  const session = await ExampleSession.start(1)
  for (const statement of [CREATE_KEYSPACE, "USE ks", ...TABLES.map(createTable)]) await session.query(statement)
  return session
}

function labelOf(name: string): string {
  return LABELS[name] ?? name
}
