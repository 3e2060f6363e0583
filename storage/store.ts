// One node's storage: LocalStore over a commit log, memtables and SSTables.
//
// A write: check the bytes; if a table of it has views, derive what the record carries; append one record; apply it to the
// memtables. From the read of the existing rows to the memtables all of this is one synchronous stretch, so that the row
// needs no lock: blocks that are missing are brought into the cache before the stretch begins, and what may have changed
// meanwhile does not matter, because everything is looked at again in it.
//
// A read merges memtables and SSTables newest first, also in one stretch unless it is long (read-run.ts), after missing blocks
// have been brought in.
import { ofSharedState } from "../runtime/bugs.ts"
import { turnEnd } from "../runtime/clock.ts"
import { Buffer, type Maybe } from "../runtime/pure.ts"
import { asBuffer, readUint32 } from "../data/bytes.ts"
import type {
  ApplySource,
  CursorPosition,
  Derive,
  LocalStore,
  LogPosition,
  MutationBytes,
  NearestRows,
  RowCursor,
  RowSink,
  RunningCompaction,
  SegmentHold,
  TableStats,
} from "../data/local-store.ts"
import type { DirectRead, DirectSink } from "../data/direct-read.ts"
import { keepUpdates, tablesOf } from "../data/mutation-updates.ts"
import { NO_LIMIT, type ReadCommand, ownReadCommand } from "../data/read-command.ts"
import type { TableId, TableSchema } from "../data/schema.ts"
import { FULL_RANGE } from "../data/token.ts"
import type { TokenRange } from "../data/topology.ts"
import type { Nearest } from "../data/vector-similarity.ts"
import { segmentName } from "./log/commit-log-format.ts"
import type { CommitLog } from "./log/commit-log.ts"
import { addMissingForDerive } from "./apply/derive-rows.ts"
import { DerivedWrites } from "./apply/derived-writes.ts"
import { DirectReader } from "./read/direct-reader.ts"
import { NearestReader } from "./read/nearest-reader.ts"
import { ObservedEntries } from "./read/observed-entries.ts"
import { bringIn, bringInFrom, warm } from "./sstable/missing-blocks.ts"
import { StoreClosedError, TableTruncatedError, UnknownTableError, WriteRefusedError } from "./directory/errors.ts"
import { isKnownEntry } from "./apply/known-entry.ts"
import { readObligations } from "./log/log-obligations.ts"
import type { MemorySpace } from "./memtable/memory-space.ts"
import { ScrubbedRows } from "./apply/scrubbed-rows.ts"
import { applyMutation, checkMutation } from "./apply/mutation-apply.ts"
import { EVERY_ROW } from "./merge/partition-merge.ts"
import { ReadFailures } from "./tables/read-failures.ts"
import { ReadRun } from "./read/read-run.ts"
import { type Read, StoreCursor } from "./read/store-cursor.ts"
import { StoreOperations } from "./store-operations.ts"
import type { StoreState } from "./tables/store-state.ts"
import type { TableFiles } from "./tables/table-files.ts"
import { TableStore } from "./tables/table-store.ts"
import { TurnBudget } from "../runtime/turn-budget.ts"

interface WaitingMutation {
  readonly copy: Buffer
  readonly generations: ReadonlyMap<TableId, number | undefined>
}

export class Store implements LocalStore {
  readonly #state: StoreState
  readonly #log: CommitLog
  readonly #tables: Map<TableId, TableStore>
  readonly #space: MemorySpace
  readonly #files: TableFiles
  readonly #writes: DerivedWrites
  /** Reads that are not running; a sink may start another read. */
  readonly #idleRuns: ReadRun[] = []
  readonly #directReader: DirectReader
  readonly #nearestReader: NearestReader
  /** Of log segments with obligations that the owner has not taken yet. */
  readonly #replayHolds: SegmentHold[]
  readonly #failures: ReadFailures
  #isClosed = false
  #areFilesClosed = false
  readonly operations: StoreOperations
  readonly scrub: ScrubbedRows
  readonly entries: ObservedEntries

