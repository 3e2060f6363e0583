// Lays out a Window. Any row may move up when another is deleted or expires, so the view stores all of them, keyed by
// PARTITION BY, then ORDER BY, then the rest of the source's key. Readers go through a partition in that order, up to any
// limit. A join can have that key only within its join key (join-prefix.ts).
import { quoteIdentifier } from "../../../data/types/type-name.ts"
import { unwrappedName } from "../../../data/schema/logical-columns.ts"
import { WHOLE_TABLE_KEY } from "../../../data/views/view-groups.ts"
import { InvalidRequestError } from "../../errors.ts"
import type { Selectable, Window as Over } from "../../language/ast-terms.ts"
import { checkedType } from "../../expressions/computation.ts"
import { columnNode, columnsIn, expressionCql, parseExpression } from "../../terms/expression-tree.ts"
import { type Key, isGiven, withKeyNames } from "../bind/key.ts"
import { rankLimit } from "../bind/rank-limit.ts"
import { rowKeyOf } from "../stored/source.ts"
import { Join } from "../plan/join.ts"
import { nodesOf } from "../plan/operator.ts"
import { Selection } from "../plan/selection.ts"
import { reduced } from "../plan/window-functions.ts"
import { type Window, usesWindow } from "../plan/window.ts"
import { type Source, filterOf, whereOf } from "../rewrite/merge.ts"
import { JoinPrefix } from "./join-prefix.ts"
import { type Layout, type Misfit, relationsIn } from "./layout.ts"

/** The terms of the window that affect the order, and the key columns that break ties. */
interface Order extends Over {
  readonly ties: readonly Selectable[]
}

/** Throws InvalidRequestError. REQUIRES: the tables of a join have a common key. */
export function rankingLayout(window: Window, source: Source, given: Key): Layout | Misfit {
  const { rest: conditions, ...limit } = rankLimit(window.qualify, window.ranking.function)
  const isJoin = source instanceof Join
  const order = isJoin ? orderOfJoin(window, source) : orderOfTable(window.ranking, rowKeyOf(source.table))
  if (typeof order === "string") return order
  const ranked = window.outputs.filter(({ node }) => usesWindow(node))
  const rows = new Selection(
    source,
    window.outputs.filter((each) => !ranked.includes(each)),
    window.names,
  )
  const partitionKey = order.partitionBy.map((node) => rows.select(node))
  const clusteringOrder = [
    ...order.orderBy,
    ...order.ties.map((expression) => ({ expression, descending: false })),
  ].map(({ expression, descending }) => ({ column: rows.select(expression), descending }))
  const isWhole = partitionKey.length === 0
  if (isWhole) partitionKey.push(rows.add(parseExpression(`(text) '${WHOLE_TABLE_KEY}'`), "scope"))
  const key = { primaryKey: { partitionKey, clustering: clusteringOrder.map(({ column }) => column) }, clusteringOrder }
  checkWrittenKey(
    withKeyNames(given, (name) => rows.keyName(name)),
    key,
  )
  const inputs = [...new Set([...nodesOf(ranked), ...conditions].map(reduced).flatMap(columnsIn))]
  const unselected = isJoin ? inputs.filter((name) => rows.find(columnNode(name)) === undefined) : []
  const rank = {
    ranking: {
      ...limit,
      orderColumns: order.orderBy.length,
      ...(isWhole ? { isWhole } : {}),
    },
    columns: new Map(ranked.map(({ name, node }) => [name, node])),
    conditions,
    inputs,
    hidden: new Set(unselected.map((name) => rows.add(columnNode(name), name))),
  }
  return { source, rank, selectors: rows.selectors, where: relationsIn(filterOf(window), []), ...key }
}

function orderOfTable({ partitionBy, orderBy }: Over, rowKey: readonly string[]): Order {
  // An expression that is already in the key cannot affect the order.
  const inKey = new Set<string>()
  const isNew = (node: Selectable): boolean => inKey.size < inKey.add(expressionCql(node)).size
  return {
    partitionBy: partitionBy.filter(isNew),
    orderBy: orderBy.filter(({ expression }) => isNew(expression)),
    ties: rowKey.map(columnNode).filter(isNew),
  }
}

function orderOfJoin(window: Window, join: Join): Order | Misfit {
  // Determined terms are omitted, so no later pass would report their mistakes.
  for (const node of window.terms) if (node.kind !== "column") checkedType(node, join.table, [])
  const prefix = new JoinPrefix(whereOf(window), join)
  const partitionBy = window.ranking.partitionBy.filter((node) => prefix.addJoinKey(node))
  if (partitionBy.length === 0 || window.ranking.partitionBy.some((node) => prefix.addClustering(node)))
    return `A materialized view can rank a join only within its join key: write PARTITION BY ${prefix.keyText} or DISTINCT ON (${prefix.keyText})`
  const orderBy = window.ranking.orderBy.filter(({ expression }) => prefix.addClustering(expression))
  const rest = prefix.complete(
    orderBy.map(({ expression }) => expression),
    "rank",
  )
  return typeof rest === "string"
    ? rest
    : { partitionBy, orderBy, ties: rest.map(({ fullName }) => columnNode(fullName)) }
}

/** DESCRIBE prints the key, so a statement may repeat it. */
function checkWrittenKey(written: Key, derived: Key): void {
  const keyText = ({ primaryKey: { partitionKey, clustering } }: Key): string =>
    [`(${partitionKey.map(quoteIdentifier).join(", ")})`, ...clustering.map(quoteIdentifier)].join(", ")
  const orderText = ({ clusteringOrder }: Key): string =>
    clusteringOrder
      .map(({ column, descending }) => `${quoteIdentifier(column)} ${descending ? "DESC" : "ASC"}`)
      .join(", ")
  const check = (clause: string, text: typeof keyText): void => {
    const implied = text(withKeyNames(derived, unwrappedName))
    if (text(written) === text(derived) || text(written) === implied) return
    throw new InvalidRequestError(
      `The ranking of this materialized view implies ${clause} (${implied}): remove the clause`,
    )
  }
  if (isGiven(written)) check("PRIMARY KEY", keyText)
  if (written.clusteringOrder.length > 0) check("CLUSTERING ORDER BY", orderText)
}
