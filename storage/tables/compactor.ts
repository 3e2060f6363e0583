// Schedules compactions. It asks each table's strategy what to merge, and starts the choice with a CompactionRunner,
// which handles purging and the manifest change (compaction-runner.ts).
//
// A table is checked when it gets a new SSTable, when one of its compactions ends, and once a minute, because data
// becomes droppable with time alone. At most `concurrentCompactors` compactions run at once across all tables. If a
// table has a backlog and all of them are far larger than the one that it needs, that one starts as well, because the
// large ones may take hours.
//
// Small compactions get most of the throughput, which minimizes the number of SSTables. This is the greedy scheduler of
// Luo and Carey, "On Performance Stability in LSM-based Storage Systems", 2019.
//
// INVARIANT: an SSTable is an input of at most one compaction.
import { kindOfError } from "../../runtime/bugs.ts"
import type { Timer } from "../../runtime/clock.ts"
import { minOf } from "../../data/arrays.ts"
import type { RunningCompaction } from "../../data/local-store.ts"
import { FULL_RANGE } from "../../data/token.ts"
import { Buffer, assert, md5 } from "../../runtime/pure.ts"
import type { Background } from "./background.ts"
import type { Flushes } from "./flushes.ts"
import type { ManifestSSTable } from "../directory/manifest.ts"
import type { SSTableFiles } from "./sstable-files.ts"
import { backgroundThreads } from "./store-options.ts"
import type { StoreState } from "./store-state.ts"
import type { TableStore } from "./table-store.ts"
import type { TokenRange } from "../../data/topology.ts"
import { type Choice, type SSTableInfo, merge } from "../compaction/choice.ts"
import { sstablesBehind } from "../compaction/backlog.ts"
import { sstableInfo, memtableMinTimestamp, compactionOptionsOf } from "./compaction-inputs.ts"
import type { ForgottenRow } from "../compaction/forgotten-rows.ts"
import { CompactionControl } from "../compaction/compaction-rate-limiter.ts"
import { purgeTimes } from "./purge-fence.ts"
import { chooseCompaction, chooseMajor } from "../compaction/strategy.ts"
import { NORMAL_BACKLOG, type WriteThrottle } from "./write-throttle.ts"
import { CompactionRunner, type CompactionTask } from "./compaction-runner.ts"

const CHECK_EVERY_MS = 60_000
const MAX_STREAMED_FILES = 512
/** The periodic check yields to the event loop after this many tables, which take a few milliseconds. */
const TABLES_PER_TURN = 200
/** A compaction does not wait for others that are more than this many times as large, like those of the next tier. */
const FAR_LARGER = 3
/** The weight of a far larger compaction when the throughput is divided. Other compactions have weight 1. */
const FAR_LARGER_WEIGHT = 1 / 8

export class Compactor {
  readonly #state: StoreState
  readonly #files: SSTableFiles
  readonly #flushes: Flushes
  readonly #throttle: WriteThrottle
  readonly #background: Background
  readonly #runner: CompactionRunner
  readonly #running = new Set<CompactionTask>()
  /** The queue of tables to check for compaction work. */
  readonly #wanted = new Set<TableStore>()
  /** The end of each table's exclusive work. No automatic compaction starts in these tables. */
  readonly #reserved = new Map<TableStore, Promise<void>>()
  /** For each table, the monotonic time of the last check for fully expired SSTables. */
  readonly #checkedExpiredMs = new WeakMap<TableStore, number>()
  /** Called with the error of each failed compaction. */
  onFailure: (error: unknown) => void = () => {}
  #lastId = 0
  #timer: Timer | null = null

  constructor(
    state: StoreState,
    files: SSTableFiles,
    flushes: Flushes,
    throttle: WriteThrottle,
    background: Background,
  ) {
    this.#state = state
    this.#files = files
    this.#flushes = flushes
    this.#throttle = throttle
    this.#background = background
    this.#runner = new CompactionRunner(state, files, flushes, background)
  }

  /** Starts the periodic check of all tables. */
  start(): void {
    this.#checkAll([...this.#state.tables.values()].filter(({ sstables }) => sstables.length > 0))
  }

