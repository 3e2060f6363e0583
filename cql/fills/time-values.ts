// Converts between milliseconds since 1970 and the serialized values that can hold a time.
import { timeuuidMicros } from "../../data/types/uuids.ts"
import { Buffer } from "../../runtime/pure.ts"
import { daysFromDate } from "../values/civil-days.ts"

const DAY_MS = 86_400_000
const DATE_EPOCH = 2 ** 31

/** Tells a date, a timestamp and a timeuuid apart by their sizes. Returns NaN for any other value. */
export function timeIn(bytes: Buffer, from = 0, to = bytes.length): number {
  if (to - from === 8) return bytes.readInt32BE(from) * 2 ** 32 + bytes.readUInt32BE(from + 4)
  if (to - from === 4) return (bytes.readUInt32BE(from) - DATE_EPOCH) * DAY_MS
  return to - from === 16 ? Math.floor(timeuuidMicros(bytes.subarray(from, to)) / 1000) : Number.NaN
}

export function timeValue(timeMs: number, isDate: boolean): Buffer {
  const bytes = Buffer.allocUnsafe(isDate ? 4 : 8)
  if (isDate) bytes.writeUInt32BE(Math.floor(timeMs / DAY_MS) + DATE_EPOCH)
  else bytes.writeBigInt64BE(BigInt(Math.floor(timeMs)))
  return bytes
}

/** Returns the greatest or the least value of the type. */
export function extremeTime(isGreatest: boolean, isDate: boolean): Buffer {
  const bytes = Buffer.alloc(isDate ? 4 : 8, isGreatest ? 0xff : 0)
  if (!isDate) bytes[0] = isGreatest ? 0x7f : 0x80
  return bytes
}

export function startOfMonthMs(year: number, month: number): number {
  return DAY_MS * (daysFromDate(year, month, 1) as number)
}
