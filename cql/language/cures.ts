// Statements that are written with SQL's habits keep Cassandra's refusal and its text. This file appends what to write
// instead. view-advice.ts does the same for the definitions of views.
import type { Dialect } from "../../data/schema/dialect.ts"
import { ConfigurationError, InvalidRequestError, RequestError, SyntaxError } from "../errors.ts"
import { TOKEN } from "./tokens.ts"
import { TokenStream } from "./token-stream.ts"
import { attempt } from "./sql-fallback.ts"
import { parseSqlSelect } from "./parse-sql-select.ts"

interface Cure {
  /** Is matched against the statement's words and symbols, joined by spaces. Other tokens are `_`. */
  readonly statement: RegExp
  readonly message: RegExp
  /** `$1` is the first group of `statement`. */
  readonly cure: string
  readonly isFor?: (text: string, dialect: Dialect) => boolean
}

/** Only the start of a statement is examined. */
const MAX_WORDS = 500
const SYNTAX = /^line \S+ (mismatched input|no viable alternative|missing|extraneous)/
const NEEDS_SQL = new RegExp(
  `${SYNTAX.source}|^Group by (is )?currently only|^ORDER BY is only supported|^Order by is currently only|^Unsupported (restriction|"!=")|` +
    "^LIKE restriction is only|^SELECT DISTINCT queries must only|is already grouped",
)
const BEFORE_VALUE = /(?:[=<>]| like| contains(?: key)?| (?:in|values) \((?: [^()]* ,)?) $/
const TABLE = /^(create|alter) table /
const PREVIEW = "To run the query once, write PREVIEW SELECT instead of SELECT. A materialized view keeps its result"
const RECENT = "Write current_timestamp() - 15m, and beside a timeuuid max_timeuuid(current_timestamp() - 15m)"

export const UNIQUE_CURE =
  "To keep a column unique, make it the primary key of another table and INSERT there IF NOT EXISTS, or test a view that is keyed by it in BEGIN TRANSACTION"

export const FILLS_CURE =
  "To keep history, group by a time bucket in a materialized view WITH fills = {'table': 'name'}, which writes its rows to a table with its own TTL"
const AGGREGATE_VIEW = /^create (?:or replace )?materialized view .* (?:group by|sum \(|count \() /

/** The first match wins. */
const CURES: readonly Cure[] = [
  {
    statement: /^alter table .*\badd column (?:if not exists )?(\w+) /,
    message: SYNTAX,
    cure: "Omit COLUMN: write ADD $1 and its type",
  },
  { statement: /^alter table .*\b(?:drop|rename) column \w/, message: SYNTAX, cure: "Omit COLUMN" },
  {
    statement: /^(?:create|alter) table .* (?:not null|check) /,
    message: /^line .* input '(not|check)'/i,
    cure: "NOT NULL and CHECK need the dialect cassandra-6 (--dialect cassandra-6), as in: price int CHECK NOT NULL AND price > 0",
    isFor: (_text, dialect) => !dialect.hasConstraints,
  },
  {
    statement: /^(?:create|alter) table .* check \(/,
    message: /^line .* input '\('/,
    cure: "Write CHECK without parentheses",
    isFor: (_text, dialect) => dialect.hasConstraints,
  },
  {
    statement: /^(?:create|alter) (?:table|type) .* (?:varchar|char|decimal|numeric|timestamp|int) \( _ /,
    message: /^line .* input '\('/,
    cure: "A type has no length or precision: write text or decimal, for example",
  },
  {
    statement: TABLE,
    message: /^line .* input 'default'/i,
    cure: "A column has no DEFAULT: write the value in INSERT, or select coalesce(column, value) in a materialized view",
  },
  { statement: TABLE, message: /^line .* input 'unique'/i, cure: UNIQUE_CURE },
  {
    statement: TABLE,
    message: /^line .* input '(references|foreign)'/i,
    cure: "There are no foreign keys: test the other row in BEGIN TRANSACTION",
  },
  {
    statement: /^insert into .* values \( .* \) , \(/,
    message: /^line \S+ mismatched input ',' expecting EOF/,
    cure: "An INSERT has one row: write BEGIN BATCH INSERT ...; INSERT ...; APPLY BATCH",
  },
  {
    statement: /^/,
    message: /system\.now \(type timeuuid\) to .* \(type timestamp\)$/,
    cure: "Write current_timestamp() instead",
  },
  {
    statement: /^/,
    message: /system\.now \(type timeuuid\) to .* \(type date\)$/,
    cure: "Write current_date() instead",
  },
  {
    statement: /^/,
    message: /^the '[-+]' operation is not supported between (system\.)?now\(\) and /,
    cure: `now() is a timeuuid. ${RECENT}`,
  },
  {
    statement: /^(?:select|insert|update|delete) /,
    message: /^Unknown function '?(date_trunc|date_bin|time_bucket)\b/,
    cure: "Round a time with floor(time, 1h), in which the current time is current_timestamp()",
  },
  {
    statement: /^select /,
    message: /^Unknown function '(first|last)'/,
    cure: "Write min_by(value, time) or max_by(value, time), in PREVIEW SELECT ... or in a materialized view",
  },
  {
    statement: /^update .* (\w+) = (?:greatest|least) \( (?:\1 ,|[^()]* , \1 \))/,
    message: SYNTAX,
    cure: "SET cannot pass a column to a function. For greatest, write SET $1 = ? ... IF $1 < ?, and for least IF $1 > ?. A first value needs IF $1 = null",
  },
  {
    statement: /^insert into [\w. ]+(?:\( [\w, ]+\) )?select .* group by /,
    message: SYNTAX,
    cure: `There is no INSERT ... SELECT. ${FILLS_CURE}`,
  },
  { statement: AGGREGATE_VIEW, message: /^Cannot set default_time_to_live for a materialized view/, cure: FILLS_CURE },
  {
    statement: /^(?:create (?:or replace )?|alter )materialized view /,
    message: /^Unknown property '(retention|ttl)\w*'/,
    cure: FILLS_CURE,
  },
  {
    statement: /^create (?:or replace )?materialized view (?:if not exists )?\w+ (?:\. \w+ )?to /,
    message: /'to'/i,
    cure: FILLS_CURE,
  },
  {
    statement: AGGREGATE_VIEW,
    message: /^Materialized views are not supported on counter tables/,
    cure: `Write each event as a row of a table with a TTL instead. ${FILLS_CURE}`,
  },
  {
    statement: /^insert into [\w. ]+(?:\( [\w, ]+\) )?select /,
    message: SYNTAX,
    cure: "There is no INSERT ... SELECT: copy the rows once with COPY TO and COPY FROM, or let a materialized view follow the query",
  },
  {
    statement: /^(update|delete) /,
    message:
      /^Unsupported restriction|^Some partition key parts are missing|^Only EQ and IN .* partition key|'null' expecting K_NOT|'(<EOF>|;)' expecting K_WHERE/i,
    cure: "A write names its rows by their primary key: SELECT the keys and write each row, or use COPY TO and COPY FROM",
  },
  {
    statement: /^select (?!.*\bfrom )/,
    message: /'(<EOF>|;)' expecting K_FROM/,
    cure: "A SELECT needs a table, and a constant needs a type: write SELECT (int) 1 FROM system.local",
  },
  {
    statement: /^(?:explain )?(?:select|insert|update|delete|begin) /,
    message: new RegExp(`${SYNTAX.source}|^Undefined column name "`),
    cure: "Write a text in single quotes, as in 'text': double quotes enclose a name",
    isFor: hasNameAsValue,
  },
  {
    statement: /^select .* now \( \) [-+] interval _ /,
    message: SYNTAX,
    cure: `A query on a table has no INTERVAL. ${RECENT}. ${PREVIEW}`,
    isFor: isSqlQuery,
  },
  {
    statement: /^select /,
    message: NEEDS_SQL,
    cure: PREVIEW,
    isFor: isSqlQuery,
  },
  {
    statement: /^(begin (work )?(;|$)|start transaction |commit |rollback )|^begin .* (commit|rollback) (work )?(; )?$/,
    message: SYNTAX,
    cure: "A transaction is one statement: write BEGIN TRANSACTION ... COMMIT TRANSACTION",
  },
  {
    statement: /^show /,
    message: SYNTAX,
    cure: "Write DESCRIBE KEYSPACES, DESCRIBE TABLES or DESCRIBE MATERIALIZED VIEWS",
  },
]

/** Returns the error of the statement `text`, with a cure if one is known. */
export function withCure(error: RequestError, text: string, dialect: Dialect): RequestError {
  const candidates = CURES.filter(({ message }) => message.test(error.message.slice(0, 500)))
  const words = candidates.length === 0 ? "" : attempt(() => leadingWords(new TokenStream(text, true, dialect)))
  if (words instanceof SyntaxError) return error
  const found = candidates.find(({ statement, isFor }) => statement.test(words) && isFor?.(text, dialect) !== false)
  if (found === undefined) return error
  const cure = found.cure.replaceAll("$1", found.statement.exec(words)?.[1] ?? "")
  const message = `${error.message}${error.message.endsWith(".") ? "" : "."} ${cure}`
  if (error instanceof ConfigurationError) return new ConfigurationError(message)
  return error instanceof SyntaxError ? new SyntaxError(message) : new InvalidRequestError(message)
}

/** Whether the error says only that an ordinary read lacks the query's SQL, and nothing about a mistake in it. */
export function asksForSql(error: RequestError): boolean {
  return (
    error instanceof SyntaxError ||
    NEEDS_SQL.test(error.message) ||
    /create a materialized view|using a cast/.test(error.message)
  )
}

function leadingWords(stream: TokenStream): string {
  let words = ""
  for (let at = 0; at < MAX_WORDS && stream.kind(at) !== TOKEN.end; at++) words += `${wordAt(stream, at)} `
  return words
}

/** Whether a name in double quotes stands where CQL expects a value. The conditions of a join do compare names. */
function hasNameAsValue(text: string, dialect: Dialect): boolean {
  const stream = new TokenStream(text, true, dialect)
  let before = ""
  for (let at = 0; at < MAX_WORDS && stream.kind(at) !== TOKEN.end && !stream.isWord("join", at); at++) {
    const isName = stream.kind(at) === TOKEN.quoted && !stream.isSymbol(".", at + 1) && !stream.isSymbol("(", at + 1)
    if (isName && BEFORE_VALUE.test(before) && !["+", "-"].includes(wordAt(stream, at + 1))) return true
    before += `${wordAt(stream, at)} `
  }
  return false
}

function wordAt(stream: TokenStream, at: number): string {
  return stream.kind(at) === TOKEN.word || stream.kind(at) === TOKEN.symbol ? stream.text(at).slice(0, 48) : "_"
}

function isSqlQuery(text: string, dialect: Dialect): boolean {
  try {
    parseSqlSelect(text, dialect)
    return true
  } catch (error) {
    if (error instanceof RequestError) return false
    throw error
  }
}
