// Parses Oracle's clauses between a view's name and AS, and translates them into view options:
//
//   BUILD IMMEDIATE | DEFERRED
//   REFRESH [FAST | COMPLETE | FORCE] [ON COMMIT | ON STATEMENT | ON DEMAND] [[START WITH SYSDATE] NEXT SYSDATE + ...]
//   ENABLE | DISABLE QUERY REWRITE
//
// Every refresh method gives the same rows, so the method only chooses the default for when the view is refreshed.
import { SyntaxError } from "../errors.ts"
import type { Property } from "./ast-schema.ts"
import { addProperty } from "./parse-properties.ts"
import { parseLeaf } from "./parse-terms.ts"
import type { TokenStream } from "./token-stream.ts"

const UNIT_SECONDS = { second: 1, minute: 60, hour: 3600, day: 86_400 } as const

export function parseRefreshClauses(stream: TokenStream): Property[] {
  const properties: Property[] = []
  for (let clause = takeClause(stream); clause !== null; clause = takeClause(stream)) {
    for (const property of clause) addProperty(properties, property)
  }
  return properties
}

/** Parses PostgreSQL's optional WITH [NO] DATA at the end of a definition. */
export function parseDataClause(stream: TokenStream): Property[] {
  if (stream.takeWords("with", "data")) return [option("build", "immediate")]
  if (!stream.takeWords("with", "no")) return []
  stream.expectWord("data")
  return [option("build", "deferred")]
}

function takeClause(stream: TokenStream): Property[] | null {
  if (stream.takeWord("build")) return [option("build", oneOf(stream, ["immediate", "deferred"]))]
  if (stream.takeWord("refresh")) return parseRefresh(stream)
  if (stream.takeWords("never", "refresh"))
    throw new SyntaxError("Materialized views cannot have NEVER REFRESH: write REFRESH ON DEMAND")
  const isEnabled = stream.takeWord("enable")
  if (!isEnabled && !stream.takeWord("disable")) return null
  stream.expectWord("query")
  stream.expectWord("rewrite")
  return [option("query_rewrite", String(isEnabled))]
}

function parseRefresh(stream: TokenStream): Property[] {
  const method = ["fast", "complete", "force"].find((word) => stream.takeWord(word))
  const event = stream.takeWord("on") ? oneOf(stream, ["commit", "statement", "demand"]) : null
  if (event !== null && event !== "demand")
    return [option("refresh", "immediate"), option("synchronous_updates", "true")]
  if (stream.isWord("start") || stream.isWord("next")) {
    const entries = [{ key: "every", value: `${parseScheduleSeconds(stream)}s` }]
    return [{ name: "refresh", value: { kind: "map", entries } }]
  }
  if (method === undefined && event === null) throw stream.mismatch("FAST, COMPLETE, FORCE, ON or NEXT")
  return [option("refresh", event === "demand" || method === "complete" ? "on_demand" : "immediate")]
}

/** Parses a schedule whose period is a number of days, such as `1/24`, or an interval, such as `INTERVAL '1' HOUR`. */
function parseScheduleSeconds(stream: TokenStream): number {
  if (stream.takeWords("start", "with") && !stream.takeWord("sysdate")) throw unsupportedSchedule()
  if (!stream.takeWords("next", "sysdate") || !stream.takeSymbol("+")) throw unsupportedSchedule()
  if (stream.takeWord("interval"))
    return Math.round(parsePositive(stream) * UNIT_SECONDS[oneOf(stream, ["second", "minute", "hour", "day"])])
  let seconds = parsePositive(stream) * UNIT_SECONDS.day
  while (stream.takeSymbol("/")) seconds /= parsePositive(stream)
  return Math.round(seconds)
}

function parsePositive(stream: TokenStream): number {
  const leaf = parseLeaf(stream)
  if (leaf?.kind === "constant" && Number(leaf.text) > 0) return Number(leaf.text)
  throw unsupportedSchedule()
}

function unsupportedSchedule(): SyntaxError {
  return new SyntaxError(
    "A refresh schedule starts now and has a fixed period: write REFRESH NEXT SYSDATE + INTERVAL '1' HOUR",
  )
}

function oneOf<const Word extends string>(stream: TokenStream, words: readonly Word[]): Word {
  const found = words.find((word) => stream.takeWord(word))
  if (found === undefined) throw stream.mismatch(words.map((word) => word.toUpperCase()).join(" or "))
  return found
}

function option(name: string, text: string): Property {
  return { name, value: { kind: "text", text } }
}
