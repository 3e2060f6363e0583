// The ballots of one proposer.
//
// A ballot has the time of the clock, or is just after the newest ballot known of its partition. That one may come
// from a wrong clock, so it is not carried over to other partitions.
//
// INVARIANT: no ballot is given out twice, or two values could be accepted under it. Under one proposer id the
// microseconds rise strictly. When they cannot, the proposer goes on under a new id, as a restarted node would.
import type { Random } from "../../runtime/random.ts"
import type { WriteTimestamps } from "../requests/write-timestamps.ts"
import type { Ballot } from "./ballot.ts"

const GENERATIONS = 1 << 16

export class Ballots {
  readonly #timestamps: WriteTimestamps
  readonly #self: number
  /** The high half of the proposer id. It starts at random, so that a process does not repeat an earlier one's. */
  #generation: number
  #lastMicros = 0

  constructor(timestamps: WriteTimestamps, self: number, random: Random) {
    this.#timestamps = timestamps
    this.#self = self & 0xffff
    this.#generation = random.below(GENERATIONS)
  }

  next(newest: Ballot | null): Ballot {
    const micros = Math.max(this.#timestamps.nextMicros(), (newest?.micros ?? 0) + 1)
    this.#timestamps.follow(micros)
    if (micros <= this.#lastMicros) this.#generation = (this.#generation + 1) % GENERATIONS
    this.#lastMicros = micros
    return { micros, node: this.#generation * 65_536 + this.#self }
  }
}
