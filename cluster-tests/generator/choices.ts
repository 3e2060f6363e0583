// What a generator draws, on top of one source of randomness: the same seed gives the same choices.
import type { Random } from "../../runtime/random.ts"

/** What a generator leaves out, so that two servers can be compared. */
export interface Profile {
  /** Nothing whose answer depends on when or where it is asked: generated ids, tables of the system, order by nearness. */
  readonly isComparable: boolean
  /** IF. The times of such writes are the server's own: of two servers only one kind of world can tell the times of cells. */
  readonly hasConditions: boolean
  readonly hasWriteTimes: boolean
  /** Views with query rewrite, which Cassandra lacks, and partitions of many rows. Absent: none. */
  readonly hasExtensions?: boolean
}
export const EVERYTHING: Profile = {
  isComparable: false,
  hasConditions: true,
  hasWriteTimes: true,
  hasExtensions: true,
}

export class Choices {
  readonly profile: Profile
  readonly #random: Random

  constructor(random: Random, profile = EVERYTHING) {
    this.#random = random
    this.profile = profile
  }

  /** In [0, bound). */
  below(bound: number): number {
    return this.#random.below(bound)
  }
  /** In [from, to]. */
  between(from: number, to: number): number {
    return from + this.#random.below(to - from + 1)
  }
  chance(percent: number): boolean {
    return this.#random.below(100) < percent
  }
  bytes(count: number): Buffer {
    return this.#random.bytes(count)
  }
  /** REQUIRES: the list is not empty. */
  one<T>(list: readonly T[]): T {
    return list[this.#random.below(list.length)] as T
  }
  maybe<T>(list: readonly T[]): T | null {
    return list.length === 0 ? null : this.one(list)
  }
  shuffled<T>(list: readonly T[]): T[] {
    const result = [...list]
    for (let last = result.length - 1; last > 0; last--) {
      const other = this.#random.below(last + 1)
      ;[result[last], result[other]] = [result[other] as T, result[last] as T]
    }
    return result
  }
  /** At least `least` of the list, in any order. */
  some<T>(list: readonly T[], least = 0): T[] {
    return this.shuffled(list).slice(0, Math.min(list.length, this.between(least, Math.max(least, list.length))))
  }
  many<T>(from: number, to: number, make: (index: number) => T): T[] {
    return Array.from({ length: this.between(from, to) }, (_, index) => make(index))
  }
  /** One of several, as often as its weight says; those of weight 0 never. */
  weighted<T>(entries: readonly (readonly [weight: number, T])[]): T {
    let at = this.#random.below(entries.reduce((sum, [weight]) => sum + weight, 0))
    for (const [weight, entry] of entries) {
      if (at < weight) return entry
      at -= weight
    }
    throw new Error("no entry has a weight")
  }
}
