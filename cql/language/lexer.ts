// The CQL lexer, which splits a statement into tokens.
//
// Words, numbers, UUIDs and durations can begin with the same characters, so the forms are tried from most to least
// specific: UUID, hexadecimal, duration, float, integer, word. A minus sign is never part of a number token. The parser
// combines the two, so that `a -1` is a subtraction while `LIMIT -1` has a negative number. Unquoted words are folded
// to lower case. Comments (`--`, `//`, `/* */`) and white space produce no tokens.
import { InvalidRequestError, SyntaxError } from "../errors.ts"
import { durationEnd } from "./duration-syntax.ts"
import { position } from "./syntax-error.ts"
import { TOKEN, type Token, type TokenKind, type Tokens } from "./tokens.ts"
import { sqlTokenAt, withNamesRecognized } from "./sql-tokens.ts"

const SPACE = 1
const LETTER = 2
const DIGIT = 4
const HEX = 8
const UNDERSCORE = 16
const UPPER = 32
/** A character that is always a complete symbol, whatever follows it. */
const PUNCTUATION = 64
const WORD = LETTER | DIGIT | UNDERSCORE
const CLASSES = characterClasses()

function characterClasses(): Uint8Array {
  const classes = new Uint8Array(128)
  for (const space of " \t\n\r") classes[space.charCodeAt(0)] = SPACE
  for (const mark of "()[]{},;:?=*%") classes[mark.charCodeAt(0)] = PUNCTUATION
  for (let letter = 0; letter < 26; letter++) {
    const hex = letter < 6 ? HEX : 0
    classes[65 + letter] = LETTER | UPPER | hex
    classes[97 + letter] = LETTER | hex
  }
  for (let digit = 48; digit < 58; digit++) classes[digit] = DIGIT | HEX
  classes[95] = UNDERSCORE
  return classes
}

function classOf(code: number): number {
  return code < 128 ? (CLASSES[code] as number) : 0
}

/**
 * The one-character symbols, indexed by character code, with "" for other characters. Every two-character symbol except
 * `!=` begins with one of them.
 */
const SYMBOLS: string[] = Array.from({ length: 128 }, (_, code) =>
  "()[]{},;:?.=<>+-*/%".includes(String.fromCharCode(code)) ? String.fromCharCode(code) : "",
)
const TWO_CHARACTERS = new Set(["<=", ">=", "!=", "+=", "-=", ".."])

/**
 * Limits how long one statement can block other requests, since each token takes a microsecond or two to process. The
 * longest list that Cassandra's older formats can hold needs a quarter of this many tokens.
 */
const MAX_TOKENS = 500_000

const QUOTE = 39
const DOUBLE_QUOTE = 34
const DOLLAR = 36
const MINUS = 45
const SLASH = 47
const STAR = 42
const NEWLINE = 10
const RETURN = 13
const DOT = 46

/** Splits a statement into tokens. Throws SyntaxError, or InvalidRequestError if there are more than MAX_TOKENS. */
export function tokenize(source: string, isSql = false): Tokens {
  return new Lexer(source, isSql).run()
}

class Lexer {
  readonly #source: string
  readonly #list: Token[] = []
  /** Whether the tokens of sql-tokens.ts exist. */
  readonly #isSql: boolean

  constructor(source: string, isSql: boolean) {
    this.#isSql = isSql
    this.#source = source
  }

