// Estimates how much of a table is dead, and what keeps it on disk. It reads only the statistics of SSTables, and
// assumes that all items of a file have the same size.
import { partitionPoint } from "../../data/arrays.ts"
import type { DeadBytes, StoreCause } from "../../data/dead-data.ts"
import type { StoreEvents } from "../../data/local-store.ts"
import type { SSTable } from "../sstable/sstable.ts"
import { compactionOptionsOf } from "./compaction-inputs.ts"
import type { Obstacle } from "./compactor.ts"
import { olderOverlaps } from "./older-overlaps.ts"
import { purgeTimes } from "./purge-fence.ts"
import type { TableStore } from "./table-store.ts"

/** An SSTable counts as expired from this dead fraction on. */
const MOSTLY_DEAD = 0.9
/** An estimate is reused so that it visits at most about this many SSTables per second, however often it is read. */
const FILES_PER_SECOND = 100
const OBSTACLES: Readonly<Record<Obstacle, StoreCause>> = { "view updates": "view_updates", "disk space": "disk_space" }

type Cutoffs = Pick<ReturnType<typeof purgeTimes>, "gcBefore" | "retractionsBefore">

const NEVER: Cutoffs = { gcBefore: 0, retractionsBefore: 0 }
const estimates = new WeakMap<TableStore, { readonly atSeconds: number; readonly found: DeadBytes[] }>()
const knownSums = new WeakMap<object, number[]>()

/** The bytes that only `StoreEvents.purgeableBefore` keeps from being purged. */
export function heldBytes(table: TableStore, nowSeconds: number, events: StoreEvents): number {
  if (table.sstables.length === 0) return 0
  const due = purgeTimes(table, nowSeconds, { ...events, purgeableBefore: () => Infinity })
  return bytesBetween(table, purgeTimes(table, nowSeconds, events), due)
}

/** All dead bytes, with one item for each cause that holds any. */
export function deadBytes(
  table: TableStore,
  nowSeconds: number,
  events: StoreEvents,
  obstacle: Obstacle | null,
): DeadBytes[] {
  if (table.sstables.length === 0) return []
  const known = estimates.get(table)
  if (known !== undefined && Math.abs(nowSeconds - known.atSeconds) < table.sstables.length / FILES_PER_SECOND - 1)
    return known.found
  const withoutPolicy = { ...events, purgeableBefore: () => Infinity }
  const allowed = purgeTimes(table, nowSeconds, events)
  const due = purgeTimes(table, nowSeconds, withoutPolicy)
  const pastGrace = purgeTimes(table, nowSeconds, { ...withoutPolicy, refreshedAt: () => null })
  const dead = { gcBefore: nowSeconds + 1, retractionsBefore: Infinity }
  const cause = causeForTable(table, obstacle)
  const all: DeadBytes[] = [
    { cause: "grace", bytes: bytesBetween(table, pastGrace, dead) },
    { cause: "refresh", bytes: bytesBetween(table, due, pastGrace) },
    { cause: "policy", bytes: bytesBetween(table, allowed, due) },
    ...(cause === null ? causesForFiles(table, allowed) : [{ cause, bytes: bytesBetween(table, NEVER, allowed) }]),
  ]
  const found = all.filter(({ bytes }) => bytes > 0)
  estimates.set(table, { atSeconds: nowSeconds, found })
  return found
}

function causeForTable(table: TableStore, obstacle: Obstacle | null): StoreCause | null {
  if (table.damage.isMarked) return "damage"
  if (table.activeStreams > 0) return "streams"
  if (!compactionOptionsOf(table).enabled) return "compaction_disabled"
  return obstacle === null ? null : OBSTACLES[obstacle]
}

/** Why each SSTable still has data that is old enough to be purged. */
function causesForFiles(table: TableStore, allowed: Cutoffs): DeadBytes[] {
  const found = new Map<StoreCause, DeadBytes>()
  let overlaps: ReadonlyMap<SSTable, SSTable> | undefined
  for (const sstable of table.sstables) {
    const fraction = fractionBetween(table, sstable, NEVER, allowed)
    if (fraction === 0) continue
    const older = (overlaps ??= olderOverlaps(table.sstables, allowed.gcBefore)).get(sstable)
    // The entries of a view have cells that never expire, whatever the TTL of their rows.
    const isExpired = fraction >= MOSTLY_DEAD && sstable.statistics.maxTtl !== null && table.schema.kind !== "view"
    const lasting = isExpired
      ? [older, sstable].find((one) => one !== undefined && one.statistics.lasting > 0)
      : undefined
    const cause = lasting !== undefined ? "no_ttl" : older !== undefined ? "overlap" : "compaction"
    const bytes = (found.get(cause)?.bytes ?? 0) + Math.ceil(sstable.bytes * fraction)
    found.set(cause, { cause, bytes, path: (lasting ?? older)?.path })
  }
  return [...found.values()]
}

function bytesBetween(table: TableStore, from: Cutoffs, to: Cutoffs): number {
  if (from.gcBefore === to.gcBefore && from.retractionsBefore === to.retractionsBefore) return 0
  return Math.ceil(
    table.sstables.reduce((sum, sstable) => sum + sstable.bytes * fractionBetween(table, sstable, from, to), 0),
  )
}

/** The fraction of the SSTable that the later cutoffs would purge, but not the earlier ones. */
function fractionBetween(table: TableStore, sstable: SSTable, from: Cutoffs, to: Cutoffs): number {
  // A view's retractions may consist of live cells. Only a compaction counts them.
  let retractions = 0
  for (const { areRetractions, arrivedBy, entries } of table.manifestEntries.get(sstable.number)?.arrivals ?? [])
    if (areRetractions && arrivedBy >= (from.retractionsBefore ?? 0) && arrivedBy < (to.retractionsBefore ?? 0))
      retractions += entries
  const dead = deadFraction(sstable, to.gcBefore) - deadFraction(sstable, from.gcBefore)
  return Math.max(dead, retractions / Math.max(1, sstable.statistics.rows))
}

/** The fraction of the SSTable's items that died before the given second. */
function deadFraction({ statistics }: SSTable, before: number): number {
  const { lasting, minLocalDeletionTime, maxLocalDeletionTime, tombstoneTimes } = statistics
  if (minLocalDeletionTime === null || maxLocalDeletionTime === null || before <= minLocalDeletionTime) return 0
  const { counts, spanSeconds } = tombstoneTimes
  const sums = sumsOf(counts)
  const bucket = Math.max(0, partitionPoint(counts, (each) => each[0] < before) - 1)
  const [start, count] = counts[bucket] ?? [0, 0]
  const from = Math.max(start, minLocalDeletionTime)
  const to = Math.min(start + spanSeconds, maxLocalDeletionTime + 1)
  const dead = (sums[bucket] as number) + count * Math.min(1, (before - from) / Math.max(1, to - from))
  return dead / Math.max(1, (sums[counts.length] as number) + lasting)
}

/** The number of items before each bucket of a histogram, followed by their total. */
function sumsOf(counts: readonly (readonly [number, number])[]): readonly number[] {
  let sums = knownSums.get(counts)
  if (sums !== undefined) return sums
  knownSums.set(counts, (sums = [0]))
  for (const [, count] of counts) sums.push((sums.at(-1) as number) + count)
  return sums
}
