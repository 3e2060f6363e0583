// Chooses between the two grammars. Text is parsed as CQL first, so that valid CQL keeps its meaning and no word
// becomes reserved. Only after a syntax error is it parsed again with the SQL extensions of materialized views, and
// only if they are allowed. Otherwise the error is Cassandra's.
import type { Dialect } from "../../data/schema/dialect.ts"
import { SyntaxError } from "../errors.ts"
import type { TableName } from "./ast-dml.ts"
import { TokenStream } from "./token-stream.ts"
import { TOKEN } from "./tokens.ts"
import { refuseOtherViews, withCharacterAdvice, withIndexAdvice } from "./view-advice.ts"
import { startsViewLog } from "./parse-storage-clauses.ts"
import { altersByClauses } from "./parse-refresh-clauses.ts"

/**
 * Whether SQL is allowed in a query on `table` or, if that is null, in a view definition. With `asQualifier`, whether the
 * table's name may also qualify its columns.
 */
export type AcceptsSql = (table: TableName | null, asQualifier?: true) => boolean

const NO_JOINS =
  "SELECT cannot have a JOIN: run the query once with PREVIEW SELECT, or store it with CREATE MATERIALIZED VIEW"

/** Parses text that is known to be allowed to contain SQL, such as part of a stored view definition. */
export function parseCqlOrSql<T>(text: string, parse: (stream: TokenStream) => T): T {
  const parseAs = (isSql: boolean): T => parse(Object.assign(new TokenStream(text, isSql), { isStored: true }))
  if (isMisreadAsCql(text)) return parseAs(true)
  const parsed = attempt(() => parseAs(false))
  return parsed instanceof SyntaxError ? parseAs(true) : parsed
}

/**
 * Whether the text has SQL that also parses as CQL, with a meaning that no view definition can have. CQL reads
 * `count(DISTINCT (x))`, `SELECT DISTINCT (x)`, `ROW(a, b)` and `pg_catalog.f(x)` as calls of user-defined functions, and
 * `(tags)[1]` as a list with a user type.
 */
