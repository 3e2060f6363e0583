// Reduces window functions to those that readers compute: the ranking functions, and aggregates, last_value and nth_value
// over an explicit frame. For example, lag(x, 2) is last_value(x) over ROWS BETWEEN 2 PRECEDING AND 2 PRECEDING.
import { InvalidRequestError } from "../../errors.ts"
import { isAggregateName } from "../../functions/view-function-names.ts"
import type { Frame, FrameBound, FunctionNode, Selectable, WindowCall } from "../../language/ast-terms.ts"
import { isRankingCall, isWindowCall } from "../../language/parse-windows.ts"
import {
  asOperand,
  callNode,
  isFixed,
  expressionCql,
  parseExpression,
  replaceColumns,
  replaceNodes,
} from "../../terms/expression-tree.ts"
import { withoutLiteralCast } from "../../language/conditions.ts"
import { withSpanOf } from "../../language/source-spans.ts"

const MAX_OFFSET = 2 ** 31 - 1
const WHOLE: Frame = { unit: "rows", start: { side: "preceding" }, end: { side: "following" } }
const UP_TO_PEERS: Frame = { unit: "range", start: { side: "preceding" }, end: { side: "current" } }

/** The least and the greatest number of arguments of each function that is not an aggregate. */
export const WINDOW_ARGUMENTS: ReadonlyMap<string, readonly [number, number]> = new Map([
  ["row_number", [0, 0]],
  ["rank", [0, 0]],
  ["dense_rank", [0, 0]],
  ["percent_rank", [0, 0]],
  ["cume_dist", [0, 0]],
  ["ntile", [1, 1]],
  ["lag", [1, 3]],
  ["lead", [1, 3]],
  ["first_value", [1, 1]],
  ["last_value", [1, 1]],
  ["nth_value", [2, 2]],
])

/** The first `total % n` buckets have one row more than the others. */
const NTILE =
  "CAST(CASE WHEN row_number() <= (total % n) * (total / n + 1) THEN (row_number() - 1) / (total / n + 1) + 1 " +
  "ELSE (row_number() - 1 - total % n) / (total / n) + 1 END AS int)"
const PERCENT_RANK = "CAST(rank() - 1 AS double) / CAST(CASE WHEN total > 1 THEN total - 1 ELSE total END AS double)"

/** Whether the node calls a function that exists only with OVER. */
export function needsWindow(node: Selectable): boolean {
  return node.kind === "function" && node.name.keyspace === null && WINDOW_ARGUMENTS.has(node.name.name)
}

export function withoutOver(node: WindowCall): Selectable {
  const { over: _, ...call } = node
  return withSpanOf(node, call)
}

/**
 * The calls in the result have a frame, no PARTITION BY, and an ORDER BY only if the frame has an offset in RANGE. Throws
 * InvalidRequestError.
 */
export function reduced(expression: Selectable): Selectable {
  return replaceNodes(expression, (node) => (isWindowCall(node) && !isRankingCall(node) ? reducedCall(node) : null))
}

/** Returns the signed distance of a bound in ROWS or GROUPS, or null if it is UNBOUNDED. Throws InvalidRequestError. */
export function distanceOf({ side, offset }: FrameBound): number | null {
  if (side === "current") return 0
  if (offset === undefined) return null
  const distance = integerOf(offset, "The offset of a frame in ROWS or GROUPS", 0)
  return side === "preceding" ? 0 - distance : distance
}

