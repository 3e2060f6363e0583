// Generates the ballots of one proposer.
//
// A ballot has the current time, or is just after the newest ballot known for its partition. That ballot may come from
// a wrong clock, so a far-future time is not carried over to other partitions: WriteTimestamps.follow ignores it.
//
// INVARIANT: no ballot is issued twice, or two values could be accepted under it. Under one proposer id the
// microseconds increase strictly. When they cannot, the proposer switches to a new id, as a restarted node would.
import type { Random } from "../../runtime/random.ts"
import type { WriteTimestamps } from "../requests/write-timestamps.ts"
import type { Ballot } from "./ballot.ts"

const GENERATIONS = 1 << 16

export class Ballots {
  readonly #timestamps: WriteTimestamps
  readonly #self: number
  /**
   * The high half of the proposer id. It starts at a random value, so that a process does not reuse its predecessor's
   * id.
   */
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
