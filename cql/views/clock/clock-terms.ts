// Finds the clock terms of an expression: the parts that read the clock, and whose value for a given row changes at most
// once within a day in UTC. They are ordering comparisons with a monotonic function of the time, counts of whole days,
// and any expressions that read only the date. A stage can therefore store them, and find their next change by bisection.
import { InvalidRequestError } from "../../errors.ts"
import type { Selectable, SqlNode } from "../../language/ast-terms.ts"
import { readsClock, CURRENT_TIMESTAMP, clockCall } from "../../language/clock-calls.ts"
import { sqlNode, withoutParentheses } from "../../language/conditions.ts"
import { hasAggregate } from "../../select/run/select-having.ts"
import { asOperand, expressionCql, replaceNodes, nodesIn } from "../../terms/expression-tree.ts"
import { usesWindow } from "../plan/window.ts"
import { type IsInterval, countsDays, growsDaily, trendOf, trendOfComparison } from "./trend.ts"

export class ClockTerms {
  readonly #isInterval: IsInterval

  constructor(isInterval: IsInterval) {
    this.#isInterval = isInterval
  }

  /** `=`, `!=` and BETWEEN can change twice as time passes, so each becomes two comparisons that change once. */
  ordered(expression: Selectable): Selectable {
    return replaceNodes(expression, (node) => {
      if (!readsClock(node) || trendOf(node, this.#isInterval) === "constant") return node
      const halves = node.kind === "sql" ? halvesOf(node) : null
      if (halves === null || !halves.operands.every((each) => this.#isOrdering(each))) return null
      return node === expression ? halves : asOperand(halves)
    })
  }

  /** Replaces the outermost terms that can be computed from one row, except where `replacement` returns null. */
  replace(expression: Selectable, replacement: (term: Selectable) => Selectable | null): Selectable {
    return replaceNodes(expression, (node) => {
      if (!readsClock(node)) return node
      return this.isTerm(node) ? (replacement(withoutParentheses(node)) ?? node) : null
    })
  }

  isTerm(expression: Selectable): boolean {
    const node = withoutParentheses(expression)
    if (!readsClock(node) || hasAggregate(node) || usesWindow(node)) return false
    if (node.kind === "sql" && node.operator !== "=" && node.operator !== "!=" && this.#isOrdering(node)) return true
    if (countsDays(node, this.#isInterval) || growsDaily(node, this.#isInterval)) return true
    return node.kind !== "tuple" && trendOf(node, this.#isInterval) === "constant"
  }

  #isOrdering(node: Selectable): boolean {
    return trendOfComparison(node, this.#isInterval) !== "unknown"
  }
}

export function continuousClock(node: Selectable): InvalidRequestError {
  return new InvalidRequestError(
    `A materialized view cannot keep a value that changes continuously with the current time (got ${expressionCql(node).replaceAll(/system\."(\w+)\$list"/g, "$1")}): ` +
      "compare it with a value of the row, use current_date, or compute the value when the view is read",
    nodesIn(node).find((each) => clockCall(each) === CURRENT_TIMESTAMP),
  )
}

function halvesOf({ operator, operands, isNegated }: SqlNode): SqlNode | null {
  if (operator !== "=" && operator !== "!=" && operator !== "between") return null
  const [value, low, high = low] = operands as readonly [Selectable, Selectable, Selectable?]
  return operator === "!=" || isNegated === true
    ? sqlNode("or", [sqlNode("<", [value, low]), sqlNode(">", [value, high])])
    : sqlNode("and", [sqlNode(">=", [value, low]), sqlNode("<=", [value, high])])
}
