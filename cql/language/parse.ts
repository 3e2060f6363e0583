// The entry point of the CQL parser, which turns text into a syntax tree. It is a recursive descent parser that mostly
// needs only a few tokens of look-ahead.
import { type Dialect, withoutAddedRelations } from "../../data/schema/dialect.ts"
import { SyntaxError } from "../errors.ts"
import type { DataStatement, ExplainStatement, PreviewStatement, Statement } from "./ast.ts"
import { parseAnnotate } from "./parse-annotations.ts"
import { parseDescribe } from "./parse-describe.ts"
import {
  parseBatch,
  parseDelete,
  parseInsert,
  parseTruncate,
  parseUpdate,
  takeIfExists,
} from "./parse-modifications.ts"
import {
  parseAddIdentity,
  parseAlterRole,
  parseAlterUser,
  parseCreateRole,
  parseCreateUser,
  parseDropIdentity,
  parseDropRole,
  parseGeneratedRole,
  parseGrant,
  parseList,
} from "./parse-roles.ts"
import type { TableName } from "./ast-dml.ts"
import { parseSelect } from "./parse-select.ts"
import { parseSubscribe } from "./parse-subscribe.ts"
import { parseAlterKeyspace, parseAlterTable, parseCreateKeyspace, parseCreateTable } from "./parse-tables.ts"
import { parseQualifiedName, parseTableName } from "./parse-types.ts"
import {
  parseAlterType,
  parseCreateAggregate,
  parseCreateFunction,
  parseCreateIndex,
  parseCreateTrigger,
  parseCreateType,
  parseDropAggregate,
  parseDropFunction,
  parseDropTrigger,
  parseUserTypeName,
} from "./parse-types-and-functions.ts"
import { parseAlterView, parseCreateView, parsePreviewQuery } from "./parse-views.ts"
import { parseViewJob } from "./parse-view-jobs.ts"
import { TokenStream } from "./token-stream.ts"
import { checkTreeDepth } from "./tree-depth.ts"
import { type AcceptsSql, attempt, isMisreadAsCql, parseAsSql, parseCqlOrSql, qualifiesByName } from "./sql-fallback.ts"
import { withRequestClauses } from "./parse-request-clauses.ts"
import { parseTransaction } from "./parse-transaction.ts"
import { withSelectOptions } from "./parse-select-options.ts"
import type { CreateViewStatement, DropViewStatement } from "./ast-schema.ts"
import { parseViewLog, startsViewLog } from "./parse-storage-clauses.ts"

const DROP_CLAUSES = ["cascade", "restrict", "preserve"]

interface Counted {
  readonly statement: Statement
  readonly tokenCount: number
}

/**
 * Parses one statement, with or without a trailing semicolon. Without `acceptsSql`, it must be plain CQL. Throws
 * SyntaxError.
 */
export function parseStatement(text: string, acceptsSql?: AcceptsSql, dialect?: Dialect): Statement {
  return parseCounted(text, acceptsSql, dialect).statement
}

/** Like `parseStatement`, but also returns the number of tokens. */
export function parseCounted(text: string, acceptsSql?: AcceptsSql, dialect?: Dialect): Counted {
  const parsed = parseEitherGrammar(text, acceptsSql, dialect)
  const statement = innerStatement(parsed.statement)
  if (dialect === undefined || (statement.kind !== "select" && statement.kind !== "createView")) return parsed
  // A view's conditions mean the same in every dialect, so relations such as BETWEEN are left to the SQL grammar.
  const plain = withoutAddedRelations(dialect)
  if (plain === null || acceptsSql?.(statement.kind === "select" ? statement.table : null) !== true) return parsed
  const again = attempt(() => parseEitherGrammar(text, acceptsSql, plain))
  return again instanceof SyntaxError ? parsed : again
}

function innerStatement(statement: Statement): Statement {
  if (statement.kind === "preview") return statement.definition
  return statement.kind === "explain" ? statement.explained : statement
}

function parseEitherGrammar(text: string, acceptsSql?: AcceptsSql, dialect?: Dialect): Counted {
  try {
    const parsed = parseChecked(new TokenStream(text, false, dialect))
    const statement = innerStatement(parsed.statement)
    if (statement.kind === "select" && acceptsSql?.(statement.table) === true) {
      const qualified = attempt(() => parseQualified(new TokenStream(text, true, dialect), statement.table, acceptsSql))
      return qualified === null || qualified instanceof SyntaxError ? parsed : qualified
    }
    const isSql = statement.kind === "createView" && acceptsSql?.(null) === true && isMisreadAsCql(text)
    return isSql ? parseChecked(new TokenStream(text, true, dialect)) : parsed
  } catch (error) {
    if (acceptsSql === undefined || !(error instanceof SyntaxError)) throw error
    return parseAsSql(text, parseChecked, acceptsSql, error, dialect)
  }
}

