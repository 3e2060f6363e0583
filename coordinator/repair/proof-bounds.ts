// The bounds of one table's proofs, in seconds since 1970: those of repaired ranges, and those of open repairs.
// repair-proofs.ts says what they mean.
import { minOf } from "../../data/arrays.ts"
import type { TokenRange } from "../../data/topology.ts"
import { assert } from "../../runtime/pure.ts"
import { RepairedRanges } from "./repaired-ranges.ts"

/** The number of open repairs per table. Beyond it the oldest is dropped, which most likely has failed. */
const MAX_OPEN = 64

export class ProofBounds {
  readonly #ringRanges: number
  readonly #confirmed = new RepairedRanges()
  /** By the repair's id. */
  readonly #open = new Map<number, number>()
  /** No bound is later than this, so that most writes need one comparison. */
  #latestSeconds = 0
  /** The result of `earliest`, or null if it must be computed again. */
  #earliestSeconds: number | null = null

  constructor(ringRanges: number) {
    this.#ringRanges = ringRanges
  }

  open(id: number, nowSeconds: number): void {
    if (!this.#open.has(id)) this.#open.set(id, nowSeconds)
    this.#latestSeconds = Math.max(this.#latestSeconds, nowSeconds)
    if (this.#open.size > MAX_OPEN) this.#open.delete(this.#open.keys().next().value as number)
  }

  isOpen(id: number): boolean {
    return this.#open.has(id)
  }

  confirm(id: number, range: TokenRange, limitSeconds: number): void {
    const bound = this.#open.get(id)
    assert(bound !== undefined, "only an open proof is confirmed")
    assert(bound <= this.#latestSeconds, "a write that lowers the bounds lowers those of open repairs too")
    this.#open.delete(id)
    this.#confirmed.add(range, Math.min(bound, limitSeconds), this.#ringRanges)
    this.#earliestSeconds = null
  }

  lowerTo(second: number): void {
    if (second >= this.#latestSeconds) return
    this.#latestSeconds = second
    this.#earliestSeconds = null
    this.#confirmed.lowerTo(second)
    for (const [id, bound] of this.#open) this.#open.set(id, Math.min(bound, second))
  }

  /** The range's bound, or 0 if part of it has none. */
  of(range: TokenRange): number {
    return this.#confirmed.oldest(range)
  }

  /** The earliest bound of the ranges. REQUIRES: they are the same in every call. */
  earliest(ranges: readonly TokenRange[]): number {
    assert(
      (this.#earliestSeconds ?? 0) <= Math.max(0, this.#latestSeconds),
      "the cached bound is dropped when the bounds are lowered",
    )
    return (this.#earliestSeconds ??= minOf(ranges.map((range) => this.of(range))))
  }
}
