// Builds the statements that recreate a keyspace on the target. All have IF NOT EXISTS, so they can be repeated.
import { DEFAULT_DIALECT, type Dialect } from "../../data/schema/dialect.ts"
import { tokenize } from "../../cql/language/lexer.ts"
import { EMPTY_CLASS, quoteIdentifier } from "../../data/types/type-name.ts"
import { displayName, mapLiteral, qualified, quoted, stringLiteral } from "./cql-text.ts"
import { indexDefinition } from "./index-definition.ts"
import type { AggregateRow, ColumnRow, FunctionRow, IndexRow, Keyspace, Table, TypeRow } from "./read-schema.ts"
import { type DataCenters, fitReplication } from "./replication.ts"
import { translateOptions } from "./table-options.ts"

export interface Creation {
  readonly kind: "keyspace" | "type" | "function" | "aggregate" | "table" | "index" | "view"
  /** The qualified name, which is valid in CQL for Belvedere. */
  readonly name: string
  readonly text: string
  /** Describes how the element differs from the source's. */
  readonly notes: readonly string[]
}

/** Returns everything but indexes and views, each element after those that it depends on. */
export function baseCreations(keyspace: Keyspace, dataCenters: DataCenters, factor: number | undefined): Creation[] {
  const { name, hasDurableWrites } = keyspace
  const { replication, note } = fitReplication(keyspace.replication, dataCenters, factor)
  const options = `replication = ${mapLiteral(replication)} AND durable_writes = ${hasDurableWrites}`
  return [
    {
      kind: "keyspace",
      name: quoteIdentifier(name),
      text: `CREATE KEYSPACE IF NOT EXISTS ${quoted(name)} WITH ${options}`,
      notes: note === null ? [] : [note],
    },
    ...inDependencyOrder(keyspace.types).map((type) => createType(name, type)),
    ...keyspace.functions.map((row) => createFunction(name, row)),
    ...keyspace.aggregates.map((row) => createAggregate(name, row)),
    ...keyspace.tables.map(createTable),
  ]
}

/** Returns the indexes and views. Building them after the rows are copied costs less than updating them for each row. */
export function derivedCreations(
  { name, tables, indexes, views, describedViews }: Keyspace,
  dialect: Dialect = DEFAULT_DIALECT,
): Creation[] {
  const described = describedViews?.map((view): Creation => {
    const index = view.create_statement.replace(/^CREATE (UNIQUE )?INDEX/, "$& IF NOT EXISTS")
    if (index !== view.create_statement)
      return { kind: "index", name: `${quoteIdentifier(name)}.${view.name}`, text: index, notes: [] }
    const given = view.create_statement.replace("CREATE MATERIALIZED VIEW", "$& IF NOT EXISTS")
    // Earlier releases print this option for extended views too, for which the target refuses it.
    const text = given.replace(/\s+AND semantics = 'cql';$/, ";")
    return { kind: "view", name: `${quoteIdentifier(name)}.${view.name}`, text, notes: [] }
  })
  return [...indexes.map((row) => createIndex(name, row, tables, dialect)), ...(described ?? views.map(createView))]
}

function inDependencyOrder(types: readonly TypeRow[]): TypeRow[] {
  const remaining = new Map(types.map((type) => [type.type_name, type]))
  const ordered: TypeRow[] = []
  const add = (name: string): void => {
    const type = remaining.get(name)
    if (type === undefined) return
    remaining.delete(name)
    for (const token of tokenize(type.field_types.join(" ")).list) add(token.text)
    ordered.push(type)
  }
  for (const type of types) add(type.type_name)
  return ordered
}

function creation(kind: Creation["kind"], keyspace: string, name: string, rest: string): Creation {
  const words = kind === "view" ? "MATERIALIZED VIEW" : kind.toUpperCase()
  const text = `CREATE ${words} IF NOT EXISTS ${qualified(keyspace, name)} ${rest}`
  return { kind, name: displayName(keyspace, name), text, notes: [] }
}

function typedNames(names: readonly string[] | null, types: readonly string[] | null): string {
  return `(${(names ?? []).map((name, at) => `${quoted(name)} ${types?.[at]}`).join(", ")})`
}

