// The readers of a stage see only its stored sums, so the stage remembers where one has wrapped around. One such place is
// enough for a warning (jobs/view-stalls.ts). They are kept in memory, and a full scan finds them again.
import type { ChangeTracker } from "./stage-rows.ts"
import type { Extent } from "../../../cql/select/stage-select.ts"

const MAX_EXTENTS = 64

export class WrappedExtents {
  readonly #extents = new Map<string, Extent>()
  #isChecking = false

  get isEmpty(): boolean {
    return this.#extents.size === 0
  }

  add(extent: Extent): void {
    if (this.#extents.size < MAX_EXTENTS) this.#extents.set(JSON.stringify(extent), extent)
  }

  /** Forgets extents until it finds one that still wraps. */
  async recheck(compute: (extent: Extent, tracker: ChangeTracker) => Promise<unknown>): Promise<void> {
    if (this.#isChecking) return
    this.#isChecking = true
    try {
      for (const [name, extent] of this.#extents) {
        let wraps = false
        await compute(extent, { wraps: () => void (wraps = true) })
        if (wraps) return
        this.#extents.delete(name)
      }
    } finally {
      this.#isChecking = false
    }
  }
}
