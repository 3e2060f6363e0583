// Assigns the window functions of one SELECT to levels, each of which is one order of the rows. They are listed in the
// order in which they apply: the windows of the functions, with QUALIFY on the last, then DISTINCT ON, and then LIMIT.
import { InvalidRequestError } from "../../errors.ts"
import type { Frame, FrameBound, Selectable, SortKey, WindowCall, Window as Over } from "../../language/ast-terms.ts"
import { withoutParentheses } from "../../language/conditions.ts"
import { type RankingFunction, isRankingCall, isWindowCall } from "../../language/parse-windows.ts"
import { isNativeAggregate } from "../../select/run/select-having.ts"
import { expressionCql, nodesIn } from "../../terms/expression-tree.ts"
import { reduced, withoutOver } from "../plan/window-functions.ts"
import { type Ranking, usesWindow } from "../plan/window.ts"
import { withSpanOf } from "../../language/source-spans.ts"

export interface Level {
  readonly ranking: Ranking
  readonly qualify: readonly Selectable[]
  /** What the level computes for each of its calls, by the call's text. */
  readonly calls: Map<string, Selectable>
}

/** The results of these do not depend on the order of their rows. */
const COMMUTATIVE = /^(count|sum|avg|min|max|bool_and|bool_or|every|stddev\w*|var\w+)$/

/** `limits` are the levels of DISTINCT ON and LIMIT. Throws InvalidRequestError. */
export function levelsOf(expressions: readonly Selectable[], qualify: Selectable[], limits: readonly Level[]): Level[] {
  const terms = limits.flatMap(({ ranking }) => termsOf(ranking))
  const calls = [...expressions, ...qualify, ...terms].flatMap(nodesIn).filter(isWindowCall)
  if (qualify.length > 0 && calls.length === 0)
    throw new InvalidRequestError("QUALIFY needs a window function in the same SELECT: write the condition in WHERE")
  // The functions may share the first limit's level, because frames also see the rows that it leaves out.
  const shared = qualify.length === 0 && !terms.some(usesWindow) ? limits.slice(0, 1) : []
  const levels = [...shared]
  // A total fits any order, so it is assigned last. Ranks go to the top, where a limit on them can end a read.
  const priority = (call: WindowCall): number => (isRankingCall(call) ? 0 : isTotal(call) ? 2 : 1)
  for (const written of calls.toSorted((a, b) => priority(a) - priority(b))) {
    checkCall(written)
    const call = forwards(written)
    const fits = ({ ranking }: Level): boolean =>
      partitionText(ranking) === partitionText(call.over) &&
      (isTotal(call) || orderText(ranking) === orderText(call.over))
    if (!levels.some(fits)) levels.unshift(newLevel(isRankingCall(call) ? call.name.name : "row_number", call.over, []))
    levels.findLast(fits)?.calls.set(expressionCql(written), isRankingCall(call) ? withoutOver(call) : call)
  }
  const last = qualify.length === 0 ? [] : [{ ...(levels.pop() as Level), qualify }]
  const all = [...levels, ...last, ...limits.slice(shared.length)]
  return isPlainTopN(all, calls) ? all : all.map((each) => ({ ...each, ranking: { ...each.ranking, isGeneral: true } }))
}

export function newLevel(name: RankingFunction, over: Over, qualify: readonly Selectable[]): Level {
  const partitionBy = over.partitionBy.map(withoutParentheses)
  const orderBy = over.orderBy.map((key) => ({ ...key, expression: withoutParentheses(key.expression) }))
  return { ranking: { function: name, partitionBy, orderBy }, qualify, calls: new Map() }
}

function termsOf({ partitionBy, orderBy }: Over): Selectable[] {
  return [...partitionBy, ...orderBy.map(({ expression }) => expression)]
}

function isPlainTopN(levels: readonly Level[], calls: readonly WindowCall[]): boolean {
  const { ranking } = levels[0] as Level
  const isPlain = ({ orderBy, frame, isNamed }: Over): boolean =>
    (frame ?? isNamed) === undefined && orderBy.every(({ nullsFirst }) => nullsFirst === undefined)
  const isOwn = (call: WindowCall): boolean => isRankingCall(call) && call.name.name === ranking.function
  return levels.length === 1 && isPlain(ranking) && calls.every((call) => isOwn(call) && isPlain(call.over))
}

function checkCall(call: WindowCall): void {
  if (nodesIn(call).slice(1).some(isWindowCall))
    throw new InvalidRequestError(
      `Window functions cannot be nested (got ${expressionCql(call)}): compute the inner one in a subquery`,
    )
  reduced(call)
}

function isTotal(call: WindowCall): boolean {
  return call.over.orderBy.length === 0 && call.over.frame === undefined && isNativeAggregate(withoutOver(call))
}

/** A frame from a moving start to the end of the partition would not fit in memory, but is a running total in reverse. */
function forwards(call: WindowCall): WindowCall {
  const { frame, orderBy } = call.over
  const isUnbounded = ({ side, offset }: FrameBound): boolean => side !== "current" && offset === undefined
  if (frame === undefined || orderBy.length === 0 || isUnbounded(frame.start) || !isUnbounded(frame.end)) return call
  if (call.kind === "function" && !COMMUTATIVE.test(call.name.name)) return call
  const { side } = frame.start
  const end = {
    ...frame.start,
    side: side === "current" ? side : side === "preceding" ? "following" : "preceding",
  } as const
  const reversed = orderBy.map(({ expression, descending, nullsFirst }): SortKey => ({
    expression,
    descending: !descending,
    ...(nullsFirst === undefined ? {} : { nullsFirst: !nullsFirst }),
  }))
  const mirrored: Frame = { unit: frame.unit, start: { side: "preceding" }, end }
  return withSpanOf(call, { ...call, over: { ...call.over, orderBy: reversed, frame: mirrored } })
}

function partitionText({ partitionBy }: Over): string {
  return JSON.stringify([...new Set(partitionBy.map((node) => expressionCql(withoutParentheses(node))))].toSorted())
}

function orderText({ orderBy }: Over): string {
  return JSON.stringify(
    orderBy.map(({ expression, descending, nullsFirst = descending }) => [
      expressionCql(withoutParentheses(expression)),
      descending,
      nullsFirst,
    ]),
  )
}
