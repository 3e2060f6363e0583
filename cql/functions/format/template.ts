// Splits the template of to_char, to_date, to_timestamp or to_number into patterns and literal characters.
import { InvalidRequestError } from "../../errors.ts"

export interface TemplateItem {
  /** The pattern in upper case, or null for a literal. */
  readonly pattern: string | null
  /** The pattern as it is written, or the literal character. */
  readonly text: string
}

const MAX_TEMPLATE_LENGTH = 1000

/** Returns a splitter for the patterns, each of which can also be written in upper or in lower case. */
export function templateSplitter(patterns: readonly string[]): (template: string) => TemplateItem[] {
  const spellings = patterns
    .flatMap((each) => [each, each.toUpperCase(), each.toLowerCase()])
    .sort((a, b) => b.length - a.length)
    .map((each) => each.replaceAll(".", "\\."))
  const item = new RegExp(String.raw`(${spellings.join("|")})|"((?:\\.|[^"])*)"?|\\(")|.`, "gsu")
  return (template) => {
    if (template.length > MAX_TEMPLATE_LENGTH)
      throw new InvalidRequestError(`A format cannot be longer than ${MAX_TEMPLATE_LENGTH} characters`)
    return [...template.matchAll(item)].flatMap(([text, pattern, quoted, quote]): TemplateItem[] =>
      pattern === undefined
        ? Array.from(quoted?.replaceAll(/\\(.)/gs, "$1") ?? quote ?? text, (each) => ({ pattern: null, text: each }))
        : [{ pattern: pattern.toUpperCase(), text }],
    )
  }
}

/** Returns the word in the case in which its pattern is written. */
export function inCaseOf(pattern: string, word: string): string {
  return pattern === pattern.toUpperCase()
    ? word.toUpperCase()
    : pattern === pattern.toLowerCase()
      ? word.toLowerCase()
      : word
}

export function ordinalSuffix(digits: string): string {
  return (digits.at(-2) === "1" ? undefined : ["th", "st", "nd", "rd"][Number(digits.at(-1))]) ?? "th"
}

/** REQUIRES: the number is between 1 and 3,999. */
export function romanNumeral(number: number): string {
  const shapes = ["", "0", "00", "000", "01", "1", "10", "100", "1000", "02"]
  return Array.from(String(number).padStart(4, "0"), (digit, at) =>
    (shapes[Number(digit)] as string).replaceAll(/\d/g, (step) => "IVXLCDM".charAt(2 * (3 - at) + Number(step))),
  ).join("")
}
