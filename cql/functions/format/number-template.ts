// PostgreSQL's templates for numbers, in the locale "C", and to_number.
import { InvalidRequestError } from "../../errors.ts"
import { type Decimal, powerOfTen } from "../../values/numbers.ts"
import { outOfRange, sqlError } from "../sql/errors.ts"
import { type TemplateItem, templateSplitter } from "./template.ts"

export interface NumberTemplate {
  /** Without FM. The patterns D and G are replaced by "." and ",". */
  readonly items: readonly TemplateItem[]
  /** The patterns 9 and 0 before the decimal point, and those after it. */
  readonly whole: string
  readonly fraction: string
  /** The number of digits after V, by which the value is shifted. */
  readonly shift: number
  has(pattern: string): boolean
}

const split = templateSplitter("9 0 . , B C D G L V S MI PL SG PR FM TH RN EEEE".split(" "))

/** Throws InvalidRequestError. */
export function numberTemplate(text: string): NumberTemplate {
  const all = split(text).map((item) => ({
    ...item,
    pattern: item.pattern === "D" ? "." : item.pattern === "G" ? "," : item.pattern,
  }))
  const count = (pattern: string): number => all.filter((item) => item.pattern === pattern).length
  const patterns = new Set(all.map(({ pattern }) => pattern))
  const has = (pattern: string): boolean => patterns.has(pattern)
  const signs = count("S") + count("PR") + Number(["MI", "PL", "SG"].some(has))
  if (count(".") + count("V") > 1 || signs > 1 || (has("EEEE") && (signs > 0 || ["FM", "V", "RN"].some(has))))
    throw new InvalidRequestError(
      "The format of a number can have one decimal point or V and one sign, and EEEE takes only digits",
    )
  const shape = all.flatMap(({ pattern }) => (/^[09.V]$/.test(pattern ?? "") ? [pattern] : [])).join("")
  const [whole = "", fraction = ""] = shape.replace("V", "").split(".")
  const items = all.filter(({ pattern }) => pattern !== "FM")
  return { items, whole, fraction, shift: shape.split("V")[1]?.length ?? 0, has }
}

/** Each pattern consumes a character, which counts only if it belongs to a number. Throws FunctionFailureError. */
export function scanNumber(template: NumberTemplate, text: string): Decimal {
  if (["RN", "EEEE", "V"].some((each) => template.has(each)))
    throw sqlError("invalid_parameter_value", "RN, EEEE and V are supported only in to_char")
  let [at, digits, scale, isNegative] = [0, "", -1, false]
  const take = (wanted: RegExp): string => (wanted.test(text.charAt(at)) ? text.charAt(at++) : "")
  for (const { pattern } of template.items) {
    if (pattern === null) at++
    else if (pattern === ",") take(/,/)
    else if (pattern === "L") take(/[^\d.,+-]/)
    else if (["MI", "PL", "SG"].includes(pattern)) isNegative = take(/[^\d.,]/) === "-" || isNegative
    else if (/[09.]/.test(pattern)) {
      take(/ /)
      if (digits === "" && /[<-]/.test(take(template.has("PR") ? /[<+-]/ : /[+-]/))) isNegative = true
      const character = text.charAt(at++)
      if (character === "." && scale < 0 && template.has(".")) scale = 0
      else if (/\d/.test(character) && scale < template.fraction.length) {
        digits += character
        if (scale >= 0) scale++
      }
      if (digits !== "" && (template.has("S") ? take(/[+-]/) : template.has("MI") && character) === "-")
        isNegative = true
    }
  }
  if (digits === "") throw sqlError("invalid_text_representation", "invalid input syntax for type decimal")
  const value = { unscaled: BigInt(digits), scale: Math.max(scale, 0) }
  if (value.unscaled >= powerOfTen(template.whole.length + value.scale)) throw outOfRange("decimal")
  return isNegative ? { ...value, unscaled: -value.unscaled } : value
}
