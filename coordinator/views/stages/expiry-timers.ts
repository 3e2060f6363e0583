// The next expiry in the inputs of each group. Only the earliest timers are kept. When the first of the others is due,
// the stage compares everything, which sets the next ones.
import { ENTRY_BYTES, type GroupId } from "./group-id.ts"

export class ExpiryTimers {
  readonly #maxBytes: number
  readonly #timers = new Map<GroupId, number>()
  #bytes = 0
  #nextSeconds = Infinity
  /** Timers from this second on may have been dropped. */
  #horizonSeconds = Infinity

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes
  }

  set(id: GroupId, seconds: number): void {
    const known = this.#timers.get(id)
    if (seconds >= (known ?? this.#horizonSeconds)) return
    this.#timers.set(id, seconds)
    this.#nextSeconds = Math.min(this.#nextSeconds, seconds)
    if (known === undefined) this.#bytes += ENTRY_BYTES + id.length
    if (this.#bytes <= this.#maxBytes) return
    const sorted = Float64Array.from(this.#timers.values()).sort()
    this.#horizonSeconds = sorted[sorted.length >> 1] as number
    this.#remove((each) => each >= this.#horizonSeconds)
  }

  /** Removes and returns the groups that are due. */
  takeDue(nowSeconds: number): readonly GroupId[] | "all" {
    const due = nowSeconds < this.#nextSeconds ? [] : this.#remove((seconds) => seconds <= nowSeconds)
    if (nowSeconds < this.#horizonSeconds) return due
    this.#horizonSeconds = Infinity
    return "all"
  }

  #remove(matches: (seconds: number) => boolean): GroupId[] {
    const removed: GroupId[] = []
    this.#nextSeconds = Infinity
    for (const [id, seconds] of this.#timers) {
      if (matches(seconds)) removed.push(id)
      else this.#nextSeconds = Math.min(this.#nextSeconds, seconds)
    }
    for (const id of removed) {
      this.#timers.delete(id)
      this.#bytes -= ENTRY_BYTES + id.length
    }
    return removed
  }
}
