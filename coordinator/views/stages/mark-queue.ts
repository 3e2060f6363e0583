// Groups that are due but have no mark yet. A bucket of a filling view opens for all its groups at once, and marking
// them together would overflow the marks. Each keeps the number of its batch, so that waits cover it.
import type { GroupId } from "./group-id.ts"

interface Batch {
  readonly ids: Set<GroupId>
  readonly number: number
  /** A new iterator would skip the deleted ids again. */
  readonly next: Iterator<GroupId>
}

export class MarkQueue {
  #batches: Batch[] = []

  get size(): number {
    return this.#batches.reduce((sum, { ids }) => sum + ids.size, 0)
  }

  get ids(): GroupId[] {
    return this.#batches.flatMap(({ ids }) => [...ids])
  }

  get lowestNumber(): number {
    return this.#batches.reduce((least, { ids, number }) => (ids.size > 0 ? Math.min(least, number) : least), Infinity)
  }

  /** Takes over the set. An id that is queued already keeps its place. */
  add(ids: Set<GroupId>, number: number): void {
    this.#batches = this.#batches.filter((batch) => batch.ids.size > 0)
    for (const batch of this.#batches.filter((each) => each.number <= number))
      for (const id of ids) if (batch.ids.has(id)) ids.delete(id)
    this.#batches.push({ ids, number, next: ids.values() })
  }

  has(id: GroupId): boolean {
    return this.#batches.some(({ ids }) => ids.has(id))
  }

  /** Removes the id from the batches whose number is higher than `above`. */
  delete(id: GroupId, above: number): void {
    for (const { ids, number } of this.#batches) if (number > above) ids.delete(id)
  }

  take(): { readonly id: GroupId; readonly number: number } | null {
    while (this.#batches[0]?.ids.size === 0) this.#batches.shift()
    const [batch] = this.#batches
    if (batch === undefined) return null
    const id = batch.next.next().value as GroupId
    batch.ids.delete(id)
    return { id, number: batch.number }
  }
}
