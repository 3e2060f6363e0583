// Reads what the panels suggest to the user: keyspaces, tables, columns, and a key that exists.
import { jsonText } from "../../../cql/values/value-text.ts"
import { quoteIdentifier } from "../../../data/types/type-name.ts"
import { ControlError, type RouteContext } from "../control/route.ts"
import { askNode } from "./ask-node.ts"
import { optionalTextField, textField, textListField } from "./body-fields.ts"
import type { SchemaResponse } from "./query-responses.ts"
import { withUserConnection, runningNode } from "./user-connection.ts"

const SAMPLED_KEYS = 50

export function readSchema(context: RouteContext): Promise<SchemaResponse> {
  const node = runningNode(context.cluster, optionalTextField(context.body, "node"))
  // The connection only checks the login.
  return withUserConnection(context, node.name, async () => {
    const tree = await askNode<SchemaResponse>(node, context.directory, "/schema-tree")
    if (tree instanceof ControlError) throw new ControlError(409, `${node.name}: ${tree.message}`)
    return tree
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
