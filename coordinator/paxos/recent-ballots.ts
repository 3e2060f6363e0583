// Remembers the ballots that this process promised recently, and whether it accepted a proposal under each. The stored
// acceptor state loses this once a later proposal is accepted. With this record, a late proposal can be rejected as
// "never accepted", so that its proposer can safely retry.
//
// A promise is remembered for 10 to 20 seconds, longer than a proposer waits by default. A ballot that is not
// remembered may have been accepted.
import type { Clock } from "../../runtime/clock.ts"
import type { Ballot } from "./ballot.ts"

const REMEMBERED_MS = 10_000

/** Whether a proposal was accepted under a ballot, by proposer id and then by microseconds. */
type Uses = Map<number, Map<number, boolean>>

export class RecentBallots {
  readonly #clock: Clock
  #current: Uses = new Map()
  #previous: Uses = new Map()
  #sinceMs: number

  constructor(clock: Clock) {
    this.#clock = clock
    this.#sinceMs = clock.monotonicMs()
  }

  promised(ballot: Ballot): void {
    if (this.#find(ballot) === undefined) this.#note(ballot, false)
  }
  accepted(ballot: Ballot): void {
    this.#find(ballot)
    this.#note(ballot, true)
  }
  /** Whether the ballot is known to have been promised with nothing accepted under it. */
  isUnused(ballot: Ballot): boolean {
    return this.#find(ballot) === false
  }

  #find({ micros, node }: Ballot): boolean | undefined {
    const nowMs = this.#clock.monotonicMs()
    if (nowMs - this.#sinceMs >= REMEMBERED_MS) {
      this.#previous = nowMs - this.#sinceMs < 2 * REMEMBERED_MS ? this.#current : new Map()
      this.#current = new Map()
      this.#sinceMs = nowMs
    }
    return this.#current.get(node)?.get(micros) ?? this.#previous.get(node)?.get(micros)
  }

  #note({ micros, node }: Ballot, isUsed: boolean): void {
    const ofNode = this.#current.get(node) ?? new Map<number, boolean>()
    this.#current.set(node, ofNode.set(micros, isUsed))
  }
}
