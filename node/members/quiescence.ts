// Quiescence: an idle cluster sends heartbeats once a second instead of every 200 ms, which roughly halves its CPU
// use (docs/internals/large-clusters.md).
//
//   state      condition                                                     heartbeats
//   active     the node had activity within the last IDLE_TICKS              sent at every tick
//   idle       it had none                                                   sent at every tick, with the IDLE flag
//   quiesced   it and all its partners have been idle for QUIESCE_TICKS      sent once a second
//
// While a node is quiesced, Raft's ticks and all other periodic timers slow down too. On local activity, or a heartbeat
// from a peer that is not idle, the node leaves quiescence and sends a heartbeat immediately. Safety does not depend on
// this: leases are measured by the clock, and Raft is safe at any tick rate.
//
// An active cluster keeps the full rate, because fewer heartbeats would slow elections and failure detection. Letting
// an idle node's metadata lease expire would save less than a tenth of its CPU time in a small cluster, and make the
// next request wait for the leader. Drawback: in a quiesced cluster, a slightly shorter pause gets a node marked as
// down.
import type { Clock } from "../../runtime/clock.ts"

const IDLE_TICKS = 10
/** Long enough for every node to learn that the last node has become idle, even if a heartbeat is lost. */
const QUIESCE_TICKS = 5

export class Quiescence {
  readonly #clock: Pick<Clock, "setIdle">
  readonly #onWake: () => void
  readonly #idlePeers = new Set<number>()
  #idleTicks = 0
  #allIdleTicks = 0

  /** `onWake` is called when the node leaves quiescence, so that it can notify its peers immediately. */
  constructor(clock: Pick<Clock, "setIdle">, onWake: () => void) {
    this.#clock = clock
    this.#onWake = onWake
  }

  get isIdle(): boolean {
    return this.#idleTicks >= IDLE_TICKS
  }

  /** Whether the peer's last heartbeat had the IDLE flag. */
  isPeerIdle(node: number): boolean {
    return this.#idlePeers.has(node)
  }

  /** Records activity on this node. It is cheap enough to call for every request. */
  readonly markActive = (): void => {
    this.#idleTicks = 0
    if (this.#allIdleTicks > 0) this.#wake()
  }

  onHeartbeat(node: number, isIdle: boolean): void {
    if (isIdle) this.#idlePeers.add(node)
    else if (this.#idlePeers.delete(node)) this.#wake()
  }

  /** Called at every heartbeat tick. */
  tick(partners: readonly number[], mayQuiesce: boolean): void {
    if (!this.isIdle) this.#idleTicks++
    else if (!mayQuiesce || !partners.every((node) => this.#idlePeers.has(node))) this.#wake()
    else if (this.#allIdleTicks < QUIESCE_TICKS && ++this.#allIdleTicks === QUIESCE_TICKS) this.#clock.setIdle(true)
  }

  #wake(): void {
    const wasQuiesced = this.#allIdleTicks === QUIESCE_TICKS
    this.#allIdleTicks = 0
    if (!wasQuiesced) return
    this.#clock.setIdle(false)
    this.#onWake()
  }
}
