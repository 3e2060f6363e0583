// Runs compactions: asks a table's strategy what to merge, has a job do it, and puts the result in the place of its inputs.
//
// 1. A table is looked at when it has a new SSTable, when a compaction of it has ended, and once a minute, since time alone
//    makes things droppable. At most `concurrentCompactors` compactions run at once, of whatever tables. When all of these are far
//    larger than what a table needs, one more does: they may take hours. The small ones have most of the throughput, which keeps the number of
//    SSTables lowest (Luo and Carey, "On Performance Stability in LSM-based Storage Systems", 2019: the greedy scheduler).
// 2. What may be purged is settled at the start (purge-fence.ts) and looked at again before the result counts:
//    - A write older than what was purged has come meanwhile: it would come out of the purged tombstone's shadow.
//    - A view is owed something about a purged row (F2 of docs/internals/views.md). That is waited for, for a while.
//    Then the result is thrown away, and the table is compacted without purging for a while.
// 3. The manifest names the outputs instead of the inputs in one atomic change; only then the inputs are removed. A crash
//    before it leaves the inputs live and the outputs orphans, which the next start removes; after it the other way round.
//
// INVARIANT: an SSTable is an input of one compaction at most.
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
import { type Choice, type CompactionTable, merge } from "../compaction/choice.ts"
import { sstablesBehind } from "../compaction/backlog.ts"
import { compactionTable, memtableMinTimestamp, optionsOf } from "./compaction-inputs.ts"
import type { ForgottenRow } from "../compaction/forgotten-rows.ts"
import { CompactionControl } from "../compaction/pace.ts"
import { purgeTimes } from "./purge-fence.ts"
import { chooseCompaction, chooseMajor } from "../compaction/strategy.ts"
import type { WriteThrottle } from "./write-throttle.ts"
import { CompactionRunner, type Task } from "./compaction-runner.ts"

const LOOK_EVERY_MS = 60_000
/** Of the look at all tables: some milliseconds. */
const TABLES_PER_TURN = 200
/** A compaction does not wait for those that are so many times as large: as those of the next tier are. */
const FAR_LARGER = 3
/** In the shares of the throughput, where others have 1. */
const FAR_LARGER_WEIGHT = 1 / 8

export class Compactor {
  readonly #state: StoreState
  readonly #files: SSTableFiles
  readonly #flushes: Flushes
  readonly #throttle: WriteThrottle
  readonly #background: Background
  readonly #runner: CompactionRunner
  readonly #running = new Set<Task>()
  /** Tables to look at, in order. */
  readonly #wanted = new Set<TableStore>()
  /** Tables that somebody compacts by hand: nothing else is begun in them. */
  readonly #reserved = new Set<TableStore>()
  /** When, on the monotonic clock, a table was last looked through for expired SSTables. */
  readonly #checkedExpiredMs = new WeakMap<TableStore, number>()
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

  /** Begins to look at all tables now and then. */
  start(): void {
    this.#lookAt([...this.#state.tables.values()].filter(({ sstables }) => sstables.length > 0))
  }

