// Detects whether a comparison still holds. A watch covers a whole partition, because groups can contain each other,
// affect their neighbours, or be equal although their bytes differ.
import { type GroupId, partitionOf } from "./group-id.ts"

export interface Watch {
  readonly partition: GroupId
  /** Set once the partition's inputs or result may have changed, other than by the expected write. */
  isTouched: boolean
  /** The timestamp of the update that is about to remove the differences, or null. */
  expected: number | null
  hasExpectedArrived: boolean
}

export class PartitionWatches {
  readonly #byPartition = new Map<GroupId, Watch[]>()

  open(group: GroupId): Watch {
    const partition = partitionOf(group)
    const watch: Watch = { partition, isTouched: false, expected: null, hasExpectedArrived: false }
    this.#byPartition.set(partition, [...(this.#byPartition.get(partition) ?? []), watch])
    return watch
  }

  close(watch: Watch): void {
    const others = this.#byPartition.get(watch.partition)?.filter((each) => each !== watch) ?? []
    if (others.length === 0) this.#byPartition.delete(watch.partition)
    else this.#byPartition.set(watch.partition, others)
  }

  /** `timestamp` is given for a write of the result that has no other. */
  touch(group: GroupId, timestamp: number | null = null): void {
    if (this.#byPartition.size === 0) return
    for (const watch of this.#byPartition.get(partitionOf(group)) ?? [])
      if (timestamp === null || timestamp !== watch.expected) watch.isTouched = true
      else watch.hasExpectedArrived = true
  }

  touchAll(): void {
    for (const partition of this.#byPartition.keys()) this.touch(partition)
  }
}
