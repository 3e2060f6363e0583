// abs, exp, log, log10 and round for every numeric type. The result has the type of the argument. For fixed-size
// integers, exp, log and log10 are computed as doubles and then truncated, as by a Java cast.
import type { Buffer } from "../../runtime/pure.ts"
import { decimalExp, decimalLog, decimalLog10 } from "./decimal-math.ts"
import { exactExp, exactLog, exactLog10 } from "./exact-math.ts"
import { type Overload, native, scalar } from "./function.ts"
import {
  type Decimal,
  type IntegerName,
  NUMERIC_TYPES,
  type NumericName,
  decimalToInteger,
  decodeAsDecimal,
  decodeAsNumber,
  encodeDecimal,
  encodeFloating,
  decodeInteger,
  encodeInteger,
  isInteger,
  powerOfTen,
  rescale,
} from "../values/numbers.ts"

type OneNumber = (value: number) => number
type OneDecimal = (value: Decimal) => Decimal

/**
 * Defines exp, log or log10 for one type. decimal and varint use the arbitrary-precision `exact`, and the other types
 * use `compute` on a double.
 */
function transcendental(name: string, type: NumericName, compute: OneNumber, exact: OneDecimal): Overload {
  return scalar(name, [native(type)], native(type), ([value]) => {
    const bytes = value as Buffer
    if (type === "decimal") return encodeDecimal(exact(decodeAsDecimal(type, bytes)))
    if (type === "varint") return encodeInteger(type, decimalToInteger(exact(decodeAsDecimal(type, bytes))))
    const result = compute(decodeAsNumber(type, bytes))
    if (type === "float" || type === "double") return encodeFloating(type, result)
    return encodeInteger(type as IntegerName, saturated(type as IntegerName, result))
  })
}

/**
 * Casts a double to an integer as Java does: NaN becomes 0, and an out-of-range value is clamped to the nearest bound.
 * Types narrower than int are clamped to the range of int.
 */
function saturated(type: IntegerName, value: number): bigint {
  if (Number.isNaN(value)) return 0n
  const max = type === "bigint" || type === "counter" ? 2n ** 63n - 1n : 2n ** 31n - 1n
  if (!Number.isFinite(value)) return value > 0 ? max : -max - 1n
  const whole = BigInt(Math.trunc(value))
  return whole > max ? max : whole < -max - 1n ? -max - 1n : whole
}

function absolute(type: NumericName): Overload {
  return scalar("abs", [native(type)], native(type), ([value]) => {
    const bytes = value as Buffer
    if (type === "float" || type === "double") return encodeFloating(type, Math.abs(decodeAsNumber(type, bytes)))
    if (type === "decimal") {
      const { unscaled, scale } = decodeAsDecimal(type, bytes)
      return encodeDecimal({ unscaled: unscaled < 0n ? -unscaled : unscaled, scale })
    }
    const whole = decodeInteger(bytes)
    return encodeInteger(type as IntegerName, whole < 0n ? -whole : whole)
  })
}

/**
 * Rounds like Java's Math.round, which returns an integer of the same width. The result is therefore clamped to
 * `bound`, is never -0, and is 0 for NaN.
 */
function roundFloating(value: number, bound: number): number {
  return Number.isNaN(value) ? 0 : Math.min(Math.max(Math.round(value), -bound), bound) + 0
}

/**
 * Defines round() for one type. As in Java, decimals round half away from zero, and floats and doubles round half up.
 */
function round(type: NumericName): Overload {
  return scalar("round", [native(type)], native(type), ([value]) => {
    const bytes = value as Buffer
    if (isInteger(type)) return bytes
    if (type === "float" || type === "double")
      return encodeFloating(type, roundFloating(decodeAsNumber(type, bytes), type === "float" ? 2 ** 31 : 2 ** 63))
    const { unscaled, scale } = decodeAsDecimal(type, bytes)
    if (scale <= 0) return encodeDecimal({ unscaled: unscaled * powerOfTen(-scale), scale: 0 })
    const tenths = rescale({ unscaled, scale }, 1)
    return encodeDecimal({ unscaled: (tenths + (tenths < 0n ? -5n : 5n)) / 10n, scale: 0 })
  })
}

export function mathFunctions(): [string, readonly Overload[]][] {
  const types = NUMERIC_TYPES.filter((type) => type !== "counter")
  return [
    ["abs", types.map(absolute)],
    ["round", types.map(round)],
    ["exp", types.map((type) => transcendental("exp", type, exactExp, decimalExp))],
    ["log", types.map((type) => transcendental("log", type, exactLog, decimalLog))],
    ["log10", types.map((type) => transcendental("log10", type, exactLog10, decimalLog10))],
  ]
}