  constructor(state: StoreState, files: TableFiles, replayHolds: SegmentHold[]) {
    this.#state = state
    this.#directReader = new DirectReader(state.options.rowsPerShare)
    this.#log = state.log
    this.#tables = state.tables
    this.#space = state.space
    this.#files = files
    this.#replayHolds = replayHolds
    this.#failures = new ReadFailures(state)
    this.#nearestReader = new NearestReader(state)
    this.#writes = new DerivedWrites(state, files, this.#failures)
    this.operations = new StoreOperations(state, files)
    this.entries = new ObservedEntries(state, this.#failures, (view) => this.#table(view, "a read of figures"))
    this.scrub = new ScrubbedRows(state, files, (mutation) => this.apply(mutation, "view", null), this.#writes.contexts)
  }

  apply(mutation: MutationBytes, source: ApplySource, derive: Derive | null, patienceMs = 0): Maybe<LogPosition> {
    // Whoever has read before it writes, a step of Paxos for one, may come back from the disk when the node has stopped.
    if (this.#isClosed) throw new WriteRefusedError("the store is being closed")
    const bytes = asBuffer(mutation)
    const hasViews = checkMutation(bytes, 0, this.#tables)
    // Durable when everything before it is.
    if (source === "view" && isKnownEntry(bytes, this.#tables)) {
      this.scrub.reached(bytes)
      return this.#log.last
    }
    if (this.#space.isOverfull) return this.#applyWithRoom(bytes, source, derive, patienceMs)
    // Entries of views are owed already, and the scrub counts on their being applied at once. Their base table is slowed instead.
    if (this.#files.throttle.isOn && source !== "view") {
      const admitted = this.#files.throttle.admit(bytes, patienceMs)
      if (admitted !== null) return this.#applyLater(admitted, bytes, source, derive)
    }
    if (hasViews && derive !== null) {
      const waiting = this.#state.pace.shouldWait() ? this.#loadExistingRows(bytes) : null
      if (waiting !== null) return this.#applyLater(this.#loaded(waiting), bytes, source, derive)
      return this.#writes.apply(bytes, derive)
    }
    return this.#keep(bytes)
  }

  /** Brings the blocks of the rows that the mutation changes into the cache. Null: they are there. */
  #loadExistingRows(borrowed: Buffer): Promise<void> | null {
    // `bringIn` asks again after each wait. By then the caller has reused its buffer, and a table may be gone.
    const mutation = Buffer.from(borrowed.subarray(0, readUint32(borrowed, 0)))
    return bringIn((into) => {
      if (tablesOf(mutation).every((id) => this.#tables.has(id))) addMissingForDerive(mutation, this.#tables, into)
    })
  }

  /** Waits until the memtables have room; not for ever (tables/waiting-writes.ts). */
  async #applyWithRoom(
    bytes: Buffer,
    source: ApplySource,
    derive: Derive | null,
    patienceMs: number,
  ): Promise<LogPosition> {
    const waiting = this.#takeAlong(bytes)
    const { copy } = waiting
    const sinceMs = this.#state.clock.monotonicMs()
    // Others that waited may have taken the room.
    while (this.#space.isOverfull) await this.#files.room(copy.length, sinceMs, patienceMs)
    // Often it is a TRUNCATE that has made the room.
    const left = this.#leftOf(waiting)
    return left === copy ? this.apply(copy, source, derive) : this.#applyRest(left, source, derive)
  }

  /** Tables and data may have changed when the wait is over: everything is done from the start, once more without waiting. */
  async #applyLater(
    wait: Promise<void>,
    bytes: Buffer,
    source: ApplySource,
    derive: Derive | null,
  ): Promise<LogPosition> {
    const waiting = this.#takeAlong(bytes)
    const { copy } = waiting
    await wait
    if (this.#isClosed) throw new WriteRefusedError("the store is being closed")
    const left = this.#leftOf(waiting)
    if (left !== copy) return this.#applyRest(left, source, derive)
    if (this.#space.isOverfull) return this.apply(copy, source, derive)
    if (checkMutation(copy, 0, this.#tables) && derive !== null) return this.#writes.apply(copy, derive)
    return this.#keep(copy)
  }

  /** What a write keeps while it waits: its bytes, and of which generation its tables are. */
  #takeAlong(bytes: Buffer): WaitingMutation {
    const copy = Buffer.from(bytes.subarray(0, bytes.readUInt32BE(0)))
    return { copy, generations: new Map(tablesOf(copy).map((id) => [id, this.#tables.get(id)?.generation])) }
  }
  /** What a TRUNCATE was to remove must not come behind it: the mutation without that, itself when nothing was truncated. */
  #leftOf({ copy, generations }: WaitingMutation): Buffer | null {
    return keepUpdates(copy, (id) => generations.get(id) === this.#tables.get(id)?.generation)
  }
  /** The other tables' part is as good as ever. */
  async #applyRest(left: Buffer | null, source: ApplySource, derive: Derive | null): Promise<never> {
    if (left !== null) await this.apply(left, source, derive)
    throw new TableTruncatedError()
  }

  /** Until here a mutation that breaks something has changed nothing. From here on the log and the memtables may be half changed. */
  #keep(bytes: Buffer): Maybe<LogPosition> {
    try {
      const position = this.#log.append(bytes, 0, readUint32(bytes, 0), null)
      applyMutation(bytes, 0, this.#tables, position, false, false)
      if (this.#space.isFull) this.#files.makeRoom()
      return this.#log.acknowledge(position)
    } catch (error) {
      throw ofSharedState(error)
    }
  }

  writeOut(): void {
    try {
      this.#log.writeOut()
    } catch (error) {
      throw ofSharedState(error)
    }
  }
  hasUnwritten(): boolean {
    return this.#log.hasUnwritten
  }

  read(command: ReadCommand, sink: RowSink): Maybe<void> {
    const { id } = command.table
    const table = this.#table(id, "a read")
    const { target } = command
    if (target.kind === "range") return this.#range(table, command, sink, null)
    if (table.sstables.length > 0 && this.#state.pace.shouldWait()) {
      const own = ownReadCommand(command)
      const { high, low } = target.token
      const key = asBuffer(own.target.kind === "partition" ? own.target.key : target.key)
      const waiting = bringInFrom(table, (sstable, into) =>
        sstable.missing(table.schema, high, low, key, own.slices ?? EVERY_ROW, own.reversed, into),
      )
      if (waiting !== null) return this.#loaded(waiting).then(() => this.#run(own, sink, null))
    }
    return this.#run(command, sink, null)
  }

  readDirect(read: DirectRead, sink: DirectSink): boolean {
    const table = this.#table(read.table.id, "a read")
    if (table.sstables.length > 0 && this.#state.pace.shouldWait()) return false
    try {
      return this.#directReader.read(table, read, sink)
    } catch (error) {
      throw this.#failures.noted(error)
    }
  }

  nearest(id: TableId, nearest: Nearest): Promise<NearestRows | null> {
    const table = this.#table(id, "a search")
    const everything: ReadCommand = {
      table: table.schema,
      nowSeconds: 0,
      target: { kind: "range", range: FULL_RANGE },
      slices: null,
      reversed: false,
      limit: NO_LIMIT,
      perPartitionLimit: NO_LIMIT,
      after: null,
    }
    return this.#nearestReader.find(table, nearest, (sink) => this.#range(table, everything, sink, null))
  }

  cursor(table: TableId, range: TokenRange, from: CursorPosition | null): RowCursor {
    const { schema } = this.#table(table, "a cursor")
    const read: Read = (command, sink, isEnough) => this.#range(this.#table(table, "a cursor"), command, sink, isEnough)
    const { clock, options } = this.#state
    return new StoreCursor(schema, range, from, read, options, new TurnBudget(clock, options.rowsPerShare))
  }

  onDurable(position: LogPosition, done: () => void, urgency?: "urgent"): void {
    this.#log.onDurable(position, done, urgency)
  }
  hold(position: LogPosition): SegmentHold {
    return this.#log.hold(position)
  }
  lastPosition(): LogPosition {
    return this.#log.last
  }
  obligationsTaken(derive: Derive): void {
    void this.#writes.largeDeletions.work(derive)
    for (const hold of this.#replayHolds.splice(0)) hold.release()
    this.#files.recycle()
  }

  untoldDeletions(): number {
    return this.#writes.largeDeletions.size
  }

  obligationsIn(segment: number, visit: (bytes: Uint8Array) => void): Promise<void> {
    this.#log.writeOut()
    const { disk, clock, directory } = this.#state
    return readObligations(disk, clock, `${directory.commitLogPath}/${segmentName(segment)}`, segment, visit)
  }

  setTables(tables: readonly TableSchema[]): void {
    for (const schema of tables) {
      if (schema.kind === "virtual") continue
      const table = this.#tables.get(schema.id)
      if (table === undefined)
        this.#tables.set(schema.id, new TableStore(schema, this.#space, this.#state.tombstoneSpace))
      else if (table.schema !== schema) {
        this.#nearestReader.altered(table, schema)
        table.setSchema(schema)
        this.#files.altered(table)
      }
    }
    const ids = new Set(tables.map(({ id }) => id))
    for (const [id, table] of this.#tables) {
      if (ids.has(id)) continue
      this.#tables.delete(id)
      this.#nearestReader.forget(table)
      this.#files.drop(table)
    }
  }

  async truncate(table: TableId): Promise<void> {
    const store = this.#table(table, "a truncation")
    this.#nearestReader.forget(store)
    await this.#files.truncate(store)
  }

  async flush(table?: TableId): Promise<void> {
    const tables = table === undefined ? [...this.#tables.values()] : [this.#table(table, "a flush")]
    await Promise.all(tables.map((each) => this.#files.flush(each)))
  }

  /** Merges the table's SSTables, as far as its strategy allows, and purges what may be purged. */
  async compact(table: TableId): Promise<void> {
    await this.#files.compact(this.#table(table, "a compaction"))
  }
  /** Those that run now. */
  compactions(): readonly RunningCompaction[] {
    return this.#files.runningCompactions()
  }

  async close(): Promise<void> {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#writes.largeDeletions.close()
    for (const table of this.#tables.values()) this.#nearestReader.forget(table)
    await this.#files.close()
    await this.#log.close()
    this.#areFilesClosed = true
    for (const { sstables } of this.#tables.values()) for (const sstable of sstables) sstable.retire()
    this.#state.directory.close()
  }

  stats(table: TableId): TableStats {
    const { active, flushing, sstables, sstablesBehind } = this.#table(table, "statistics")
    const memtables = [active, ...flushing]
    return {
      memtableRows: memtables.reduce((sum, memtable) => sum + memtable.rowCount, 0),
      memtableBytes: memtables.reduce((sum, memtable) => sum + memtable.totalBytes, 0),
      memtablePartitions: memtables.reduce((sum, memtable) => sum + memtable.partitionCount, 0),
      flushing: flushing.length,
      sstables: sstables.length,
      sstablesBehind,
      diskBytes: sstables.reduce((sum, sstable) => sum + sstable.bytes, 0),
    }
  }

  #loaded(waiting: Promise<void>): Promise<void> {
    return waiting.catch((error: unknown) => {
      throw this.#failures.noted(error)
    })
  }

  /** While the disk is slow, what a page of a walk needs is brought into the page cache first. */
  #range(table: TableStore, command: ReadCommand, sink: RowSink, isEnough: (() => boolean) | null): Maybe<void> {
    const { target } = command
    if (target.kind !== "range" || table.sstables.length === 0 || !this.#state.pace.shouldWait())
      return this.#run(command, sink, isEnough)
    const own = ownReadCommand(command)
    const from = own.after?.token ?? target.range.start
    return warm(table.sstables, from.high, from.low, Math.min(own.limit, this.#state.options.rowsPerShare)).then(() =>
      this.#run(own, sink, isEnough),
    )
  }

  #run(command: ReadCommand, sink: RowSink, isEnough: (() => boolean) | null): Maybe<void> {
    const run = this.#idleRuns.pop() ?? new ReadRun(this.#state.options.rowsPerShare, this.#state.clock)
    run.begin(command, sink, isEnough)
    if (!this.#runShare(run, command)) return this.#runOn(run, command)
    this.#idleRuns.push(run)
  }

  /**
   * The other shares of a long read, each in a turn of its own: others are served in between. The run is not used
   * again: any number may be under way, and each keeps its largest row alive.
   */
  async #runOn(run: ReadRun, command: ReadCommand): Promise<void> {
    do await turnEnd(this.#state.clock)
    while (!this.#runShare(run, command))
  }

  /** False: there is more. A run that fails is not used again. */
  #runShare(run: ReadRun, command: ReadCommand): boolean {
    const table = this.#table(command.table.id, "a read")
    if (this.#areFilesClosed && table.sstables.length > 0) throw new StoreClosedError("the store is closed")
    try {
      return run.run(table)
    } catch (error) {
      throw this.#failures.noted(error)
    }
  }

  #table(id: TableId, where: string): TableStore {
    const table = this.#tables.get(id)
    if (table === undefined) throw new UnknownTableError(id, where)
    return table
  }
}
