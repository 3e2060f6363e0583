// Designs views whose primary key serves all restrictions of a query. Columns compared by = form the partition key.
// The clustering has the ordered and grouped columns, those with IN, the range, and the rest of the table's key.
import type { ColumnSchema, TableSchema } from "../../data/schema/schema.ts"
import { quoteIdentifier } from "../../data/types/type-name.ts"
import type { Ordering } from "../language/ast-dml.ts"
import { hasEqualForms, isEquality } from "../rewrite/query-on-view.ts"
import { columnsIn } from "../terms/expression-tree.ts"
import { analyzingIndex } from "../where/select-index.ts"
import { type Restriction, columnNamed } from "../expressions/select-restriction.ts"
import type { WhereClause } from "../where/select-where.ts"
import { columnList, qualifiedName } from "./explain-rows.ts"
import type { FilteredQuery } from "./try-schema.ts"
import { differsOnViews } from "../rewrite/rewrite-safety.ts"

export interface ViewCandidate {
  readonly name: string
  /** The CREATE MATERIALIZED VIEW statement. It needs no extension unless it has an option, or its source or key does. */
  readonly text: string
  /** Set if the view follows SQL, and the query may therefore have another result on it. */
  readonly changesRules: boolean
}

/** Leaves room for a suffix within the 48 characters that every version of Cassandra accepts. */
const MAX_NAME_LENGTH = 44

export function restrictionsOf({ keys, clustering, filters }: WhereClause): Restriction[] {
  return [...(keys ?? []), ...clustering, ...filters]
}

/** Returns why no view can give the query's result by key, or null if one might. */
export function viewObstacle({
  query,
  context,
  definition: { table, where, selection, ann },
}: FilteredQuery): string | null {
  const restrictions = restrictionsOf(where)
  if (where.conditions.length > 0 && context.functions.hasViewExtensions === true)
    return "a view with UNNEST can be keyed by the elements of a collection, but the query must then compare the element"
  if (where.conditions.length > 0) return "a view's key cannot hold the elements of a collection"
  if (ann !== null || restrictions.some((each) => analyzingIndex(table, each) !== null))
    return "it depends on how an index compares values"
  if (query.indexHints !== undefined) return "its hints name indexes of the table"
  if (query.where.some(differsOnViews)) return "a view's key does not serve LIKE or a negation"
  if (where.token !== null || query.distinct || query.perPartitionLimit !== null)
    return "token(), DISTINCT and PER PARTITION LIMIT refer to the table's partitions"
  const used = [...(selection.plain ?? selection.fetched), ...restrictions.flatMap(({ columns }) => columns)]
  const statics = table.statics.filter((column) => used.includes(column))
  if (statics.length > 0) return `a view cannot have static columns (${columnList(statics)})`
  if (restrictions.filter(({ kind }) => kind === "slice").length > 1) return "a key serves only one range"
  if (!query.where.some((relation) => relation.kind === "in" || isEquality(relation)))
    return "a view's partition key needs a column that is restricted by = or IN"
  return null
}

/** Returns the views to try, best first. REQUIRES: `viewObstacle` found none. */
export function viewCandidates(filtered: FilteredQuery): ViewCandidate[] {
  const { query } = filtered
  const { table, where } = filtered.definition
  const named = (names: readonly string[]): ColumnSchema[] => names.map((name) => columnNamed(table, name))
  // A tuple relation is valid only on clustering columns.
  const inTuples = named(query.where.flatMap((relation) => ("columns" in relation ? relation.columns : [])))
  const ordered = named([
    ...query.orderBy.map(({ column }) => column),
    ...query.groupBy.flatMap((node) => columnsIn(node)),
  ])
  const restricted = (kind: Restriction["kind"]): ColumnSchema[] =>
    restrictionsOf(where).flatMap((each) => (each.kind === kind ? each.columns : []))
  const equal = restricted("eq").filter((column) => !inTuples.includes(column))
  const listed = restricted("in").filter((column) => !inTuples.includes(column))
  const isPreferred = (column: ColumnSchema): boolean =>
    !ordered.includes(column) && !changesEquality(column, true, where)
  const partitionKeys = [
    equal.filter(isPreferred),
    equal,
    listed.filter(isPreferred).slice(0, 1),
    [...equal, ...listed],
  ]
  const key = new Set([
    ...restricted("eq").filter((column) => !ordered.includes(column)),
    ...ordered,
    ...restricted("in"),
    ...restricted("slice"),
    ...table.partitionKey,
    ...table.clustering.filter(({ hidden }) => hidden !== "source"),
  ])
  return partitionKeys
    .filter(({ length }) => length > 0)
    .flatMap((partitionKey) => {
      const name = unusedName(filtered, partitionKey)
      const clustering = [...key].filter((column) => !partitionKey.includes(column))
      const order = orderText(clustering, query.orderBy)
      const text = createText(table, name, partitionKey, clustering) + order
      const sql = `${text} ${order === "" ? "WITH" : "AND"} semantics = 'sql'`
      const isExtended = table.view !== null || [...key].filter(({ kind }) => kind === "regular").length > 1
      const isAlike = allowsSql(filtered, [...key])
      const texts = isAlike && !isExtended ? [sql, text] : [text]
      return texts.map((each) => ({ name, text: each, changesRules: isExtended && !isAlike }))
    })
}

