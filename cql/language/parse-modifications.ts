// Parses INSERT, UPDATE, DELETE, BATCH and TRUNCATE.
import { SyntaxError } from "../errors.ts"
import type {
  Assignment,
  BatchStatement,
  DeleteStatement,
  DeleteTarget,
  InsertJsonStatement,
  InsertStatement,
  ModificationStatement,
  TableName,
  TruncateStatement,
  UpdateStatement,
  UsingClause,
} from "./ast-dml.ts"
import type { Condition } from "./ast-relations.ts"
import { TOKEN } from "./tokens.ts"
import { parseConditions, parseWhere } from "./parse-relations.ts"
import { parseIntegerOrMarker, parseMarker, parseTerm } from "./parse-terms.ts"
import { parseTableName } from "./parse-types.ts"
import type { TokenStream } from "./token-stream.ts"
import { parseTimeout, parseUsingTimeout, takeTimeoutWord } from "./parse-request-clauses.ts"
import type { Term } from "./ast-terms.ts"
import { parseWrittenValue } from "./parse-references.ts"
import { statementLocation } from "./syntax-error.ts"

const parseColumn = (stream: TokenStream): string => stream.identifier()
const parseInsertValue = (stream: TokenStream): Term => parseWrittenValue(stream, "insertValue")

/** Parses the rest of a statement after INSERT. */
export function parseInsert(stream: TokenStream): InsertStatement | InsertJsonStatement {
  stream.expectWord("into")
  const table = parseTableName(stream)
  if (stream.takeWord("json")) return parseInsertJson(stream, table)
  stream.expectSymbol("(")
  const columns = stream.list(parseColumn)
  stream.expectSymbol(")")
  stream.expectWord("values")
  stream.expectSymbol("(")
  const values = stream.list(parseInsertValue)
  stream.expectSymbol(")")
  const ifNotExists = takeIfNotExists(stream)
  return { kind: "insert", table, columns, values, ifNotExists, using: parseUsing(stream) }
}

function parseInsertJson(stream: TokenStream, table: TableName): InsertJsonStatement {
  const marker = parseMarker(stream)
  if (marker === null && stream.kind() !== TOKEN.string) throw stream.noAlternative()
  const json = marker ?? { kind: "constant" as const, type: "string" as const, text: stream.string() }
  let defaultUnset = false
  if (stream.takeWord("default")) {
    defaultUnset = stream.takeWord("unset")
    if (!defaultUnset) stream.expectWord("null")
  }
  const ifNotExists = takeIfNotExists(stream)
  return { kind: "insertJson", table, json, defaultUnset, ifNotExists, using: parseUsing(stream) }
}

export function takeIfNotExists(stream: TokenStream): boolean {
  if (!stream.takeWord("if")) return false
  stream.expectWord("not")
  stream.expectWord("exists")
  return true
}
export function takeIfExists(stream: TokenStream): boolean {
  if (!stream.isWord("if")) return false
  stream.next()
  stream.expectWord("exists")
  return true
}

/** Parses an optional USING TIMESTAMP t AND TTL t clause. */
function parseUsing(stream: TokenStream, hasTtl: boolean = true): UsingClause {
  let timestamp = null
  let timeToLive = null
  let timeout = null
  if (stream.takeWord("using")) {
    do {
      if (stream.takeWord("timestamp")) timestamp = parseIntegerOrMarker(stream)
      else if (takeTimeoutWord(stream)) timeout = parseTimeout(stream)
      else if (hasTtl && stream.takeWord("ttl")) timeToLive = parseIntegerOrMarker(stream)
      else throw stream.noAlternative()
    } while (stream.takeWord("and"))
  }
  return timeout === null ? { timestamp, timeToLive } : { timestamp, timeToLive, timeout }
}

function parseDeleteUsing(stream: TokenStream): UsingClause {
  if (stream.dialect.hasUsingTimeout) return parseUsing(stream, false)
  if (!stream.takeWord("using")) return { timestamp: null, timeToLive: null }
  stream.expectWord("timestamp")
  return { timestamp: parseIntegerOrMarker(stream), timeToLive: null }
}

/** Parses the rest of a statement after UPDATE. */
export function parseUpdate(stream: TokenStream): UpdateStatement {
  const table = parseTableName(stream)
  const using = parseUsing(stream)
  stream.expectWord("set")
  const assignments = stream.list(parseAssignment)
  checkCompatible(assignments)
  stream.expectWord("where")
  const where = parseWhere(stream)
  return { kind: "update", table, using, assignments, where, ...parseIf(stream) }
}

function parseIf(stream: TokenStream): { ifExists: boolean; conditions: Condition[] } {
  if (!stream.takeWord("if")) return { ifExists: false, conditions: [] }
  // `exists` may also be a column name, in which case an operator follows it.
  if (
    stream.isWord("exists") &&
    (stream.kind(1) === TOKEN.end || stream.isSymbol(";", 1) || stream.kind(1) === TOKEN.word)
  ) {
    stream.next()
    return { ifExists: true, conditions: [] }
  }
  return { ifExists: false, conditions: parseConditions(stream) }
}

