// Groups that are due but have no mark yet. A bucket of a filling view opens for all its groups at once, and marking
// them together would overflow the marks. Each keeps the number of its batch, so that waits cover it.
//
// A replica takes its own groups first. By then the others have updated most of theirs, which removes them here.
import type { GroupId } from "./group-id.ts"

class Ids {
  readonly all: Set<GroupId>
  /** A new iterator would skip the deleted ids again. */
  #next: Iterator<GroupId> | null = null

  constructor(all = new Set<GroupId>()) {
    this.all = all
  }

  /** REQUIRES: there is one. */
  shift(): GroupId {
    const id = (this.#next ??= this.all.values()).next().value as GroupId
    this.all.delete(id)
    return id
  }
}

export interface Queued {
  readonly id: GroupId
  readonly number: number
}

interface Batch {
  readonly number: number
  readonly unsorted: Ids
  readonly ofOthers: Ids
}

export class MarkQueue {
  #batches: Batch[] = []

  get size(): number {
    return this.#batches.reduce((sum, batch) => sum + sizeOf(batch), 0)
  }

  get ids(): GroupId[] {
    return this.#batches.flatMap(({ unsorted, ofOthers }) => [...unsorted.all, ...ofOthers.all])
  }

  get lowestNumber(): number {
    return this.#batches.reduce((min, batch) => (sizeOf(batch) > 0 ? Math.min(min, batch.number) : min), Infinity)
  }

  /** Takes over the set. An id that is queued already keeps its place. */
  add(ids: Set<GroupId>, number: number): void {
    this.#batches = this.#batches.filter((batch) => sizeOf(batch) > 0)
    for (const batch of this.#batches.filter((each) => each.number <= number))
      for (const id of ids) if (isIn(batch, id)) ids.delete(id)
    this.#batches.push({ number, unsorted: new Ids(ids), ofOthers: new Ids() })
  }

  has(id: GroupId): boolean {
    return this.#batches.some((batch) => isIn(batch, id))
  }

  /** Removes the id from the batches whose number is higher than `above`. */
  delete(id: GroupId, above: number): void {
    for (const { number, unsorted, ofOthers } of this.#batches)
      if (number > above && !unsorted.all.delete(id)) ofOthers.all.delete(id)
  }

  takeOwn(isOwn: (id: GroupId) => boolean): Queued | null {
    for (const { number, unsorted, ofOthers } of this.#batches)
      while (unsorted.all.size > 0) {
        const id = unsorted.shift()
        if (isOwn(id)) return { id, number }
        ofOthers.all.add(id)
      }
    return null
  }

  /** Returns one of the groups that `takeOwn` has passed over, in a batch with this number. */
  takeOthers(number: number): Queued | null {
    const batch = this.#batches.find((each) => each.number === number && each.ofOthers.all.size > 0)
    return batch === undefined ? null : { id: batch.ofOthers.shift(), number }
  }
}

function sizeOf({ unsorted, ofOthers }: Batch): number {
  return unsorted.all.size + ofOthers.all.size
}

function isIn({ unsorted, ofOthers }: Batch, id: GroupId): boolean {
  return unsorted.all.has(id) || ofOthers.all.has(id)
}
