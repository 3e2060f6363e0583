// The date and time functions: now(), the current_* functions, floor(), and conversions between timeuuid, timestamp and
// date.
//
// A timeuuid holds a 60-bit count of 100-nanosecond steps since 1582-10-15, stored in the order low 32, middle 16, high
// 12 bits. A timestamp is milliseconds since 1970. A date is days since 1970, plus 2^31.
//
// A step count does not fit in a double. `writeTimeUuidTime`, which runs for every new list element, takes it as
// milliseconds plus a sub-millisecond remainder. The other code uses BigInts, which arbitrary timestamps need anyway.
import { Buffer } from "../../runtime/pure.ts"
import type { CqlType } from "../../data/types/cql-type.ts"
import type { DurationValue } from "../../data/types/operations.ts"
import { DURATION } from "../../data/types/times.ts"
import { typeName } from "../../data/types/type-name.ts"
import { InvalidRequestError } from "../errors.ts"
import type { FunctionContext } from "./context.ts"
import {
  checkDayPrecision,
  checkMillisecondPrecision,
  floorAnyTime,
  floorTime,
  floorTimeOfDay,
} from "./duration-arithmetic.ts"
import { type Overload, type ScalarFunction, native, scalar } from "./function.ts"

const TIMEUUID = native("timeuuid")
const TIMESTAMP = native("timestamp")
const DATE = native("date")
const TIME = native("time")
const BIGINT = native("bigint")
const DURATION_TYPE = native("duration")

const STEPS_PER_MS = 10_000
/** Milliseconds from 1582-10-15 to 1970-01-01. */
const GREGORIAN_TO_UNIX_MS = 12_219_292_800_000
const MS_PER_DAY = 86_400_000
const DATE_EPOCH = 0x80000000

/** Writes the time part of a timeuuid (its first 8 bytes, version 1) for `ms` since 1970 and `steps` of 100 ns. */
export function writeTimeUuidTime(out: Buffer, at: number, ms: number, steps: number): void {
  // The 60-bit value ms * 10^4 + steps exceeds a double's 53 bits, so compute its low 32 bits and its high bits
  // separately.
  const total = ms + GREGORIAN_TO_UNIX_MS
  const high = Math.floor(total / 0x100000000)
  const low = (total % 0x100000000) * STEPS_PER_MS + steps
  const lowBits = low % 0x100000000
  const highBits = high * STEPS_PER_MS + Math.floor(low / 0x100000000)
  out.writeUInt32BE(lowBits, at)
  out.writeUInt16BE(highBits & 0xffff, at + 4)
  out.writeUInt16BE(0x1000 | ((highBits >>> 16) & 0x0fff), at + 6)
}

/** Returns the time of a timeuuid in milliseconds since 1970. */
export function timeUuidMs(uuid: Buffer): number {
  const highBits = ((uuid.readUInt16BE(6) & 0x0fff) << 16) | uuid.readUInt16BE(4)
  // Divide the 60-bit number by 10^4 in two steps that stay exact.
  const quotient = Math.floor(highBits / STEPS_PER_MS)
  const rest = (highBits % STEPS_PER_MS) * 0x100000000 + uuid.readUInt32BE(0)
  const ms = quotient * 0x100000000 + Math.floor(rest / STEPS_PER_MS) - GREGORIAN_TO_UNIX_MS
  // As in Cassandra, a time before 1970 is truncated towards 1970, ignoring fractions of a microsecond.
  return ms < 0 && rest % STEPS_PER_MS >= 10 ? ms + 1 : ms
}

/**
 * Returns a version 1 UUID for the current time, with a random clock sequence and node. The multicast bit is set, so
 * the node cannot equal a real MAC address.
 */
export function newTimeUuid(context: FunctionContext): Buffer {
  const uuid = Buffer.allocUnsafe(16)
  const micros = context.nowMicros()
  writeTimeUuidTime(uuid, 0, Math.floor(micros / 1000), (micros % 1000) * 10)
  context.randomBytes(8).copy(uuid, 8)
  uuid[8] = ((uuid[8] as number) & 0x3f) | 0x80
  uuid[10] = (uuid[10] as number) | 0x01
  return uuid
}

