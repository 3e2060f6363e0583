// The functions on times that know more units under 'sql', or treat infinity as PostgreSQL does.
import { asBuffer } from "../../../data/support/bytes.ts"
import { type ScalarFunction, native } from "../function.ts"
import { instantMs } from "../interval-operations.ts"
import { ADDED_TIME_FUNCTIONS, INTERVAL_FIELDS, datePart } from "../sql/time-functions.ts"
import type { Call, SqlOverload } from "../view-function-call.ts"
import { failOnInfinity, infiniteSign, infinityOf } from "./infinity.ts"
import { TIMESTAMP } from "./local-times.ts"
import { fullUnit } from "./unit-names.ts"

export const REVISED_TIME_FUNCTIONS: ReadonlyMap<string, SqlOverload> = new Map<string, SqlOverload>([
  ["date_part", sqlDatePart],
  ["age", (call) => withInfinity(added(call), failOnInfinity)],
  ["date", (call) => withInfinity(added(call), (sign) => infinityOf(native("date"), sign))],
  ["date_bin", (call) => withInfinity(added(call), (sign) => infinityOf(TIMESTAMP, sign))],
])

const MORE_INTERVAL_FIELDS: typeof INTERVAL_FIELDS = {
  millennium: ({ months }) => Math.trunc(months / 12_000) + 0,
  century: ({ months }) => Math.trunc(months / 1200) + 0,
  decade: ({ months }) => Math.trunc(months / 120) + 0,
  quarter: ({ months }) => Math.trunc((months % 12) / 3) + 1,
  ...INTERVAL_FIELDS,
}

/** A decimal cannot be infinite, so every field of an infinite time is null. */
function sqlDatePart(call: Call): ScalarFunction {
  return withInfinity(datePart(call, call.isQualified === true, MORE_INTERVAL_FIELDS, fullUnit), () => null)
}

function added(call: Call): ScalarFunction {
  return ADDED_TIME_FUNCTIONS.get(call.name)?.(call) as ScalarFunction
}

/** `resultOf` takes the sign of the first infinite argument. */
function withInfinity(found: ScalarFunction, resultOf: (sign: number) => Buffer | null): ScalarFunction {
  const times = found.argumentTypes.flatMap((type, at) => (instantMs(type) === null ? [] : at))
  const execute: ScalarFunction["execute"] = (values, context) => {
    if (values.includes(null)) return null
    const sign = times.reduce((first, at) => first || infiniteSign(asBuffer(values[at] as Uint8Array)), 0)
    return sign === 0 ? found.execute(values, context) : resultOf(sign)
  }
  return { ...found, execute }
}
