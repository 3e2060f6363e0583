// Groups of a filling view that will be marked later, by the start of their bucket. An id in a set takes a third of the
// memory of a mark or a timer. Beyond the limit, only the buckets are kept, and in the end only the earliest ones.
import type { SavedGroups } from "../stages/fill-hooks.ts"
import { ENTRY_BYTES, type GroupId } from "../stages/group-id.ts"

const ID_BYTES = 70

/** Null stands for every group of the bucket. */
export type BucketGroups = readonly [startMs: number, ids: Set<GroupId> | null]

export class WaitingGroups {
  readonly #maxBytes: number
  readonly #byBucket = new Map<number, Set<GroupId> | null>()
  #bytes = 0
  #earliestMs = Infinity
  #forgottenFromMs = Infinity

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes
  }

  /** The start of the first bucket, or Infinity. */
  get earliestMs(): number {
    return Math.min(this.#earliestMs, this.#forgottenFromMs)
  }

  get saved(): SavedGroups {
    return {
      buckets: [...this.#byBucket].map(([startMs, ids]) => [startMs, ids && [...ids]]),
      forgottenFromMs: this.#forgottenFromMs === Infinity ? null : this.#forgottenFromMs,
    }
  }

  restore({ buckets, forgottenFromMs }: SavedGroups): void {
    for (const [startMs, ids] of buckets) for (const id of ids ?? [null]) this.add(startMs, id)
    this.#forgottenFromMs = Math.min(this.#forgottenFromMs, forgottenFromMs ?? Infinity)
  }

  add(startMs: number, id: GroupId | null): void {
    let ids = this.#byBucket.get(startMs)
    if (ids === undefined) {
      this.#byBucket.set(startMs, (ids = new Set()))
      this.#bytes += ENTRY_BYTES
      this.#earliestMs = Math.min(this.#earliestMs, startMs)
    }
    if (id === null) this.#forgetGroups(startMs)
    else if (ids !== null && ids.size < ids.add(id).size) this.#bytes += ID_BYTES + id.length
    if (this.#bytes > this.#maxBytes) this.#shrink()
  }

  delete(startMs: number, id: GroupId): void {
    if (this.#byBucket.get(startMs)?.delete(id) === true) this.#bytes -= ID_BYTES + id.length
  }

  /** Removes the buckets that are due. `needsScan` is set if a forgotten one is too. REQUIRES: earlier buckets are due first. */
  take(isDue: (startMs: number) => boolean): { readonly due: BucketGroups[]; readonly needsScan: boolean } {
    const needsScan = this.#forgottenFromMs < Infinity && isDue(this.#forgottenFromMs)
    if (needsScan) this.#forgottenFromMs = Infinity
    if (this.#earliestMs === Infinity || !isDue(this.#earliestMs)) return { due: [], needsScan }
    const due = [...this.#byBucket].filter(([startMs]) => isDue(startMs))
    for (const [startMs] of due) this.#remove(startMs)
    this.#earliestMs = [...this.#byBucket.keys()].reduce((a, b) => Math.min(a, b), Infinity)
    return { due, needsScan }
  }

  #shrink(): void {
    const starts = [...this.#byBucket.keys()].sort((a, b) => a - b)
    for (const startMs of starts) this.#forgetGroups(startMs)
    for (const startMs of starts.slice(Math.ceil(this.#maxBytes / 2 / ENTRY_BYTES))) {
      this.#remove(startMs)
      this.#forgottenFromMs = Math.min(this.#forgottenFromMs, startMs)
    }
  }

  #remove(startMs: number): void {
    this.#forgetGroups(startMs)
    this.#byBucket.delete(startMs)
    this.#bytes -= ENTRY_BYTES
  }

  #forgetGroups(startMs: number): void {
    for (const id of this.#byBucket.get(startMs) ?? []) this.#bytes -= ID_BYTES + id.length
    this.#byBucket.set(startMs, null)
  }
}