function parseAssignment(stream: TokenStream): Assignment {
  const column = stream.identifier()
  if (stream.takeSymbol("=")) return parseNormalAssignment(stream, column)
  if (stream.takeSymbol("+="))
    return { kind: "add", column, value: parseWrittenValue(stream, "shorthandColumnOperation") }
  if (stream.takeSymbol("-="))
    return { kind: "subtract", column, value: parseWrittenValue(stream, "shorthandColumnOperation") }
  if (stream.takeSymbol("[")) {
    const key = parseTerm(stream)
    stream.expectSymbol("]")
    stream.expectSymbol("=")
    return { kind: "setElement", column, key, value: parseWrittenValue(stream, "collectionColumnOperation") }
  }
  if (!stream.takeSymbol(".")) throw stream.noAlternative()
  const field = stream.identifier()
  stream.expectSymbol("=")
  return { kind: "setField", column, field, value: parseWrittenValue(stream, "udtColumnOperation") }
}

/** Parses the rest of an assignment after `c =`. */
function parseNormalAssignment(stream: TokenStream, column: string): Assignment {
  if (stream.isIdentifier() && (stream.isSymbol("+", 1) || stream.isSymbol("-", 1))) {
    const operand = stream.next()
    const kind = stream.next() === "+" ? "add" : "subtract"
    if (operand !== column)
      throw new SyntaxError(`Only expressions of the form X = X ${kind === "add" ? "+" : "-"}<value> are supported.`)
    return { kind, column, value: parseTerm(stream) }
  }
  const value = parseWrittenValue(stream, "normalColumnOperation")
  if (!stream.takeSymbol("+")) return { kind: "set", column, value }
  if (stream.identifier() !== column)
    throw new SyntaxError("Only expressions of the form X = <value> + X are supported.")
  return { kind: "prepend", column, value }
}

/**
 * Rejects conflicting assignments. A column may appear twice only if neither assignment replaces it as a whole, and a
 * UDT only with different fields.
 */
function checkCompatible(assignments: readonly Assignment[]): void {
  const first = new Map<string, Assignment>()
  for (const assignment of assignments) {
    const other = first.get(assignment.column)
    if (other === undefined) first.set(assignment.column, assignment)
    else if (!areCompatible(assignment, other))
      throw new SyntaxError(`Multiple incompatible setting of column ${assignment.column}`)
  }
}

function areCompatible(a: Assignment, b: Assignment): boolean {
  if (a.kind === "setField" || b.kind === "setField")
    return a.kind === "setField" && b.kind === "setField" && a.field !== b.field
  return a.kind !== "set" && b.kind !== "set"
}

/** Parses the rest of a statement after DELETE. */
export function parseDelete(stream: TokenStream): DeleteStatement {
  if (!stream.isWord("from") && !stream.isIdentifier()) throw stream.mismatch("K_FROM")
  const targets = stream.isWord("from") ? [] : stream.list(parseDeleteTarget)
  stream.expectWord("from")
  const table = parseTableName(stream)
  const using = parseDeleteUsing(stream)
  stream.expectWord("where")
  const where = parseWhere(stream)
  return { kind: "delete", table, targets, using, where, ...parseIf(stream) }
}

function parseDeleteTarget(stream: TokenStream): DeleteTarget {
  const column = stream.identifier()
  if (stream.takeSymbol("[")) {
    const key = parseTerm(stream)
    stream.expectSymbol("]")
    return { kind: "element", column, key }
  }
  if (stream.takeSymbol(".")) return { kind: "field", column, field: stream.identifier() }
  if (!stream.isSymbol(",") && !stream.isWord("from")) throw stream.noAlternative(stream.at - 1)
  return { kind: "column", column }
}

/** Parses the rest of a batch after BEGIN. */
export function parseBatch(stream: TokenStream): BatchStatement {
  const type = stream.takeWord("unlogged") ? "UNLOGGED" : stream.takeWord("counter") ? "COUNTER" : "LOGGED"
  if (stream.dialect.parsesTransactions && type === "LOGGED" && !stream.isWord("batch"))
    throw stream.noAlternative(stream.at - 1)
  stream.expectWord("batch")
  const using = parseUsing(stream)
  const statements: ModificationStatement[] = []
  const locatesTimestamp = using.timestamp !== null && stream.dialect.hasRewordedTermErrors
  const offsets: number[] | null = stream.dialect.hasRewordedConditions ? [] : null
  const { source } = stream
  let timestampLocation: string | undefined
  while (!stream.takeWord("apply")) {
    const { offset } = stream
    const statement = parseModification(stream)
    statements.push(statement)
    offsets?.push(offset)
    if (locatesTimestamp && statement.using.timestamp !== null)
      timestampLocation ??= statementLocation(stream.source, offset)
    stream.takeSymbol(";")
  }
  stream.expectWord("batch")
  return {
    kind: "batch",
    type,
    using,
    statements,
    ...(timestampLocation === undefined ? {} : { timestampLocation }),
    ...(offsets && { locationOf: (index: number) => statementLocation(source, offsets[index] ?? 0) }),
  }
}

export function parseModification(stream: TokenStream): ModificationStatement {
  if (stream.takeWord("insert")) return parseInsert(stream)
  if (stream.takeWord("update")) return parseUpdate(stream)
  if (stream.takeWord("delete")) return parseDelete(stream)
  throw stream.mismatch("K_APPLY")
}

/** Parses the rest of a statement after TRUNCATE. */
export function parseTruncate(stream: TokenStream): TruncateStatement {
  if (stream.isWord("table") || stream.isWord("columnfamily")) stream.next()
  return { kind: "truncate", table: parseTableName(stream), ...parseUsingTimeout(stream) }
}
