import type { Clock } from "../../runtime/clock.ts"

/** How often something happens on a node, in all and in one turn of its event loop. */
export class TurnCounts {
  total = 0
  most = 0
  readonly #clock: Clock
  #inTurn = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  count(): void {
    if (this.#inTurn === 0) this.#clock.atTurnEnd(() => (this.#inTurn = 0))
    this.total++
    this.most = Math.max(this.most, ++this.#inTurn)
  }
}