/** Parses a query again if its view's name qualifies a column, which CQL has parsed as a field. Otherwise returns null. */
function parseQualified(stream: TokenStream, table: TableName, acceptsSql: AcceptsSql): Counted | null {
  stream.tableQualifier = table.name
  return qualifiesByName(stream, table, acceptsSql) ? parseChecked(stream) : null
}

/**
 * Parses a statement generated from the stored schema. Skips the tree depth check, because stored statements may be
 * deeper than the limit.
 */
export function parseStored(text: string): Statement {
  return parseCqlOrSql(text, parseWhole)
}

function parseChecked(stream: TokenStream): Counted {
  const statement = parseWhole(stream)
  if (stream.hasManyLinks || stream.isSql) checkTreeDepth(statement)
  return { statement, tokenCount: stream.count }
}

function parseWhole(stream: TokenStream): Statement {
  const statement = parseAny(stream)
  stream.expectEnd()
  return statement
}

/** Parses a statement that reads or writes rows. Returns null, having consumed nothing, for any other statement. */
function parseDataStatement(stream: TokenStream): DataStatement | null {
  if (stream.takeWord("select")) return withSelectOptions(withRequestClauses(parseSelect(stream), stream), stream)
  if (stream.takeWord("insert")) return parseInsert(stream)
  if (stream.takeWord("update")) return parseUpdate(stream)
  if (stream.takeWord("delete")) return parseDelete(stream)
  if (stream.takeWord("begin")) return parseBatch(stream)
  if (stream.takeWord("subscribe")) return parseSubscribe(stream)
  return null
}

function parseAny(stream: TokenStream): Statement {
  if (stream.takeWords("begin", "transaction")) return parseTransaction(stream)
  const data = parseDataStatement(stream)
  if (data !== null) return data
  if (startsViewLog(stream)) return parseViewLog(stream)
  if (stream.takeWord("create")) return parseCreate(stream)
  if (stream.takeWord("alter")) return parseAlter(stream)
  if (stream.takeWord("drop")) return parseDrop(stream)
  if (stream.takeWord("truncate")) return parseTruncate(stream)
  if (stream.takeWord("use")) return { kind: "use", keyspace: stream.nameOf("keyspace") }
  if (stream.takeWord("describe") || stream.takeWord("desc")) return parseDescribe(stream)
  if (stream.takeWord("grant")) return parseGrant(stream, false)
  if (stream.takeWord("revoke")) return parseGrant(stream, true)
  if (stream.takeWord("list")) return parseList(stream)
  if (stream.takeWords("add", "identity")) return parseAddIdentity(stream)
  if (stream.takeWord("explain")) return parseExplain(stream)
  if (stream.takeWord("preview")) return parsePreview(stream)
  const other = parseAnnotate(stream) ?? parseViewJob(stream)
  if (other === null) throw stream.noAlternative()
  return other
}

/** Other statements are rejected without being parsed or quoted, because they may contain passwords. */
function parseExplain(stream: TokenStream): ExplainStatement {
  const explained = parseDataStatement(stream) ?? (stream.takeWord("create") ? takeCreateView(stream) : null)
  if (explained === null)
    throw new SyntaxError(
      "EXPLAIN must be followed by SELECT, INSERT, UPDATE, DELETE, BEGIN BATCH or CREATE MATERIALIZED VIEW",
    )
  return { kind: "explain", explained }
}

/** Like EXPLAIN, it does not quote other statements. */
function parsePreview(stream: TokenStream): PreviewStatement {
  if (stream.takeWord("create")) {
    stream.takeWords("or", "replace")
    if (takeView(stream)) return previewOf(stream, { definition: parseCreateView(stream), clauses: {} })
  } else if (["select", "with", "table", "values"].some((word) => stream.isWord(word)) || stream.isSymbol("("))
    return previewOf(stream, parsePreviewQuery(stream))
  throw new SyntaxError("PREVIEW must be followed by a query or CREATE MATERIALIZED VIEW")
}

function previewOf(
  { isSql, markers }: TokenStream,
  parts: Pick<PreviewStatement, "definition" | "clauses">,
): PreviewStatement {
  // This makes the caller try the SQL grammar. A definition in CQL's is partly compiled from its text.
  if (!isSql && markers.length > 0) throw new SyntaxError("PREVIEW needs materialized_view_extensions_enabled")
  return { kind: "preview", isSelect: false, isExplained: false, markers, ...parts }
}

