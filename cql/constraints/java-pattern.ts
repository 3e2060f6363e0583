// Matches the Java patterns of REGEXP constraints with RE2, whose time is linear in the length of the value, so that no
// write can stall a node. Syntax that RE2 would read differently is translated or rejected.
import { type LinearPattern, compileLinearPattern } from "../../runtime/pure.ts"
import { InvalidRequestError } from "../errors.ts"

const MAX_PATTERN_LENGTH = 4096
const MAX_INSTRUCTIONS = 10_000
/** Limits a pattern's instructions times a value's length, which is the worst case of one match. */
const MAX_STEPS = 2 ** 25

const MAX_REPETITIONS = 1000

const QUOTATION_OR_ESCAPE = /\\Q([^]*?)(?:\\E|$)|\\[^]/g
const ESCAPE = /\\(?:[pPx]\{[\w =-]+\}|b\{g\}|[pP]\w|u[\da-fA-F]{4}|x[\da-fA-F]{2}|[^])/
const GROUP_START = /\(\?(?:[a-zA-Z-]+[:)]|<?[=!]|[>P]|<\w+>)/
const QUANTIFIER = /(?:[*+?]|\{\d+(?:,\d*)?\})\+?/
const TOKENS = new RegExp(`${ESCAPE.source}|${GROUP_START.source}|${QUANTIFIER.source}|\\[\\^?\\]?|&&|[^]`, "gu")
const FLAGS = /^\(\?([is]*)(?:-([is]*))?([:)])$/
const LETTERS = Array.from("abcdefghijklmnopqrstuvwxyz")
const POSIX_CLASS = /^\\[pP]\{(Alnum|Alpha|ASCII|Blank|Cntrl|Digit|Graph|Lower|Print|Punct|Space|Upper|XDigit)\}$/
const UNSUPPORTED_ESCAPE = /^\\(?:[\dcekhvGHNRVXZ]|b\{g\}|u[dD][89a-fA-F]..|[pP]\{(?:Is|In|java)\w+\})$/
/** Look-around, atomic groups, possessive quantifiers, and flags other than `i` and `s`. */
const UNSUPPORTED_OPERATOR = /^(?:\(\?(?![is-]+[:)]|<\w).*|.+\+)$/
const NOT_LINE_END = String.raw`[^\n\r\x{85}\x{2028}\x{2029}]`

/** Returns a test of whether a whole text matches. Both functions throw InvalidRequestError. */
export function wholeMatcher(pattern: string): (text: string) => boolean {
  if (pattern.length > MAX_PATTERN_LENGTH) throw unsupported(`more than ${MAX_PATTERN_LENGTH} characters`)
  const compiled = compile(translate(pattern), pattern)
  const instructions = compiled.programSize()
  if (instructions > MAX_INSTRUCTIONS) throw unsupported("so many repetitions")
  const maxLength = Math.floor(MAX_STEPS / instructions)
  return (text) => {
    if (text.length <= maxLength) return compiled.testExact(text)
    throw new InvalidRequestError(`Regular expression '${pattern}' can check at most ${maxLength} characters`)
  }
}

function compile(translated: string, pattern: string): LinearPattern {
  try {
    return compileLinearPattern(translated)
  } catch (error) {
    const limit = limitOfEngine((error as Error).message)
    throw limit === null ? invalid(pattern) : unsupported(limit)
  }
}

