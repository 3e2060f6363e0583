// Parses SQL's names for the types of times and intervals, such as `timestamp(3) with time zone`.
import type { TokenStream } from "./token-stream.ts"
import { TOKEN } from "./tokens.ts"

export interface TimeType {
  readonly name: "timestamp" | "timestamptz" | "time" | "duration"
  /** The number of digits after the seconds, unless the type has no more than those anyway. */
  readonly precision: string | null
}

const FIELDS = ["year", "month", "day", "hour", "minute", "second"]

/** Returns null, consuming nothing, at any other type. */
export function parseTimeType(stream: TokenStream): TimeType | null {
  const word = (["timestamp", "timestamptz", "time", "interval"] as const).find((each) => stream.takeWord(each))
  if (word === undefined) return null
  const hasPrecision = stream.isSymbol("(") && stream.kind(1) === TOKEN.integer && stream.isSymbol(")", 2)
  const isCoarser = hasPrecision && Number(stream.text(1)) < (word.startsWith("timestamp") ? 3 : 6)
  const precision = isCoarser ? stream.text(1) : null
  if (hasPrecision) stream.reset(stream.at + 3)
  if (word === "interval") return { name: "duration", precision }
  const namesZone = stream.isWord("time", 1) && stream.isWord("zone", 2)
  const hasZone = namesZone && stream.isWord("with")
  if (hasZone && word === "time") throw new SyntaxError("There is no type TIME WITH TIME ZONE: use a timestamp")
  if (hasZone || (namesZone && stream.isWord("without"))) stream.reset(stream.at + 3)
  return { name: hasZone ? "timestamptz" : word, precision }
}

/** Consumes `DAY` or `DAY TO SECOND`, and returns the first and the last field. Returns null if there is none. */
export function takeIntervalFields(stream: TokenStream): [string, string] | null {
  const take = (): string | null => FIELDS.find((each) => stream.takeWord(each)) ?? null
  const first = take()
  if (first === null) return null
  const last = stream.takeWord("to") ? take() : first
  if (last === null) throw stream.mismatch("a field of an interval")
  return [first, last]
}
