// Deduplicates non-idempotent requests by sender and request id, because the network may deliver a message twice.
//
// Duplicates arrive close together, so a request is remembered for only 10 to 20 seconds, in the current set or the
// previous one. Each process starts its request ids at a random value (request-table.ts), so a restarted node's
// requests are not mistaken for duplicates.
import type { Clock } from "../../runtime/clock.ts"
import type { NodeId } from "../../runtime/network.ts"

const REMEMBERED_MS = 10_000

export class RequestDeduplicator {
  readonly #clock: Clock
  #current = new Set<number>()
  #previous = new Set<number>()
  #sinceMs: number

  constructor(clock: Clock) {
    this.#clock = clock
    this.#sinceMs = clock.monotonicMs()
  }

  /** Records a request. Returns false if it is a duplicate. */
  take(from: NodeId, requestId: number): boolean {
    const nowMs = this.#clock.monotonicMs()
    if (nowMs - this.#sinceMs >= REMEMBERED_MS) {
      this.#previous = nowMs - this.#sinceMs < 2 * REMEMBERED_MS ? this.#current : new Set()
      this.#current = new Set()
      this.#sinceMs = nowMs
    }
    const requestKey = from * 2 ** 32 + requestId
    if (this.#current.has(requestKey) || this.#previous.has(requestKey)) return false
    this.#current.add(requestKey)
    return true
  }
}
