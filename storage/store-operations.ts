// What an operator does with a store: flush, compact, verify, and snapshots taken, listed, cleared and brought back.
//
// A snapshot is brought back row by row through the same door as every write, with the timestamps it has: what is newer
// stays, and what follows from rows (views, indexes, the log) follows. Whoever wants exactly what the snapshot holds
// truncates first. What is bad about it: it costs as much as writing the data again.
import { kindOfError } from "../runtime/bugs.ts"
import { type Buffer, type Maybe, assert } from "../runtime/pure.ts"
import { pushAll } from "../data/arrays.ts"
import type { RunningCompaction } from "../data/local-store.ts"
import type { DigestOrder, FileDigests } from "../data/range-digest.ts"
import type { TableDescriptor, TableId } from "../data/schema.ts"
import type { Token, TokenRange } from "../data/topology.ts"
import type { CacheFigures } from "./sstable/block-cache.ts"
import type { CompactionOptions } from "./compaction/compaction-options.ts"
import { UnknownTableError } from "./directory/errors.ts"
import type { VerifiedFile } from "./jobs/verify.ts"
import { mutationsOf } from "./snapshot-rows.ts"
import { type SnapshotInfo, SnapshotError, type SnapshotSource, Snapshots } from "./directory/snapshots.ts"
import { optionsOf } from "./tables/compaction-inputs.ts"
import { digestFiles } from "./read/file-digests.ts"
import type { CopiedRows } from "./tables/ingests.ts"
import type { StoreState } from "./tables/store-state.ts"
import type { TableFiles } from "./tables/table-files.ts"
import type { TableStore } from "./tables/table-store.ts"

import type {} from "./jobs/verify.ts"
import { TurnBudget } from "../runtime/turn-budget.ts"

/** Rows that are applied before others get their turn. */
const ROWS_PER_TURN = 200

/** For large deletions to be told to views. */
const SNAPSHOT_WAIT_MS = 30_000

export interface SnapshotTable {
  readonly id: TableId
  /** For people who look into the snapshot; null: not known. */
  readonly createStatement: string | null
}

export interface ImportResult {
  readonly rows: number
}

export interface SSTableFigures {
  readonly bytes: number
  /** Microseconds between the oldest and the newest timestamp in it. */
  readonly spanMicros: number
  /** Before compression. */
  readonly plainBytes: number
  readonly partitions: number
  readonly tombstones: number
  /** Of its Bloom filter: on the disk, and in memory outside the cache. */
  readonly filterBytes: number
  readonly filterResidentBytes: number
}

export class StoreOperations implements FileDigests {
  readonly #state: StoreState
  readonly #files: TableFiles
  readonly #snapshots: Snapshots

  constructor(state: StoreState, files: TableFiles) {
    this.#state = state
    this.#files = files
    this.#snapshots = new Snapshots(state.disk, `${state.directory.path}/snapshots`)
  }