  run(): Tokens {
    const source = this.#source
    let at = 0
    while (at < source.length) {
      const code = source.charCodeAt(at)
      const kind = classOf(code)
      const ofSql = this.#isSql && kind !== SPACE && kind !== PUNCTUATION ? sqlTokenAt(source, at) : null
      if (ofSql !== null) at = this.#push(ofSql.kind, ofSql.text, at, ofSql.end)
      else if (kind === SPACE) at++
      else if (kind === PUNCTUATION) at = this.#push(TOKEN.symbol, SYMBOLS[code] as string, at, at + 1)
      else if ((kind & LETTER) !== 0) at = this.#word(at)
      else if ((kind & DIGIT) !== 0) at = this.#number(at)
      else if (code === QUOTE) at = this.#quoted(at, QUOTE, TOKEN.string)
      else if (code === DOUBLE_QUOTE) at = this.#quoted(at, DOUBLE_QUOTE, TOKEN.quoted)
      else if (code === DOLLAR) at = this.#dollarString(at)
      else at = this.#symbolOrComment(at, code)
    }
    this.#push(TOKEN.end, "", source.length, source.length)
    return { source, list: this.#isSql ? withNamesRecognized(this.#list) : this.#list }
  }

  #push(kind: TokenKind, text: string, start: number, end: number): number {
    if (this.#list.length > MAX_TOKENS)
      throw new InvalidRequestError(
        `The statement has more than ${MAX_TOKENS} words, literals and symbols: bind large values instead`,
      )
    this.#list.push({ kind, text, start, end })
    return end
  }

  #word(start: number): number {
    const source = this.#source
    let end = start
    let classes = 0
    while (end < source.length) {
      const kind = classOf(source.charCodeAt(end))
      if ((kind & WORD) === 0) break
      classes |= kind
      end++
    }
    if (end - start === 8 && this.#codeAt(end) === MINUS && this.#isUuid(start))
      return this.#push(TOKEN.uuid, source.slice(start, start + 36), start, start + 36)
    // An ISO 8601 duration begins with "P".
    if (source.charCodeAt(start) === 80 && end > start + 1) {
      const durationStop = durationEnd(source, start)
      if (durationStop >= end) return this.#push(TOKEN.duration, source.slice(start, durationStop), start, durationStop)
    }
    const word = source.slice(start, end)
    const text = (classes & UPPER) === 0 ? word : word.toLowerCase()
    return this.#push(text === "true" || text === "false" ? TOKEN.boolean : TOKEN.word, text, start, end)
  }

  #number(start: number): number {
    const source = this.#source
    if (this.#isUuid(start)) return this.#push(TOKEN.uuid, source.slice(start, start + 36), start, start + 36)
    let end = this.#skipDigits(start)
    const next = this.#codeAt(end) | 32
    if (end === start + 1 && source.charCodeAt(start) === 48 && next === 120) {
      end++
      while ((this.#classAt(end) & HEX) !== 0) end++
      return this.#push(TOKEN.hex, source.slice(start, end), start, end)
    }
    if (this.#codeAt(end) > 64 && next !== 101) {
      const durationStop = durationEnd(source, start)
      if (durationStop > end) return this.#push(TOKEN.duration, source.slice(start, durationStop), start, durationStop)
    }
    const integerEnd = end
    // In `1..2` both dots form the range symbol. In `1...2` the first dot belongs to the number.
    const isRange = this.#codeAt(end + 1) === DOT && this.#codeAt(end + 2) !== DOT
    if (this.#codeAt(end) === DOT && !isRange) end = this.#skipDigits(end + 1)
    end = this.#skipExponent(end)
    if (end !== integerEnd) checkExponent(source, source.slice(start, end))
    return this.#push(end === integerEnd ? TOKEN.integer : TOKEN.float, source.slice(start, end), start, end)
  }

  #skipDigits(from: number): number {
    let at = from
    while ((this.#classAt(at) & DIGIT) !== 0) at++
    return at
  }
  #skipExponent(from: number): number {
    if ((this.#codeAt(from) | 32) !== 101) return from
    const sign = this.#codeAt(from + 1)
    const digits = from + (sign === MINUS || sign === 43 ? 2 : 1)
    const end = this.#skipDigits(digits)
    return end === digits ? from : end
  }

  #isUuid(start: number): boolean {
    if (this.#codeAt(start + 8) !== MINUS || this.#codeAt(start + 13) !== MINUS) return false
    if (this.#codeAt(start + 18) !== MINUS || this.#codeAt(start + 23) !== MINUS) return false
    for (let at = start; at < start + 36; at++) {
      const offset = at - start
      if (offset === 8 || offset === 13 || offset === 18 || offset === 23) continue
      if ((this.#classAt(at) & HEX) === 0) return false
    }
    return true
  }

  /**
   * Returns 0 past the end of the text. The explicit check is for speed: V8 stops inlining `charCodeAt` after an
   * out-of-range call.
   */
  #codeAt(at: number): number {
    return at < this.#source.length ? this.#source.charCodeAt(at) : 0
  }
  #classAt(at: number): number {
    return classOf(this.#codeAt(at))
  }

  /** Reads a string or a quoted identifier, in which the quote character is escaped by doubling it. */
  #quoted(start: number, quote: number, kind: TokenKind): number {
    const source = this.#source
    const mark = String.fromCharCode(quote)
    let doubled = false
    let end = source.indexOf(mark, start + 1)
    while (end >= 0 && this.#codeAt(end + 1) === quote) {
      doubled = true
      end = source.indexOf(mark, end + 2)
    }
    if (end < 0)
      throw new SyntaxError(`${position(source, source.length)} mismatched character '<EOF>' expecting '${mark}'`)
    const content = source.slice(start + 1, end)
    return this.#push(kind, doubled ? content.replaceAll(mark + mark, mark) : content, start, end + 1)
  }

  #dollarString(start: number): number {
    const source = this.#source
    if (this.#codeAt(start + 1) !== DOLLAR)
      throw new SyntaxError(`${position(source, start)} no viable alternative at character '$'`)
    const end = source.indexOf("$$", start + 2)
    if (end < 0) throw new SyntaxError(`${position(source, source.length)} mismatched character '<EOF>' expecting '$'`)
    return this.#push(TOKEN.string, source.slice(start + 2, end), start, end + 2)
  }

  #symbolOrComment(start: number, code: number): number {
    const source = this.#source
    const next = this.#codeAt(start + 1)
    if ((code === MINUS && next === MINUS) || (code === SLASH && next === SLASH)) return this.#lineEnd(start)
    if (code === SLASH && next === STAR) {
      const end = source.indexOf("*/", start + 2)
      if (end < 0)
        throw new SyntaxError(`${position(source, source.length)} mismatched character '<EOF>' expecting '*'`)
      return end + 2
    }
    if (next === 61 || (code === DOT && next === DOT)) {
      const pair = source.slice(start, start + 2)
      if (TWO_CHARACTERS.has(pair)) return this.#push(TOKEN.symbol, pair, start, start + 2)
    }
    const symbol = code < 128 ? (SYMBOLS[code] as string) : ""
    if (symbol === "")
      throw new SyntaxError(
        `${position(source, start)} no viable alternative at character '${String.fromCodePoint(source.codePointAt(start) as number)}'`,
      )
    return this.#push(TOKEN.symbol, symbol, start, start + 1)
  }

  #lineEnd(start: number): number {
    const source = this.#source
    let at = start
    while (at < source.length && source.charCodeAt(at) !== NEWLINE && source.charCodeAt(at) !== RETURN) at++
    return at
  }
}

/**
 * Rejects a float literal whose exponent is out of range. A literal must be valid both as a double and as a decimal,
 * whose scale has 32 bits. The messages are those of Java's BigDecimal.
 */
function checkExponent(source: string, text: string): void {
  const double = Number(text)
  if (double !== Infinity && double !== 0) return
  const [, fraction = "", exponent = ""] = /^\d+(?:\.(\d*))?(?:[eE]([+-]?\d+))?$/.exec(text) ?? []
  const scale = fraction.length - Number(exponent)
  const reject = (reason: string): never => {
    throw new SyntaxError(`Failed parsing statement: [${source}] reason: NumberFormatException ${reason}`)
  }
  if (exponent.replace(/^[+-]?0*/, "").length > 10) reject("Too many nonzero exponent digits.")
  if (Number(exponent) !== (Number(exponent) | 0)) reject("Exponent overflow.")
  if (scale !== (scale | 0)) reject("Scale out of range.")
  if (double === Infinity)
    reject('Character I is neither a decimal digit number, decimal point, nor "e" notation exponential mark.')
}