export function decodeDuration(bytes: Buffer): DurationValue {
  return DURATION.decode(bytes) as DurationValue
}
export function encodeMs(ms: bigint): Buffer {
  if (BigInt.asIntN(64, ms) !== ms) throw new InvalidRequestError(`${ms} ms since epoch is out of range`)
  const out = Buffer.allocUnsafe(8)
  // writeBigInt64BE would check the range again.
  out.writeInt32BE(Number(ms >> 32n))
  out.writeUInt32BE(Number(BigInt.asUintN(32, ms)), 4)
  return out
}
export function decodeMs(bytes: Buffer): bigint {
  return bytes.readBigInt64BE(0)
}
export function encodeDate(ms: bigint): Buffer {
  const out = Buffer.allocUnsafe(4)
  // Truncate towards the epoch, as Cassandra does: the afternoon of 1969-12-31 becomes 1970-01-01. Fractions of a
  // second are ignored.
  const days = Number((ms < 0n ? ms - 999n : ms) / BigInt(MS_PER_DAY)) + DATE_EPOCH
  if (days < 0 || days > 0xffffffff)
    throw new InvalidRequestError(`Cannot convert ${ms} ms since epoch to a date: out of range`)
  out.writeUInt32BE(days, 0)
  return out
}
export function decodeDateMs(bytes: Buffer): bigint {
  return BigInt(bytes.readUInt32BE(0) - DATE_EPOCH) * BigInt(MS_PER_DAY)
}

function encodeTimeOfDay(context: FunctionContext): Buffer {
  const micros = context.nowMicros() % (MS_PER_DAY * 1000)
  return encodeMs(BigInt(micros * 1000))
}

function current(
  name: string,
  returnType: ScalarFunction["returnType"],
  body: (context: FunctionContext) => Buffer,
): ScalarFunction {
  return {
    kind: "scalar",
    name,
    argumentTypes: [],
    returnType,
    deterministic: false,
    execute: (_args, context) => body(context),
  }
}

const nowMs = (context: FunctionContext): bigint => BigInt(Math.floor(context.nowMicros() / 1000))

/**
 * Defines min_timeuuid or max_timeuuid: the lowest or highest timeuuid of a millisecond. For times outside the 60-bit
 * range (before 1582 or after 5236), the result matches Cassandra's: the steps are computed in 64 bits, and the top
 * four spill into the version field.
 */
function boundary(name: string, steps: bigint, fill: number): ScalarFunction {
  return scalar(name, [TIMESTAMP], TIMEUUID, ([time]) => {
    const uuid = Buffer.alloc(16, fill)
    const total = BigInt.asUintN(
      64,
      (decodeMs(time as Buffer) + BigInt(GREGORIAN_TO_UNIX_MS)) * BigInt(STEPS_PER_MS) + steps,
    )
    uuid.writeUInt32BE(Number(total & 0xffffffffn), 0)
    uuid.writeUInt16BE(Number((total >> 32n) & 0xffffn), 4)
    uuid.writeUInt16BE(Number(total >> 48n) | 0x1000, 6)
    return uuid
  })
}

/** Returns the time of a timeuuid as a timestamp value. */
const uuidMs = (uuid: Buffer): bigint => BigInt(timeUuidMs(uuid))

type Family = (name: string) => readonly ScalarFunction[]

const toDate: Family = (name) => [
  scalar(name, [TIMESTAMP], DATE, ([time]) => encodeDate(decodeMs(time as Buffer))),
  scalar(name, [TIMEUUID], DATE, ([uuid]) => encodeDate(uuidMs(uuid as Buffer))),
]
const toTimestamp: Family = (name) => [
  scalar(name, [TIMEUUID], TIMESTAMP, ([uuid]) => encodeMs(uuidMs(uuid as Buffer))),
  scalar(name, [DATE], TIMESTAMP, ([date]) => encodeMs(decodeDateMs(date as Buffer))),
]
const toUnixTimestamp: Family = (name) => [
  scalar(name, [TIMEUUID], BIGINT, ([uuid]) => encodeMs(uuidMs(uuid as Buffer))),
  scalar(name, [TIMESTAMP], BIGINT, ([time]) => time as Buffer),
  scalar(name, [DATE], BIGINT, ([date]) => encodeMs(decodeDateMs(date as Buffer))),
]

