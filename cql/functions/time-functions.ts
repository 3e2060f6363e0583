// Functions of dates and times: now() and its relatives, and conversions between timeuuid, timestamp and date.
//
// A timeuuid holds 60 bits of 100-nanosecond steps since 1582-10-15 in the order low 32, middle 16, high 12; a timestamp
// is milliseconds since 1970; a date is days since 1970 plus 2^31. Steps fit no double: where lists are written they are kept
// as milliseconds and the rest below a millisecond, elsewhere as BigInts, which timestamps of any size want too.
import { Buffer } from "../../runtime/pure.ts"
import type { CqlType } from "../../data/cql-type.ts"
import type { DurationValue } from "../../data/types/operations.ts"
import { DURATION } from "../../data/types/times.ts"
import { InvalidRequestError } from "../errors.ts"
import type { FunctionContext } from "./context.ts"
import { checkDayPrecision, checkMillisecondPrecision, floorTime, floorTimeOfDay } from "./duration-arithmetic.ts"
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
  // (ms * 10^4 + steps) as 60 bits: the product needs more than 53, so it is built from the low 32 bits and the rest.
  const total = ms + GREGORIAN_TO_UNIX_MS
  const high = Math.floor(total / 0x100000000)
  const low = (total % 0x100000000) * STEPS_PER_MS + steps
  const lowBits = low % 0x100000000
  const highBits = high * STEPS_PER_MS + Math.floor(low / 0x100000000)
  out.writeUInt32BE(lowBits, at)
  out.writeUInt16BE(highBits & 0xffff, at + 4)
  out.writeUInt16BE(0x1000 | ((highBits >>> 16) & 0x0fff), at + 6)
}

/** Milliseconds since 1970 of a timeuuid. */
export function timeUuidMs(uuid: Buffer): number {
  const highBits = ((uuid.readUInt16BE(6) & 0x0fff) << 16) | uuid.readUInt16BE(4)
  // Divide the 60-bit number by 10^4 in two steps that stay exact.
  const quotient = Math.floor(highBits / STEPS_PER_MS)
  const rest = (highBits % STEPS_PER_MS) * 0x100000000 + uuid.readUInt32BE(0)
  const ms = quotient * 0x100000000 + Math.floor(rest / STEPS_PER_MS) - GREGORIAN_TO_UNIX_MS
  // Before 1970 parts of a millisecond are cut towards it, as Cassandra's are; parts of a microsecond do not count.
  return ms < 0 && rest % STEPS_PER_MS >= 10 ? ms + 1 : ms
}

/** A version 1 UUID of now with random clock sequence and node (multicast bit set, as no network card has). */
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
  out.writeBigInt64BE(ms)
  return out
}
export function decodeMs(bytes: Buffer): bigint {
  return bytes.readBigInt64BE(0)
}
export function encodeDate(ms: bigint): Buffer {
  const out = Buffer.allocUnsafe(4)
  // Towards the epoch, as Cassandra counts them: an afternoon of 1969-12-31 is of the day after. Parts of a second do not count.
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
 * The lowest or highest timeuuid of a millisecond. Times that 60 bits of steps cannot hold (before 1582, after 5236) give what
 * Cassandra makes of them: the steps in 64 bits, whose highest four run into the version.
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

/** As a timestamp has it. */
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

/** Cuts to the last point that is whole durations after a start, the epoch unless told. */
function floorFunctions(): ScalarFunction[] {
  const ofTime = (type: CqlType, decode: (value: Buffer) => bigint): ScalarFunction[] => {
    const floor = ([time, duration, start]: readonly Buffer[]): Buffer => {
      const length = decodeDuration(duration as Buffer)
      checkMillisecondPrecision(length)
      return encodeMs(floorTime(decode(time as Buffer), length, start === undefined ? 0n : decodeMs(start)))
    }
    return [
      scalar("floor", [type, DURATION_TYPE], TIMESTAMP, floor),
      scalar("floor", [type, DURATION_TYPE, TIMESTAMP], TIMESTAMP, floor),
    ]
  }
  const ofDate = ([date, duration, start]: readonly Buffer[]): Buffer => {
    const length = decodeDuration(duration as Buffer)
    checkDayPrecision(length)
    return encodeDate(floorTime(decodeDateMs(date as Buffer), length, start === undefined ? 0n : decodeDateMs(start)))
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

/** By name; the names of Cassandra 5.0 and, without underscores, those of before. */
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
    ["floor", floorFunctions()],
    ...both("to_date", toDate),
    ...both("to_timestamp", toTimestamp),
    ...both("to_unix_timestamp", toUnixTimestamp),
  ]
}