function takeTable(stream: TokenStream): boolean {
  return stream.takeWord("table") || stream.takeWord("columnfamily")
}

function takeView(stream: TokenStream): boolean {
  if (!stream.takeWord("materialized")) return false
  stream.expectWord("view")
  return true
}

function takeCreateView(stream: TokenStream): CreateViewStatement | null {
  const orReplace = stream.isWord("materialized", 2) && stream.takeWords("or", "replace")
  return takeView(stream) ? { ...parseCreateView(stream), ...(orReplace && { orReplace }) } : null
}

/** Like `parseTableName`, but also accepts these words after the name. */
function parseNameBefore(stream: TokenStream, words: readonly string[]): TableName {
  return words.some((word) => stream.isWord(word, 1)) ? parseQualifiedName(stream, "table") : parseTableName(stream)
}

function takeDependents(stream: TokenStream): Pick<DropViewStatement, "dependents"> {
  if (stream.takeWords("preserve", "table"))
    throw new SyntaxError(
      "PRESERVE TABLE is not supported, because a view does not store its rows as a table does: " +
        "stop its updates with ALTER MATERIALIZED VIEW v WITH refresh = 'on_demand', or copy its rows with COPY",
    )
  const dependents = (["cascade", "restrict"] as const).find((word) => stream.takeWord(word))
  return dependents === undefined ? {} : { dependents }
}

function parseCreate(stream: TokenStream): Statement {
  const start = stream.at - 1
  if (takeTable(stream)) return parseCreateTable(stream)
  if (stream.takeWord("keyspace")) return parseCreateKeyspace(stream)
  const view = takeCreateView(stream)
  if (view !== null) return view
  if (stream.takeWord("type")) return parseCreateType(stream)
  if (stream.takeWord("index")) return parseCreateIndex(stream, false)
  if (stream.takeWords("unique", "index")) return { ...parseCreateIndex(stream, false), isUnique: true }
  if (stream.takeWords("custom", "index")) return parseCreateIndex(stream, true)
  if (stream.takeWord("trigger")) return parseCreateTrigger(stream)
  if (stream.takeWord("role")) return parseCreateRole(stream)
  if (stream.dialect.hasGeneratedCredentials && stream.takeWords("generated", "role")) return parseGeneratedRole(stream)
  if (stream.takeWord("user")) return parseCreateUser(stream)
  const orReplace = stream.takeWords("or", "replace")
  if (stream.takeWord("function")) return parseCreateFunction(stream, orReplace)
  if (stream.takeWord("aggregate")) return parseCreateAggregate(stream, orReplace)
  throw stream.noAlternative(start)
}

function parseAlter(stream: TokenStream): Statement {
  if (takeTable(stream)) return parseAlterTable(stream)
  if (stream.takeWord("keyspace")) return parseAlterKeyspace(stream)
  if (takeView(stream)) return parseAlterView(stream)
  if (stream.takeWord("type")) return parseAlterType(stream)
  if (stream.takeWord("role")) return parseAlterRole(stream)
  if (stream.takeWord("user")) return parseAlterUser(stream)
  throw stream.noAlternative(stream.at - 1)
}

function parseDrop(stream: TokenStream): Statement {
  if (takeTable(stream))
    return {
      kind: "dropTable",
      ifExists: takeIfExists(stream),
      table: parseNameBefore(stream, DROP_CLAUSES),
      ...takeDependents(stream),
    }
  if (stream.takeWord("keyspace"))
    return { kind: "dropKeyspace", ifExists: takeIfExists(stream), keyspace: stream.nameOf("keyspace") }
  if (takeView(stream))
    return {
      kind: "dropView",
      ifExists: takeIfExists(stream),
      view: parseNameBefore(stream, DROP_CLAUSES),
      ...takeDependents(stream),
    }
  if (stream.takeWord("type"))
    return { kind: "dropType", ifExists: takeIfExists(stream), type: parseUserTypeName(stream) }
  if (stream.takeWord("index"))
    return { kind: "dropIndex", ifExists: takeIfExists(stream), index: parseQualifiedName(stream, "index") }
  if (stream.takeWord("function")) return parseDropFunction(stream)
  if (stream.takeWord("aggregate")) return parseDropAggregate(stream)
  if (stream.takeWord("trigger")) return parseDropTrigger(stream)
  if (stream.takeWord("role") || stream.takeWord("user")) return parseDropRole(stream)
  if (stream.takeWord("identity")) return parseDropIdentity(stream)
  throw stream.noAlternative(stream.at - 1)
}
