// The order in which aggregates sort values. It is that of keys, except for durations, which keys cannot have.
import { asBuffer } from "../../data/bytes.ts"
import type { CqlType } from "../../data/cql-type.ts"
import { encodeVarint } from "../../data/types/integers.ts"
import type { DurationValue, ValueComparator } from "../../data/types/operations.ts"
import { DURATION } from "../../data/types/times.ts"
import { compareValues } from "../../data/types/type-operations.ts"
import { native } from "./function.ts"
import { type ViewFunction, strict } from "./view-function-call.ts"

const NANOSECONDS_PER_DAY = 86_400_000_000_000n

/** The scalar function that gives durations a key in this order. */
export const DURATION_LENGTH = "duration$length"

export const durationLength: ViewFunction = (call) =>
  strict(call, [native("duration")], native("varint"), (value) => encodeVarint(lengthOf(value)))

export function isDuration(type: CqlType): boolean {
  return type.kind === "native" && type.name === "duration"
}

export function sortOrderOf(type: CqlType): ValueComparator {
  if (!isDuration(type)) return compareValues(type)
  return (a, aFrom, aTo, b, bFrom, bTo) =>
    Math.sign(Number(lengthOf(a.subarray(aFrom, aTo)) - lengthOf(b.subarray(bFrom, bTo))))
}

/** Returns the nanoseconds of a duration, with months of 30 days as in PostgreSQL's comparisons. */
export function lengthOf(duration: Uint8Array): bigint {
  const value = DURATION.decode(asBuffer(duration)) as DurationValue | null
  return value === null ? 0n : BigInt(30 * value.months + value.days) * NANOSECONDS_PER_DAY + value.nanoseconds
}
