// Rows that other nodes had come into a table as SSTables of their own, past the log and the memtables: a node that joins gets gigabytes.
// The order is that of sstable-files.ts.
//
// INVARIANT: from before the first row is read elsewhere until the last has come nothing is purged from the table (`begin`). Else a
// tombstone could go before the row that it deletes has arrived, and the row would be back.
import { assert } from "../../runtime/pure.ts"
import { sstablePath } from "../directory/data-directory.ts"
import type { ManifestSSTable } from "../directory/manifest.ts"
import type { SSTable } from "../sstable/sstable.ts"
import type { Background } from "./background.ts"
import type { SSTableFiles } from "./sstable-files.ts"
import type { StoreState } from "./store-state.ts"
import type { TableStore } from "./table-store.ts"

import type {} from "../jobs/ingest.ts"

const EMPTYING_WAIT_MS = 10

/** Whole mutations of one table, one behind the other. */
export interface CopiedRows {
  readonly memory: Uint8Array<SharedArrayBuffer>
  /** The table was truncated since they were read. */
  isVoid(): boolean
}

export class Ingests {
  readonly #state: StoreState
  readonly #files: SSTableFiles
  readonly #background: Background
  /** From one job of a copy to the next. */
  #spare: SharedArrayBuffer[] = []

  constructor(state: StoreState, files: SSTableFiles, background: Background) {
    this.#state = state
    this.#files = files
    this.#background = background
  }

  /** Rows are about to be read elsewhere. Returns what ends that, to be called once. */
  begin(table: TableStore): () => void {
    table.openCopies++
    let isOpen = true
    return () => {
      assert(isOpen, "a copy ends once")
      isOpen = false
      table.openCopies--
      this.#spare = []
    }
  }

  /** Resolves when the rows are durable and served; those that are void are left out. Rejects with what the disk says, and then nothing has happened. */
  async ingest(table: TableStore, rows: readonly CopiedRows[]): Promise<void> {
    // A truncation that came before is known to `isVoid`; one that comes from here on raises the generation.
    const { generation } = table
    const mutations = rows.filter((each) => !each.isVoid()).map(({ memory }) => memory)
    if (mutations.length === 0) return
    const number = this.#files.reserve(1)
    let sstable: SSTable | null = null
    let isLive = false
    try {
      const path = sstablePath(await this.#files.directory(table), number)
      const { partitionLimits } = this.#state.options
      const spec = { table: table.schema.descriptor, mutations, spare: this.#spare.splice(0), path, partitionLimits }
      const { written, spare } = await this.#state.jobs.run("ingest", spec, this.#background.signal)
      this.#spare = [...spare]
      for (const large of written?.largePartitions ?? []) this.#state.events.largePartition?.(table.schema, path, large)
      if (written === null || table.generation !== generation) return
      sstable = this.#files.open(table, number)
      isLive = await this.#install(table, generation, sstable)
    } finally {
      if (!isLive) {
        sstable?.retire()
        this.#files.removals.add(table.id, number)
        this.#files.removals.run()
      }
    }
  }

  async #install(table: TableStore, generation: number, sstable: SSTable): Promise<boolean> {
    // The manifest learns from the truncation itself where the table's log begins.
    while (!table.isEmptyingDurable && !this.#background.isClosed) await this.#state.clock.sleep(EMPTYING_WAIT_MS)
    if (this.#background.isClosed) throw this.#background.signal.reason as Error
    const arrivedBy = Math.ceil(this.#state.clock.nowMicros() / 1e6)
    const place: ManifestSSTable = { number: sstable.number, level: 0, arrivedBy, createdAt: arrivedBy }
    // The point of no return: what follows may not fail.
    if (!(await this.#files.commit(table, generation, { sstables: (old) => [place, ...old] }))) return false
    table.places.set(place.number, place)
    table.sstables = [sstable, ...table.sstables]
    table.changes++
    table.observed?.lost()
    table.tombstones.clear()
    return true
  }
}