export function createType(keyspace: string, row: TypeRow): Creation {
  return creation("type", keyspace, row.type_name, typedNames(row.field_names, row.field_types))
}

function createFunction(keyspace: string, row: FunctionRow): Creation {
  const parts = [
    typedNames(row.argument_names, row.argument_types),
    `${row.called_on_null_input ? "CALLED" : "RETURNS NULL"} ON NULL INPUT`,
    `RETURNS ${row.return_type} LANGUAGE ${row.language} AS ${stringLiteral(row.body)}`,
  ]
  return creation("function", keyspace, row.function_name, parts.join(" "))
}

function createAggregate(keyspace: string, row: AggregateRow): Creation {
  const parts = [`(${(row.argument_types ?? []).join(", ")}) SFUNC ${quoted(row.state_func)} STYPE ${row.state_type}`]
  if (row.final_func !== null) parts.push(`FINALFUNC ${quoted(row.final_func)}`)
  if (row.initcond !== null) parts.push(`INITCOND ${row.initcond}`)
  return creation("aggregate", keyspace, row.aggregate_name, parts.join(" "))
}

function createTable(table: Table): Creation {
  const definitions = table.columns.map(({ column_name: name, type, kind }) =>
    [quoted(name), columnType(name, type), kind === "static" ? "STATIC" : "", table.masks.get(name) ?? ""]
      .filter(Boolean)
      .join(" "),
  )
  const { text, notes } = withClause(table)
  const rest = `(${definitions.join(", ")}, ${primaryKey(table)})${text}`
  return { ...creation("table", table.keyspace, table.name, rest), notes }
}

/** DROP COMPACT STORAGE reveals a column `value` of the type `empty`, which CQL can name only by its class. */
function columnType(name: string, type: string): string {
  return type === "empty" && /^value\d*$/.test(name) ? stringLiteral(EMPTY_CLASS) : type
}

function createView(view: Table): Creation {
  const selection = view.row["include_all_columns"] === true ? "*" : names(view.columns)
  const base = qualified(view.keyspace, view.row["base_table_name"] as string)
  const { text, notes } = withClause(view)
  const rest = `AS SELECT ${selection} FROM ${base} WHERE ${view.row["where_clause"] as string} ${primaryKey(view)}${text}`
  return { ...creation("view", view.keyspace, view.name, rest), notes }
}

function createIndex(keyspace: string, row: IndexRow, tables: readonly Table[], dialect: Dialect): Creation {
  const columns = tables.find(({ name }) => name === row.table_name)?.columns ?? []
  const { text, notes } = indexDefinition(row, columns, dialect)
  const start = `CREATE ${"class_name" in row.options ? "CUSTOM " : ""}INDEX IF NOT EXISTS ${quoted(row.index_name)}`
  const name = displayName(keyspace, row.index_name)
  return { kind: "index", name, text: `${start} ON ${qualified(keyspace, row.table_name)} ${text}`, notes }
}

function names(columns: readonly ColumnRow[]): string {
  return columns.map((column) => quoted(column.column_name)).join(", ")
}

function primaryKey({ columns }: Table): string {
  const partitionKey = names(columns.filter(({ kind }) => kind === "partition_key"))
  const clustering = names(columns.filter(({ kind }) => kind === "clustering"))
  return `PRIMARY KEY ((${partitionKey})${clustering === "" ? "" : `, ${clustering}`})`
}

function withClause({ columns, isCompact, row }: Table): Pick<Creation, "text" | "notes"> {
  const order = columns
    .filter(({ kind }) => kind === "clustering")
    .map((column) => `${quoted(column.column_name)} ${/desc/i.test(column.clustering_order) ? "DESC" : "ASC"}`)
  const { clauses, notes } = translateOptions(row)
  const all = [
    ...(isCompact ? ["COMPACT STORAGE"] : []),
    ...(order.length > 0 ? [`CLUSTERING ORDER BY (${order.join(", ")})`] : []),
    ...clauses,
  ]
  return { text: all.length === 0 ? "" : ` WITH ${all.join(" AND ")}`, notes }
}
