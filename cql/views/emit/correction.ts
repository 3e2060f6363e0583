// Suggests a corrected statement for the error message of a rejected CREATE MATERIALIZED VIEW.
import type { TableDescriptor, TableSchema, ViewDescriptor } from "../../../data/schema/schema.ts"
import { quoteIdentifier } from "../../../data/types/type-name.ts"
import type { Selector, TableName } from "../../language/ast-dml.ts"
import type { CreateViewStatement, PrimaryKeyDefinition } from "../../language/ast-schema.ts"
import { tablesIn } from "../../language/query-tree.ts"
import { columnNode, columnsIn, selectorName, selectorOf } from "../../terms/expression-tree.ts"
import type { Key } from "../bind/key.ts"
import type { Rows } from "../place/layout.ts"
import { isCassandraStatement } from "../plan/cassandra-views.ts"
import { rowKeyOf } from "../stored/source.ts"
import { fromText, selectText } from "../stored/from-text.ts"

/**
 * Returns the statement with common mistakes fixed: the view's key contains the whole base key and no duplicates, all
 * key columns are selected, and no static column is. The result may still be invalid for other reasons.
 */
export function correctedView<Definition extends Rows>(statement: Definition, from: TableSchema): Definition {
  const plain = (name: string): Selector => selectorOf(columnNode(name), name)
  const given = statement.selectors ?? from.columns.map(({ name }) => plain(name))
  const aliases = new Map(
    given
      .toReversed()
      .flatMap(({ selectable, alias }) => (selectable.kind === "column" ? [[selectable.name, alias] as const] : [])),
  )
  const selected = new Set(given.map(selectorName))
  const nameInView = (name: string): string => aliases.get(name) ?? name
  const meant = (names: readonly string[]): string[] =>
    names.map((name) => (selected.has(name) ? name : nameInView(name)))
  const { partitionKey, clustering } = statement.primaryKey
  const primaryKey = correctedKey(
    { partitionKey: meant(partitionKey), clustering: meant(clustering) },
    rowKeyOf(from).map(nameInView),
  )
  if (statement.selectors === null && from.statics.length === 0) return { ...statement, primaryKey }
  const unselected = [...primaryKey.partitionKey, ...primaryKey.clustering].filter((name) => !selected.has(name))
  const isStatic = (name: string): boolean => from.columnByName.get(name)?.kind === "static"
  const selectors = [...given, ...unselected.map(plain)].filter(
    ({ selectable }) => !columnsIn(selectable).some(isStatic),
  )
  return { ...statement, primaryKey, selectors }
}

function correctedKey(
  { partitionKey, clustering }: PrimaryKeyDefinition,
  baseKey: readonly string[],
): PrimaryKeyDefinition {
  const partition = new Set(partitionKey)
  const others = [...new Set([...clustering, ...baseKey])].filter((name) => !partition.has(name))
  return { partitionKey: [...partition], clustering: others }
}

/** Formats the statement as CQL, without its options, except one that keeps it extended. `base` is its table in FROM. */
export function viewText(
  { view, baseTable }: CreateViewStatement,
  { selectors, primaryKey }: Rows,
  descriptor: ViewDescriptor,
  base: TableDescriptor,
): string {
  const { whereClause } = descriptor
  const selection =
    selectors === null
      ? "*"
      : selectors.map(({ text, alias }) => (alias === null ? text : `${text} AS ${quoteIdentifier(alias)}`)).join(", ")
  const where = whereClause === "" ? "" : ` WHERE ${whereClause}`
  const text = `CREATE MATERIALIZED VIEW ${written(view)} AS SELECT ${selection} FROM ${fromText(written(baseTable), descriptor)}${where} PRIMARY KEY (${keyText(primaryKey)})`
  const needsOption = descriptor.semantics === "sql" && isCassandraStatement(text, () => base)
  return needsOption ? `${text} WITH semantics = 'sql'` : text
}

/** Formats a union whose stored views are `branches`. Its only option is the clustering order. */
export function unionText(
  statement: CreateViewStatement,
  { primaryKey, clusteringOrder }: Key,
  branches: readonly TableDescriptor[],
): string {
  const selects = tablesIn(statement.query).map((table, at) =>
    selectText(written(table), branches[at]?.view as ViewDescriptor),
  )
  const order = clusteringOrder.map(
    ({ column, descending }) => `${quoteIdentifier(column)} ${descending ? "DESC" : "ASC"}`,
  )
  const options = order.length === 0 ? "" : ` WITH CLUSTERING ORDER BY (${order.join(", ")})`
  return `CREATE MATERIALIZED VIEW ${written(statement.view)} AS ${selects.join(" UNION ALL ")} PRIMARY KEY (${keyText(primaryKey)})${options}`
}

function written({ keyspace, name }: TableName): string {
  return (keyspace === null ? "" : `${quoteIdentifier(keyspace)}.`) + quoteIdentifier(name)
}

function keyText({ partitionKey, clustering }: PrimaryKeyDefinition): string {
  const list = (names: readonly string[]): string => names.map(quoteIdentifier).join(", ")
  const partition = partitionKey.length === 1 ? list(partitionKey) : `(${list(partitionKey)})`
  return clustering.length === 0 ? partition : `${partition}, ${list(clustering)}`
}
