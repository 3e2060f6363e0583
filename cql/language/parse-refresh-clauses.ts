// Parses Oracle's clauses after a view's name in CREATE and ALTER, and translates them into view options:
//
//   BUILD IMMEDIATE | DEFERRED
//   REFRESH [FAST | COMPLETE | FORCE] [ON COMMIT | ON STATEMENT | ON DEMAND] [[START WITH date] NEXT date]
//   ENABLE | DISABLE QUERY REWRITE
//
// Every refresh method gives the same rows, so the method only chooses the default for when the view is refreshed.
import { SyntaxError } from "../errors.ts"
import type { Property } from "./ast-schema.ts"
import { addProperty } from "./parse-properties.ts"
import { parseSchedule } from "./parse-schedule.ts"
import { startsStorageClause, takeStorageClause } from "./parse-storage-clauses.ts"
import type { TokenStream } from "./token-stream.ts"

type Verb = "create" | "alter"

/** `ignoredClauses` names those that have no effect. */
export function parseRefreshClauses(
  stream: TokenStream,
  verb: Verb,
): { properties: Property[]; ignoredClauses?: string[] } {
  const properties: Property[] = []
  const ignored = new Set<string>()
  while (stream.isSql) {
    const name = takeStorageClause(stream)
    const clause = name === null ? takeClause(stream, verb, ignored) : []
    if (clause === null) break
    if (name !== null) ignored.add(name)
    for (const property of clause) addProperty(properties, property)
  }
  return { properties, ...(ignored.size > 0 && { ignoredClauses: [...ignored] }) }
}

/** Whether the statement is ALTER MATERIALIZED VIEW with such a clause. REQUIRES: the stream is at its start. */
export function altersByClauses(stream: TokenStream): boolean {
  if (!stream.isWord("alter") || !stream.isWord("materialized", 1)) return false
  const name = stream.isWord("if", 3) ? 5 : 3
  const at = name + (stream.isSymbol(".", name + 1) ? 3 : 1)
  const words = ["build", "refresh", "never", "enable", "disable"]
  return words.some((word) => stream.isWord(word, at)) || startsStorageClause(stream, at)
}

/** Parses PostgreSQL's optional WITH [NO] DATA at the end of a definition. */
export function parseDataClause(stream: TokenStream): Property[] {
  if (stream.takeWords("with", "data")) return [option("build", "immediate")]
  if (!stream.takeWords("with", "no")) return []
  stream.expectWord("data")
  return [option("build", "deferred")]
}

function takeClause(stream: TokenStream, verb: Verb, ignored: Set<string>): Property[] | null {
  if (stream.takeWord("build")) return [option("build", oneOf(stream, ["immediate", "deferred"]))]
  if (stream.takeWord("refresh")) return parseRefresh(stream, verb, ignored)
  if (stream.takeWords("never", "refresh"))
    throw new SyntaxError("Materialized views cannot have NEVER REFRESH: write REFRESH ON DEMAND")
  const isEnabled = stream.takeWord("enable")
  if (!isEnabled && !stream.takeWord("disable")) return null
  stream.expectWord("query")
  stream.expectWord("rewrite")
  return [option("query_rewrite", String(isEnabled))]
}

function parseRefresh(stream: TokenStream, verb: Verb, ignored: Set<string>): Property[] {
  const method = ["fast", "complete", "force"].find((word) => stream.takeWord(word))
  // Oracle also accepts WITH ROWID and the like before the time of the refresh.
  const early = stream.isWord("with") ? takeStorageClause(stream) : null
  if (early !== null) ignored.add(early)
  const event = stream.takeWord("on") ? oneOf(stream, ["commit", "statement", "demand"]) : null
  if (event !== null && event !== "demand")
    return [option("refresh", "immediate"), option("synchronous_updates", "true")]
  const endOfOnCommit = verb === "alter" ? [option("synchronous_updates", "false")] : []
  if (stream.isWord("start") || stream.isWord("next")) return [parseSchedule(stream), ...endOfOnCommit]
  if (event === "demand") return [option("refresh", "on_demand"), ...endOfOnCommit]
  if (method === undefined && early === null) throw stream.mismatch("FAST, COMPLETE, FORCE, ON or NEXT")
  if (verb === "create") return [option("refresh", method === "complete" ? "on_demand" : "immediate")]
  // As in Oracle, altering the method does not change when the view is refreshed.
  if (method !== undefined) ignored.add(`REFRESH ${method.toUpperCase()}`)
  return []
}

function oneOf<const Word extends string>(stream: TokenStream, words: readonly Word[]): Word {
  const found = words.find((word) => stream.takeWord(word))
  if (found === undefined) throw stream.mismatch(words.map((word) => word.toUpperCase()).join(" or "))
  return found
}

function option(name: string, text: string): Property {
  return { name, value: { kind: "text", text } }
}
