// CREATE MATERIALIZED VIEW for a top-N view.
//
// Any row may move up when another is deleted or expires, so the view stores all of them, as an ordinary view keyed by
// PARTITION BY, then ORDER BY, then the rest of the base key. Readers number the rows of a partition and stop at the
// limit. This file defines that ordinary view, and rank-columns.ts adds what depends on the rank.
import type { TableSchema } from "../../data/schema.ts"
import { quoteIdentifier } from "../../data/types/type-name.ts"
import { WHOLE_TABLE_KEY } from "../../data/view-groups.ts"
import { InvalidRequestError } from "../errors.ts"
import type { CreateViewStatement } from "../language/ast-schema.ts"
import type { Selectable } from "../language/ast-terms.ts"
import { relationsOf } from "../language/conditions.ts"
import { columnNode, expressionCql, parseExpression, selectorName, selectorOf } from "../terms/expression-tree.ts"
import { takeName, withDerivedKey } from "./place/derived-key.ts"
import { checkFlattenable } from "./flat-query-checks.ts"
import { type Ranking, flatQuery, usesRank } from "./flat-query.ts"
import type { RankDefinition } from "./emit/ranking.ts"
import { rankLimit } from "./place/rank-limit.ts"
import { withPlainKey } from "./view-shorthands.ts"
import { rowKeyOf } from "./emit/source.ts"

export interface FlatView {
  /** The statement that creates the stored rows. It has no subquery, ranking or shorthands. */
  readonly definition: CreateViewStatement
  readonly rank: RankDefinition | null
}

export type Key = Pick<CreateViewStatement, "primaryKey" | "clusteringOrder">

/** `from` is the table or view in the innermost FROM. Throws InvalidRequestError. */
export function flatView(statement: CreateViewStatement, from: TableSchema): FlatView {
  checkFlattenable(statement)
  const { kind, view, ifNotExists, baseTable, compactStorage, properties } = statement
  const { primaryKey, clusteringOrder } = withPlainKey(statement, statement.alias ?? from.name)
  const { ranking, qualify, ...flat } = flatQuery(statement, from, view.name)
  const columns = new Map(flat.columns)
  const rows = (key: Key): CreateViewStatement => ({
    kind,
    view,
    ifNotExists,
    baseTable,
    compactStorage,
    properties,
    isSql: true,
    selectors: [...columns].flatMap(([name, node]) => (usesRank(node) ? [] : selectorOf(node, name))),
    where: flat.where.flatMap(relationsOf),
    groupBy: [],
    ...key,
  })
  if (ranking === null) return { definition: withDerivedKey(rows({ primaryKey, clusteringOrder }), from), rank: null }
  const { limit, rest } = rankLimit(qualify)
  const { orderColumns, ...key } = addKey(columns, ranking, from)
  checkWrittenKey({ primaryKey, clusteringOrder }, key)
  return {
    definition: rows(key),
    rank: {
      ranking: {
        function: ranking.function,
        limit,
        orderColumns,
        ...(ranking.partitionBy.length === 0 ? { isWhole: true } : {}),
      },
      columns: new Map([...columns].filter(([, node]) => usesRank(node))),
      conditions: rest,
    },
  }
}

/** Derives the view's key, and adds its unselected columns to `columns`. */
function addKey(columns: Map<string, Selectable>, ranking: Ranking, from: TableSchema): Key & { orderColumns: number } {
  const taken = new Set(columns.keys())
  const selected = new Map([...columns].toReversed().map(([name, node]) => [expressionCql(node), name]))
  const inKey = new Set<string>()
  const add = (node: Selectable, wanted: string): string => {
    const name = takeName(wanted, from.name, taken)
    columns.set(name, node)
    return name
  }
  // An expression that is already in the key cannot affect the order.
  const nameIfNew = (node: Selectable): string[] => {
    const text = expressionCql(node)
    if (inKey.has(text)) return []
    inKey.add(text)
    return [selected.get(text) ?? add(node, selectorName({ selectable: node, alias: null, text }))]
  }
  const partitionKey = ranking.partitionBy.flatMap(nameIfNew)
  const order = ranking.orderBy.flatMap(({ expression, descending }) =>
    nameIfNew(expression).map((column) => ({ column, descending })),
  )
  const ties = rowKeyOf(from).map(columnNode).flatMap(nameIfNew)
  if (partitionKey.length === 0) partitionKey.push(add(parseExpression(`(text) '${WHOLE_TABLE_KEY}'`), "scope"))
  const clusteringOrder = [...order, ...ties.map((column) => ({ column, descending: false }))]
  const clustering = clusteringOrder.map(({ column }) => column)
  return { primaryKey: { partitionKey, clustering }, clusteringOrder, orderColumns: order.length }
}

/** DESCRIBE prints the key, so a statement may repeat it. */
export function checkWrittenKey(written: Key, derived: Key): void {
  const keyText = ({ primaryKey: { partitionKey, clustering } }: Key): string =>
    [`(${partitionKey.map(quoteIdentifier).join(", ")})`, ...clustering.map(quoteIdentifier)].join(", ")
  const orderText = ({ clusteringOrder }: Key): string =>
    clusteringOrder
      .map(({ column, descending }) => `${quoteIdentifier(column)} ${descending ? "DESC" : "ASC"}`)
      .join(", ")
  const check = (clause: string, text: typeof keyText): void => {
    if (text(written) === text(derived)) return
    throw new InvalidRequestError(
      `The ranking of this materialized view implies ${clause} (${text(derived)}): remove the clause`,
    )
  }
  if (written.primaryKey.partitionKey.length > 0) check("PRIMARY KEY", keyText)
  if (written.clusteringOrder.length > 0) check("CLUSTERING ORDER BY", orderText)
}
