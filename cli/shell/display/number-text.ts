// Formats numbers as cqlsh does, which for floating-point numbers is a variant of C's %g.
import type { DisplayOptions } from "./display-options.ts"

/** JavaScript prints at most 100 digits after the point, and rounding needs one to spare. */
const MAX_DIGITS = 99

export function floatText(value: number, precision: number, options: DisplayOptions): string {
  if (!Number.isFinite(value)) return String(value)
  const sign = value < 0 || Object.is(value, -0) ? "-" : ""
  const size = Math.abs(value)
  if (options.thousandsSeparator !== "") return withSeparators(sign + fixedText(size, precision), options)
  // Where the number is printed without an exponent, the digits before the point do not count towards the precision.
  const magnitude = size > Number.EPSILON ? Math.trunc(Math.log10(size)) : -Infinity
  const digits = magnitude >= -4 && magnitude < precision ? precision + magnitude + 1 : precision
  return withSeparators(sign + generalText(size, Math.min(Math.max(digits, 1), MAX_DIGITS)), options)
}

/** Like `floatText`, but adds digits until the text reads back as the same value of the type. */
export function exactFloatText(
  value: number,
  type: "float" | "double",
  precision: number,
  options: DisplayOptions,
): string {
  const isExact = (text: string): boolean => (type === "float" ? Math.fround(Number(text)) : Number(text)) === value
  const usual = floatText(value, precision, options)
  const plain = usual.replaceAll(options.thousandsSeparator, "").replace(options.decimalSeparator, ".")
  if (!Number.isFinite(value) || isExact(plain)) return usual
  if (type === "double") return withSeparators(String(value), options)
  let digits = 1
  while (!isExact(value.toPrecision(digits))) digits++
  return withSeparators(String(Number(value.toPrecision(digits))), options)
}

/** Applies the decimal and thousands separators to a number in CQL's notation. */
export function withSeparators(text: string, { decimalSeparator, thousandsSeparator }: DisplayOptions): string {
  if (decimalSeparator === "." && thousandsSeparator === "") return text
  const start = text.startsWith("-") ? 1 : 0
  const end = text.search(/[.eE]|$/)
  let at = start + ((end - start) % 3 || 3)
  let whole = text.slice(0, at)
  for (; at < end; at += 3) whole += thousandsSeparator + text.slice(at, at + 3)
  return whole + (text[end] === "." ? decimalSeparator + text.slice(end + 1) : text.slice(end))
}

/** C's %g with `count` significant digits. */
function generalText(size: number, count: number): string {
  const text = roundHalfToEven((places) => size.toExponential(places), count - 1)
  const split = text.indexOf("e")
  const exponent = Number(text.slice(split + 1))
  const mantissa = withoutTrailingZeros(text.slice(0, split))
  if (exponent < -4 || exponent >= count)
    return `${mantissa}e${exponent < 0 ? "-" : "+"}${String(Math.abs(exponent)).padStart(2, "0")}`
  const digits = mantissa.replace(".", "")
  if (exponent < 0) return `0.${"0".repeat(-exponent - 1)}${digits}`
  if (digits.length <= exponent + 1) return digits.padEnd(exponent + 1, "0")
  return `${digits.slice(0, exponent + 1)}.${digits.slice(exponent + 1)}`
}

/** C's %f, without trailing zeros. */
function fixedText(size: number, precision: number): string {
  if (Number.isInteger(size)) return BigInt(size).toString()
  return withoutTrailingZeros(roundHalfToEven((places) => size.toFixed(places), Math.min(precision, MAX_DIGITS)))
}

/** Prints a number with `places` digits after the point. JavaScript rounds an exact half up, and C to an even digit. */
function roundHalfToEven(print: (places: number) => string, places: number): string {
  const longer = print(places + 1)
  const half = /(?<=[02468])\.?5(?=e|$)/.exec(longer)
  if (half === null) return print(places)
  const end = half.index + half[0].length
  const isExactHalf =
    print(MAX_DIGITS + 1) === longer.slice(0, end) + "0".repeat(MAX_DIGITS - places) + longer.slice(end)
  return isExactHalf ? longer.slice(0, half.index) + longer.slice(end) : print(places)
}

function withoutTrailingZeros(text: string): string {
  return text.endsWith("0") && text.includes(".") ? text.replace(/\.?0+$/, "") : text
}
