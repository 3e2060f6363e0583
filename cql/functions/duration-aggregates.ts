// Sums, averages and interpolation of durations, which follow PostgreSQL's rules for intervals: months, days and time
// are calculated separately, and fractions carry down to the next unit.
import { type ByteReader, type ByteWriter, asBuffer } from "../../data/bytes.ts"
import { decodeVarint, encodeVarint } from "../../data/types/integers.ts"
import type { DurationValue } from "../../data/types/operations.ts"
import { DURATION } from "../../data/types/times.ts"
import { InvalidRequestError } from "../errors.ts"
import { type Accumulator, type Sign, readSized, signed, writeSized } from "./accumulators.ts"
import type { AggregateFunction, FunctionArgument, FunctionName } from "./function.ts"
import { isDuration } from "./sort-order.ts"

const DAY_NS = 86_400_000_000_000n

/** Returns null unless the call is sum or avg of a duration. */
export function durationAggregate(
  { keyspace, name }: FunctionName,
  args: readonly FunctionArgument[],
): AggregateFunction | null {
  const type = args.length === 1 ? (args[0]?.type ?? null) : null
  if ((name !== "sum" && name !== "avg") || (keyspace ?? "system") !== "system" || type === null || !isDuration(type))
    return null
  return { kind: "aggregate", name, argumentTypes: [type], returnType: type, newState: () => new DurationSum(name) }
}

export function interpolateDurations(from: Uint8Array, to: Uint8Array, share: number): Uint8Array {
  const a = decode(from)
  return encode(
    add(
      a,
      scaled(add(decode(to), a, -1), (part) => part * share),
      1,
    ),
  )
}

class DurationSum implements Accumulator {
  readonly #name: "sum" | "avg"
  /** The count, months, days and nanoseconds. */
  #sums = [0n, 0n, 0n, 0n]

  constructor(name: "sum" | "avg") {
    this.#name = name
  }
  add([value = null]: readonly (Uint8Array | null)[]): void {
    if (value === null || value.length === 0) return
    const { months, days, nanoseconds } = decode(value)
    this.#addAll([1n, BigInt(months), BigInt(days), nanoseconds], 1)
  }
  #addAll(parts: readonly bigint[], sign: Sign): void {
    this.#sums = this.#sums.map((sum, at) => sum + signed(parts[at] as bigint, sign))
  }
  merge(other: this, sign: Sign): boolean {
    this.#addAll(other.#sums, sign)
    return true
  }
  compute(): Uint8Array | null {
    const [count, months, days, nanoseconds] = this.#sums as [bigint, bigint, bigint, bigint]
    if (count === 0n) return null
    const sum = { months: Number(months), days: Number(days), nanoseconds }
    return encode(this.#name === "sum" ? sum : scaled(sum, (part) => part / Number(count)))
  }
  reset(): void {
    this.#sums = [0n, 0n, 0n, 0n]
  }
  write(out: ByteWriter): void {
    for (const sum of this.#sums) writeSized(encodeVarint(sum), out)
  }
  read(reader: ByteReader): void {
    this.#sums = this.#sums.map(() => decodeVarint(readSized(reader)))
  }
}

function decode(bytes: Uint8Array): DurationValue {
  return DURATION.decode(asBuffer(bytes)) as DurationValue
}
function add(a: DurationValue, b: DurationValue, sign: Sign): DurationValue {
  return {
    months: a.months + sign * b.months,
    days: a.days + sign * b.days,
    nanoseconds: a.nanoseconds + signed(b.nanoseconds, sign),
  }
}
function scaled({ months, days, nanoseconds }: DurationValue, scale: (part: number) => number): DurationValue {
  const micro = (value: number): number => Math.round(value * 1e6) / 1e6
  const monthDays = micro((scale(months) % 1) * 30)
  const seconds = micro(((scale(days) % 1) + (monthDays % 1)) * 86_400)
  return {
    months: Math.trunc(scale(months)),
    days: Math.trunc(scale(days)) + Math.trunc(monthDays) + Math.trunc(seconds / 86_400),
    nanoseconds: BigInt(Math.round(scale(Number(nanoseconds) / 1000) + (seconds % 86_400) * 1e6)) * 1000n,
  }
}
function encode(value: DurationValue): Uint8Array {
  const { months, days, nanoseconds } = value
  const total = BigInt(30 * months + days) * DAY_NS + nanoseconds
  const isMixed =
    [months, days, nanoseconds].some((part) => part < 0) && [months, days, nanoseconds].some((part) => part > 0)
  const even = isMixed ? { months: 0, days: Number(total / DAY_NS), nanoseconds: total % DAY_NS } : value
  if (
    even.months !== (even.months | 0) ||
    even.days !== (even.days | 0) ||
    BigInt.asIntN(64, even.nanoseconds) !== even.nanoseconds
  )
    throw new InvalidRequestError("interval out of range")
  return DURATION.encode(even)
}
