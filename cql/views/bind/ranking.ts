// Binds DISTINCT ON, ORDER BY, LIMIT, QUALIFY and the window functions of one SELECT, to a Window for each order.
import { InvalidRequestError } from "../../errors.ts"
import type { RankingClauses } from "../../language/ast-view-query.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { conjunctsOf, withoutParentheses } from "../../language/conditions.ts"
import { isRankingCall, isWindowCall } from "../../language/parse-windows.ts"
import { bareColumns, hasAggregate, isNativeAggregate } from "../../select/run/select-having.ts"
import {
  columnNode,
  columnsIn,
  expressionCql,
  nodesIn,
  parseExpression,
  replaceNodes,
} from "../../terms/expression-tree.ts"
import { Aggregate } from "../plan/aggregate.ts"
import { Filter } from "../plan/filter.ts"
import { type Operator, type Output, nodesOf } from "../plan/operator.ts"
import { Selection } from "../plan/selection.ts"
import { Window, usesWindow } from "../plan/window.ts"
import { checkRankLimit } from "./rank-limit.ts"
import { type Level, levelsOf, newLevel } from "./window-levels.ts"

/** `input` is the SELECT's Aggregate if it has one, and otherwise its Filter. Throws InvalidRequestError. */
export function bindRanking(
  clauses: RankingClauses,
  selected: readonly Output[],
  input: Operator,
  from: Operator,
  isDirect: boolean,
): Window {
  const outputs = selected.map(({ name, node }) => ({ name, node }))
  const qualify = clauses.qualify === undefined ? [] : conjunctsOf(clauses.qualify)
  const levels = levelsOf(nodesOf(outputs), qualify, limitsOf(clauses)).map((level): Level =>
    isDirect ? level : { ...level, ranking: { ...level.ranking, isGeneral: true } },
  )
  return stacked(levels, outputs, input, from)
}

function limitsOf({ distinctOn, orderBy = [], limit }: RankingClauses): Level[] {
  if ((distinctOn ?? limit) === undefined) return []
  const levelOf = (partitionBy: readonly Selectable[], { count = 1, offset = 0, withTies = false }): Level => {
    const name = withTies ? "rank" : "row_number"
    const conditions = [`${name}() <= ${count + offset}`, ...(offset > 0 ? [`${name}() > ${offset}`] : [])]
    return newLevel(name, { partitionBy, orderBy }, conditions.map(parseExpression))
  }
  return [...(distinctOn === undefined ? [] : [levelOf(distinctOn, {})]), ...(limit ? [levelOf([], limit)] : [])]
}

/** Returns a Window for the last level, which reads those of the others. Expressions are over the columns of `from`. */
function stacked(levels: readonly Level[], outputs: readonly Output[], input: Operator, from: Operator): Window {
  const { ranking, qualify, calls } = levels.at(-1) as Level
  const written = new Window(input, outputs, ranking, qualify)
  const ownCall = (node: Selectable): Selectable | null =>
    isWindowCall(node) ? (calls.get(expressionCql(node)) ?? null) : null
  if (levels.length === 1) {
    // The other parts are not copied, because `overGroups` recognizes an alias by the identity of its expression.
    const window = written.over([input], (root) =>
      replaceNodes(root, (node) => (usesWindow(node) ? ownCall(node) : node)),
    )
    return input instanceof Aggregate ? overGroups(window, input, from) : window
  }
  const keys = new Set(input instanceof Aggregate ? nodesOf(input.keys).map(textOf) : [])
  const isBelow = (node: Selectable): boolean => !nodesIn(node).some((each) => ownCall(each) !== null)
  const passed = outputs.filter(
    ({ node }) => isBelow(node) && (columnsIn(node).length > 0 || usesWindow(node) || hasAggregate(node)),
  )
  const below = new Selection(from, passed, [...written.names, "scope"])
  const lifted = (expression: Selectable): Selectable =>
    replaceNodes(expression, (node) => {
      const own = ownCall(node)
      if (own !== null) return replaceNodes(own, (each) => (each === own ? null : lifted(each)))
      if (isRankingCall(node) && !isWindowCall(node)) return node
      if (node.kind === "column") return columnNode(below.select(node))
      const isWhole =
        isWindowCall(node) || isNativeAggregate(node) || (node.kind !== "constant" && keys.has(textOf(node)))
      return isWhole ? columnNode(below.select(node, `value$${below.columns.size}`)) : null
    })
  const window = written.selecting([]).over([input], lifted)
  const selected = outputs.map((each) => ({
    name: each.name,
    node: passed.includes(each) ? columnNode(each.name) : lifted(each.node),
  }))
  const lower = stacked(levels.slice(0, -1), below.outputs, input, from)
  return new Window(new Filter(lower, []), selected, window.ranking, window.qualify)
}

/** Throws InvalidRequestError. */
export function checkLimit({ limit }: RankingClauses): void {
  if (limit === undefined) return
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
  const names = new Map(aggregate.outputs.toReversed().map(({ name, node }) => [textOf(node), name]))
  const selectedAs = new Map(aggregate.outputs.map(({ name, node }) => [name, textOf(node)]))
  const selected = new Set(nodesOf(aggregate.outputs))
  const added = new Selection(from, [], [...window.names, ...aggregate.names])
  const grouped = (expression: Selectable): Selectable =>
    replaceNodes(expression, (node) => {
      if (node.kind === "constant" || usesWindow(node)) return null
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
    node: selectedAs.get(name) === textOf(node) ? columnNode(name) : grouped(node),
  }))
  const { ranking, qualify } = window.selecting([]).over([aggregate], grouped)
  const groups = aggregate.selecting([...aggregate.outputs, ...added.outputs])
  return new Window(new Filter(groups, []), outputs, ranking, qualify)
}

function textOf(node: Selectable): string {
  return expressionCql(withoutParentheses(node))
}
