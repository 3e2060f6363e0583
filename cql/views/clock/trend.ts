// Determines how an expression changes, for a given row, while the clock passes through one day in UTC. Days are taken
// one at a time because calendars are not monotonic: a month before 31 March at 01:00 is earlier than a month before
// 30 March at noon. A day also ends where a shifted or converted time has its midnight, or its zone changes its offset
// (coordinator/views/stages/clock-phases.ts).
import type { Selectable } from "../../language/ast-terms.ts"
import { CURRENT_DATE, clockCall, readsClock } from "../../language/clock-calls.ts"
import { isComparison, withoutLiteralCast, withoutParentheses } from "../../language/conditions.ts"
import { columnsIn } from "../../terms/expression-tree.ts"
import { typeNodeText } from "../../values/types.ts"
import { intervalParts } from "../../language/interval-syntax.ts"
import { parseDuration } from "../../values/duration-text.ts"

/** `clock` is the current timestamp itself. `monotonic` is rising or falling, depending on the row. */
export type Trend = "constant" | "clock" | "rising" | "falling" | "monotonic" | "unknown"

/** Tells an interval, whose days only grow, from a timestamp, whose day of the month starts again. */
export type IsInterval = (node: Selectable) => boolean

/** Functions that do not fall when an argument rises. */
const RISING_IN_ALL = /^(greatest|least|coalesce)$/
const RISING_IN_FIRST =
  /^(floor|ceil|ceiling|round|trunc|date|(min|max)_?timeuuid|to_?(date|timestamp|unix_?timestamp))$/
const ORDERED_TYPES = /^(timestamp|timestamptz|date|bigint|int|varint|decimal|double|float)$/
const CALENDAR_FIELDS =
  /^(date|to_?date|year|quarter|month|week|day|day_of_week|dow|isodow|doy|isoyear|decade|century)$/

export function trendOf(expression: Selectable, isInterval: IsInterval): Trend {
  const node = withoutParentheses(expression)
  const of = (operand: Selectable): Trend => trendOf(operand, isInterval)
  if (!readsClock(node)) return "constant"
  const clock = clockCall(node)
  if (clock !== null) return clock === CURRENT_DATE ? "constant" : "clock"
  if (node.kind === "negation") return reversed(of(node.operand))
  if (node.kind === "arithmetic") return ofArithmetic(node.operator, of(node.left), of(node.right))
  if (node.kind === "cast" || node.kind === "typeHint") return ofCast(typeNodeText(node.type), of(node.operand))
  if (node.kind === "function") return ofCall(node.name.name, node.arguments, isInterval)
  const operands = node.kind === "sql" ? node.operands : node.kind === "tuple" ? node.elements : null
  return operands?.every((each) => of(each) === "constant") === true ? "constant" : "unknown"
}

/** Returns the trend of the difference between the sides of a comparison, or `unknown` for any other expression. */
export function trendOfComparison(node: Selectable, isInterval: IsInterval): Trend {
  if (node.kind !== "sql" || !isComparison(node.operator)) return "unknown"
  const [left, right] = node.operands.map((each) => trendOf(each, isInterval)) as [Trend, Trend]
  return ofArithmetic("-", left, right)
}

/**
 * Whether the node counts the whole days, months or years between the clock and a fixed time. It can then change only at
 * that time of day, and at midnight.
 */
export function countsDays(node: Selectable, isInterval: IsInterval): boolean {
  if (node.kind !== "function" || node.name.name !== "date_part") return false
  const span = withoutParentheses(node.arguments[1] ?? node)
  const isDifference = span.kind === "arithmetic" && span.operator === "-"
  const isAge = span.kind === "function" && span.name.name === "age"
  const times = (isDifference ? [span.left, span.right] : isAge ? span.arguments : []).filter(readsClock)
  if (times.length !== 1 || !["day", "month", "year"].includes(unitOf(node.arguments[0]))) return false
  return trendOf(times[0] as Selectable, isInterval) === "clock" && isInterval(span)
}

