// Matches the Java patterns of REGEXP constraints with RE2, whose time is linear in the length of the value, so that no
// write can stall a node. Syntax that RE2 would read differently is translated or rejected.
import { type LinearPattern, compileLinearPattern } from "../../runtime/pure.ts"
import { InvalidRequestError } from "../errors.ts"

const MAX_PATTERN_LENGTH = 4096
const MAX_INSTRUCTIONS = 10_000
/** Limits a pattern's instructions times a value's length, which is the worst case of one match. */
const MAX_STEPS = 2 ** 25

const TOKENS =
  /\\Q[^]*?(?:\\E|$)|\\[pP]\{\w+\}|\\u[\da-fA-F]{4}|\\[^]|\[\^?\]?|\(\?[a-zA-Z-]+[:)]|\(\?(?:<?[=!]|>)|&&|[*+?]\+|[^]/g
const POSIX_CLASS = /^\\[pP]\{(Alnum|Alpha|ASCII|Blank|Cntrl|Digit|Graph|Lower|Print|Punct|Space|Upper|XDigit)\}$/
const UNSUPPORTED_ESCAPE = /^\\(?:[\dcekhvGHNRVXZ]|u[dD][89a-fA-F]..)$/
/** Look-around, atomic groups, possessive quantifiers, and flags other than `i` and `s`. */
const UNSUPPORTED_OPERATOR = /^(?:\(\?(?![is-]+[:)]).*|[*+?]\+)$/
const NOT_LINE_END = String.raw`[^\n\r\x{85}\x{2028}\x{2029}]`

/** Returns a test of whether a whole text matches. Both functions throw InvalidRequestError. */
export function wholeMatcher(pattern: string): (text: string) => boolean {
  if (pattern.length > MAX_PATTERN_LENGTH) throw unsupported(`more than ${MAX_PATTERN_LENGTH} characters`)
  const compiled = compile(pattern)
  const instructions = compiled.programSize()
  if (instructions > MAX_INSTRUCTIONS) throw unsupported("so many repetitions")
  const maxLength = Math.floor(MAX_STEPS / instructions)
  return (text) => {
    if (text.length <= maxLength) return compiled.testExact(text)
    throw new InvalidRequestError(`Regular expression '${pattern}' can check at most ${maxLength} characters`)
  }
}

function compile(pattern: string): LinearPattern {
  const translated = translate(pattern)
  try {
    return compileLinearPattern(translated)
  } catch {
    throw new InvalidRequestError(`String '${pattern}' is not a valid regular expression`)
  }
}

function translate(pattern: string): string {
  let isInClass = false
  let isDotAll = false
  const outerDotAll: boolean[] = []
  return pattern.replace(TOKENS, (token) => {
    if (token.startsWith("\\")) return translateEscape(token, isInClass)
    if (isInClass) {
      if (token.startsWith("[") || token === "&&") throw unsupported(`${token} in a character class`)
      isInClass = token !== "]"
      return token
    }
    if (UNSUPPORTED_OPERATOR.test(token)) throw unsupported(token)
    isInClass = token.startsWith("[")
    if (token.startsWith("(") && !token.endsWith(")")) outerDotAll.push(isDotAll)
    if (token.startsWith("(?") && token.includes("s")) isDotAll = !/-.*s/.test(token)
    if (token === ")") isDotAll = outerDotAll.pop() ?? false
    return token === "." && !isDotAll ? NOT_LINE_END : token
  })
}

function translateEscape(escape: string, isInClass: boolean): string {
  if (UNSUPPORTED_ESCAPE.test(escape)) throw unsupported(escape)
  if (escape.startsWith("\\u")) return `\\x{${escape.slice(2)}}`
  const name = escape.toLowerCase() === "\\s" ? "space" : POSIX_CLASS.exec(escape)?.[1]?.toLowerCase()
  if (name === undefined) return escape
  const member = `[:${/^\\[PS]/.test(escape) ? "^" : ""}${name}:]`
  return isInClass ? member : `[${member}]`
}

function unsupported(what: string): InvalidRequestError {
  return new InvalidRequestError(`A REGEXP constraint does not support a pattern with ${what}`)
}