  async flush(tables: readonly TableId[]): Promise<void> {
    await Promise.all(tables.map((id) => this.#files.flush(this.#table(id))))
  }

  /** Merges each table's SSTables, what is in memory with them, as far as its strategy allows. */
  async compact(tables: readonly TableId[]): Promise<void> {
    await this.flush(tables)
    for (const id of tables) await this.#files.compact(this.#table(id))
  }

  /** Removes everything of the table that lies outside of the ranges. */
  async cleanUp(table: TableId, owned: () => readonly TokenRange[]): Promise<void> {
    try {
      await this.flush([table])
    } catch (error) {
      if (kindOfError(error) !== "expected") throw error
      // On a full disk, cleaning the SSTables first may make room for the flush.
      await this.#files.cleanUp(this.#table(table), owned)
      await this.flush([table])
    }
    await this.#files.cleanUp(this.#table(table), owned)
  }

  /** Writes each SSTable anew, in today's format and with the table's present compression. */
  async rewrite(table: TableId): Promise<void> {
    await this.flush([table])
    await this.#files.cleanUp(this.#table(table), () => null)
  }

  /** Rows of the table are about to be read elsewhere and brought here. To be called when that has ended: what it returns. */
  beginCopy(table: TableId): () => void {
    return this.#files.beginCopy(this.#table(table))
  }
  /** Brings such rows into the table, as an SSTable. REQUIRES: nothing follows from them, neither entries of views nor of indexes. */
  async ingest(id: TableId, rows: readonly CopiedRows[]): Promise<void> {
    const table = this.#table(id)
    assert(
      table.schema.views.length === 0 && table.schema.indexes.length === 0,
      "nothing follows from rows that are ingested",
    )
    await this.#files.ingest(table, rows)
  }

  digestFiles(table: TableId, order: DigestOrder, patienceMs: number): ReturnType<typeof digestFiles> {
    return digestFiles(this.#state, this.#files, this.#table(table), order, patienceMs)
  }

  cacheFigures(): Readonly<Record<"blocks" | "indexBlocks" | "filterBlocks", CacheFigures>> {
    const { cache } = this.#state
    return { blocks: cache.figures, indexBlocks: cache.index.figures, filterBlocks: cache.filters.figures }
  }

  /** Of the table's live SSTables. */
  sstableFigures(table: TableId): SSTableFigures[] {
    return this.#table(table).sstables.map(({ bytes, filter, statistics }) => ({
      bytes,
      spanMicros: Number(BigInt(statistics.maxTimestamp) - BigInt(statistics.minTimestamp)),
      plainBytes: statistics.plainBytes,
      partitions: statistics.partitions,
      tombstones: statistics.tombstones,
      filterBytes: filter.storedBytes,
      filterResidentBytes: filter.residentBytes,
    }))
  }

  /** Paths of the table's files that may hold the token, newest first. */
  sstablesWith(table: TableId, { high, low }: Token): string[] {
    return this.#table(table)
      .sstables.filter(({ filter }) => filter.mayContain(high, low))
      .map(({ path }) => path)
  }

  get compactor(): TableFiles["compactor"] {
    return this.#files.compactor
  }
  compactionOptions(table: TableId): CompactionOptions {
    return optionsOf(this.#table(table))
  }
  /** Until the store is closed. REQUIRES: the options are valid. */
  overrideCompaction(id: TableId, options: Readonly<Record<string, string>>): void {
    const table = this.#table(id)
    table.compactionOverrides = { ...table.compactionOverrides, ...options }
    this.#files.altered(table)
  }

  runningCompactions(): RunningCompaction[] {
    return this.#files.runningCompactions()
  }

  /** Reads every byte of the tables' SSTables, as they are now. */
  async verify(tables: readonly TableId[]): Promise<readonly VerifiedFile[]> {
    const signal = new AbortController().signal
    const files: VerifiedFile[] = []
    for (const id of tables) {
      const table = this.#table(id)
      // A compaction that ends meanwhile would take them away, and a file that is missing is damage.
      pushAll(
        files,
        await this.#files.withFiles(table, (paths) =>
          this.#state.jobs.run("verify", { table: table.schema.descriptor, paths }, signal),
        ),
      )
    }
    return files
  }

  /** Of one moment for all the tables. `isFlushed`: with what is in memory. Throws SnapshotError, DiskError. */
  async snapshot(
    name: string,
    tables: readonly SnapshotTable[],
    options: { readonly isFlushed: boolean },
  ): Promise<void> {
    if (options.isFlushed) {
      const untilMs = this.#state.clock.monotonicMs() + SNAPSHOT_WAIT_MS
      // Another one may come while one is waited for. The flush begins in the turn in which there is none, in any of the tables:
      // otherwise the files would have what was written since a deletion, and what was deleted.
      for (let telling = this.#withholding(tables); telling !== undefined; telling = this.#withholding(tables))
        await this.#told(telling, untilMs)
      await this.flush(tables.map(({ id }) => id))
    }
    const sources = tables.map(({ id, createStatement }): SnapshotSource => {
      const { schema, sstables } = this.#table(id)
      return { table: schema.descriptor, sstables, createStatement }
    })
    await this.#snapshots.take(name, sources, this.#state.clock.nowMicros())
  }

  #withholding(tables: readonly SnapshotTable[]): TableStore | undefined {
    return tables.map(({ id }) => this.#table(id)).find(({ withheld }) => withheld.all.length > 0)
  }
  /** Resolves when what the table withholds now is told. Throws SnapshotError when that takes too long. */
  async #told({ schema, withheld }: TableStore, untilMs: number): Promise<void> {
    const { clock } = this.#state
    const isTold = await Promise.race([
      withheld.settled().then(() => true),
      clock.sleep(Math.max(untilMs - clock.monotonicMs(), 0)).then(() => false),
    ])
    if (!isTold)
      throw new SnapshotError(
        `views of ${schema.keyspace}.${schema.name} are being told of a large deletion: take the snapshot later`,
      )
  }

