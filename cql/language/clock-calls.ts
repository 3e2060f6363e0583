// The spellings of the current time in a view definition. The binder replaces them all with `current_timestamp()` or
// `current_date()`. In particular, now() is a timestamp there, and not a timeuuid as it is elsewhere in CQL.
import type { Selectable } from "./ast-terms.ts"

export const CURRENT_TIMESTAMP = call("current_timestamp")
export const CURRENT_DATE = call("current_date")

const KEYWORDS: ReadonlyMap<string, Selectable> = new Map([
  ["current_timestamp", CURRENT_TIMESTAMP],
  ["localtimestamp", { kind: "cast", operand: CURRENT_TIMESTAMP, type: { kind: "native", name: "timestamp" } }],
  ["current_date", CURRENT_DATE],
])

const FUNCTIONS: ReadonlyMap<string, Selectable> = new Map([
  ["now", CURRENT_TIMESTAMP],
  ["current_timestamp", CURRENT_TIMESTAMP],
  ["currenttimestamp", CURRENT_TIMESTAMP],
  ["transaction_timestamp", CURRENT_TIMESTAMP],
  ["statement_timestamp", CURRENT_TIMESTAMP],
  ["clock_timestamp", CURRENT_TIMESTAMP],
  ["current_date", CURRENT_DATE],
  ["currentdate", CURRENT_DATE],
])

/** Returns what a name means if no column or alias has it. */
export function clockKeyword(name: string): Selectable | undefined {
  return KEYWORDS.get(name)
}

/** Returns CURRENT_TIMESTAMP or CURRENT_DATE if the node is a call that means the same, and otherwise null. */
export function clockCall(node: Selectable): Selectable | null {
  if (node.kind !== "function" || (node.name.keyspace ?? "system") !== "system") return null
  if (Object.keys(node).some((key) => !(key in CURRENT_DATE))) return null
  const [first, second] = node.arguments
  if (first === undefined) return FUNCTIONS.get(node.name.name) ?? null
  const isConversion = second === undefined && /^to_?timestamp$/.test(node.name.name)
  return isConversion && clockCall(first) === CURRENT_TIMESTAMP ? CURRENT_TIMESTAMP : null
}

/** Whether any part of a syntax tree calls one of these functions. */
export function readsClock(syntax: unknown): boolean {
  if (typeof syntax !== "object" || syntax === null) return false
  return clockCall(syntax as Selectable) !== null || Object.values(syntax).some(readsClock)
}

function call(name: string): Selectable {
  return { kind: "function", name: { keyspace: null, name }, arguments: [] }
}
