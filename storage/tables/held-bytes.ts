// Estimates how much of a table is older than gc_grace_seconds and yet may not be purged. It reads only the statistics
// of SSTables, and assumes that all items of a file have the same size.
import type { StoreEvents } from "../../data/local-store.ts"
import type { SSTable } from "../sstable/sstable.ts"
import { purgeTimes } from "./purge-fence.ts"
import type { TableStore } from "./table-store.ts"

export function heldBytes(table: TableStore, nowSeconds: number, events: StoreEvents): number {
  if (table.sstables.length === 0) return 0
  const allowed = purgeTimes(table, nowSeconds, events)
  const due = purgeTimes(table, nowSeconds, { ...events, purgeableBefore: () => Infinity })
  let bytes = 0
  for (const sstable of table.sstables) {
    // A view's retractions may consist of live cells. Only a compaction counts them.
    const retractions = (table.manifestEntries.get(sstable.number)?.arrivals ?? [])
      .filter(({ areRetractions }) => areRetractions)
      .filter(
        ({ arrivedBy }) => arrivedBy >= (allowed.retractionsBefore ?? 0) && arrivedBy < (due.retractionsBefore ?? 0),
      )
      .reduce((sum, { entries }) => sum + entries, 0)
    const dead = deadFraction(sstable, due.gcBefore) - deadFraction(sstable, allowed.gcBefore)
    bytes += sstable.bytes * Math.max(dead, retractions / Math.max(1, sstable.statistics.rows))
  }
  return Math.ceil(bytes)
}

/** The fraction of the SSTable's items that died before the given second. */
function deadFraction({ statistics }: SSTable, before: number): number {
  const { tombstones, expiringCells, lasting, minLocalDeletionTime, maxLocalDeletionTime, tombstoneTimes } = statistics
  if (minLocalDeletionTime === null || maxLocalDeletionTime === null) return 0
  let dead = 0
  for (const [start, count] of tombstoneTimes.counts) {
    const from = Math.max(start, minLocalDeletionTime)
    const to = Math.min(start + tombstoneTimes.spanSeconds, maxLocalDeletionTime + 1)
    dead += count * Math.min(1, Math.max(0, before - from) / Math.max(1, to - from))
  }
  return Math.min(1, dead / Math.max(1, tombstones + expiringCells + lasting))
}