  snapshotFolder(name: string, table: TableId): string {
    return this.#snapshots.folder(name, table)
  }

  listSnapshots(): SnapshotInfo[] {
    return this.#snapshots.list()
  }

  /** `name` null: of every name. Returns how many tables' snapshots there were. */
  clearSnapshots(name: string | null, isChosen: (info: SnapshotInfo) => boolean): Promise<number> {
    return this.#snapshots.clear(name, isChosen)
  }

  /** Bytes that would be free without the snapshot: of files that the table does not use any more. */
  trueSize({ table, sstables }: SnapshotInfo): number {
    const live = new Set(this.#state.tables.get(table.id)?.sstables.map(({ number }) => number))
    return sstables.filter(({ number }) => !live.has(number)).reduce((sum, { bytes }) => sum + bytes, 0)
  }

  /**
   * Applies the rows of a snapshot of table `from` to `table`, through `apply`, which is this store's with whatever belongs
   * to a write. The two may be one table, or one that was dropped and its successor, whose columns must be the same.
   * Throws SnapshotError, CorruptFileError.
   */
  async importSnapshot(
    name: string,
    from: TableId,
    table: TableId,
    apply: (mutation: Buffer) => Maybe<unknown>,
  ): Promise<ImportResult> {
    const { schema } = this.#table(table)
    const info = this.#snapshots.find(name, from)
    if (info === null) throw new SnapshotError(`Snapshot [${name}] does not exist`)
    if (schema.kind === "view")
      throw new SnapshotError(
        `${schema.keyspace}.${schema.name} is a view: what its base table gets back comes to it by itself`,
      )
    checkColumns(info.table, schema.descriptor)
    let rows = 0
    const budget = new TurnBudget(this.#state.clock, ROWS_PER_TURN)
    // As large as those of clients may be.
    const limitBytes = this.#state.options.commitlogSegmentBytes / 2
    for (const { mutation, items } of mutationsOf(
      this.#state.disk,
      this.#snapshots.folder(name, from),
      info,
      schema,
      limitBytes,
    )) {
      await apply(mutation)
      rows += items
      await budget.spend(items, mutation.length)
    }
    return { rows }
  }

  #table(id: TableId): TableStore {
    const table = this.#state.tables.get(id)
    if (table === undefined) throw new UnknownTableError(id, "an operation")
    return table
  }
}

/** Rows name their columns by id: those of the snapshot must mean the same now, or be of columns that are dropped. */
function checkColumns(then: TableDescriptor, now: TableDescriptor): void {
  const dropped = new Set(now.droppedColumns.map(({ id }) => id))
  for (const column of then.columns) {
    if (then.id === now.id && dropped.has(column.id)) continue
    const other = now.columns.find(({ id }) => id === column.id)
    const isSame =
      other !== undefined &&
      other.name === column.name &&
      other.kind === column.kind &&
      JSON.stringify(other.type) === JSON.stringify(column.type)
    if (!isSame)
      throw new SnapshotError(
        `the snapshot's column ${column.name} is not that of ${now.keyspace}.${now.name}: create the table with the columns of the snapshot's schema.cql`,
      )
  }
}
