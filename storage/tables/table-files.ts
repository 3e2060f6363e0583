// What becomes of memtables and SSTables in the background: flush (flushes.ts), compaction (compactor.ts), truncation, dropped
// tables. In which order: sstable-files.ts.
import { DiskError } from "../../runtime/disk.ts"
import type { LogPosition, RunningCompaction } from "../../data/local-store.ts"
import type { TokenRange } from "../../data/topology.ts"
import type { Maybe } from "../../runtime/pure.ts"
import { Background } from "./background.ts"
import { Compactor } from "./compactor.ts"
import { Flushes, RETRY_MS, durableBefore } from "./flushes.ts"
import type { ManifestState } from "../directory/manifest.ts"
import { type CopiedRows, Ingests } from "./ingests.ts"
import { SSTableFiles } from "./sstable-files.ts"
import type { StoreState } from "./store-state.ts"
import type { TableStore } from "./table-store.ts"
import { WriteThrottle } from "./write-throttle.ts"

export class TableFiles {
  readonly throttle: WriteThrottle
  readonly #state: StoreState
  readonly #background: Background
  readonly #files: SSTableFiles
  readonly #flushes: Flushes
  readonly #compactor: Compactor
  readonly #ingests: Ingests

  constructor(state: StoreState) {
    this.#state = state
    this.#background = new Background(state.events)
    this.#files = new SSTableFiles(state)
    this.#flushes = new Flushes(state, this.#files, this.#background, (table) => this.#compactor.look(table))
    this.throttle = new WriteThrottle(state)
    this.#compactor = new Compactor(state, this.#files, this.#flushes, this.throttle, this.#background)
    this.#ingests = new Ingests(state, this.#files, this.#background)
  }

  /** Aborted when the store is closed. */
  get closing(): AbortSignal {
    return this.#background.signal
  }

  /** Flushes what the table's memtable holds now, and what is on its way. */
  flush(table: TableStore): Promise<void> {
    return this.#flushes.flush(table)
  }
  makeRoom(): void {
    this.#flushes.makeRoom()
  }
  shortenLog(): void {
    this.#flushes.shortenLog()
  }
  room(bytes: number, sinceMs: number, patienceMs = 0): Promise<void> {
    return this.#flushes.room(bytes, sinceMs, patienceMs)
  }
  replayed(end: LogPosition): Maybe<void> {
    return this.#flushes.replayed(end)
  }
  replayEnded(): void {
    this.#flushes.replayEnded()
    this.#compactor.start()
  }
  recycle(): void {
    this.#flushes.recycle()
  }

  /** Merges all SSTables of the table, as far as its strategy allows. */
  async compact(table: TableStore): Promise<void> {
    await this.#compactor.major(table)
  }
  /** See Compactor.forget. */
  forget(table: TableStore, begin: Parameters<Compactor["forget"]>[1]): Promise<void> {
    return this.#compactor.forget(table, begin)
  }
  /** How long the oldest write has waited for room. */
  get longestWaitMs(): number {
    return this.#flushes.longestWaitMs
  }
  async cleanUp(table: TableStore, owned: () => readonly TokenRange[] | null): Promise<void> {
    await this.#compactor.cleanUp(table, owned)
  }
  beginCopy(table: TableStore): () => void {
    return this.#ingests.begin(table)
  }
  async ingest(table: TableStore, rows: readonly CopiedRows[]): Promise<void> {
    await this.#ingests.ingest(table, rows)
    this.#compactor.look(table)
  }
  get compactor(): Pick<Compactor, "limitBytes" | "throughputBytes" | "interrupt"> {
    return this.#compactor
  }
  runningCompactions(): RunningCompaction[] {
    return this.#compactor.running()
  }
  /** The table's compaction options may have changed. */
  altered(table: TableStore): void {
    this.#compactor.look(table)
  }

  /** Readers see the table empty at once, and never anything else: what makes that durable is tried until the disk takes it. */
  async truncate(table: TableStore): Promise<void> {
    const position = this.#state.log.end
    const sstables = table.clear()
    this.#compactor.setBacklog(table, 0)
    this.#flushes.wake()
    await this.#insist(async () => {
      // What came before it in the log must not be lost when the truncation is not.
      await durableBefore(this.#state, position)
      await this.#files.commitEmpty(table, position)
    })
    // Only now: until the manifest's change a crash would have brought back the files, and the log's records with them.
    this.#files.remove(table, sstables)
    this.#flushes.recycle()
  }

  /** Removes everything of a table that is not among the tables any more. */
  drop(table: TableStore): void {
    const sstables = table.clear()
    this.#compactor.setBacklog(table, 0)
    this.#flushes.wake()
    this.#background.run(async () => {
      // A crash before it: the next start knows from the schema that the table is gone.
      await this.#insist(() => this.#state.manifest.commit((state) => withoutTable(state, table.id)))
      this.#files.removals.addDirectory(table.id)
      this.#files.remove(table, sstables)
      this.#flushes.recycle()
    })
  }

  /** For work of which readers see the outcome already: what the disk refuses is reported and done again. Rejects when the store closes or the log has failed. */
  async #insist(work: () => Promise<void>): Promise<void> {
    for (;;) {
      try {
        return await work()
      } catch (error) {
        if (this.#background.isClosed || !(error instanceof DiskError)) throw error
        this.#state.events.failed?.(error)
      }
      await this.#state.clock.sleep(RETRY_MS)
    }
  }

  /** Keeps the table's files on the disk while the work reads them. */
  async withFiles<T>({ sstables }: TableStore, work: (paths: readonly string[]) => Promise<T>): Promise<T> {
    const paths = sstables.map(({ path }) => path)
    const unpin = this.#files.removals.pin(paths)
    try {
      return await work(paths)
    } finally {
      unpin()
    }
  }

  /** Ends what runs. Data that was not flushed stays in the log. */
  async close(): Promise<void> {
    this.#background.close()
    this.#compactor.stop()
    this.#flushes.cancelRetry()
    await this.#background.settled()
    await this.#state.manifest.settled()
    this.#flushes.end()
  }
}

export function withoutTable(state: ManifestState, id: number): ManifestState {
  return {
    ...state,
    tables: state.tables.filter((table) => table.id !== id),
    dropped: [...state.dropped.filter((other) => other !== id), id].toSorted((a, b) => a - b),
  }
}
