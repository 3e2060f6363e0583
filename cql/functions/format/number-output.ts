// PostgreSQL's to_char for numbers.
import { type NumericName, powerOfTen } from "../../values/numbers.ts"
import { doubleOf, isFloating, numericOf, roundNumeric } from "../sql/numeric.ts"
import { numericText } from "../sql/value-text.ts"
import type { NumberTemplate } from "./number-template.ts"
import { type TemplateItem, inCaseOf, ordinalSuffix, romanNumeral } from "./template.ts"

/** A rounded number. Its digits are # if the template has too few. */
interface Digits {
  readonly isNegative: boolean
  readonly whole: string
  readonly fraction: string
}

export function formatNumber(template: NumberTemplate, name: NumericName, value: Buffer): string {
  if (template.has("EEEE")) return scientific(template, name, value)
  if (template.has("RN")) {
    const { isNegative, whole } = digitsOf(name, value, 0, 0)
    const roman =
      !isNegative && Number(whole) >= 1 && Number(whole) < 4000 ? romanNumeral(Number(whole)) : "#".repeat(15)
    const padded = roman.padStart(template.has("FM") ? 0 : 15)
    return template.items
      .map(({ pattern, text }) => (pattern === "RN" ? inCaseOf(text, padded) : pattern === null ? text : ""))
      .join("")
  }
  const digits = digitsOf(name, value, template.fraction.length, template.shift)
  if (digits.whole.length <= template.whole.length) return layOut(template, digits)
  return layOut(template, {
    ...digits,
    whole: "#".repeat(template.whole.length),
    fraction: "#".repeat(digits.fraction.length),
  })
}

function digitsOf(name: NumericName, value: Buffer, scale: number, shift: number): Digits {
  let [text, isNegative] = ["", false]
  if (isFloating(name)) {
    const shifted = doubleOf(name, value) * Number(`1e${shift}`)
    const number = name === "float" ? Math.fround(shifted) : shifted
    const wholeDigits = fixedText(Math.abs(number), 0).length
    text = fixedText(Math.abs(number), Math.max(0, Math.min(scale, (name === "float" ? 6 : 15) - wholeDigits)))
    isNegative = number < 0 || Object.is(number, -0)
  } else {
    const exact = numericOf(name, value)
    const rounded = roundNumeric({ ...exact, unscaled: exact.unscaled * powerOfTen(shift) }, scale)
    text = numericText(rounded).replace("-", "")
    isNegative = rounded.unscaled < 0n
  }
  const [whole = "", fraction = ""] = text.split(".")
  return { isNegative, whole, fraction }
}

/** Like toFixed, but without an exponent, and with exact halves rounded to even. */
function fixedText(number: number, scale: number): string {
  if (Number.isFinite(number) && number >= 1e21) return String(BigInt(number))
  const exact = number.toFixed(100)
  const isHalfAfterEven = new RegExp(`[02468]\\.?50{${99 - scale}}$`).test(exact)
  return isHalfAfterEven ? exact.slice(0, scale - 100).replace(/\.$/, "") : number.toFixed(scale)
}

function layOut(template: NumberTemplate, digits: Digits): string {
  const { isNegative } = digits
  const blank = template.has("FM") ? "" : " "
  const cells = cellsOf(template, digits)
  const [before, after] = anchoredSigns(template, isNegative, blank)
  const first = cells.search(/\S/)
  let at = 0
  const textOf = ({ pattern, text }: TemplateItem): string => {
    switch (pattern) {
      case "9":
      case "0":
      case ".": {
        const cell = cells.charAt(at++)
        return cell === " " ? blank : (at === first + 1 ? before : "") + cell + (at === cells.length ? after : "")
      }
      case ",":
        return at > first && first >= 0 ? "," : blank
      case "MI":
        return isNegative ? "-" : blank
      case "PL":
        return isNegative ? blank : "+"
      case "SG":
        return isNegative ? "-" : "+"
      case "TH":
        return isNegative || /[#.]/.test(cells) ? "" : inCaseOf(text, ordinalSuffix(cells))
      default:
        return pattern === null ? text : pattern === "L" ? " " : ""
    }
  }
  return template.items.map(textOf).join("")
}

/** Returns a character for each digit and point of the template, up to the last that is printed. */
function cellsOf(template: NumberTemplate, digits: Digits): string {
  const kept = template.has("FM")
    ? Math.max(digits.fraction.replace(/0+$/, "").length, template.fraction.lastIndexOf("0") + 1)
    : Infinity
  const fraction = digits.fraction.slice(0, kept)
  const whole = digits.whole === "0" && fraction !== "" ? "" : digits.whole
  const padded = whole.padStart(template.whole.replace(/^9+/, "").length, "0").padStart(template.whole.length)
  const hasPoint = digits.fraction !== "" || (template.has(".") && /^#*$/.test(digits.whole))
  return hasPoint ? `${padded}.${fraction}` : padded
}

/** Returns the signs that directly precede and follow the digits. */
function anchoredSigns(template: NumberTemplate, isNegative: boolean, blank: string): [string, string] {
  if (template.has("PR")) return isNegative ? ["<", ">"] : [blank, blank]
  if (template.has("MI") || template.has("SG")) return ["", ""]
  if (!template.has("S")) return [isNegative ? "-" : blank, ""]
  const patterns = template.items.map(({ pattern }) => pattern)
  const digitsBefore = patterns.slice(0, patterns.indexOf("S")).filter((each) => each === "9" || each === "0").length
  const sign = isNegative ? "-" : "+"
  return digitsBefore < template.whole.length ? [sign, ""] : ["", sign]
}

function scientific({ whole, fraction }: NumberTemplate, name: NumericName, value: Buffer): string {
  if (isFloating(name) && !Number.isFinite(doubleOf(name, value)))
    return ` ${"#".repeat(whole.length)}.${"#".repeat(fraction.length + 4)}`
  const { unscaled, scale } = numericOf(name, value)
  const places = String(unscaled).replace("-", "").length - 1
  const mantissa = numericText(roundNumeric({ unscaled, scale: places }, fraction.length))
  // Only the types that PostgreSQL prints with the C library carry a mantissa of 10 into the exponent.
  const carries = /^-?10/.test(mantissa) && !["decimal", "varint", "bigint"].includes(name)
  const exponent = unscaled === 0n ? 0 : places - scale + Number(carries)
  const suffix = `e${exponent < 0 ? "-" : "+"}${String(Math.abs(exponent)).padStart(2, "0")}`
  return (unscaled < 0n ? "" : " ") + (carries ? mantissa.replace("10", "1") : mantissa) + suffix
}