  #checkAll(tables: TableStore[]): void {
    for (const table of tables.splice(0, TABLES_PER_TURN)) this.check(table)
    if (tables.length > 0) {
      this.#timer = this.#state.clock.after(0, () => this.#checkAll(tables))
      return
    }
    this.#timer = this.#state.clock.after(CHECK_EVERY_MS, () => {
      if (this.#background.isClosed) return
      // Retry the removals of files and commit log segments that failed earlier.
      this.#files.removals.run()
      this.#flushes.recycle()
      this.#flushes.flushOldViews()
      this.start()
    })
  }

  /** Stops the periodic check and signals the running jobs, which end soon after. */
  stop(): void {
    if (this.#timer !== null) this.#state.clock.cancel(this.#timer)
    for (const { control } of this.#running) control.stop()
  }

  /** The throughput limit currently in effect, in bytes per second. 0 means no limit. */
  get limitBytes(): number {
    return this.#throttle.compactionLimitBytes
  }
  /** The configured limit; see StoreOptions.compactionThroughputBytes. A change applies to running compactions too. */
  get throughputBytes(): number | null {
    return this.#throttle.compactionThroughputBytes
  }
  set throughputBytes(bytes: number | null) {
    this.#throttle.compactionThroughputBytes = bytes
    this.#divideThroughput()
  }

  /**
   * Stops the compaction with this id, or all if it is null, and returns how many were stopped. Their inputs stay live.
   * Cleanups and the compactions of `removeRows` are not stopped.
   */
  interrupt(id: string | null): number {
    const chosen = this.#interruptible(id)
    for (const { control } of chosen) control.stop()
    return chosen.length
  }

  canInterrupt(id: string): boolean {
    return this.#interruptible(id).length > 0
  }

  #interruptible(id: string | null): CompactionTask[] {
    return [...this.#running].filter(
      (task) => (id ?? task.id) === task.id && (task.choice.owned ?? task.choice.forgotten) === undefined,
    )
  }

  /** Starts any compactions that the table needs, and updates its backlog. Call when the table has changed. */
  check(table: TableStore): void {
    // A reserved table gets no automatic compactions, so throttling writes would not help it to catch up.
    const counted = this.#reserved.has(table) ? [] : this.#mergeable(table)
    this.setBacklog(
      table,
      counted.length < 2
        ? 0
        : sstablesBehind(counted, compactionOptionsOf(table), this.#state.options.memtableSpaceBytes),
    )
    this.#wanted.add(table)
    this.#startQueued()
    if (table.sstablesBehind > 0) this.#overtake(table)
  }

  setBacklog(table: TableStore, behind: number): void {
    this.#throttle.set(table, behind)
    this.#divideThroughput()
  }

  /** Starts one compaction beyond `concurrentCompactors` if all running compactions are far larger. */
  #overtake(table: TableStore): void {
    if (this.#background.isClosed || this.#running.size !== this.#state.options.concurrentCompactors) return
    // This choice may be discarded, so it must not use up the periodic check for expired SSTables.
    const choice = this.#choose(table, false)
    if (choice === null) return
    const bytes = table.sstables.reduce(
      (sum, sstable) => sum + (choice.inputs.includes(sstable.number) ? sstable.bytes : 0),
      0,
    )
    if ([...this.#running].every((task) => task.bytes > FAR_LARGER * bytes))
      this.#inBackground(this.#begin(table, choice))
  }

  running(): RunningCompaction[] {
    return [...this.#running].map(({ id, table, choice, bytes, control, startedAtMicros }) => ({
      id,
      table: table.id,
      reason: choice.reason,
      totalBytes: bytes,
      doneBytes: Math.min(control.bytesRead, bytes),
      startedAtMicros,
      inputs: choice.inputs.length,
    }))
  }

  /** Runs `work` after the table's running compactions, and starts no others meanwhile. */
  async exclusively(table: TableStore, work: () => Promise<void>): Promise<void> {
    const earlier = this.#reserved.get(table)
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#reserved.set(table, promise)
    try {
      if (earlier !== undefined) await earlier
      while (this.#runningIn(table).length > 0)
        await Promise.allSettled(this.#runningIn(table).map(({ ended }) => ended))
      await work()
    } finally {
      if (this.#reserved.get(table) === promise) this.#reserved.delete(table)
      resolve()
      this.check(table)
    }
  }

  /**
   * Runs a major compaction, which merges all SSTables of the table as far as its strategy allows. `begin` is called once
   * the running compactions have ended, and may throw to prevent it.
   */
  async major(table: TableStore, begin?: () => void): Promise<void> {
    await this.exclusively(table, async () => {
      begin?.()
      const { clock, events } = this.#state
      const { retractionsBefore } = purgeTimes(table, Math.floor(clock.nowMicros() / 1e6), events)
      const choices = this.#background.isClosed
        ? []
        : chooseMajor(this.#mergeable(table), compactionOptionsOf(table), retractionsBefore)
      await Promise.all(choices.map((choice) => this.#begin(table, choice).ended))
    })
  }

  /**
   * Removes data outside the owned ranges from each current SSTable, one at a time. An SSTable with nothing to remove
   * is not rewritten. If `ownedNow` returns null, every SSTable is rewritten in full.
   *
   * `ownedNow` is called at the moment when the SSTables are selected. Data that arrives later, perhaps for a newly
   * owned range, is in other SSTables and is not affected.
   */
  async cleanUp(
    table: TableStore,
    ownedNow: () => readonly TokenRange[] | null,
    isChosen?: (number: number) => boolean,
  ): Promise<void> {
    await this.exclusively(table, async () => {
      const owned = ownedNow()
      if (owned !== null && isChosen === undefined) table.damage.keepRepairs(owned)
      const scope = owned === null ? { owned: [FULL_RANGE], isRewrite: true } : { owned }
      const { generation } = table
      let failure: unknown = null
      for (const one of this.#sstablesOf(table)) {
        if (this.#background.isClosed || table.generation !== generation) break
        if (isChosen?.(one.number) === false) continue
        // On a full disk, a later SSTable may make room for the next attempt at this one.
        await this.#begin(table, merge("cleanup", [one], { level: one.level, ...scope })).ended.catch(
          (error: unknown) => {
            if (kindOfError(error) !== "expected") throw error
            failure ??= error
          },
        )
      }
      if (failure !== null) throw failure
    })
  }

  /**
   * Removes rows from the table's current SSTables, in one manifest change, for the view scrub (the background repair
   * of views). `begin` is called when no other compaction of the table is running, and returns the rows. Later writes,
   * even to the same rows, are kept.
   * Nothing is removed until `ready` has resolved.
   */
  async removeRows(
    table: TableStore,
    begin: () => { readonly rows: readonly ForgottenRow[]; readonly ready: () => Promise<void> },
  ): Promise<void> {
    await this.exclusively(table, async () => {
      if (this.#background.isClosed) return
      const { rows, ready } = begin()
      const having = new Set(
        table.sstables
          .filter(({ filter }) => rows.some(({ token }) => filter.mayContain(token.high, token.low)))
          .map(({ number }) => number),
      )
      const inputs = this.#sstablesOf(table).filter(({ number }) => having.has(number))
      const { generation } = table
      await ready()
      if (inputs.length === 0 || this.#background.isClosed || table.generation !== generation) return
      const [only] = inputs
      await this.#begin(
        table,
        merge("scrub", inputs, { level: only !== undefined && inputs.length === 1 ? only.level : 0, forgotten: rows }),
      ).ended
    })
  }

  #runningIn(table: TableStore): CompactionTask[] {
    return [...this.#running].filter((task) => task.table === table)
  }

  #startQueued(): void {
    for (const table of this.#wanted) {
      if (this.#background.isClosed || this.#running.size >= this.#state.options.concurrentCompactors) return
      const choice = this.#reserved.has(table) ? null : this.#choose(table)
      if (choice === null) this.#wanted.delete(table)
      else this.#inBackground(this.#begin(table, choice))
    }
  }

  #choose(table: TableStore, mayCheckExpired = true): Choice | null {
    const options = compactionOptionsOf(table)
    if (!options.enabled || table.sstables.length === 0) return null
    // Streamed files hardly overlap. Merging them as they arrive would rewrite each several times, without helping reads.
    if (table.activeStreams > 0 && table.sstablesBehind < NORMAL_BACKLOG && table.sstables.length < MAX_STREAMED_FILES)
      return null
    const { clock } = this.#state
    const nowMs = clock.monotonicMs()
    const everyMs =
      1000 *
      (options.strategy === "TimeWindowCompactionStrategy"
        ? options.windows.expiredCheckSeconds
        : options.strategy === "UnifiedCompactionStrategy"
          ? options.unified.expiredCheckSeconds
          : 600)
    const checkExpired =
      mayCheckExpired &&
      !table.damage.isMarked &&
      nowMs - (this.#checkedExpiredMs.get(table) ?? Number.NEGATIVE_INFINITY) >= everyMs
    if (checkExpired) this.#checkedExpiredMs.set(table, nowMs)
    return chooseCompaction(this.#mergeable(table), options, {
      ...purgeTimes(table, Math.floor(clock.nowMicros() / 1e6), this.#state.events),
      memtableMinTimestamp: memtableMinTimestamp(table),
      flushBytes: this.#state.options.memtableSpaceBytes,
      checkExpired,
    })
  }

  /**
   * Suspect files are left out, and the provisional files of a refill are merged only with each other, once they are
   * many. Either group can be chosen without regard to the other files, as a marked table purges nothing.
   */
  #mergeable(table: TableStore): SSTableInfo[] {
    const { damage } = table
    const sound = this.#sstablesOf(table).filter(({ number }) => !damage.isSuspect(number))
    const streamed = sound.filter(({ number, busy }) => !busy && damage.provisional.has(number))
    return streamed.length >= MAX_STREAMED_FILES
      ? streamed
      : sound.filter(({ number }) => !damage.provisional.has(number))
  }

  #sstablesOf(table: TableStore): SSTableInfo[] {
    const busy = new Set(this.#runningIn(table).flatMap(({ inputs }) => inputs))
    return table.sstables.map((sstable) =>
      sstableInfo(sstable, table.manifestEntries.get(sstable.number) as ManifestSSTable, busy.has(sstable)),
    )
  }

  #inBackground({ ended, control }: CompactionTask): void {
    this.#background.run(() =>
      ended.catch((error: unknown) => {
        if (!control.isStopped) throw error
      }),
    )
  }

  /** Starts a compaction immediately, regardless of the concurrency limit, and counts it as running. */
  #begin(table: TableStore, choice: Choice): CompactionTask {
    const inputs = table.sstables.filter(({ number }) => choice.inputs.includes(number))
    assert(inputs.length === choice.inputs.length, "a choice names live SSTables")
    assert(
      this.#runningIn(table).every((other) => !other.inputs.some((input) => inputs.includes(input))),
      "an SSTable is an input of one compaction at most",
    )
    const done = Promise.withResolvers<void>()
    const { clock } = this.#state
    const task: CompactionTask = {
      id: taskId(++this.#lastId, clock.nowMicros()),
      table,
      choice,
      strategy: compactionOptionsOf(table).strategy,
      inputs,
      bytes: inputs.reduce((sum, { bytes }) => sum + bytes, 0),
      arrivedBy: inputs.reduce(
        (latest, { number }) => Math.max(latest, (table.manifestEntries.get(number) as ManifestSSTable).arrivedBy),
        0,
      ),
      startedAtMicros: clock.nowMicros(),
      control: new CompactionControl(),
      ended: done.promise,
    }
    this.#running.add(task)
    this.#divideThroughput()
    const end = (): void => {
      this.#running.delete(task)
      this.#divideThroughput()
    }
    this.#runner.run(task).then(
      () => {
        end()
        // Move the table to the back of the queue, so that one that always has work does not starve the others.
        this.#wanted.delete(table)
        this.check(table)
        done.resolve()
      },
      (error: unknown) => {
        end()
        this.onFailure(error)
        // Do not retry immediately. The next flush or periodic check does.
        this.#wanted.delete(table)
        this.#startQueued()
        done.reject(error)
      },
    )
    return task
  }

  #divideThroughput(): void {
    // A major compaction may have more tasks than there are threads. Divide the throughput among those that have one.
    const tasks = [...this.#running].slice(0, backgroundThreads(this.#state.options))
    const smallest = minOf(tasks.map(({ bytes }) => bytes))
    const weightOf = ({ bytes }: CompactionTask): number => (bytes > FAR_LARGER * smallest ? FAR_LARGER_WEIGHT : 1)
    const unit = this.limitBytes / tasks.reduce((sum, task) => sum + weightOf(task), 0)
    for (const task of this.#running) task.control.bytesPerSecond = unit * weightOf(task)
  }
}

/** Returns 32 hexadecimal digits that are unique among the tasks since the store was opened. */
function taskId(number: number, nowMicros: number): string {
  return md5(Buffer.from(`${number} ${nowMicros}`)).toString("hex")
}
