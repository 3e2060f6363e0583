// Phi-accrual failure detection (Hayashibara et al., "The phi accrual failure detector", 2004), in the exponential form
// that Cassandra uses: phi = elapsed / mean interval * log10(e). A pure state machine: times go in, verdicts come out.

const WINDOW = 100
const LOG10_E = 0.4342944819

interface Arrivals {
  readonly intervalsMs: number[]
  sumMs: number
  lastMs: number
}

export class FailureDetector {
  readonly #threshold: number
  readonly #expectedIntervalMs: number
  readonly #arrivals = new Map<number, Arrivals>()

  /**
   * A node counts as down once its phi reaches `threshold`. `expectedIntervalMs` is the nominal heartbeat interval,
   * which is used until intervals have been measured.
   */
  constructor(threshold: number, expectedIntervalMs: number) {
    this.#threshold = threshold
    this.#expectedIntervalMs = expectedIntervalMs
  }

  /**
   * Records a heartbeat. If `mayHaveQuiesced`, the sender may have slowed its heartbeats on purpose, so the interval is
   * not sampled.
   */
  heartbeat(node: number, nowMs: number, mayHaveQuiesced = false): void {
    const known = this.#arrivals.get(node)
    if (known === undefined) {
      this.#arrivals.set(node, { intervalsMs: [], sumMs: 0, lastMs: nowMs })
      return
    }
    const intervalMs = Math.max(0, nowMs - known.lastMs)
    known.lastMs = nowMs
    // A very long gap is an outage, not a sample of the normal heartbeat interval.
    if (mayHaveQuiesced || intervalMs > this.#expectedIntervalMs * 10) return
    known.intervalsMs.push(intervalMs)
    known.sumMs += intervalMs
    if (known.intervalsMs.length > WINDOW) known.sumMs -= known.intervalsMs.shift() as number
  }

  /**
   * Called after this process was paused. The peers' heartbeats are still waiting to be read, so the pause must not
   * count as their silence.
   */
  discountPause(pauseMs: number): void {
    for (const arrivals of this.#arrivals.values()) arrivals.lastMs += pauseMs
  }

  forget(node: number): void {
    this.#arrivals.delete(node)
  }

  /**
   * Returns the time since the node's last heartbeat, excluding this process's pauses, or Infinity if none has arrived.
   */
  silenceMs(node: number, nowMs: number): number {
    return nowMs - (this.#arrivals.get(node)?.lastMs ?? -Infinity)
  }

  /** Returns the suspicion level, or Infinity if no heartbeat of the node has arrived. */
  phi(node: number, nowMs: number): number {
    const known = this.#arrivals.get(node)
    if (known === undefined) return Infinity
    const count = known.intervalsMs.length
    // The mean is never below the nominal interval; otherwise a burst of heartbeats would make the detector
    // oversensitive.
    const meanMs = Math.max(this.#expectedIntervalMs, count === 0 ? 0 : known.sumMs / count)
    return ((nowMs - known.lastMs) / meanMs) * LOG10_E
  }

  isAlive(node: number, nowMs: number): boolean {
    return this.phi(node, nowMs) < this.#threshold
  }
}