/**
 * The overloads of floor(), which rounds a time down to a whole number of durations after a start time. The start
 * defaults to the epoch, in which case `fromEpoch` rounds.
 */
function floorFunctions(fromEpoch: (ms: bigint, duration: DurationValue) => bigint): ScalarFunction[] {
  const ofTime = (type: CqlType, decode: (value: Buffer) => bigint): ScalarFunction[] => {
    const floor = ([time, duration, start]: readonly Buffer[]): Buffer => {
      const length = decodeDuration(duration as Buffer)
      checkMillisecondPrecision(length)
      const ms = decode(time as Buffer)
      return encodeMs(start === undefined ? fromEpoch(ms, length) : floorTime(ms, length, decodeMs(start)))
    }
    return [
      scalar("floor", [type, DURATION_TYPE], TIMESTAMP, floor),
      scalar("floor", [type, DURATION_TYPE, TIMESTAMP], TIMESTAMP, floor),
    ]
  }
  const ofDate = ([date, duration, start]: readonly Buffer[]): Buffer => {
    const length = decodeDuration(duration as Buffer)
    checkDayPrecision(length)
    const ms = decodeDateMs(date as Buffer)
    return encodeDate(start === undefined ? fromEpoch(ms, length) : floorTime(ms, length, decodeDateMs(start)))
  }
  return [
    ...ofTime(TIMEUUID, uuidMs),
    ...ofTime(TIMESTAMP, decodeMs),
    scalar("floor", [DATE, DURATION_TYPE], DATE, ofDate),
    scalar("floor", [DATE, DURATION_TYPE, DATE], DATE, ofDate),
    scalar("floor", [TIME, DURATION_TYPE], TIME, ([time, duration]) => {
      const out = Buffer.allocUnsafe(8)
      out.writeBigInt64BE(floorTimeOfDay((time as Buffer).readBigInt64BE(0), decodeDuration(duration as Buffer)))
      return out
    }),
  ]
}

/** Returns floor(time, duration) for a timeuuid, timestamp or date that may be before 1970, and null for other types. */
export function floorOfAnyTime(type: CqlType): ScalarFunction | null {
  const takes = ({ argumentTypes: [time, ...rest] }: ScalarFunction): boolean =>
    rest.length === 1 && time !== TIME && typeName(time as CqlType) === typeName(type)
  return floorFunctions(floorAnyTime).find(takes) ?? null
}

/** Returns the time functions by name, under both their Cassandra 5.0 names and the older names without underscores. */
export function timeFunctions(): [string, readonly Overload[]][] {
  const both = (name: string, family: Family): [string, readonly Overload[]][] => {
    const legacy = name.replaceAll("_", "")
    return [
      [name, family(name)],
      [legacy, family(legacy)],
    ]
  }
  return [
    ["now", [current("now", TIMEUUID, newTimeUuid)]],
    ...both("current_timeuuid", (name) => [current(name, TIMEUUID, newTimeUuid)]),
    ...both("current_timestamp", (name) => [current(name, TIMESTAMP, (context) => encodeMs(nowMs(context)))]),
    ...both("current_date", (name) => [current(name, DATE, (context) => encodeDate(nowMs(context)))]),
    ...both("current_time", (name) => [current(name, TIME, encodeTimeOfDay)]),
    ...both("min_timeuuid", (name) => [boundary(name, 0n, 0x80)]),
    ...both("max_timeuuid", (name) => [boundary(name, BigInt(STEPS_PER_MS - 1), 0x7f)]),
    ["floor", floorFunctions((ms, duration) => floorTime(ms, duration, 0n))],
    ...both("to_date", toDate),
    ...both("to_timestamp", toTimestamp),
    ...both("to_unix_timestamp", toUnixTimestamp),
  ]
}

export function isClockFunction({ keyspace, name }: Pick<ScalarFunction, "keyspace" | "name">): boolean {
  return keyspace === undefined && /^current_?(timestamp|date)$/.test(name)
}
