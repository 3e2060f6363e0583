// The functions on times that know more units under 'sql', treat infinity as PostgreSQL does, or accept earlier times.
import { asBuffer } from "../../../data/support/bytes.ts"
import { type ScalarFunction, native } from "../function.ts"
import { instantMs } from "../interval-operations.ts"
import { type SemanticRules, usesFullRanges } from "../semantics.ts"
import { ADDED_TIME_FUNCTIONS, INTERVAL_FIELDS, datePart } from "../sql/time-functions.ts"
import { floorOfAnyTime } from "../time-functions.ts"
import type { Call, SqlOverload } from "../view-function-call.ts"
import { failOnInfinity, infiniteSign, infinityOf } from "./infinity.ts"
import { TIMESTAMP } from "./local-times.ts"
import { fullUnit } from "./unit-names.ts"

export const REVISED_TIME_FUNCTIONS: ReadonlyMap<string, SqlOverload> = new Map<string, SqlOverload>([
  ["date_part", sqlDatePart],
  ["floor", sqlFloor],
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

function sqlFloor({ args }: Call, rules: SemanticRules): ScalarFunction | null {
  const type = args.length === 2 ? args[0]?.type : null
  const found = type ? floorOfAnyTime(type) : null
  return found !== null && usesFullRanges(rules) ? found : null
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