function reducedCall(node: WindowCall): Selectable {
  const call = withoutOver(node)
  const frame = frameOf(node)
  const over = (inner: Selectable, each: Frame): Selectable => {
    const hasOffset = each.unit === "range" && (each.start.offset ?? each.end.offset) !== undefined
    const orderBy = hasOffset ? node.over.orderBy : []
    return withSpanOf(node, { ...inner, over: { partitionBy: [], orderBy, frame: each } }) as Selectable
  }
  if ("isDistinct" in call || "orderBy" in call)
    throw new InvalidRequestError(
      `A window function cannot have DISTINCT, WITHIN GROUP or an ORDER BY among its arguments (got ${expressionCql(call)}): use GROUP BY`,
    )
  if (call.kind !== "function" || isAggregateName(call.name)) return over(call, frame)
  const { name, arguments: operands } = checkedFunction(call)
  const [first, second, third] = operands as [Selectable, Selectable?, Selectable?]
  const count = (each: Frame): Selectable => over({ kind: "countRows" }, each)
  const total = count(WHOLE)
  switch (name.name) {
    case "percent_rank":
      return filled(PERCENT_RANK, { total })
    case "cume_dist": {
      const upto = count(node.over.orderBy.length === 0 ? WHOLE : UP_TO_PEERS)
      return filled("CAST(upto AS double) / CAST(total AS double)", { total, upto })
    }
    case "ntile":
      return filled(NTILE, { total, n: integer(integerOf(first, "The argument of ntile", 1)) })
    case "last_value":
      // The frame cannot be empty, so its start does not matter.
      return over(call, frame.start.side === "following" || frame.end.side === "preceding" ? frame : fromHead(frame))
    case "first_value":
    case "nth_value": {
      const position = second === undefined ? 1 : integerOf(second, "The position of nth_value", 1)
      const isFirst = position === 1 && frame.start.side !== "following" && frame.end.side === "following"
      return over(callNode("nth_value", [first, integer(position)]), isFirst ? toCurrent(frame) : frame)
    }
    default: {
      const offset = second === undefined ? 1 : integerOf(second, `The offset of ${name.name}`, -MAX_OFFSET)
      const side = offset < 0 === (name.name === "lag") ? "following" : "preceding"
      const bound: FrameBound = { side, offset: integer(Math.abs(offset)) }
      const row: Frame = { unit: "rows", start: bound, end: bound }
      const value = over(callNode("last_value", [first]), row)
      if (third === undefined) return value
      return filled("CASE WHEN found > 0 THEN value ELSE other END", { found: count(row), value, other: third })
    }
  }
}

function fromHead(frame: Frame): Frame {
  return { ...frame, start: WHOLE.start }
}

function toCurrent(frame: Frame): Frame {
  return { ...frame, end: { side: "current" } }
}

function frameOf({ over: { orderBy, frame = UP_TO_PEERS } }: WindowCall): Frame {
  const { unit, start, end } = frame
  if (unit === "groups" && orderBy.length === 0) throw new InvalidRequestError("A frame in GROUPS needs ORDER BY")
  if (unit === "range" && (start.offset ?? end.offset) !== undefined && orderBy.length !== 1)
    throw new InvalidRequestError("A frame in RANGE with an offset needs exactly one term in ORDER BY")
  for (const bound of [start, end]) {
    const { offset } = bound
    if (unit !== "range") distanceOf(bound)
    else if (offset !== undefined && (!isFixed(offset) || /-|\bNULL\b/.test(expressionCql(offset))))
      throw new InvalidRequestError(
        `The offset of a frame in RANGE must be a constant that is not negative (got ${expressionCql(offset)})`,
      )
  }
  // Without ORDER BY, all rows are peers.
  return orderBy.length === 0 && unit === "range" ? WHOLE : frame
}

function checkedFunction(call: FunctionNode<Selectable>): FunctionNode<Selectable> {
  const got = `(got ${expressionCql(call)})`
  if (!needsWindow(call))
    throw new InvalidRequestError(`OVER needs a window function or a native aggregate function ${got}`, call)
  if (call.filter !== undefined) throw new InvalidRequestError(`FILTER needs an aggregate function ${got}`, call)
  const [least, most] = WINDOW_ARGUMENTS.get(call.name.name) as readonly [number, number]
  if (call.arguments.length >= least && call.arguments.length <= most) return call
  const count = least === most ? least : `${least} to ${most}`
  throw new InvalidRequestError(`${call.name.name} takes ${count} argument${most === 1 ? "" : "s"} ${got}`, call)
}

function integerOf(written: Selectable, what: string, least: number): number {
  const node = withoutLiteralCast(written)
  const value = node.kind === "constant" && node.type === "integer" ? Number(node.text) : Number.NaN
  if (value >= least && value <= MAX_OFFSET) return value
  throw new InvalidRequestError(
    `${what} must be an integer constant between ${least} and ${MAX_OFFSET} (got ${expressionCql(node)})`,
  )
}

function integer(value: number): Selectable {
  return { kind: "constant", type: "integer", text: String(value) }
}

function filled(template: string, values: Readonly<Record<string, Selectable>>): Selectable {
  return asOperand(replaceColumns(parseExpression(template), (name) => asOperand(values[name] as Selectable)))
}
