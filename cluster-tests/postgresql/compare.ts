// Compares a view with PostgreSQL's result for the same text and base rows: the names, order and types of its columns,
// and its rows as a multiset.
import { typeName } from "../../data/types/type-name.ts"
import { type Row, type Value, expectRows, literalOf, rowText, rowsOf } from "../sql-views/harness/rows.ts"
import type { SendOptions, Session } from "../sql-views/harness/session.ts"
import type { BaseRows } from "../sql-views/harness/sqlite.ts"
import type { PostgresServer } from "./server.ts"
import { TABLES, type Table, columnsOf, namesOf } from "../sql-views/harness/tables.ts"

export interface Expected {
  readonly query: string
  /** Each column's name and PostgreSQL type. */
  readonly columns: readonly string[]
  readonly rows: readonly Row[]
}

const TYPES: Readonly<Record<string, string>> = {
  int: "integer",
  decimal: "numeric",
  double: "double precision",
  timestamp: "timestamp with time zone",
}
const SEPARATOR = "----"

export function expectedResults(
  server: PostgresServer,
  base: BaseRows,
  queries: readonly string[],
  nowMs: number,
): Expected[] {
  const reads = queries
    .map((query) => query.replaceAll("current_date", "now()::date"))
    .map((query) => query.replaceAll(/now\(\)|current_timestamp/g, `to_timestamp(${nowMs / 1000})`))
    .map((query) => `\\echo ${SEPARATOR}\n${query} \\gdesc\nSELECT to_json(result.*) FROM (${query}) result;`)
  const outputs = server.run([...loading(base), ...reads].join("\n")).split(SEPARATOR)
  return outputs.slice(1).map((output, at) => {
    const lines = output.trim().split("\n")
    return {
      query: queries[at]!,
      columns: lines.filter((line) => !line.startsWith("{")).map((line) => line.replace(/\(.*\)$/, "")),
      rows: lines.filter((line) => line.startsWith("{")).map(parseRow),
    }
  })
}

export async function expectView(
  session: Session,
  view: string,
  expected: Expected,
  options: SendOptions,
): Promise<void> {
  await expectResult(session, `SELECT * FROM ${view}`, expected, options)
}

export async function expectResult(
  session: Session,
  statement: string,
  expected: Expected,
  options: SendOptions,
): Promise<void> {
  const result = await session.allPages(statement, options)
  const columns = result.metadata!.columns.map(({ name, type }) => `${name}|${postgresType(typeName(type))}`)
  if (columns.join() !== expected.columns.join())
    throw new Error(`has the columns ${columns.join(", ")} instead of ${expected.columns.join(", ")}`)
  expectRows(`${expected.query} has other rows with ${JSON.stringify(options)}`, rowsOf(result), expected.rows)
}

/** Returns each query as pg_dump would print it. */
export function printedQueries(server: PostgresServer, queries: readonly string[]): string[] {
  const reads = queries.map(
    (query, at) => `CREATE TEMPORARY VIEW v${at} AS ${query};\n\\echo ${SEPARATOR}\nSELECT pg_get_viewdef('v${at}');`,
  )
  const output = server.run([...loading(new Map(TABLES.map((table) => [table, []]))), ...reads].join("\n"))
  return output
    .split(SEPARATOR)
    .slice(1)
    .map((text) => text.trim().replace(/;$/, ""))
}

/** Declares the columns in the order that a view's own `*` has. */
export function inCqlOrder(table: Table): Table {
  return { ...table, regulars: table.regulars.toSorted((a, b) => (a.name < b.name ? -1 : 1)) }
}

export function baseText(base: BaseRows): string {
  return [...base].flatMap(([{ name }, rows]) => rows.map((row) => `${name}: ${rowText(row)}`)).join("\n")
}

function loading(base: BaseRows): string[] {
  return [...base].flatMap(([table, rows]) => {
    const columns = columnsOf(inCqlOrder(table)).filter(({ type }) => !type.includes("map<"))
    const definitions = columns.map(({ name, type }) => `${name} ${postgresType(type)}`)
    const values = rows.map((row) => `(${columns.map(({ name, type }) => literal(row[name] ?? null, type)).join()})`)
    const create = `CREATE TEMPORARY TABLE ${table.name} (${definitions.join()}, PRIMARY KEY (${namesOf(table.key)}));`
    return rows.length === 0 ? [create] : [create, `INSERT INTO ${table.name} VALUES ${values.join()};`]
  })
}

export function postgresType(type: string): string {
  const element = /(?:list|set)<(\w+)>/.exec(type)?.[1]
  return element === undefined ? (TYPES[type] ?? type) : `${postgresType(element)}[]`
}

function literal(value: Value, type: string): string {
  if (value === null) return "null"
  if (type === "timestamp") return `'${new Date(value).toISOString()}'`
  return literalOf(type.includes("<") ? `{${String(value).slice(1, -1)}}` : value, type)
}

function parseRow(json: string): Row {
  return Object.fromEntries(Object.entries(JSON.parse(json) as object).map(([name, value]) => [name, valueOf(value)]))
}

function valueOf(value: unknown): Value {
  if (Array.isArray(value)) return JSON.stringify(value)
  if (typeof value === "string" && /^\d{4}-\d\d-\d\dT/.test(value)) return Date.parse(value)
  return typeof value === "boolean" ? Number(value) : (value as Value)
}
