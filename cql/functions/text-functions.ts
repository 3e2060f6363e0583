// lower() and upper(), which Cassandra lacks. They map each code point to one code point, regardless of locale, so ß
// stays ß.
import { Buffer } from "../../runtime/pure.ts"
import { LOWER_CASE_RUNS, UPPER_CASE_RUNS } from "./case-mappings.ts"
import { type Overload, type ScalarFunction, native } from "./function.ts"
import { asBuffer } from "../../data/support/bytes.ts"
import { isWordCharacter } from "./word-characters.ts"

export const lowerCase = caseMapper(LOWER_CASE_RUNS)
const upperCase = caseMapper(UPPER_CASE_RUNS)

export function textFunctions(): [string, readonly Overload[]][] {
  return [
    ["lower", [caseFunction("lower", lowerCase)]],
    ["upper", [caseFunction("upper", upperCase)]],
  ]
}

/** Maps the first character of each word to upper case, and the others to lower case. */
export function initialCapitals(text: string): string {
  let [mapped, isInWord] = ["", false]
  for (const character of text) {
    mapped += isInWord ? lowerCase(character) : upperCase(character)
    isInWord = isWordCharacter(character)
  }
  return mapped
}

function caseFunction(name: string, map: (text: string) => string): ScalarFunction {
  return {
    kind: "scalar",
    name,
    argumentTypes: [native("text")],
    returnType: native("text"),
    deterministic: true,
    execute: ([value]) => {
      if (value === null || value === undefined) return null
      return Buffer.from(map(asBuffer(value).toString()))
    },
  }
}

function caseMapper(runs: string): (text: string) => string {
  let mapping: ReadonlyMap<string, string> | null = null
  return (text) => {
    mapping ??= expand(runs)
    let mapped = ""
    for (const character of text) mapped += mapping.get(character) ?? character
    return mapped
  }
}

function expand(runs: string): ReadonlyMap<string, string> {
  const mapping = new Map<string, string>()
  for (const run of runs.trim().split(/\s+/)) {
    const [first, last, step, distance] = run.split(":").map((hex) => Number.parseInt(hex, 16)) as [
      number,
      number,
      number,
      number,
    ]
    for (let code = first; code <= last; code += step)
      mapping.set(String.fromCodePoint(code), String.fromCodePoint(code + distance))
  }
  return mapping
}