/** Returns what RE2 lacks, or null if its error is one that Java reports too. */
function limitOfEngine(message: string): string | null {
  if (message.includes("invalid repeat count")) return `nested counts whose product exceeds ${MAX_REPETITIONS}`
  if (/nests too deeply|too large/.test(message)) return "so many groups or repetitions"
  // Java has more properties, and accepts a count after another quantifier or after nothing.
  return /(?:class range: `(?=\\[pP]|\[:)|repetition operator: `(?=.*\}\??`))(.*)`$/.exec(message)?.[1] ?? null
}

function translate(pattern: string): string {
  let openClass = ""
  let flags: readonly string[] = []
  const outerFlags: (readonly string[])[] = []
  const cased = (atom: string): string => (flags.includes("i") ? inBothCases(atom, pattern) : atom)
  const translated = withoutQuotations(pattern).replace(TOKENS, (token) => {
    if (openClass !== "") {
      if (token.startsWith("[") || token === "&&") throw unsupported(`${token} in a character class`)
      const text = openClass + (token.startsWith("\\") ? translateEscape(token, true) : token)
      openClass = token === "]" ? "" : text
      return token === "]" ? cased(text) : ""
    }
    if (token.startsWith("[")) {
      openClass = token
      return ""
    }
    if (token.startsWith("\\")) return cased(translateEscape(token, false))
    if (token === "{" || token === "(?P") throw invalid(pattern)
    if (UNSUPPORTED_OPERATOR.test(token)) throw unsupported(token)
    if (token.startsWith("{")) return checkedCounts(token, pattern)
    if (token.startsWith("(") && !token.endsWith(")")) outerFlags.push(flags)
    if (token === ")") flags = outerFlags.pop() ?? []
    if (token === ".") return flags.includes("s") ? "(?s:.)" : NOT_LINE_END
    const [, set = "", cleared = "", end] = FLAGS.exec(token) ?? []
    if (end === undefined) return /^[a-zA-Z]$/.test(token) ? cased(token) : token
    flags = ["i", "s"].filter((flag) => (flags.includes(flag) || set.includes(flag)) && !cleared.includes(flag))
    return end === ":" ? "(?:" : ""
  })
  if (openClass !== "") throw invalid(pattern)
  return translated
}

function withoutQuotations(pattern: string): string {
  return pattern.replace(QUOTATION_OR_ESCAPE, (escape, quoted?: string) =>
    quoted === undefined ? escape : quoted.replace(/[^]/gu, (each) => `\\x{${each.codePointAt(0)?.toString(16)}}`),
  )
}

function checkedCounts(quantifier: string, pattern: string): string {
  const [least = 0, most = least] = Array.from(quantifier.matchAll(/\d+/g), ([digits]) => Number(digits))
  if (least > most) throw invalid(pattern)
  if (most > MAX_REPETITIONS) throw unsupported(`more than ${MAX_REPETITIONS} repetitions`)
  return quantifier.replace(/\d+/g, (digits) => String(Number(digits)))
}

/** Applies Java's `i` flag, which covers only ASCII. With RE2's flag, `[a-z]` would match the Kelvin sign. */
function inBothCases(atom: string, pattern: string): string {
  if (/\\[pP]\{L[lut]\}|\[:\^(?:lower|upper):\]/.test(atom)) throw unsupported("a class of one case under (?i)")
  const compiled = compile(atom, pattern)
  const inOneCase = LETTERS.filter((each) => compiled.testExact(each) !== compiled.testExact(each.toUpperCase())).join(
    "",
  )
  if (inOneCase === "") return atom
  const added = inOneCase + inOneCase.toUpperCase()
  if (!atom.startsWith("[")) return `[${added}${atom}]`
  return atom.replace(/^(\[\^?)([\]-])/, "$1\\$2").replace(/^\[\^?/, `$&${added}`)
}

function translateEscape(escape: string, isInClass: boolean): string {
  if (UNSUPPORTED_ESCAPE.test(escape)) throw unsupported(escape)
  if (escape.charCodeAt(1) > 0x7f) return escape.slice(1)
  if (escape.startsWith("\\u")) return `\\x{${escape.slice(2)}}`
  const name = escape.toLowerCase() === "\\s" ? "space" : POSIX_CLASS.exec(escape)?.[1]?.toLowerCase()
  if (name === undefined) return escape
  const member = `[:${/^\\[PS]/.test(escape) ? "^" : ""}${name}:]`
  return isInClass ? member : `[${member}]`
}

function unsupported(what: string): InvalidRequestError {
  return new InvalidRequestError(`A REGEXP constraint does not support a pattern with ${what}`)
}

function invalid(pattern: string): InvalidRequestError {
  return new InvalidRequestError(`String '${pattern}' is not a valid regular expression`)
}
