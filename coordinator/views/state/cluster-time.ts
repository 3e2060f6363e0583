// The median of the members' clocks, which a single wrong clock does not move. It uses the offsets that heartbeats have
// measured, including the last ones of nodes that are down.
import { CLOCK_TICK_MS, type Clock } from "../../../runtime/clock.ts"
import { centresOf } from "../../cluster/centre-majorities.ts"
import type { ClusterMetadata } from "../../cluster/cluster-metadata.ts"

/** A smaller step back comes from a new measurement, and is hidden. */
const JITTER_MS = 2000

export interface ClusterTimeDeps {
  readonly self: number
  readonly clock: Clock
  readonly metadata: ClusterMetadata
  /** Returns the node's clock minus this node's, or null if it has not been measured. */
  skewMs(node: number): number | null
}

export class ClusterTime {
  readonly #deps: ClusterTimeDeps
  /** The median minus the monotonic clock. */
  #offsetMs = 0
  #measuredMs = -Infinity
  #lastMs = -Infinity
  #hasMajority = false
  #hasHomeMajority = false

  constructor(deps: ClusterTimeDeps) {
    this.#deps = deps
  }

  /** Returns the median, or the earlier of the two clocks in the middle. */
  nowMs(): number {
    const monotonicMs = this.#deps.clock.monotonicMs()
    if (monotonicMs >= this.#measuredMs + CLOCK_TICK_MS) this.#measure(monotonicMs)
    const nowMs = Math.floor(monotonicMs + this.#offsetMs)
    if (nowMs > this.#lastMs || nowMs < this.#lastMs - JITTER_MS) this.#lastMs = nowMs
    return this.#lastMs
  }

  /** Returns null unless the clocks of a majority are known. Only then may a decision be stored. */
  agreedMs(): number | null {
    const nowMs = this.nowMs()
    return this.#hasMajority ? nowMs : null
  }

  /** Whether enough clocks are known to fill open buckets. A majority of this node's data centre suffices for that. */
  get isKnown(): boolean {
    return this.agreedMs() !== null || this.#hasHomeMajority
  }

  #measure(monotonicMs: number): void {
    const { self, clock, metadata, skewMs } = this.#deps
    const { nodes } = metadata.current()
    const skews = [...nodes.keys()].flatMap((node) => skewMs(node) ?? []).sort((a, b) => a - b)
    this.#offsetMs = clock.nowMicros() / 1000 + (skews[(skews.length - 1) >> 1] ?? 0) - monotonicMs
    this.#measuredMs = monotonicMs
    this.#hasMajority = 2 * skews.length > nodes.size
    // A data centre of one node needs a second clock, or its own would decide.
    const home = this.#hasMajority ? undefined : centresOf(metadata.current()).get(nodes.get(self)?.dataCenter ?? "")
    this.#hasHomeMajority = skews.length > 1 && home?.hasMajority((node) => skewMs(node) !== null) === true
  }
}