/** Whether the node is a series up to the clock, in steps of a day or more. It gains at most one element a day. */
export function growsDaily(node: Selectable, isInterval: IsInterval): boolean {
  if (node.kind !== "function" || node.name.name !== "generate_series$list") return false
  const [start, stop] = node.arguments.map((each) => trendOf(each, isInterval))
  const step = withoutLiteralCast(withoutParentheses(node.arguments[2] ?? node))
  if (start !== "constant" || stop !== "clock" || step.kind !== "constant") return false
  const [added, subtracted] = intervalParts(step.text) ?? [step.text, null]
  const length = subtracted === null ? parseDuration(added ?? "") : null
  return length !== null && length.months + length.days > 0
}

function ofArithmetic(operator: string, left: Trend, right: Trend): Trend {
  if (operator === "+") return sum(left, right)
  if (operator === "-") return sum(left, reversed(right))
  if (left === "constant" && right === "constant") return "constant"
  const isScaled = operator === "*" ? [left, right].includes("constant") : operator === "/" && right === "constant"
  return isScaled && sum(left, right) !== "unknown" ? "monotonic" : "unknown"
}

function ofCast(type: string, operand: Trend): Trend {
  if (operand === "constant" || (operand === "clock" && type === "date")) return "constant"
  if (operand === "clock" && type.startsWith("timestamp")) return "clock"
  return ORDERED_TYPES.test(type) || (operand === "clock" && type === "time") ? derived(operand) : "unknown"
}

function ofCall(name: string, args: readonly Selectable[], isInterval: IsInterval): Trend {
  const trends = args.map((each) => trendOf(each, isInterval))
  if (RISING_IN_ALL.test(name)) return trends.reduce(sum, "constant")
  const at = trends.findIndex((each) => each !== "constant")
  if (at < 0) return "constant"
  if (at !== trends.findLastIndex((each) => each !== "constant")) return "unknown"
  const trend = trends[at] as Trend
  const isClock = trend === "clock"
  const unit = unitOf(args[0])
  // A stage finds the days of a zone once for all rows.
  const hasZone = name === "timezone" || (name === "date_trunc" && args.length > 2)
  if (hasZone && (at !== 1 || args.some((each) => columnsIn(each).length > 0))) return "unknown"
  if (name === "timezone") return trend
  if (name === "date_trunc" && at === 1) return isClock && CALENDAR_FIELDS.test(unit) ? "constant" : derived(trend)
  if (name === "date_bin" && at === 1) return derived(trend)
  if (name === "date_part" && at === 1)
    return unit === "day" && !isClock && isInterval(args[1] as Selectable) ? trend : ofField(unit, trend)
  if (at !== 0) return "unknown"
  if (name === "to_char")
    return isClock && !/hh|mi|s|ff|[ap]\.?m/i.test(textOf(args[1]) ?? "hh") ? "constant" : "unknown"
  const field = ofField(name, trend)
  return field === "unknown" && RISING_IN_FIRST.test(name) ? derived(trend) : field
}

/** A field starts again when a larger one changes. Only for the clock itself is that known to be at midnight. */
function ofField(field: string, trend: Trend): Trend {
  if (trend === "clock" && CALENDAR_FIELDS.test(field)) return "constant"
  return field === "epoch" || field === "year" || (trend === "clock" && field === "hour") ? derived(trend) : "unknown"
}

function sum(first: Trend, second: Trend): Trend {
  const [a, b] = [derived(first), derived(second)]
  if (a === "constant" || b === "constant") return a === "constant" ? b : a
  return a === b && a !== "monotonic" ? a : "unknown"
}

function reversed(trend: Trend): Trend {
  return derived(trend) === "rising" ? "falling" : trend === "falling" ? "rising" : trend
}

function derived(trend: Trend): Trend {
  return trend === "clock" ? "rising" : trend
}

function unitOf(node: Selectable | undefined): string {
  return textOf(node)?.toLowerCase().replace(/s$/, "") ?? ""
}

function textOf(written: Selectable | undefined): string | null {
  const node = written && withoutLiteralCast(written)
  return node?.kind === "constant" && node.type === "string" ? node.text : null
}
