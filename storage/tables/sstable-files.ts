// The SSTables of a store as files: numbers for new ones, and every change of which are live. Flushes, compactions, truncations
// and drops all end here, in one order:
//
//   1. What can fail: the files are written, synced and opened. When that fails, nothing has happened.
//   2. The manifest's change (`commit`): the point of no return.
//   3. In memory the new files take the place of the old ones. Nothing here may fail.
//   4. Files go, and log segments. When the disk refuses, it is told and tried again (removals.ts, Flushes.recycle).
import type { LogPosition } from "../../data/local-store.ts"
import { isBefore } from "../log/commit-log-sync.ts"
import { assert } from "../../runtime/pure.ts"
import type { TableId } from "../../data/schema.ts"
import { sstablePath } from "../directory/data-directory.ts"
import { syncDirectory } from "../directory/sync-files.ts"
import { type ManifestSSTable, type ManifestTable, withTable } from "../directory/manifest.ts"
import { SSTable } from "../sstable/sstable.ts"
import { Removals } from "./removals.ts"
import type { StoreState } from "./store-state.ts"
import type { TableStore } from "./table-store.ts"

/** What a flush or a compaction changes of a table. */
export interface TableChange {
  readonly sstables: (old: readonly ManifestSSTable[]) => readonly ManifestSSTable[]
  readonly replayFrom?: LogPosition
  /** Records before it whose deletions are in no SSTable. */
  readonly withheld?: readonly LogPosition[]
  /** The highest timestamp that was purged, if anything was. */
  readonly purgedUpTo?: bigint | null
}

export class SSTableFiles {
  readonly #state: StoreState
  #nextNumber: number
  readonly removals: Removals
  /** Tables whose directory has been synced under its name by this process. That it exists says nothing: its maker may have been killed. */
  readonly #hasDirectory = new Set<TableId>()

  constructor(state: StoreState) {
    this.#state = state
    this.#nextNumber = state.manifest.state.nextNumber
    this.removals = new Removals(state)
  }

  /** The first of `count` numbers that no file has had. */
  reserve(count: number): number {
    const first = this.#nextNumber
    this.#nextNumber += count
    return first
  }

  /** Where the table's files are; made when it is missing. */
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

  /** Changes the table in the manifest; false when its data was thrown away in the meantime. */
  async commit(table: TableStore, generation: number, change: TableChange): Promise<boolean> {
    await this.#commit(table, () => (table.generation === generation ? change : null))
    return table.generation === generation
  }

  /** Makes it durable that the table was emptied. REQUIRES: the log is durable up to `position`, where that was. */
  async commitEmpty(table: TableStore, position: LogPosition): Promise<void> {
    await this.#commit(table, () => ({ sstables: (old) => old, replayFrom: position }))
  }

  async #commit(table: TableStore, changeNow: () => TableChange | null): Promise<void> {
    let generation: number | null = null
    await this.#state.manifest.commit((state) => {
      const change = changeNow()
      if (change === null) return null
      generation = table.generation
      const changed = withTable(state, table.id, (old) => changeTable(old, table, change))
      return { ...changed, nextNumber: Math.max(state.nextNumber, this.#nextNumber) }
    })
    if (generation !== null) table.emptyingIsDurable(generation)
    this.removals.run()
  }

  /** Opens a file that was written for the table. Throws what SSTable.open throws. REQUIRES: the manifest does not name it yet. */
  open(table: TableStore, number: number): SSTable {
    const { disk, directory, cache, pace } = this.#state
    return SSTable.open(disk, number, sstablePath(directory.tablePath(table.id), number), cache, pace)
  }

  /** The same for a file that may be huge: requests are served meanwhile. */
  async openInTurns(table: TableStore, number: number): Promise<SSTable> {
    const { disk, clock, directory, cache, pace } = this.#state
    const steps = SSTable.openInSteps(disk, number, sstablePath(directory.tablePath(table.id), number), cache, pace)
    for (let step = steps.next(); ; step = steps.next()) {
      if (step.done === true) return step.value
      await clock.sleep(0)
    }
  }

  /** Lets go of files that are live no more, or never were. */
  remove(table: TableStore, sstables: readonly SSTable[]): void {
    // Cached lists would keep these files in memory.
    table.tombstones.clear()
    for (const sstable of sstables) {
      assert(!table.sstables.includes(sstable), "what is removed is not served any more")
      table.places.delete(sstable.number)
      sstable.retire()
      this.removals.add(table.id, sstable.number)
    }
    this.removals.run()
  }
}

function changeTable(
  now: ManifestTable,
  table: TableStore,
  { sstables, replayFrom, withheld = [], purgedUpTo }: TableChange,
): ManifestTable {
  // Emptied in memory, and the manifest does not know it yet: whichever change comes first takes it along. Otherwise what was
  // truncated would be back after a restart, below what came since.
  const old = table.isEmptyingDurable ? now : { ...now, sstables: [], purgedUpTo: null }
  assert(table.isEmptyingDurable || replayFrom !== undefined, "an emptied table begins behind its last record")
  const before = old.purgedUpTo === null ? null : BigInt(old.purgedUpTo)
  const highest =
    purgedUpTo !== undefined && purgedUpTo !== null && (before === null || purgedUpTo > before) ? purgedUpTo : before
  // A flush during the replay speaks for what has been replayed: what the manifest names behind that is still to come.
  const left = [
    ...withheld,
    ...(old.withheld ?? []).filter((position) => replayFrom === undefined || !isBefore(position, replayFrom)),
  ]
  return {
    id: old.id,
    replayFrom: replayFrom === undefined || isBefore(replayFrom, old.replayFrom) ? old.replayFrom : replayFrom,
    sstables: sstables(old.sstables),
    purgedUpTo: highest === null ? null : highest.toString(),
    late: table.late.texts(),
    ...(left.length === 0 ? {} : { withheld: left }),
  }
}
