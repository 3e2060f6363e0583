// Parses the shell's COPY command:
//   COPY [keyspace.]table [(column, ...)] FROM {'file' | STDIN} [WITH name = value [AND ...]]
//   COPY [keyspace.]table [(column, ...)] TO {'file' | STDOUT} [WITH name = value [AND ...]]
import { tokenize } from "../../../cql/language/lexer.ts"
import { TOKEN, type Token, tokenAt } from "../../../cql/language/tokens.ts"

export interface CopyStatement {
  readonly keyspace: string | null
  readonly table: string
  /** Null if the statement lists none. */
  readonly columns: readonly string[] | null
  readonly direction: "from" | "to"
  /** Null for STDIN and STDOUT. */
  readonly path: string | null
  /** The values of the WITH options, keyed by lower-case name and not yet validated. */
  readonly options: ReadonlyMap<string, string>
}

/** Throws if the statement is malformed. */
export function parseCopy(text: string): CopyStatement {
  const tokens = tokenize(text)
  let at = 0
  const peek = (): Token => tokenAt(tokens, at)
  const fail = (expected: string): never => {
    const found = peek().kind === TOKEN.end ? "the end" : text.slice(peek().start, peek().end)
    throw new Error(`Improper COPY command: expected ${expected}, found ${found}.`)
  }
  const take = (word: string): boolean => {
    const isNext = (peek().kind === TOKEN.word || peek().kind === TOKEN.symbol) && peek().text === word
    if (isNext) at++
    return isNext
  }
  const next = (expected: string, kinds: readonly number[]): string =>
    kinds.includes(peek().kind) ? tokenAt(tokens, at++).text : fail(expected)
  const name = (expected: string): string => next(expected, [TOKEN.word, TOKEN.quoted])

  if (!take("copy")) fail("COPY")
  const first = name("a table name")
  const [keyspace, table] = take(".") ? [first, name("a table name")] : [null, first]
  let columns: string[] | null = null
  if (take("(")) {
    columns = []
    do columns.push(name("a column name"))
    while (take(","))
    if (!take(")")) fail("a comma or a closing parenthesis")
  }
  const direction = take("from") ? "from" : take("to") ? "to" : fail("FROM or TO")
  const stream = direction === "from" ? "stdin" : "stdout"
  const path = take(stream) ? null : next(`a file name in single quotes or ${stream.toUpperCase()}`, [TOKEN.string])
  const options = new Map<string, string>()
  if (take("with"))
    do {
      const option = name("an option name").toLowerCase()
      if (!take("=")) fail("=")
      const sign = take("-") ? "-" : ""
      options.set(option, sign + next("a value", [TOKEN.string, TOKEN.word, TOKEN.integer, TOKEN.float, TOKEN.boolean]))
    } while (take("and"))
  take(";")
  if (peek().kind !== TOKEN.end) fail(options.size === 0 ? "WITH" : "AND")
  return { keyspace, table, columns, direction, path, options }
}
