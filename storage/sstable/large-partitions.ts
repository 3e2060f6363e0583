// Notices partitions that are above an operator's limits while one SSTable is written.
import type { LargePartition, PartitionMeasures } from "../../data/local-store.ts"

/** For each measure. With a limit that is set too low, every partition is above it. */
const MOST_KEPT = 10
const MEASURES = ["size", "tombstones"] as const

export class LargePartitions {
  readonly #limits: PartitionMeasures
  /** The largest first. */
  readonly #kept: Record<keyof PartitionMeasures, LargePartition[]> = { size: [], tombstones: [] }
  #before: PartitionMeasures = { size: 0, tombstones: 0 }

  constructor(limits: PartitionMeasures) {
    this.#limits = limits
  }

  /** `totals`: of the file up to the end of this partition. The key is copied. */
  endPartition(key: Uint8Array, totals: PartitionMeasures): void {
    for (const measure of MEASURES) {
      const value = totals[measure] - this.#before[measure]
      const kept = this.#kept[measure]
      if (value <= (kept[MOST_KEPT - 1]?.value ?? this.#limits[measure])) continue
      kept.push({ key: Uint8Array.from(key), measure, value })
      kept.sort((a, b) => b.value - a.value).splice(MOST_KEPT)
    }
    this.#before = totals
  }

  get found(): readonly LargePartition[] {
    return Object.values(this.#kept).flat()
  }
}
