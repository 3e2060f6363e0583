// Parses the clauses with which Oracle and PostgreSQL place a view or its log on disk. None of them has an effect.
import type { ViewLogStatement } from "./ast-schema.ts"
import { parseQualifiedName } from "./parse-types.ts"
import type { TokenStream } from "./token-stream.ts"
import { TOKEN } from "./tokens.ts"

type Skip = (stream: TokenStream) => unknown

/** The words of each clause, and how to skip what follows them. The first match wins. */
const CLAUSES = [
  ...clauses("tablespace", (stream) => stream.identifier()),
  ...clauses("pctfree, pctused, initrans, maxtrans", (stream) => stream.integer()),
  ...clauses("storage", skipParentheses),
  ...clauses("compress for oltp, compress basic, row store compress advanced, row store compress basic"),
  ...clauses("parallel, compress", (stream) => stream.kind() === TOKEN.integer && stream.next()),
  ...clauses("row store compress, nocompress, noparallel, logging, nologging, cache, nocache, inmemory, no inmemory"),
  ...clauses("segment creation immediate, segment creation deferred, organization heap"),
  ...clauses("using index, using no index, using heap, using default local rollback segment"),
  ...clauses("using enforced constraints, using trusted constraints, disable on query computation"),
  ...clauses("with primary key, with rowid"),
]
/** The words of a log's other clauses, outside parentheses. */
const LOG_WORDS = new Set(
  [
    "with add object id primary key rowid sequence commit scn including excluding new values for fast refresh",
    "purge immediate synchronous asynchronous start next repeat sysdate trunc interval day hour minute second",
  ].flatMap((line) => line.split(" ")),
)

/** Consumes a clause and returns its name. Returns null if none is next. */
export function takeStorageClause(stream: TokenStream): string | null {
  const clause = clauseAt(stream, 0)
  if (clause === undefined) return null
  for (const word of clause.words) stream.expectWord(word)
  clause.skip?.(stream)
  return clause.words.join(" ").toUpperCase()
}

export function startsStorageClause(stream: TokenStream, ahead: number): boolean {
  return clauseAt(stream, ahead) !== undefined
}

/** Whether the statement is CREATE, ALTER or DROP MATERIALIZED VIEW LOG. REQUIRES: the stream is at its start. */
export function startsViewLog(stream: TokenStream): boolean {
  return (
    stream.isSql &&
    ["create", "alter", "drop"].some((verb) => stream.isWord(verb)) &&
    ["materialized", "view", "log", "on"].every((word, at) => stream.isWord(word, at + 1))
  )
}

/** REQUIRES: `startsViewLog`. */
export function parseViewLog(stream: TokenStream): ViewLogStatement {
  while (!stream.takeWord("on")) stream.next()
  const table = parseQualifiedName(stream, "table")
  while (stream.kind() !== TOKEN.end && !stream.isSymbol(";")) {
    if (takeStorageClause(stream) !== null) continue
    if (stream.isSymbol("(")) skipParentheses(stream)
    else if (stream.kind() !== TOKEN.word || LOG_WORDS.has(stream.text())) stream.next()
    else throw stream.noAlternative()
  }
  return { kind: "viewLog", table }
}

function clauses(names: string, skip?: Skip): { words: string[]; skip: Skip | undefined }[] {
  return names.split(", ").map((name) => ({ words: name.split(" "), skip }))
}

function clauseAt(stream: TokenStream, ahead: number): (typeof CLAUSES)[number] | undefined {
  return CLAUSES.find(({ words }) => words.every((word, at) => stream.isWord(word, ahead + at)))
}

function skipParentheses(stream: TokenStream): void {
  stream.expectSymbol("(")
  for (let depth = 1; depth > 0; stream.next()) {
    if (stream.kind() === TOKEN.end) throw stream.mismatch("')'")
    depth += Number(stream.isSymbol("(")) - Number(stream.isSymbol(")"))
  }
}
