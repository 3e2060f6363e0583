// Allocates SSTable numbers and commits changes to the set of live SSTables. Flushes and compactions follow
// this order:
//
// 1. Do everything that can fail: write, sync and open the new files. A failure here changes nothing.
// 2. Change the manifest (`commit`). This is the point of no return.
// 3. Replace the old files with the new ones in memory. This must not fail.
// 4. Remove obsolete files and commit log segments. Failures are reported and retried (removals.ts, Flushes.recycle).
//
// A file is removed only when no restart could need it. A failed manifest change may have reached the disk, so the
// files of both versions stay until a later change succeeds. docs/internals/storage.md explains why truncations and
// drops empty the table in memory first.
import { type LogPosition, type StoreEvents, isBefore } from "../../data/store/local-store.ts"
import { syncDirectory } from "../../runtime/disk.ts"
import { assert } from "../../runtime/pure.ts"
import type { TableId } from "../../data/schema/schema.ts"
import { sstablePath } from "../directory/data-directory.ts"
import { type ManifestSSTable, type ManifestTable, withTable } from "../directory/manifest.ts"
import { SSTable } from "../sstable/sstable.ts"
import { Removals } from "./removals.ts"
import type { StoreState } from "./store-state.ts"
import type { TableStore } from "./table-store.ts"
import { removeSummary } from "./summary-file.ts"
import { fileRecordOf } from "../sstable/file-record.ts"
import type { TokenRange } from "../../data/ring/topology.ts"

/** The change that a flush or a compaction makes to a table's manifest entry. */
export interface TableChange {
  readonly sstables: (old: readonly ManifestSSTable[]) => readonly ManifestSSTable[]
  /** The new SSTables whose data was in no other SSTable of the table. Repair must compare them (baselines.ts). */
  readonly arrived: readonly SSTable[]
  /** Set if the change removes data other than by purging. These ranges lose none. */
  readonly keptRanges?: readonly TokenRange[] | undefined
  /** Returns the digest of the summary that describes the SSTables after the change. By default there is none. */
  readonly summary?: (old: string | undefined) => string | undefined
  readonly replayFrom?: LogPosition
  /**
   * Commit log records before `replayFrom` that hold a large deletion which is in no SSTable yet
   * (deferred-deletions.ts).
   */
  readonly deferred?: readonly LogPosition[]
  /** The highest timestamp that was purged, if anything was. */
  readonly purgedUpTo?: bigint | null
}

/** The part of a change that leaves the live rows as they are. */
export const SAME_ROWS: Pick<TableChange, "summary"> = { summary: (old) => old }

export class SSTableFiles {
  readonly #state: StoreState
  #nextNumber: number
  readonly removals: Removals
  /**
   * Tables whose directory entry this process has synced. It is not enough that the directory exists, because the
   * process that created it may have been killed before the sync.
   */
  readonly #hasDirectory = new Set<TableId>()

  constructor(state: StoreState) {
    this.#state = state
    this.#nextNumber = state.manifest.state.nextNumber
    this.removals = new Removals(state)
  }

  /** Reserves `count` unused SSTable numbers and returns the first. */
  reserve(count: number): number {
    const first = this.#nextNumber
    this.#nextNumber += count
    return first
  }

  /** Returns the table's directory, creating it durably if it is missing. */
  async directory(table: TableStore): Promise<string> {
    const { disk, directory } = this.#state
    const path = directory.tablePath(table.id)
    if (!this.#hasDirectory.has(table.id)) {
      disk.makeDirectory(path)
      await syncDirectory(disk, directory.tablesPath)
      this.#hasDirectory.add(table.id)
    }
    return path
  }

