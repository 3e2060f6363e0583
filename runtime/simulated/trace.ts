// A running hash of all events of a simulation, in order. Equal hashes show that two runs behaved identically. The
// events can also be kept as text, to find where two runs diverge.
import { crc32 } from "../pure.ts"

/** Up to this size, hashing bytes in JavaScript is faster than a call to native code. */
const FEW_BYTES = 64

export class Trace {
  #first = 0x9e3779b9
  #second = 0x243f6a88
  #count = 0
  readonly #lines: string[] | null

  constructor(options?: { keepLines?: boolean }) {
    this.#lines = options?.keepLines === true ? [] : null
  }

  /** The number of events recorded so far. */
  get count(): number {
    return this.#count
  }
  /** The events as text. Empty unless `keepLines` is set. */
  get lines(): readonly string[] {
    return this.#lines ?? []
  }

  record(timeMicros: number, what: string, bytes?: Uint8Array): void {
    this.#begin(timeMicros)
    for (let at = 0; at < what.length; at++) this.#mix(what.charCodeAt(at))
    if (bytes !== undefined) this.#mixBytes(bytes)
    this.#lines?.push(`${timeMicros} ${what}${bytes === undefined ? "" : ` ${summaryOf(bytes)}`}`)
  }

  /**
   * `event` and `message` are the most frequent records, so unlike `record` they build no string unless lines are kept.
   */
  event(timeMicros: number, sequence: number): void {
    this.#begin(timeMicros)
    this.#mix(sequence)
    this.#lines?.push(`${timeMicros} event ${sequence}`)
  }
  message(timeMicros: number, from: number, to: number, lane: number, bytes: Uint8Array): void {
    this.#begin(timeMicros)
    this.#mix((from << 16) ^ (to << 4) ^ lane)
    this.#mixBytes(bytes)
    this.#lines?.push(`${timeMicros} message ${from}>${to} lane ${lane} ${summaryOf(bytes)}`)
  }

  /** 16 hexadecimal digits. */
  hash(): string {
    return (this.#first >>> 0).toString(16).padStart(8, "0") + (this.#second >>> 0).toString(16).padStart(8, "0")
  }

  #begin(timeMicros: number): void {
    this.#count++
    this.#mix(timeMicros | 0)
    this.#mix((timeMicros / 2 ** 32) | 0)
  }

  #mixBytes(bytes: Uint8Array): void {
    this.#mix(bytes.length)
    if (bytes.length > FEW_BYTES) return this.#mix(crc32(bytes))
    let sum = 0
    for (let at = 0; at < bytes.length; at++) sum = Math.imul(sum ^ (bytes[at] as number), 0x01000193)
    this.#mix(sum)
  }

  #mix(value: number): void {
    this.#first = Math.imul(this.#first ^ value, 0x85ebca6b)
    this.#first ^= this.#first >>> 15
    this.#second = Math.imul(this.#second + value, 0xc2b2ae35) ^ this.#first
    this.#second ^= this.#second >>> 13
  }
}

function summaryOf(bytes: Uint8Array): string {
  return `${bytes.length}:${crc32(bytes).toString(16)}`
}
