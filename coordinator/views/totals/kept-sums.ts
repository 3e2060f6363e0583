// The sums of ranges that a replica was last asked for. Writes keep them current, so that a read need not add up its
// ranges again. Coordinators ask for different ranges if there are more nodes than replicas.
import type { GroupTotals } from "./group-totals.ts"

const MAX_SUMS = 4

export interface Sum {
  readonly totals: GroupTotals
  readonly parts: readonly GroupTotals[]
  /** The number of parts that have been added. */
  added: number
}

export class KeptSums {
  readonly #empty: () => GroupTotals
  /** The most recently used comes last. */
  readonly #sums = new Set<Sum>()

  constructor(empty: () => GroupTotals) {
    this.#empty = empty
  }

  get bytes(): number {
    return [...this.#sums].reduce((bytes, { totals }) => bytes + totals.bytes, 0)
  }

  get complete(): Sum[] {
    return [...this.#sums].filter(({ parts, added }) => added === parts.length)
  }

  /** Does the work of `of` in steps. */
  *prepare(parts: readonly GroupTotals[]): Generator<void> {
    if (parts.length === 0) return
    const sum = this.#find(parts)
    while (this.#sums.has(sum) && sum.added < parts.length) yield addNext(sum)
  }

  /** The result is valid until the next write. */
  of(parts: readonly GroupTotals[]): GroupTotals {
    const sum = this.#find(parts)
    while (sum.added < parts.length) addNext(sum)
    return sum.totals
  }

  forget(part: GroupTotals): void {
    for (const sum of this.#sums) if (sum.parts.includes(part)) this.#remove(sum)
  }

  #find(parts: readonly GroupTotals[]): Sum {
    const all = [...this.#sums]
    const known = all.find(
      (each) => each.parts.length === parts.length && each.parts.every((part, at) => part === parts[at]),
    )
    const sum = known ?? { totals: this.#empty(), parts, added: 0 }
    this.#sums.delete(sum)
    if (this.#sums.add(sum).size > MAX_SUMS) this.#remove(all[0] as Sum)
    return sum
  }

  #remove(sum: Sum): void {
    this.#sums.delete(sum)
    for (const part of sum.parts) part.sums = part.sums.filter((each) => each !== sum.totals)
  }
}

function addNext(sum: Sum): void {
  const part = sum.parts[sum.added++] as GroupTotals
  sum.totals.addAll(part)
  part.sums.push(sum.totals)
}
