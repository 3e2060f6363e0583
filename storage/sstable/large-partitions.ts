// Records the partitions that exceed the configured size or tombstone limit while an SSTable is written.
import type { ByteWriter } from "../../data/bytes.ts"
import type { LargePartition, PartitionMeasures } from "../../data/local-store.ts"

/**
 * The number of partitions kept for each measure. It is bounded because, with too low a limit, every partition exceeds
 * it.
 */
const MAX_KEPT = 10

export class LargePartitions {
  readonly #limits: PartitionMeasures
  /** The recorded partitions for each measure, largest first. */
  readonly #kept: Record<keyof PartitionMeasures, LargePartition[]> = { size: [], tombstones: [] }
  #sizeBefore = 0
  #tombstonesBefore = 0

  constructor(limits: PartitionMeasures) {
    this.#limits = limits
  }

  /**
   * Checks the partition that has just ended. `size` and `tombstones` are the file's running totals, including this
   * partition.
   */
  endPartition(key: ByteWriter, size: number, tombstones: number): void {
    if (size - this.#sizeBefore > this.#limits.size) this.#keep(key, "size", size - this.#sizeBefore)
    if (tombstones - this.#tombstonesBefore > this.#limits.tombstones)
      this.#keep(key, "tombstones", tombstones - this.#tombstonesBefore)
    this.#sizeBefore = size
    this.#tombstonesBefore = tombstones
  }

  get found(): readonly LargePartition[] {
    return Object.values(this.#kept).flat()
  }

  #keep(key: ByteWriter, measure: keyof PartitionMeasures, value: number): void {
    const kept = this.#kept[measure]
    if (value <= (kept[MAX_KEPT - 1]?.value ?? -1)) return
    kept.push({ key: Uint8Array.from(key.view()), measure, value })
    kept.sort((a, b) => b.value - a.value).splice(MAX_KEPT)
  }
}
