// A cluster in which nothing happens beats once a second instead of five times (docs/decisions/0073-rest.md).
//
//   a node is   when                                                        its heartbeats
//   busy        something has happened here within CALM_BEATS               come with every beat
//   calm        nothing has                                                 say so
//   resting     it and all its peers have been calm for AGREED_BEATS        come once a second, as do Raft's ticks and all else
//
// A node that is stirred, or hears of a peer that is not calm, stops resting and sends a heartbeat at once. Nothing that is safe depends
// on this: leases run by the clock, and Raft is safe at any speed of its ticks.
import type { Clock } from "../../runtime/clock.ts"

const CALM_BEATS = 10
/** Enough for all to have heard that the last one is calm, also where a heartbeat is lost. */
const AGREED_BEATS = 5

export class Rest {
  readonly #clock: Pick<Clock, "rest">
  readonly #woken: () => void
  readonly #calmPeers = new Set<number>()
  #calmBeats = 0
  #agreedBeats = 0

  /** `woken`: the node has stopped resting, which its peers should hear of now. */
  constructor(clock: Pick<Clock, "rest">, woken: () => void) {
    this.#clock = clock
    this.#woken = woken
  }

  get isCalm(): boolean {
    return this.#calmBeats >= CALM_BEATS
  }

  /** By its last heartbeat. */
  isPeerCalm(node: number): boolean {
    return this.#calmPeers.has(node)
  }

  /** Something happens here. Cheap enough for every request. */
  readonly stir = (): void => {
    this.#calmBeats = 0
    if (this.#agreedBeats > 0) this.#wake()
  }

  heard(node: number, isCalm: boolean): void {
    if (isCalm) this.#calmPeers.add(node)
    else if (this.#calmPeers.delete(node)) this.#wake()
  }

  /** Once for each beat of the clock. */
  tick(peers: readonly number[]): void {
    if (!this.isCalm) this.#calmBeats++
    else if (!peers.every((node) => this.#calmPeers.has(node))) this.#wake()
    else if (this.#agreedBeats < AGREED_BEATS && ++this.#agreedBeats === AGREED_BEATS) this.#clock.rest(true)
  }

  #wake(): void {
    const wasResting = this.#agreedBeats === AGREED_BEATS
    this.#agreedBeats = 0
    if (!wasResting) return
    this.#clock.rest(false)
    this.#woken()
  }
}
