// Interprets recorded values, which are JSON text.
import { replaceLiterals } from "../../../node/faults/statement-shape.ts"
import { CUT_SUFFIX, type RecordedCell, type RecordedPartition } from "../../../node/recording/request-record.ts"
import type { Request } from "./history.ts"

const DAY_MS = 86_400_000
/** A UUID, a long hexadecimal number or a ULID. */
const RANDOM_ID = /[\da-f]{8}-[\da-f]{4}-|(?=\d*[a-f])[\da-f]{16}|\b[0-7][\dA-Z]{25}\b/
/** A part of a key such as `id = 7, name = "a, b = c"`. A value that was cut may lack its closing quote. */
const KEY_PART = /(.+?) = (.{40}\.{3}#[\da-f]{12}|(?:"(?:[^"\\]|\\.)*"|[^"])*?)(?:, (?=[^",]+ = )|$)/gsy

/** The cells of one column in one row. A collection has several. */
export interface ColumnValue {
  readonly id: string
  readonly row: string
  readonly column: string
  readonly live: readonly RecordedCell[]
  readonly text: string
  readonly timestamp: number
  /** False for a write that changes only some elements of a collection. */
  readonly isWhole: boolean
}

export function columnValues({ cells }: RecordedPartition): ColumnValue[] {
  const named = cells.filter(({ column }) => column)
  return [...Map.groupBy(named, ({ row, column }) => `${row}\0${column}`)].map(([id, group]) => {
    const { row = "", column = "" } = group[0] as RecordedCell
    const whole = group.find(({ path }) => path === undefined)
    const live = group.filter(({ value, timestamp }) => value !== undefined && timestamp >= (whole?.timestamp ?? 0))
    const text = live.map(({ value }) => value).join(", ")
    const timestamp = group.reduce((newest, cell) => Math.max(newest, cell.timestamp), -Infinity)
    return { id, row, column, live, text, timestamp, isWhole: whole !== undefined }
  })
}

export function keyParts(key: string): (readonly [column: string, value: string])[] {
  return [...key.matchAll(KEY_PART)].map(([, column = "", value = ""]) => [column, value])
}

/** Returns the literals and bound values of a request, without quotes. */
export function termsOf({ statement, values }: Request): string[] {
  const terms = values.map(plainText)
  replaceLiterals(statement, (literal) => String(terms.push(literalText(literal))))
  return terms
}

function literalText(literal: string): string {
  return literal.replaceAll(/^(?:'|\$\$)|(?:'|\$\$)$/g, "").replaceAll("''", "'")
}

/** Returns a value without its quotes. A value that was cut keeps its suffix. */
export function plainText(value: string): string {
  return value.replaceAll(/^"|"$/g, "").replaceAll(/\\(["\\])/g, "$1")
}

/** Returns NaN unless the value is a number, in quotes or not. */
export function numberOf(value: string): number {
  return /^"?-?\d[\d.e+-]*"?$/i.test(value) ? Number(plainText(value)) : NaN
}

/** Subtracts, and rounds away the error of binary fractions. */
export function difference(a: number, b: number): number {
  return Number((a - b).toFixed(6))
}

/** Returns the number of elements of a collection, or the length of any other value. */
export function sizeOf({ live }: ColumnValue): number {
  const [cell] = live
  if (cell === undefined || cell.path !== undefined) return live.length
  return cell.bytes ?? plainText(cell.value ?? "").length
}

/** Returns the value if it is a number, or the sum of the numbers in a JSON object. Otherwise returns NaN. */
export function amountOf({ text, live }: ColumnValue): number {
  if (!/^"?\{/.test(text) || CUT_SUFFIX.test(text))
    return live.reduce((sum, { value = "" }) => sum + numberOf(value), 0)
  return (text.match(/(?<=": ?)-?[\d.]+/g) ?? [""]).reduce((sum, each) => sum + numberOf(each), 0)
}

/** Whether the value is about the time of the request, as text or in any unit from seconds to nanoseconds. */
export function isCurrentTime(value: string, { atMs }: Request): boolean {
  const time = /^"\d{4}-\d\d-\d\d[ T]\d/.test(value) ? Date.parse(plainText(value)) : numberOf(value)
  return [1000, 1, 1e-3, 1e-6].some((unitMs) => Math.abs(time * unitMs - atMs) < DAY_MS)
}

/** Whether the value seems to come from a clock or a random generator. */
export function looksGenerated(value: string, request: Request): boolean {
  return RANDOM_ID.test(value) || isCurrentTime(value, request)
}