export function isMisreadAsCql(text: string): boolean {
  if (!/distinct|\brow\s*\(|pg_catalog|\)\s*\[/i.test(text)) return false
  const stream = new TokenStream(text, true)
  for (let at = 0; stream.kind(at) !== TOKEN.end; at++) {
    const isBefore = stream.isSymbol("(", at) || stream.isWord("select", at)
    if (isBefore && stream.isWord("distinct", at + 1) && stream.isSymbol("(", at + 2)) return true
    if (stream.isWord("pg_catalog", at) && stream.isSymbol("(", at + 3)) return true
    // A constant that WHERE compares with a column may call a user-defined function.
    const isCompared = at > 0 && /^[<=>.]+$/.test(stream.text(at - 1))
    if (stream.isWord("row", at) && stream.isSymbol("(", at + 1) && !isCompared) return true
    const isHint = stream.isSymbol("(", at) && (at === 0 || !stream.isIdentifier(at - 1)) && stream.isIdentifier(at + 1)
    const end = at + (stream.isSymbol(".", at + 2) ? 4 : 2)
    if (isHint && stream.isSymbol(")", end) && stream.isSymbol("[", end + 1)) return true
  }
  return false
}

/** Parses a statement that failed as CQL with `cqlError`. Throws that error if the statement may not contain SQL. */
export function parseAsSql<T>(
  text: string,
  parse: (stream: TokenStream) => T,
  accepts: AcceptsSql,
  cqlError: SyntaxError,
  dialect?: Dialect,
): T {
  const stream = attempt(() => new TokenStream(text, true, dialect))
  if (stream instanceof SyntaxError) throw accepts(null) ? (withCharacterAdvice(text, stream) ?? cqlError) : cqlError
  if (accepts(null)) refuseOtherViews(stream)
  const indexed = indexedTable(stream)
  if (indexed !== null && accepts(indexed)) throw withIndexAdvice(cqlError)
  const verb = stream.isWord("explain") ? 1 : 0
  const isDefinition =
    stream.isWord("preview") ||
    startsViewLog(stream) ||
    altersByClauses(stream) ||
    (stream.isWord("create", verb) && stream.isWord("materialized", verb + (stream.isWord("or", verb + 1) ? 3 : 1)))
  const table = isDefinition ? null : queriedTable(stream, verb)
  const isJoin = table !== null && accepts(null) && hasJoin(stream)
  if ((!isDefinition && table === null) || !accepts(table)) throw isJoin ? new SyntaxError(NO_JOINS) : cqlError
  if (table !== null && qualifiesByName(stream, table, accepts)) stream.tableQualifier = table.name
  const parsed = attempt(() => parse(stream))
  if (parsed instanceof SyntaxError) throw isJoin ? new SyntaxError(NO_JOINS) : parsed
  return parsed
}

/** JOIN is not reserved, so it counts only between two items of FROM. */
function hasJoin(stream: TokenStream): boolean {
  for (let at = 0, from = Infinity; stream.kind(at) !== TOKEN.end; at++) {
    if (stream.isWord("from", at)) from = at
    else if (["where", "by"].some((word) => stream.isWord(word, at))) from = Infinity
    if (at <= from + 1 || !stream.isWord("join", at) || stream.isSymbol(".", at - 1)) continue
    if (stream.isIdentifier(at + 1) || stream.isSymbol("(", at + 1)) return true
  }
  return false
}

/** Whether a query on `v` has `v.a` for a column. REQUIRES: the stream is at its start. */
export function qualifiesByName(stream: TokenStream, table: TableName, accepts: AcceptsSql): boolean {
  for (let at = 1; stream.kind(at) !== TOKEN.end; at++) {
    if (!stream.isSymbol(".", at + 1) || stream.text(at) !== table.name) continue
    const isKeyspace = stream.isSymbol("(", at + 3) || (stream.isWord("from", at - 1) && table.keyspace === table.name)
    if (!isKeyspace) return accepts(table, true)
  }
  return false
}

/** Returns the result of `parse`, or the SyntaxError that it throws. */
export function attempt<T>(parse: () => T): T | SyntaxError {
  try {
    return parse()
  } catch (error) {
    if (error instanceof SyntaxError) return error
    throw error
  }
}

/** Finds the table of a SELECT or SUBSCRIBE without parsing the statement. Returns null for other statements. */
function queriedTable(stream: TokenStream, verb: number): TableName | null {
  const start = stream.isWord("subscribe", verb) ? verb + 3 : verb
  if (!stream.isWord("select", start)) return null
  for (let at = start, depth = 0; stream.kind(at) !== TOKEN.end; at++) {
    if (stream.isSymbol("(", at)) depth++
    if (stream.isSymbol(")", at)) depth--
    if (depth > 0 || !stream.isWord("from", at)) continue
    if (stream.isWord("distinct", at - 1) && ["is", "not"].some((word) => stream.isWord(word, at - 2))) continue
    return nameAt(stream, at + 1)
  }
  return null
}

/** Finds the tables of a query that does not parse, if it has a join, a subquery or a window. */
export function tablesOfSql(text: string): TableName[] {
  const stream = attempt(() => new TokenStream(text, true))
  if (stream instanceof SyntaxError || !(stream.isWord("select") || stream.isWord("with"))) return []
  const tables: TableName[] = []
  let isSql = false
  for (let at = 1; stream.kind(at) !== TOKEN.end; at++) {
    isSql ||= ["join", "select", "over"].some((word) => stream.isWord(word, at))
    if (stream.isWord("from", at) || stream.isWord("join", at)) tables.push(nameAt(stream, at + 1))
  }
  return isSql ? tables : []
}

function indexedTable(stream: TokenStream): TableName | null {
  if (!stream.isWord("create") || !(stream.isWord("index", 1) || stream.isWord("unique", 1))) return null
  for (let at = 2; stream.kind(at) !== TOKEN.end; at++) if (stream.isWord("on", at)) return nameAt(stream, at + 1)
  return null
}

function nameAt(stream: TokenStream, at: number): TableName {
  const first = stream.text(at)
  return stream.isSymbol(".", at + 1) ? { keyspace: first, name: stream.text(at + 2) } : { keyspace: null, name: first }
}