  #lookAt(tables: TableStore[]): void {
    for (const table of tables.splice(0, TABLES_PER_TURN)) this.look(table)
    if (tables.length > 0) {
      this.#timer = this.#state.clock.after(0, () => this.#lookAt(tables))
      return
    }
    this.#timer = this.#state.clock.after(LOOK_EVERY_MS, () => {
      if (this.#background.isClosed) return
      // What the disk refused to let go of.
      this.#files.removals.run()
      this.#flushes.recycle()
      this.start()
    })
  }

  /** Tells the jobs to stop; they end soon after. */
  stop(): void {
    if (this.#timer !== null) this.#state.clock.cancel(this.#timer)
    for (const { control } of this.#running) control.stop()
  }

  /** What is in force now. */
  get limitBytes(): number {
    return this.#throttle.compactionLimitBytes
  }
  /** As StoreOptions.compactionThroughputBytes. Those that run follow a change at once. */
  get throughputBytes(): number | null {
    return this.#throttle.compactionThroughputBytes
  }
  set throughputBytes(bytes: number | null) {
    this.#throttle.compactionThroughputBytes = bytes
    this.#shareThroughput()
  }

  /** Gives up the compaction with the id, or all; their inputs stay. Cleanups and scrubs of views go on. Returns how many. */
  interrupt(id: string | null): number {
    const chosen = [...this.#running].filter(
      (task) => (id ?? task.id) === task.id && (task.choice.owned ?? task.choice.forgotten) === undefined,
    )
    for (const { control } of chosen) control.stop()
    return chosen.length
  }

  /** The table has changed. */
  look(table: TableStore): void {
    this.#wanted.add(table)
    this.#pump()
    // While an operator has the table nothing else is compacted in it, so slower writers would not help it to catch up.
    const counted = this.#reserved.has(table) ? [] : this.#tablesOf(table)
    this.setBacklog(
      table,
      counted.length < 2 ? 0 : sstablesBehind(counted, optionsOf(table), this.#state.options.memtableSpaceBytes),
    )
    if (table.sstablesBehind > 0) this.#overtake(table)
  }

  setBacklog(table: TableStore, behind: number): void {
    this.#throttle.set(table, behind)
    this.#shareThroughput()
  }

  /** See 1. at the top. */
  #overtake(table: TableStore): void {
    if (this.#background.isClosed || this.#running.size !== this.#state.options.concurrentCompactors) return
    // This choice may come to nothing: it must not use up the look for expired SSTables.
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

  /** Merges all SSTables of the table, as far as its strategy allows. Resolves when that is done. */
  async major(table: TableStore): Promise<void> {
    this.#reserved.add(table)
    try {
      while (this.#runningIn(table).length > 0)
        await Promise.allSettled(this.#runningIn(table).map(({ ended }) => ended))
      const choices = this.#background.isClosed ? [] : chooseMajor(this.#tablesOf(table), optionsOf(table))
      await Promise.all(choices.map((choice) => this.#begin(table, choice).ended))
    } finally {
      this.#reserved.delete(table)
      this.look(table)
    }
  }

  /**
   * Removes what lies outside of the ranges from the SSTables there are, each by itself. The ranges are asked for when the SSTables are
   * chosen: what comes later, perhaps to a new owner, is in others. An SSTable with nothing to remove stays as it is.
   * Without ranges, every SSTable is written anew with all that it has.
   */
  async cleanUp(table: TableStore, ownedNow: () => readonly TokenRange[] | null): Promise<void> {
    this.#reserved.add(table)
    try {
      while (this.#runningIn(table).length > 0)
        await Promise.allSettled(this.#runningIn(table).map(({ ended }) => ended))
      const owned = ownedNow()
      const scope = owned === null ? { owned: [FULL_RANGE], isRewrite: true } : { owned }
      let failure: unknown = null
      for (const one of this.#tablesOf(table)) {
        if (this.#background.isClosed) break
        // On a full disk, a later SSTable may make room for the next attempt at this one.
        await this.#begin(table, merge("cleanup", [one], { level: one.level, ...scope })).ended.catch(
          (error: unknown) => {
            if (kindOfError(error) !== "expected") throw error
            failure ??= error
          },
        )
      }
      if (failure !== null) throw failure
    } finally {
      this.#reserved.delete(table)
      this.look(table)
    }
  }

  /**
   * Takes rows out of the SSTables there are, all in one change of the manifest. `begin` is called when no other compaction of the table
   * runs, and says which: what comes after it, also of the same rows, stays. `ready` is waited for before anything is taken out.
   */
  async forget(
    table: TableStore,
    begin: () => { readonly rows: readonly ForgottenRow[]; readonly ready: () => Promise<void> },
  ): Promise<void> {
    this.#reserved.add(table)
    try {
      while (this.#runningIn(table).length > 0)
        await Promise.allSettled(this.#runningIn(table).map(({ ended }) => ended))
      if (this.#background.isClosed) return
      const { rows, ready } = begin()
      const having = new Set(
        table.sstables
          .filter(({ filter }) => rows.some(({ token }) => filter.mayContain(token.high, token.low)))
          .map(({ number }) => number),
      )
      const inputs = this.#tablesOf(table).filter(({ number }) => having.has(number))
      const { generation } = table
      await ready()
      if (inputs.length === 0 || this.#background.isClosed || table.generation !== generation) return
      const [only] = inputs
      await this.#begin(
        table,
        merge("scrub", inputs, { level: only !== undefined && inputs.length === 1 ? only.level : 0, forgotten: rows }),
      ).ended
    } finally {
      this.#reserved.delete(table)
      this.look(table)
    }
  }

  #runningIn(table: TableStore): Task[] {
    return [...this.#running].filter((task) => task.table === table)
  }

  #pump(): void {
    for (const table of this.#wanted) {
      if (this.#background.isClosed || this.#running.size >= this.#state.options.concurrentCompactors) return
      const choice = this.#reserved.has(table) ? null : this.#choose(table)
      if (choice === null) this.#wanted.delete(table)
      else this.#inBackground(this.#begin(table, choice))
    }
  }

  #choose(table: TableStore, mayCheckExpired = true): Choice | null {
    const options = optionsOf(table)
    if (!options.enabled || table.sstables.length === 0) return null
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
      mayCheckExpired && nowMs - (this.#checkedExpiredMs.get(table) ?? Number.NEGATIVE_INFINITY) >= everyMs
    if (checkExpired) this.#checkedExpiredMs.set(table, nowMs)
    return chooseCompaction(this.#tablesOf(table), options, {
      ...purgeTimes(table, Math.floor(clock.nowMicros() / 1e6), this.#state.events),
      memtableMinTimestamp: memtableMinTimestamp(table),
      flushBytes: this.#state.options.memtableSpaceBytes,
      checkExpired,
    })
  }

  #tablesOf(table: TableStore): CompactionTable[] {
    const busy = new Set(this.#runningIn(table).flatMap(({ inputs }) => inputs))
    return table.sstables.map((sstable) =>
      compactionTable(sstable, table.places.get(sstable.number) as ManifestSSTable, busy.has(sstable)),
    )
  }

  #inBackground({ ended, control }: Task): void {
    this.#background.run(() =>
      ended.catch((error: unknown) => {
        if (!control.isStopped) throw error
      }),
    )
  }

  /** Starts it at once; it counts among those that run. */
  #begin(table: TableStore, choice: Choice): Task {
    const inputs = table.sstables.filter(({ number }) => choice.inputs.includes(number))
    assert(inputs.length === choice.inputs.length, "a choice names live SSTables")
    assert(
      this.#runningIn(table).every((other) => !other.inputs.some((input) => inputs.includes(input))),
      "an SSTable is an input of one compaction at most",
    )
    const done = Promise.withResolvers<void>()
    const { clock } = this.#state
    const task: Task = {
      id: taskId(++this.#lastId, clock.nowMicros()),
      table,
      choice,
      strategy: optionsOf(table).strategy,
      inputs,
      bytes: inputs.reduce((sum, { bytes }) => sum + bytes, 0),
      arrivedBy: inputs.reduce(
        (latest, { number }) => Math.max(latest, (table.places.get(number) as ManifestSSTable).arrivedBy),
        0,
      ),
      startedAtMicros: clock.nowMicros(),
      control: new CompactionControl(),
      ended: done.promise,
    }
    this.#running.add(task)
    this.#shareThroughput()
    const end = (): void => {
      this.#running.delete(task)
      this.#shareThroughput()
    }
    this.#runner.run(task).then(
      () => {
        end()
        // To the end of the line: a table that always has work must not keep the others waiting.
        this.#wanted.delete(table)
        this.look(table)
        done.resolve()
      },
      (error: unknown) => {
        end()
        // What failed is not begun again at once: with the next flush, or the next look at everything.
        this.#wanted.delete(table)
        this.#pump()
        done.reject(error)
      },
    )
    return task
  }

  #shareThroughput(): void {
    // An operator's compaction may be many tasks, of which the later ones wait for a thread. They get their share when another ends.
    const tasks = [...this.#running].slice(0, backgroundThreads(this.#state.options))
    const smallest = minOf(tasks.map(({ bytes }) => bytes))
    const weightOf = ({ bytes }: Task): number => (bytes > FAR_LARGER * smallest ? FAR_LARGER_WEIGHT : 1)
    const unit = this.limitBytes / tasks.reduce((sum, task) => sum + weightOf(task), 0)
    for (const task of this.#running) task.control.bytesPerSecond = unit * weightOf(task)
  }
}

/** 32 hexadecimal digits that no other task of this start of the store has. */
function taskId(number: number, nowMicros: number): string {
  return md5(Buffer.from(`${number} ${nowMicros}`)).toString("hex")
}