/** Whether the query keeps its result on an extended view, which computes, equates and sorts some values differently. */
function allowsSql({ query, context, definition: { table } }: FilteredQuery, key: readonly ColumnSchema[]): boolean {
  if (context.functions.hasViewExtensions !== true) return false
  const isPlain =
    !query.json &&
    query.having === undefined &&
    (query.selectors ?? []).every(({ selectable }) => ["column", "countRows"].includes(selectable.kind))
  return table.semantics === "sql" || (isPlain && !key.some(({ type }) => hasEqualForms(type)))
}

/**
 * Whether a view would match other values than the table does. Filters and clusterings compare values, so that 1.5
 * matches 1.50. A partition key compares bytes, except in columns that are clustering columns of the base table.
 */
export function changesEquality(
  { type, kind }: ColumnSchema,
  isInPartitionKey: boolean,
  { keys }: WhereClause,
): boolean {
  return (
    hasEqualForms(type) && kind !== "clustering" && isInPartitionKey !== (kind === "partition_key" && keys !== null)
  )
}

function unusedName({ definition: { table }, context }: FilteredQuery, partitionKey: readonly ColumnSchema[]): string {
  const words = [table.name, "by", ...partitionKey.map(({ name }) => name)]
  const stem = words.join("_").toLowerCase().replaceAll(/\W+/g, "_").slice(0, MAX_NAME_LENGTH)
  let name = stem
  for (let suffix = 2; context.schema.table(table.keyspace, name) !== null; suffix++) name = `${stem}_${suffix}`
  return name
}

function createText(
  table: TableSchema,
  name: string,
  partitionKey: readonly ColumnSchema[],
  clustering: readonly ColumnSchema[],
): string {
  const key = [...partitionKey, ...clustering]
  const listed = table.view?.listed ?? table.columns.map(({ name }) => name)
  const columns = table.columns.filter(
    (each) => each.kind !== "static" && (listed.includes(each.name) || key.includes(each)),
  )
  const isStar = table.statics.length === 0 && key.every(({ name }) => listed.includes(name))
  const selected = isStar ? "*" : columnList(columns)
  const conditions = key.map((column) => `${quoteIdentifier(column.name)} IS NOT NULL`)
  return (
    `CREATE MATERIALIZED VIEW ${qualifiedName({ keyspace: table.keyspace, name })} ` +
    `AS SELECT ${selected} FROM ${qualifiedName(table)} WHERE ${conditions.join(" AND ")} ` +
    `PRIMARY KEY ((${columnList(partitionKey)})${clustering.length === 0 ? "" : ", "}${columnList(clustering)})`
  )
}

/** Returns a CLUSTERING ORDER clause, unless the inherited order serves ORDER BY when read forwards or backwards. */
function orderText(clustering: readonly ColumnSchema[], orderBy: readonly Ordering[]): string {
  const wanted = new Map(orderBy.map(({ column, descending }) => [column, descending]))
  const directions = clustering
    .filter(({ name }) => wanted.has(name))
    .map(({ name, reversed }) => wanted.get(name) === reversed)
  if (new Set(directions).size < 2) return ""
  const orders = clustering.map(
    ({ name, reversed }) => `${quoteIdentifier(name)} ${(wanted.get(name) ?? reversed) ? "DESC" : "ASC"}`,
  )
  return ` WITH CLUSTERING ORDER BY (${orders.join(", ")})`
}
