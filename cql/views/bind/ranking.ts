// Binds DISTINCT ON, ORDER BY, LIMIT, QUALIFY and the ranking functions of one SELECT. All become one Window. A whole
// term of ORDER BY or DISTINCT ON means an alias before it means a column.
import { InvalidRequestError } from "../../errors.ts"
import type { ViewQuery } from "../../language/ast-schema.ts"
import type { Selectable, Window as Over } from "../../language/ast-terms.ts"
import { conjunctsOf, withoutParentheses } from "../../language/conditions.ts"
import { type RankingFunction, isRankingCall } from "../../language/parse-windows.ts"
import { bareColumns, hasAggregate, isNativeAggregate } from "../../select/select-having.ts"
import { columnNode, expressionCql, nodesIn, parseExpression, replaceNodes } from "../../terms/expression-tree.ts"
import { Aggregate } from "../plan/aggregate.ts"
import { Filter } from "../plan/filter.ts"
import { type Operator, nodesOf, replacedOutputs } from "../plan/operator.ts"
import { Selection } from "../plan/selection.ts"
import { type Ranking, Window, usesRank } from "../plan/window.ts"
import { checkRankLimit } from "./rank-limit.ts"
import type { SelectList } from "./select-list.ts"

/** `input` is the SELECT's Aggregate if it has one, and otherwise its Filter. Throws InvalidRequestError. */
export function bindRanking(query: ViewQuery, list: SelectList, input: Operator): Window {
  const { distinctOn, orderBy = [], limit } = query
  let ranking: Ranking | undefined
  const rankBy = (name: RankingFunction, over: Over): void => {
    const next = {
      function: name,
      partitionBy: over.partitionBy.map(withoutParentheses),
      orderBy: over.orderBy.map((key) => ({ ...key, expression: withoutParentheses(key.expression) })),
    }
    if (JSON.stringify(ranking ?? next) !== JSON.stringify(next)) throw twoRankings()
    ranking = next
  }
  const withoutWindows = (expression: Selectable): Selectable =>
    replaceNodes(expression, (node) => {
      if (!isRankingCall(node)) return usesRank(node) ? null : node
      const { over, ...call } = node
      rankBy(node.name.name, over as Over)
      return call
    })
  const outputs = replacedOutputs(list.outputs(), withoutWindows)
  const qualify = query.qualify === undefined ? [] : conjunctsOf(withoutWindows(list.scope.bind(query.qualify)))
  if (query.qualify !== undefined && ranking === undefined)
    throw new InvalidRequestError("QUALIFY needs a ranking function in the same SELECT: write the condition in WHERE")
  if ((distinctOn ?? limit) !== undefined) {
    if (query.qualify !== undefined || (distinctOn !== undefined && limit !== undefined)) throw twoRankings()
    const { count = 1, offset = 0, withTies = false } = limit ?? {}
    const name = withTies ? "rank" : "row_number"
    const termOf = (node: Selectable): Selectable => {
      const selected = node.kind === "column" ? list.named(node.name) : list.atPosition(node, "ORDER BY")
      return withoutWindows(selected?.node ?? list.scope.bind(node))
    }
    rankBy(name, {
      partitionBy: (distinctOn ?? []).map(termOf),
      orderBy: orderBy.map((key) => ({ ...key, expression: termOf(key.expression) })),
    })
    qualify.push(parseExpression(`${name}() <= ${count + offset}`))
    if (offset > 0) qualify.push(parseExpression(`${name}() > ${offset}`))
  }
  if (ranking === undefined)
    throw new InvalidRequestError("OVER in a materialized view needs row_number(), rank() or dense_rank()")
  const window = new Window(input, outputs, ranking, qualify)
  return input instanceof Aggregate ? overGroups(window, input, list.scope.from.plan) : window
}

/** Throws InvalidRequestError. */
export function checkOrderAndLimit({ orderBy, limit, distinctOn }: ViewQuery): void {
  if (orderBy !== undefined && (limit ?? distinctOn) === undefined)
    throw new InvalidRequestError(
      "ORDER BY in a materialized view needs LIMIT or DISTINCT ON: remove it. Rows are sorted by their rank, or by PRIMARY KEY and CLUSTERING ORDER BY",
    )
  if (limit === undefined) return
  if (orderBy === undefined) throw new InvalidRequestError("LIMIT in a materialized view needs an order: add ORDER BY")
  if (limit.offset < 0) throw new InvalidRequestError("OFFSET must not be negative")
  if (limit.offset > 0 && limit.withTies)
    throw new InvalidRequestError(
      "A materialized view cannot combine OFFSET and WITH TIES: write QUALIFY rank() OVER (ORDER BY ...) BETWEEN 11 AND 20",
    )
  checkRankLimit(limit.count)
  checkRankLimit(limit.count + limit.offset)
}

/** Rewrites a window over the rows of `from` into one over their groups, which gain the aggregates that it needs. */
function overGroups(window: Window, aggregate: Aggregate, from: Operator): Window {
  const textOf = (node: Selectable): string => expressionCql(withoutParentheses(node))
  const names = new Map(aggregate.outputs.toReversed().map(({ name, node }) => [textOf(node), name]))
  const selected = new Set(nodesOf(aggregate.outputs))
  const added = new Selection(from, [], [...window.names, ...aggregate.names])
  const grouped = (expression: Selectable): Selectable =>
    replaceNodes(expression, (node) => {
      if (node.kind === "constant" || usesRank(node)) return null
      // An expression that names an alias is computed from that column.
      const isNew = (): boolean => bareColumns(node).length === 0 && !nodesIn(node).some((each) => selected.has(each))
      const isWhole = node.kind === "column" || isNativeAggregate(node) || (hasAggregate(node) && isNew())
      const name = names.get(textOf(node)) ?? (isWhole ? added.add(withoutParentheses(node), undefined, "group") : null)
      if (name === null) return null
      names.set(textOf(node), name)
      return columnNode(name)
    })
  const outputs = window.outputs.map(({ name, node }) => ({
    name,
    node: usesRank(node) ? grouped(node) : columnNode(name),
  }))
  const { ranking, qualify } = window.selecting([]).over([aggregate], grouped)
  const groups = aggregate.selecting([...aggregate.outputs, ...added.outputs])
  return new Window(new Filter(groups, []), outputs, ranking, qualify)
}

function twoRankings(): InvalidRequestError {
  return new InvalidRequestError(
    "A materialized view can rank its rows only once: keep one of DISTINCT ON, LIMIT and the ranking functions, " +
      "and use LIMIT when reading, or create a view for each ranking",
  )
}
