// The elements of generate_series and generate_subscripts, as arrays (set-functions.ts).
import { Buffer } from "../../../runtime/pure.ts"
import { type Decimal, addDecimals, encodeDecimal, encodeInteger, isInteger } from "../../values/numbers.ts"
import { arithmeticType } from "../arithmetic.ts"
import { addDuration } from "../duration-arithmetic.ts"
import { type ScalarFunction, native } from "../function.ts"
import { instantMs } from "../interval-operations.ts"
import { intervalLength } from "../intervals.ts"
import { isDuration } from "../sort-order.ts"
import { decodeDuration, encodeMs } from "../time-functions.ts"
import { type Call, INT, encodeInt, integerOf, numberParameter, strict, wrongArgument } from "../view-function-call.ts"
import { arrayParameter, arrayType, packArray, packBoundedArray } from "./arrays.ts"
import { sqlError } from "./errors.ts"
import { isFloating, numericOf } from "./numeric.ts"

export const MAX_SERIES_LENGTH = 10_000

export function series(call: Call): ScalarFunction {
  const isOfTimes = call.args.some(({ type }) => type !== null && (instantMs(type) !== null || isDuration(type)))
  return isOfTimes ? timeSeries(call) : numberSeries(call)
}

export function subscripts(call: Call): ScalarFunction {
  const types = [arrayParameter(call), INT, ...(call.args.length > 2 ? [native("boolean")] : [])]
  return strict(call, types, arrayType(INT), (array, dimension, isReversed = Buffer.of(0)) => {
    const length = integerOf(dimension) === 1 ? array.readInt32BE(0) : 0
    return packArray(
      INT,
      Array.from({ length }, (_, at) => encodeInt(isReversed[0] === 0 ? at + 1 : length - at)),
    )
  })
}

function numberSeries(call: Call): ScalarFunction {
  const names = (call.args.length > 2 ? [0, 1, 2] : [0, 1]).map((at) => numberParameter(call, at, "int"))
  if (names.some(isFloating)) throw wrongArgument(call, names.findIndex(isFloating), "an integer or a decimal")
  const name = names.reduce(arithmeticType, "int")
  return strict(call, names.map(native), arrayType(native(name)), (...values) => {
    const numbers = names.map((each, at) => numericOf(each, values[at] as Buffer))
    const [start, stop, step = { unscaled: 1n, scale: 0 }] = numbers as [Decimal, Decimal, Decimal?]
    if (name === "int" || name === "bigint")
      return integerSeries(name === "int" ? 4 : 8, start.unscaled, stop.unscaled, step.unscaled)
    const beyond = (value: Decimal): bigint => addDecimals(value, { ...stop, unscaled: -stop.unscaled }).unscaled
    const encode = (value: Decimal): Buffer =>
      isInteger(name) ? encodeInteger(name, value.unscaled) : encodeDecimal(value)
    return packBoundedArray(
      native(name),
      steps(start, step.unscaled, beyond, (value) => addDecimals(value, step)).map(encode),
    )
  })
}

/** A nested series is computed for each element of the outer one, so this allocates nothing for an element. */
function integerSeries(size: 4 | 8, start: bigint, stop: bigint, step: bigint): Buffer {
  checkStep(step)
  const length = (stop - start) * step < 0n ? 0 : Number((stop - start) / step) + 1
  checkLength(length)
  const array = Buffer.allocUnsafe(4 + length * (4 + size))
  const words = new DataView(array.buffer, array.byteOffset, array.length)
  const [first, distance] = [Number(start), Number(step)]
  words.setInt32(0, length)
  for (let index = 0, at = 4; index < length; index++, at += 4 + size) {
    words.setInt32(at, size)
    if (size === 4) words.setInt32(at + 4, first + index * distance)
    else words.setBigInt64(at + 4, start + BigInt(index) * step)
  }
  return array
}

function timeSeries(call: Call): ScalarFunction {
  const timestamp = native("timestamp")
  const bounds = [0, 1].map((at) => {
    const type = call.args[at]?.type ?? timestamp
    return instantMs(type) === null ? timestamp : type
  })
  return strict(call, [...bounds, native("duration")], arrayType(timestamp), (...values) => {
    const [start, stop] = bounds.map((type, at) => instantMs(type)?.(values[at] as Buffer)) as [bigint, bigint]
    const step = decodeDuration(values[2])
    const times = steps(
      start,
      intervalLength(step),
      (ms) => ms - stop,
      (ms) => addDuration(ms, step, 1),
    )
    return packBoundedArray(timestamp, times.map(encodeMs))
  })
}

/** `beyond` subtracts the end of the series from a value. Only its sign and that of `direction` matter. */
function steps<T>(start: T, direction: bigint, beyond: (value: T) => bigint, next: (value: T) => T): T[] {
  checkStep(direction)
  const values: T[] = []
  for (let value = start; direction > 0n ? beyond(value) <= 0n : beyond(value) >= 0n; value = next(value)) {
    checkLength(values.push(value))
  }
  return values
}

function checkStep(direction: bigint): void {
  if (direction === 0n) throw sqlError("invalid_parameter_value", "step size cannot equal zero")
}

function checkLength(length: number): void {
  if (length > MAX_SERIES_LENGTH)
    throw sqlError("program_limit_exceeded", `generate_series cannot return more than ${MAX_SERIES_LENGTH} rows`)
}
