// Rewrites Cassandra's CREATE TABLE and CREATE MATERIALIZED VIEW for the target.
import type { CreateTableStatement, CreateViewStatement, Property } from "../../../cql/language/ast-schema.ts"
import { tokenize } from "../../../cql/language/lexer.ts"
import { TOKEN } from "../../../cql/language/tokens.ts"
import { qualified, quoted } from "../../import/cql-text.ts"
import type { Creation } from "../../import/create-statements.ts"
import { translateOptions } from "../../import/table-options.ts"

type Text = Pick<Creation, "text" | "notes">

/** Returns the text of each column definition by name. The list follows the token `opener`, and may be in parentheses. */
export function columnTexts(statement: string, opener: "(" | "add"): Map<string, string> {
  const { list } = tokenize(statement)
  const isBare = (at: number, text: string): boolean =>
    list[at]?.text === text && (list[at].kind === TOKEN.word || list[at].kind === TOKEN.symbol)
  const columns = new Map<string, string>()
  let first = list.findIndex((_, at) => isBare(at, opener)) + 1
  if (isBare(first, "if")) first += 3
  if (isBare(first, "(")) first++
  for (let at = first, depth = 0; at < list.length && depth >= 0; at++) {
    if (isBare(at, "(") || isBare(at, "<")) depth++
    if (isBare(at, ")") || isBare(at, ">") || at === list.length - 1) depth--
    if (depth > 0 || (depth === 0 && !isBare(at, ","))) continue
    if (at > first && !isBare(first, "primary"))
      columns.set(list[first]?.text ?? "", statement.slice(list[first]?.start, list[at - 1]?.end))
    first = at + 1
  }
  return columns
}

export function tableText(
  keyspace: string,
  statement: CreateTableStatement,
  columns: ReadonlyMap<string, string>,
): Text {
  // Cassandra names a compact table's hidden clustering column in the key or the order, without defining it.
  const isShown = (name: string): boolean => !statement.compactStorage || columns.has(name)
  const keys = statement.primaryKeys.map(({ partitionKey, clustering }) => {
    const parts = [`(${partitionKey.map(quoted).join(", ")})`, ...clustering.filter(isShown).map(quoted)]
    return `PRIMARY KEY (${parts.join(", ")})`
  })
  const clusteringOrder = statement.clusteringOrder.filter(({ column }) => isShown(column))
  const start = `CREATE TABLE IF NOT EXISTS ${qualified(keyspace, statement.table.name)} (${[...columns.values(), ...keys].join(", ")})`
  return withOptions(start, { ...statement, clusteringOrder }, statement.compactStorage ? ["COMPACT STORAGE"] : [])
}

export function viewText(keyspace: string, statement: CreateViewStatement): Text {
  const start = `CREATE MATERIALIZED VIEW IF NOT EXISTS ${qualified(keyspace, statement.view.name)} AS ${statement.queryText}`
  return withOptions(start, statement, [])
}

/** Returns the properties in the form of a row of system_schema. */
export function optionsOf(properties: readonly Property[]): Record<string, unknown> {
  const entries = properties.map(({ name, value }) => {
    if (value.kind === "map") return [name, Object.fromEntries(value.entries.map((entry) => [entry.key, entry.value]))]
    return [name, name.endsWith("_chance") ? Number(value.text) : value.text]
  })
  return Object.fromEntries(entries) as Record<string, unknown>
}

function withOptions(
  start: string,
  statement: CreateTableStatement | CreateViewStatement,
  more: readonly string[],
): Text {
  const view = statement.kind === "createView" ? { view_name: statement.view.name } : {}
  const { clauses, notes } = translateOptions({ ...optionsOf(statement.properties), ...view })
  const order = statement.clusteringOrder.map(
    ({ column, descending }) => `${quoted(column)} ${descending ? "DESC" : "ASC"}`,
  )
  const all = [...more, ...(order.length > 0 ? [`CLUSTERING ORDER BY (${order.join(", ")})`] : []), ...clauses]
  return { text: all.length === 0 ? start : `${start} WITH ${all.join(" AND ")}`, notes }
}
