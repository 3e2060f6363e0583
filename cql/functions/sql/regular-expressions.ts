// PostgreSQL's functions on regular expressions. RE2 matches them in linear time, so there are no back references and no
// lookahead. Of several matches that start at the same place it takes the first alternative, and PostgreSQL the longest.
import { Buffer, type LinearPattern, compileLinearPattern } from "../../../runtime/pure.ts"
import { type ScalarFunction, native } from "../function.ts"
import { checkSize } from "../string-functions.ts"
import { type Call, TEXT, type ViewFunction, checking, strict } from "../view-function-call.ts"
import { sqlError } from "./errors.ts"

const MAX_PATTERN_LENGTH = 1000
const MAX_PROGRAM_SIZE = 2000
/** Each search may read the rest of the text, so the number of searches bounds the time of one call. */
const MAX_MATCHES = 10_000
/** The escapes that RE2 spells differently. PostgreSQL's `\b` is a backspace, and its `\B` a backslash. */
const ESCAPES: Readonly<Record<string, string>> = { y: "\\b", Y: "\\B", Z: "\\z", b: "\\x08", B: "\\\\" }
const NO_FLAGS = Buffer.alloc(0)

export const REGEXP_FUNCTIONS: ReadonlyMap<string, ViewFunction> = new Map<string, ViewFunction>([
  ["regexp_like", like],
  ["regexp_replace", replace],
])

/** Defines `substring(text FROM pattern)`: the first group of the first match or, without groups, all of it. */
export function matchedSubstring(call: Call): ScalarFunction {
  const patternOf = patternCache()
  const found = strict(call, [TEXT, TEXT], TEXT, (text, pattern) => {
    const matcher = patternOf(pattern).matcher(text.toString())
    const part = matcher.find() ? matcher.group(Math.min(matcher.groupCount(), 1)) : null
    return part === null ? null : Buffer.from(part)
  })
  return checking(1, patternOf, found)
}

function like(call: Call): ScalarFunction {
  const patternOf = patternCache()
  const types = call.args.length > 2 ? [TEXT, TEXT, TEXT] : [TEXT, TEXT]
  const found = strict(call, types, native("boolean"), (text, pattern, flags) =>
    Buffer.of(Number(patternOf(pattern, flags).matcher(text.toString()).find())),
  )
  return checking(1, patternCache(), checkingFlags(2, found))
}

function replace(call: Call): ScalarFunction {
  const patternOf = patternCache()
  const types = call.args.length > 3 ? [TEXT, TEXT, TEXT, TEXT] : [TEXT, TEXT, TEXT]
  const found = strict(call, types, TEXT, (bytes, pattern, replacement, flags = NO_FLAGS) => {
    const [text, parts] = [bytes.toString(), replacement.toString().split(/\\([1-9&\\])/)]
    const matcher = patternOf(pattern, flags).matcher(text)
    const expand = (name: string): string => {
      const group = name === "&" ? 0 : Number(name)
      return name === "\\" ? name : group > matcher.groupCount() ? "" : (matcher.group(group) ?? "")
    }
    let [result, from] = ["", 0]
    for (let count = 0; (count === 0 || flags.includes("g")) && matcher.find(); count++, from = matcher.end()) {
      checkMatchCount(call, count + 1)
      result += text.slice(from, matcher.start())
      for (const [at, part] of parts.entries()) {
        result += at % 2 === 0 ? part : expand(part)
        checkSize(call.name, result.length, [bytes, replacement])
      }
    }
    return Buffer.from(result + text.slice(from))
  })
  return checking(1, patternCache(), checkingFlags(3, found))
}

export function checkMatchCount({ name }: Call, count: number): void {
  if (count > MAX_MATCHES)
    throw sqlError("program_limit_exceeded", `${name} cannot process more than ${MAX_MATCHES} matches`)
}

export function checkingFlags(index: number, found: ScalarFunction): ScalarFunction {
  return checking(index, (flags) => compile("", flags.toString()), found)
}

/** A pattern is nearly always a constant, so it is compiled again only when it changes. */
export function patternCache(): (pattern: Buffer, flags?: Buffer) => LinearPattern {
  let last: { readonly pattern: string; readonly flags: string; readonly compiled: LinearPattern } | null = null
  return (patternBytes, flagBytes = NO_FLAGS) => {
    const [pattern, flags] = [patternBytes.toString(), flagBytes.toString()]
    if (last?.pattern !== pattern || last.flags !== flags) last = { pattern, flags, compiled: compile(pattern, flags) }
    return last.compiled
  }
}

function compile(pattern: string, flags: string): LinearPattern {
  if (!/^[gi]*$/.test(flags))
    throw sqlError("invalid_parameter_value", "the flags of a regular expression can only be g and i")
  const invalid = (reason: string): Error =>
    sqlError("invalid_regular_expression", `invalid regular expression: ${reason}`)
  if (pattern.length > MAX_PATTERN_LENGTH) throw invalid(`it is longer than ${MAX_PATTERN_LENGTH} characters`)
  // Unicode classes would depend on the version of the library.
  if (/(?<!\\)(?:\\\\)*\\[pP]/.test(pattern)) throw invalid("\\p is not supported")
  const translated = pattern.replaceAll(/\\(.)/gs, (escape, letter: string) => ESCAPES[letter] ?? escape)
  let compiled: LinearPattern
  try {
    compiled = compileLinearPattern(`(?s${flags.includes("i") ? "i" : ""})${translated}`)
  } catch {
    throw invalid("it is malformed, or has a back reference, lookahead or lookbehind")
  }
  if (compiled.programSize() > MAX_PROGRAM_SIZE) throw invalid("it is too complex")
  return compiled
}
