// Formats syntax errors as Cassandra's ANTLR parser does: the position, what was found, what was expected, and a
// snippet of the statement with one token in brackets. That token is either the offending one, or the one at which the
// parser had to choose between alternatives that all failed.
import { SyntaxError } from "../errors.ts"
import { TOKEN, type Tokens, tokenAt } from "./tokens.ts"

/** Formats an offset as `line 1:7`. Lines count from 1 and columns from 0. */
export function position(source: string, at: number): string {
  let line = 1
  let lineStart = 0
  for (let newline = source.indexOf("\n"); newline >= 0 && newline < at; newline = source.indexOf("\n", newline + 1)) {
    line++
    lineStart = newline + 1
  }
  return `line ${line}:${at - lineStart}`
}

/**
 * Builds the error for the token at `index`. `problem` receives the token's text and returns the description.
 * `decision` is the token to put in brackets. An error at the end of the input has no real position and no snippet.
 */
export function syntaxError(
  tokens: Tokens,
  index: number,
  problem: (token: string) => string,
  decision = index,
): SyntaxError {
  if (index === tokens.list.length - 1) return new SyntaxError(`line 0:-1 ${problem("<EOF>")}`)
  const start = tokenAt(tokens, index).start
  return new SyntaxError(
    `${position(tokens.source, start)} ${problem(tokenText(tokens, index))}${snippet(tokens, decision, index)}`,
  )
}

/**
 * Builds an error whose snippet continues for `tokensAfter` tokens, counting white space. There is no snippet if the
 * statement ends before that.
 */
export function errorWithLookahead(tokens: Tokens, index: number, problem: string, tokensAfter: number): SyntaxError {
  const message = `${position(tokens.source, tokenAt(tokens, index).start)} ${problem}`
  let { end } = tokenAt(tokens, index)
  for (let count = 0, next = index + 1; count < tokensAfter; count++) {
    if (end === tokens.source.length) return new SyntaxError(message)
    const { start } = tokenAt(tokens, next)
    end = start > end ? start : tokenAt(tokens, next++).end
  }
  return new SyntaxError(message + snippet(tokens, index, index, end))
}

/** Formats the offset of a statement within a batch or transaction as `at [1:8]`. Both numbers count from 1. */
export function statementLocation(source: string, offset: number): string {
  const before = source.slice(0, offset)
  return `at [${before.split("\n").length}:${offset - before.lastIndexOf("\n")}]`
}

/** Returns a token's text as Cassandra's lexer has it, which for strings and quoted names is without the quotes. */
function tokenText(tokens: Tokens, index: number): string {
  const { kind, text, start, end } = tokenAt(tokens, index)
  return (kind === TOKEN.string || kind === TOKEN.quoted) && text !== "" ? text : tokens.source.slice(start, end)
}

/** Cassandra shows the ten tokens before the bracketed one, counting white space as tokens. */
const TOKENS_BEFORE = 10

function snippet(tokens: Tokens, index: number, offending: number, until?: number): string {
  let first = index
  let from = tokenAt(tokens, index).start
  for (let count = 0; first > 0 && count < TOKENS_BEFORE; count++) {
    const previousEnd = tokenAt(tokens, first - 1).end
    // Step back over the white space first, and then over the token before it.
    if (from > previousEnd) from = previousEnd
    else from = tokenAt(tokens, --first).start
  }
  const start = tokenAt(tokens, index).start
  // The brackets span the length of the token's text without its quotes, although they begin at the opening quote.
  const bracketEnd = start + tokenText(tokens, index).length
  const end = until ?? shownEnd(tokens, index, offending, bracketEnd)
  const before = tokens.source.slice(from, start).replaceAll("\n", "")
  return ` (${from === 0 ? "" : "..."}${before}[${tokens.source.slice(start, bracketEnd)}]${tokens.source.slice(bracketEnd, end)}${end >= tokens.source.length ? "" : "..."})`
}

/**
 * Returns where the snippet ends. If the bracketed token is not the offending one, the snippet continues towards the
 * offending token for at most two tokens, counting white space.
 */
function shownEnd(tokens: Tokens, index: number, offending: number, bracketEnd: number): number {
  if (offending === index) return bracketEnd
  const hasSpace = tokenAt(tokens, index + 1).start > tokenAt(tokens, index).end
  const last = Math.min(index + (hasSpace ? 1 : 2), offending, tokens.list.length - 2)
  return tokenAt(tokens, last).start + tokenText(tokens, last).length
}
