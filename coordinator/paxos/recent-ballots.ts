// Ballots that this process has promised lately, and whether it accepted a proposal under them: what an acceptor's state forgets once
// something later is accepted. With it a proposal that comes too late is refused as "never accepted", so that its proposer may try anew.
//
// A promise is remembered for ten to twenty seconds, longer than any proposer waits. Of one that is not, nothing can be said.
import type { Clock } from "../../runtime/clock.ts"
import type { Ballot } from "./ballot.ts"

const REMEMBERED_MS = 10_000

/** Whether something was accepted, by proposer and microseconds. */
type Uses = Map<number, Map<number, boolean>>

export class RecentBallots {
  readonly #clock: Clock
  #now: Uses = new Map()
  #before: Uses = new Map()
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
  /** Promised, and nothing was accepted under it. */
  isUnused(ballot: Ballot): boolean {
    return this.#find(ballot) === false
  }

  #find({ micros, node }: Ballot): boolean | undefined {
    const nowMs = this.#clock.monotonicMs()
    if (nowMs - this.#sinceMs >= REMEMBERED_MS) {
      this.#before = nowMs - this.#sinceMs < 2 * REMEMBERED_MS ? this.#now : new Map()
      this.#now = new Map()
      this.#sinceMs = nowMs
    }
    return this.#now.get(node)?.get(micros) ?? this.#before.get(node)?.get(micros)
  }

  #note({ micros, node }: Ballot, isUsed: boolean): void {
    const ofNode = this.#now.get(node) ?? new Map<number, boolean>()
    this.#now.set(node, ofNode.set(micros, isUsed))
  }
}
