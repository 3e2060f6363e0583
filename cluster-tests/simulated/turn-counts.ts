import type { Clock } from "../../runtime/clock.ts"

/** Counts an event on a node, both in total and as the maximum within one event loop iteration. */
export class TurnCounts {
  total = 0
  maxPerTurn = 0
  readonly #clock: Clock
  #inTurn = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  count(): void {
    if (this.#inTurn === 0) this.#clock.atTurnEnd(() => (this.#inTurn = 0))
    this.total++
    this.maxPerTurn = Math.max(this.maxPerTurn, ++this.#inTurn)
  }
}
