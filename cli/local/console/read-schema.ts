// Reads what the panels suggest to the user: keyspaces, tables, columns, and a key that exists.
import { jsonText } from "../../../cql/values/value-text.ts"
import { isBuiltInKeyspace } from "../../../data/built-in-keyspaces.ts"
import { quoteIdentifier } from "../../../data/types/type-name.ts"
import type { Row } from "../../client/response.ts"
import { ControlError, type RouteContext } from "../control/route.ts"
import { optionalTextField, textField, textListField } from "./body-fields.ts"
import type { SchemaColumn, SchemaResponse, SchemaTable } from "./query-responses.ts"
import { withUserConnection } from "./user-connection.ts"

const KINDS = ["partition_key", "clustering", "static", "regular"]
const SAMPLED_KEYS = 50

export function readSchema(context: RouteContext): Promise<SchemaResponse> {
  return withUserConnection(context, optionalTextField(context.body, "node"), async (connection) => {
    const read = async (columns: string, table: string): Promise<Row[]> => [
      ...(await connection.query(`SELECT ${columns} FROM system_schema.${table}`)).rows,
      ...(await connection.query(`SELECT ${columns} FROM system_virtual_schema.${table}`)).rows,
    ]
    const names = (await read("keyspace_name", "keyspaces")).map(([name]) => String(name))
    const columns = await read("keyspace_name, table_name, column_name, type, kind, position", "columns")
    const views = await connection.query("SELECT keyspace_name, view_name FROM system_schema.views")
    const viewNames = new Set(views.rows.map((row) => row.join(".")))
    const byKeyspace = Map.groupBy(columns, ([keyspace]) => String(keyspace))
    const tablesOf = (keyspace: string): SchemaTable[] =>
      [...Map.groupBy(byKeyspace.get(keyspace) ?? [], ([, table]) => String(table))].map(([name, rows]) => ({
        keyspace,
        name,
        isView: viewNames.has(`${keyspace}.${name}`),
        columns: columnsOf(rows),
      }))
    const keyspaces = names
      .toSorted()
      .map((name) => ({ name, isSystem: isBuiltInKeyspace(name), tables: tablesOf(name) }))
    return { keyspaces: keyspaces.toSorted((a, b) => Number(a.isSystem) - Number(b.isSystem)) }
  })
}

/** Picks one of a table's first partition keys, in the form that the Replicas panel takes. A read at ONE repairs nothing. */
export function readSampleKey(context: RouteContext): Promise<{ key: string[] }> {
  const table = ["keyspace", "table"].map((field) => quoteIdentifier(textField(context.body, field))).join(".")
  const selectors = textListField(context.body, "columns").map(quoteIdentifier).join(", ")
  return withUserConnection(context, undefined, async (connection) => {
    const { columns, rows } = await connection.query(`SELECT DISTINCT ${selectors} FROM ${table} LIMIT ${SAMPLED_KEYS}`)
    const row = rows[Math.floor(Math.random() * rows.length)]
    if (row === undefined) throw new ControlError(409, `${table} has no rows`)
    const texts = columns.map(({ type }, index) => jsonText(type, row[index] ?? null))
    return { key: texts.map((json) => (json.startsWith('"') ? (JSON.parse(json) as string) : json)) }
  })
}

function columnsOf(rows: readonly Row[]): SchemaColumn[] {
  return rows
    .toSorted((a, b) => (a[5]?.readInt32BE(0) ?? 0) - (b[5]?.readInt32BE(0) ?? 0))
    .map(([, , name, type, kind]) => ({ name: String(name), type: String(type), kind: String(kind) }))
    .toSorted((a, b) => KINDS.indexOf(a.kind) - KINDS.indexOf(b.kind))
}
