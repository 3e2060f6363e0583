// Measures the link to one peer with three fields of the heartbeats that the two nodes exchange anyway.
//
//   u32  number  of this heartbeat among those sent to the receiver; a gap means that heartbeats were lost
//   u32  sent    the sender's monotonic clock in milliseconds
//   u32  echo    the receiver's last `sent`, plus the time since it arrived; NO_ECHO if none has arrived lately
//
// The receiver's clock minus `echo` is the round-trip time. The values wrap at 30 bits. Each is sent with its top
// bit set, which the receiver ignores.
import type { ByteReader, ByteWriter } from "../../data/support/bytes.ts"

const TOP_BIT = 2 ** 31
const MASK = 2 ** 30 - 1
const NO_ECHO = 2 ** 32 - 1
/** An older heartbeat says little about the link, and the two clocks may run at different rates. */
const MAX_ECHO_AGE_MS = 2000
/** A number that is further behind the highest one means that the peer has restarted. */
const MAX_REORDERED = 32

export class LinkMeter {
  /** The last round-trip time, or null if none has been measured. */
  roundTripMs: number | null = null
  #sentNumber = 0
  #highestNumber: number | null = null
  #missing = 0
  #last: { readonly sentMs: number; readonly arrivedMs: number } | null = null

  write(out: ByteWriter, nowMs: number): void {
    const last = this.#last
    out.uint32(wrap(++this.#sentNumber))
    out.uint32(wrap(nowMs))
    const isRecent = last !== null && nowMs - last.arrivedMs <= MAX_ECHO_AGE_MS
    out.uint32(isRecent ? wrap(last.sentMs + nowMs - last.arrivedMs) : NO_ECHO)
  }

  read(payload: ByteReader, nowMs: number): void {
    const number = payload.uint32("number") & MASK
    const sentMs = payload.uint32("sent") & MASK
    const echo = payload.uint32("echo")
    if (echo !== NO_ECHO) this.roundTripMs = Math.max(0, difference(Math.floor(nowMs), echo))
    this.#last = { sentMs, arrivedMs: nowMs }
    const ahead = difference(number, this.#highestNumber ?? number - 1)
    if (ahead > 0 || ahead < -MAX_REORDERED) this.#highestNumber = number
    if (ahead > 0) this.#missing += ahead - 1
    else if (ahead < 0 && this.#missing > 0) this.#missing--
  }

  /** Returns whether a gap has opened since the last call, and has not been filled. */
  takeLoss(): boolean {
    const hasLoss = this.#missing > 0
    this.#missing = 0
    return hasLoss
  }
}

function wrap(value: number): number {
  return TOP_BIT + (Math.floor(value) & MASK)
}

/** Subtracts two values that wrap at 30 bits. The result may be negative. */
function difference(a: number, b: number): number {
  return ((a - b) << 2) >> 2
}
