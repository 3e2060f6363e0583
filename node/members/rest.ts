// Quiescence: an idle cluster sends heartbeats once a second instead of every 200 ms, to save CPU
// (docs/decisions/0073-rest.md).
//
//   state      condition                                                     heartbeats
//   active     the node had activity within the last IDLE_TICKS              sent at every tick
//   idle       it had none                                                   sent at every tick, with the IDLE flag
//   quiesced   it and all its peers have been idle for QUIESCE_TICKS         sent once a second
//
// While a node is quiesced, Raft's ticks and all other periodic timers slow down too. On local activity, or a heartbeat
// from a peer that is not idle, the node leaves quiescence and sends a heartbeat immediately. Safety does not depend on
// this: leases are measured by the clock, and Raft is safe at any tick rate.
import type { Clock } from "../../runtime/clock.ts"

const CALM_BEATS = 10
/** Long enough for every node to learn that the last node has become idle, even if a heartbeat is lost. */
const AGREED_BEATS = 5

export class Rest {
  readonly #clock: Pick<Clock, "rest">
  readonly #woken: () => void
  readonly #calmPeers = new Set<number>()
  #calmBeats = 0
  #agreedBeats = 0

  /** `onWake` is called when the node leaves quiescence, so that it can notify its peers immediately. */
  constructor(clock: Pick<Clock, "rest">, woken: () => void) {
    this.#clock = clock
    this.#woken = woken
  }

  get isCalm(): boolean {
    return this.#calmBeats >= CALM_BEATS
  }

  /** Whether the peer's last heartbeat had the IDLE flag. */
  isPeerCalm(node: number): boolean {
    return this.#calmPeers.has(node)
  }

  /** Records activity on this node. It is cheap enough to call for every request. */
  readonly stir = (): void => {
    this.#calmBeats = 0
    if (this.#agreedBeats > 0) this.#wake()
  }

  heard(node: number, isCalm: boolean): void {
    if (isCalm) this.#calmPeers.add(node)
    else if (this.#calmPeers.delete(node)) this.#wake()
  }

  /** Called at every heartbeat tick. */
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