  /**
   * Changes the table's manifest entry. Returns false if the table was truncated or dropped since the caller read
   * `generation` from it, or if `isValid` was false at the moment of the change.
   */
  async commit(table: TableStore, generation: number, change: TableChange, isValid?: () => boolean): Promise<boolean> {
    let isMade = false as boolean
    await this.#commit(table, () => {
      isMade = table.generation === generation && isValid?.() !== false
      return isMade ? change : null
    })
    return isMade && table.generation === generation
  }

  /** Records a truncation in the manifest. REQUIRES: the commit log is durable up to the truncation's `position`. */
  async commitTruncation(table: TableStore, position: LogPosition): Promise<void> {
    await this.#commit(table, () => ({ sstables: (old) => old, arrived: [], replayFrom: position }))
  }

  async #commit(table: TableStore, changeNow: () => TableChange | null): Promise<void> {
    let generation = null as number | null
    await this.#state.manifest.commit((state) => {
      const change = changeNow()
      if (change === null) return null
      generation = table.generation
      updateBaselines(table, change, this.#state.events)
      if (change.summary === undefined) table.unreportedChanges++
      const changed = withTable(state, table.id, (old) => {
        const summary = change.summary?.(old.summary)
        if (summary === undefined && old.summary !== undefined) removeSummary(this.#state, table.id)
        return { ...changeTable(old, table, change), ...(summary !== undefined && { summary }) }
      })
      return { ...changed, nextNumber: Math.max(state.nextNumber, this.#nextNumber) }
    })
    if (generation !== null) table.markTruncationDurable(generation)
    this.removals.run()
  }

  /** Opens a newly written SSTable. Throws the errors of SSTable.open. REQUIRES: the manifest does not list it yet. */
  open(table: TableStore, number: number): SSTable {
    const { disk, directory, cache, readPolicy } = this.#state
    return SSTable.open(disk, number, sstablePath(directory.tablePath(table.id), number), cache, readPolicy)
  }

  /** Like `open`, but yields to the event loop between steps, because the file may be huge. */
  async openInTurns(table: TableStore, number: number): Promise<SSTable> {
    const { disk, clock, directory, cache, readPolicy } = this.#state
    const steps = SSTable.openInSteps(
      disk,
      number,
      sstablePath(directory.tablePath(table.id), number),
      cache,
      readPolicy,
    )
    for (let step = steps.next(); ; step = steps.next()) {
      if (step.done === true) return step.value
      await clock.sleep(0)
    }
  }

  /** Retires SSTables that are no longer live, or never became live, and queues their files for removal. */
  remove(table: TableStore, sstables: readonly SSTable[]): void {
    // Cached range tombstone lists would keep these SSTables in memory.
    table.tombstones.clear()
    for (const sstable of sstables) {
      assert(!table.sstables.includes(sstable), "a removed SSTable is no longer served")
      table.manifestEntries.delete(sstable.number)
      sstable.retire()
      this.removals.add(table.id, sstable.number)
    }
    this.removals.run()
  }
}

/** If the change then fails, the baselines are only more cautious than they need to be. */
function updateBaselines(
  { baselines, damage, schema }: TableStore,
  { arrived, keptRanges, purgedUpTo = null }: TableChange,
  events: StoreEvents,
): void {
  for (const { statistics } of arrived) baselines.arrived(statistics)
  for (const sstable of arrived) damage.arrived(sstable)
  if (purgedUpTo !== null && events.purgesOnProof?.(schema) !== true) baselines.purged(purgedUpTo)
  if (keptRanges !== undefined) baselines.keep(keptRanges)
}

function changeTable(
  current: ManifestTable,
  table: TableStore,
  { sstables, replayFrom, deferred = [], purgedUpTo }: TableChange,
): ManifestTable {
  // If the table was truncated in memory but not yet in the manifest, the first change must include the truncation.
  // Otherwise the truncated data would reappear after a restart, alongside the newer data.
  const old = table.isTruncationDurable ? current : { ...current, sstables: [], purgedUpTo: null }
  assert(
    table.isTruncationDurable || replayFrom !== undefined,
    "a truncated table is replayed from after its last record",
  )
  const before = old.purgedUpTo === null ? null : BigInt(old.purgedUpTo)
  const highest =
    purgedUpTo !== undefined && purgedUpTo !== null && (before === null || purgedUpTo > before) ? purgedUpTo : before
  // A flush during replay covers only the records replayed so far, so keep the deferred deletions at later positions.
  const stillDeferred = [
    ...deferred,
    ...(old.withheld ?? []).filter((position) => replayFrom === undefined || !isBefore(position, replayFrom)),
  ]
  const baselines = table.baselines.stored()
  const live = sstables(old.sstables).map((entry) => withFileRecord(entry, table))
  return {
    id: old.id,
    replayFrom: replayFrom === undefined || isBefore(replayFrom, old.replayFrom) ? old.replayFrom : replayFrom,
    sstables: live,
    purgedUpTo: highest === null ? null : highest.toString(),
    late: table.late.texts(),
    ...(stillDeferred.length === 0 ? {} : { withheld: stillDeferred }),
    ...(baselines.length === 0 ? {} : { baselines }),
    ...table.damage.afterChange(old.sstables, live),
  }
}

/** Completes an entry that lacks the record of its file. */
function withFileRecord(entry: ManifestSSTable, { sstables }: TableStore): ManifestSSTable {
  if (entry.file?.number === entry.number) return entry
  const sstable = sstables.find(({ number }) => number === entry.number)
  return sstable === undefined ? entry : { ...entry, file: fileRecordOf(sstable) }
}
