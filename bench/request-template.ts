// Prebuilt EXECUTE frames for the load generator. All frames of a statement have the same size, so producing a request
// only takes copying a frame and patching its stream id, keys and timestamp. That costs about 0.15 us.
//
// Values are described by comma-separated patterns, one per bind marker:
//
//   kN  a text key such as "u000000000", chosen at random from N keys
//   sN  the same keys, in sequence
//   iN  a random int below N
//   bL  a text of L characters, cycling through VARIANTS different ones
//   rL  a new random text of L characters, which no dictionary compresses
import { randomBytes, randomInt } from "node:crypto"
import { frameBytes } from "../cql/protocol/client-side.ts"
import { FRAME_HEADER_SIZE } from "../cql/protocol/frame.ts"
import { OPCODE } from "../cql/protocol/opcode.ts"
import { QUERY_FLAG } from "../cql/protocol/query-options.ts"
import { encodeInt32 } from "../data/types/integers.ts"

/** The number of prebuilt frames. They hold different texts, so that compression does not see one row repeated. */
const VARIANTS = 64
const KEY_DIGITS = 9
const ALPHABET = "abcdefghijklmnopqrstuvwxyz0123456789-_"

interface Patch {
  readonly kind: "k" | "s" | "i" | "r"
  /** The offset of the value's bytes in the frame. */
  readonly at: number
  readonly below: number
}

export class RequestTemplate {
  readonly size: number
  readonly #variants: Buffer[] = []
  readonly #patches: Patch[] = []
  readonly #timestampAt: number
  #variant = 0
  #sequence = 0
  /**
   * The state of an xorshift32 generator; Math.random costs three times as much. The seed is random, or each run would
   * find the previous run's keys in the server's caches.
   */
  #random = randomInt(1, 2 ** 30)

  constructor(id: Buffer, values: string, consistency: number) {
    for (let variant = 0; variant < VARIANTS; variant++)
      this.#variants.push(this.#frame(id, values === "" ? [] : values.split(","), consistency, variant === 0))
    this.size = this.#variants[0]!.length
    this.#timestampAt = this.size - 8
  }

  /**
   * Writes the next request into `target` at offset `at`. The timestamp is given as two 32-bit halves, of which
   * `timestampLow` is unsigned.
   */
  write(target: Buffer, at: number, stream: number, timestampHigh: number, timestampLow: number): void {
    this.#variant = (this.#variant + 1) & (VARIANTS - 1)
    this.#variants[this.#variant]!.copy(target, at)
    target[at + 2] = stream >> 8
    target[at + 3] = stream
    for (const { kind, at: offset, below } of this.#patches) {
      if (kind === "r") {
        target.write(randomBytes(below).toString("base64url"), at + offset, below, "latin1")
        continue
      }
      const value = kind === "s" ? this.#sequence % below : this.#next() % below
      if (kind === "i") target.writeInt32BE(value, at + offset)
      else writeDigits(target, at + offset + 1, value)
    }
    this.#sequence++
    target.writeInt32BE(timestampHigh, at + this.#timestampAt)
    target.writeUInt32BE(timestampLow, at + this.#timestampAt + 4)
  }

  #frame(id: Buffer, values: readonly string[], consistency: number, isFirst: boolean): Buffer {
    const parts: Buffer[] = [
      Buffer.from([0, id.length]),
      id,
      Buffer.from([
        0,
        consistency,
        QUERY_FLAG.values | QUERY_FLAG.skipMetadata | QUERY_FLAG.defaultTimestamp,
        0,
        values.length,
      ]),
    ]
    let at = FRAME_HEADER_SIZE + parts.reduce((sum, part) => sum + part.length, 0)
    for (const value of values) {
      const kind = value[0] as string
      const amount = Number(value.slice(1))
      if (!"ksibr".includes(kind) || !(amount > 0)) throw new Error(`bad value ${value}`)
      const bytes =
        kind === "b" || kind === "r"
          ? this.#text(amount)
          : kind === "i"
            ? Buffer.alloc(4)
            : Buffer.from("u".padEnd(1 + KEY_DIGITS, "0"))
      if (isFirst && kind !== "b") this.#patches.push({ kind: kind as Patch["kind"], at: at + 4, below: amount })
      parts.push(encodeInt32(bytes.length), bytes)
      at += 4 + bytes.length
    }
    return frameBytes(OPCODE.execute, Buffer.concat([...parts, Buffer.alloc(8)]))
  }

  #text(size: number): Buffer {
    return Buffer.from(Array.from({ length: size }, () => ALPHABET[this.#next() % ALPHABET.length]).join(""))
  }

  #next(): number {
    let x = this.#random
    x ^= x << 13
    x ^= x >>> 17
    x ^= x << 5
    this.#random = x
    return x >>> 0
  }
}

function writeDigits(target: Buffer, at: number, value: number): void {
  let left = value
  for (let digit = KEY_DIGITS - 1; digit >= 0; digit--) {
    const rest = Math.floor(left / 10)
    target[at + digit] = 48 + left - rest * 10
    left = rest
  }
}
