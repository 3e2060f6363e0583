// Flushes: memtables on their way to SSTables.
//
// A flush: freeze the memtable at a chunk boundary P of the log; a job writes the SSTable; sync the log through P, because
// a record may have parts in several tables and none may become durable without the others; let the manifest name the new
// SSTable together with "replay from P"; only then swap them in memory and let segments go. (The order: sstable-files.ts.)
//
// Flushes run one at a time in the order in which they were asked for, because "replay from" speaks for everything before
// it. One that fails is tried again until it succeeds, from the step that failed; writes wait when memtables are overfull
// meanwhile, for a while (waiting-writes.ts).
import type { Timer } from "../../runtime/clock.ts"
import { minOf } from "../../data/arrays.ts"
import type { LogPosition } from "../../data/local-store.ts"
import type { Maybe } from "../../runtime/pure.ts"
import type { Background } from "./background.ts"
import { DiskFullError, isUsedUp } from "../directory/errors.ts"
import type { ManifestSSTable } from "../directory/manifest.ts"
import type { SSTable } from "../sstable/sstable.ts"
import type { MemorySpace } from "../memtable/memory-space.ts"
import type { Memtable } from "../memtable/memtable.ts"
import { sstablePath } from "../directory/data-directory.ts"
import type { SSTableFiles } from "./sstable-files.ts"
import type { StoreState } from "./store-state.ts"
import type { TableStore } from "./table-store.ts"
import { WaitingWrites } from "./waiting-writes.ts"

import type {} from "../jobs/flush.ts"

/** After this long what the disk refused is tried again. */
export const RETRY_MS = 1000
/** Of flushes that shorten the log. With thousands in the queue, one that writers wait for would come too late. */
const MOST_AT_ONCE = 16

interface FlushTask {
  readonly table: TableStore
  readonly memtable: Memtable
  /** Everything before it is in this memtable or flushed, but for what is withheld. */
  readonly position: LogPosition
  readonly withheld: readonly LogPosition[]
  /** The second at which the memtable was frozen: its last write had arrived. */
  readonly arrivedBy: number
  readonly generation: number
  /** Those who wait for it; another one takes its place when a try has failed and they were told. */
  done: PromiseWithResolvers<void>
  /** The SSTable, open, once it is written: a later try goes on from there. */
  sstable: SSTable | null
}

export class Flushes {
  readonly #state: StoreState
  readonly #space: MemorySpace
  readonly #files: SSTableFiles
  readonly #background: Background
  /** Called when a table has been flushed. */
  readonly #flushed: (table: TableStore) => void
  readonly #queue: FlushTask[] = []
  #isFlushing = false
  #retry: Timer | null = null
  readonly #waiting: WaitingWrites
  /** Up to where the log has been replayed; null: all of it. */
  #replayedTo: LogPosition | null = { segment: 0, offset: 0 }
  /** The last flush found no room on the disk. */
  #diskFull: DiskFullError | null = null
  /** The disk refused to let a log segment go: reported once. */
  #isRecycleRefused = false

  constructor(state: StoreState, files: SSTableFiles, background: Background, flushed: (table: TableStore) => void) {
    this.#state = state
    this.#space = state.space
    this.#files = files
    this.#background = background
    this.#flushed = flushed
    const { waitingWriteMs: waitMs, waitingWriteBytes: bytes } = state.options
    this.#waiting = new WaitingWrites(state.clock, { waitMs, bytes }, (error) => state.events.logFailed?.(error))
  }

  /** Flushes what the table's memtable holds now, and what is on its way. */
  flush(table: TableStore): Promise<void> {
    if (table.active.isEmpty) {
      const last = this.#queue.findLast((task) => task.table === table)
      return last === undefined ? Promise.resolve() : last.done.promise
    }
    const position = this.#replayedTo ?? this.#state.log.end
    const { generation } = table
    const withheld = table.withheld.positions
    const done = Promise.withResolvers<void>()
    const arrivedBy = Math.ceil(this.#state.clock.nowMicros() / 1e6)
    this.#queue.push({
      table,
      memtable: table.switchMemtable(),
      position,
      withheld,
      arrivedBy,
      generation,
      done,
      sstable: null,
    })
    this.#flushNext()
    return done.promise
  }

  /** Flushes the largest memtable, or those that keep the log from becoming shorter. */
  makeRoom(): void {
    if (this.#background.isClosed) return
    while (this.#space.isFull) {
      let largest: TableStore | null = null
      for (const table of this.#state.tables.values()) {
        if (!table.active.isEmpty && (largest === null || table.active.totalBytes > largest.active.totalBytes))
          largest = table
      }
      if (largest === null) return
      this.#flushQuietly(largest)
    }
  }

  /** Called when the log gets a new segment: too many, and the tables that the oldest one waits for are flushed. */
  shortenLog(): void {
    const { log, options, tables } = this.#state
    // Flushes that are on their way shorten it already: more of them, each of a little memtable, would only fall behind.
    if (
      this.#background.isClosed ||
      this.#queue.length > 0 ||
      log.segmentCount * options.commitlogSegmentBytes <= options.commitlogTotalBytes
    )
      return
    const oldest = minOf([...tables.values()].map((table) => table.active.firstSegment))
    const holding = [...tables.values()].filter(({ active }) => active.firstSegment === oldest && !active.isEmpty)
    for (const table of holding.slice(0, MOST_AT_ONCE)) this.#flushQuietly(table)
  }

  /**
   * Resolves when there may be room for a write of so many bytes, which has waited since `sinceMs`; sees to it that memtables are
   * being flushed. Rejects with WriteRefusedError when that cannot be, or takes too long: `patienceMs`, or as long as any may wait (0).
   */
  room(bytes: number, sinceMs: number, patienceMs = 0): Promise<void> {
    this.makeRoom()
    if (this.#diskFull !== null) return Promise.reject(this.#waiting.refusal(this.#diskFull))
    return this.#waiting.wait(bytes, sinceMs, patienceMs)
  }

  /** Everything in the log before `end` is in memtables: flushes what is too much. A promise when it must be waited for. */
  replayed(end: LogPosition): Maybe<void> {
    this.#replayedTo = end
    if (this.#space.isFull) this.makeRoom()
    if (this.#space.isOverfull) return this.room(0, this.#state.clock.monotonicMs(), Infinity)
  }

  replayEnded(): void {
    this.#replayedTo = null
    this.recycle()
    this.makeRoom()
  }

  /** Lets go of log segments that nobody needs. Throws nothing: those that the disk keeps are tried again the next time. */
  recycle(): void {
    // What has not been replayed is in no memtable yet.
    if (this.#replayedTo !== null) return
    const { log, tables, manifest } = this.#state
    const refused = log.recycle((segment) => {
      // Otherwise the next start could not tell it from one that a loss of power took.
      if (segment > manifest.state.durableSegment) return true
      for (const table of tables.values()) if (table.needsSegment(segment)) return true
      return false
    })
    if (refused !== null && !this.#isRecycleRefused) this.#state.events.failed?.(refused)
    this.#isRecycleRefused = refused !== null
  }

  /** How long the write that has waited for room longest has done so. */
  get longestWaitMs(): number {
    return this.#waiting.longestMs
  }

  /** Lets writes go on that wait for room, if there is some. */
  wake(): void {
    if (!this.#space.isOverfull) this.#waiting.wake()
  }

  cancelRetry(): void {
    if (this.#retry !== null) this.#state.clock.cancel(this.#retry)
  }

  /** Nothing more will be flushed. Data that was not stays in the log. */
  end(): void {
    for (const { done, sstable } of this.#queue.splice(0)) {
      done.promise.catch(() => undefined)
      done.reject(this.#background.signal.reason)
      sstable?.retire()
    }
    this.#waiting.close()
  }

  #flushQuietly(table: TableStore): void {
    // Failures are reported and retried where they happen.
    this.flush(table).catch(() => undefined)
  }

  #flushNext(): void {
    const task = this.#queue[0]
    if (task === undefined || this.#isFlushing || this.#background.isClosed) return
    this.#isFlushing = true
    this.#background.run(async () => {
      try {
        await this.#flushTask(task)
      } catch (error) {
        this.#failed(error)
        throw error
      }
      this.#diskFull = null
      this.#queue.shift()
      task.done.resolve()
      this.#isFlushing = false
      this.wake()
      this.#flushNext()
      this.shortenLog()
      this.#flushed(task.table)
    })
  }

  /** The first of the queue has failed and will be tried again. Whoever waits for it, or for one behind it, is told now: nobody knows how long it takes. */
  #failed(error: unknown): void {
    for (const task of this.#queue) {
      task.done.promise.catch(() => undefined)
      task.done.reject(error)
      task.done = Promise.withResolvers()
    }
    if (isUsedUp(error)) {
      // Writes would wait until somebody makes room; they have changed nothing yet.
      this.#diskFull = new DiskFullError(error)
      this.#waiting.refuse(this.#diskFull)
    }
    if (!this.#background.isClosed) this.#retry = this.#state.clock.after(RETRY_MS, () => this.#flushAgain())
  }

  #flushAgain(): void {
    this.#retry = null
    this.#isFlushing = false
    this.#flushNext()
  }

  async #flushTask(task: FlushTask): Promise<void> {
    const { table, memtable, position, generation } = task
    const isWritten = table.generation === generation && (task.sstable !== null || (await this.#write(task)))
    if (isWritten) await durableBefore(this.#state, position)
    const { sstable } = task
    // The point of no return: a crash behind it begins with the SSTable, and without the log's records before P. What fails above it
    // has changed nothing, and the memtable is flushed again.
    const isLive = isWritten && (await this.#commit(task))
    if (!isLive) {
      // Truncated or dropped meanwhile, memtable and all. The manifest may name the file still: it goes when it does not.
      if (sstable !== null) this.#files.remove(table, [sstable])
      return
    }
    // From here on nothing may fail: a flush that is tried again would write a memtable whose memory others have by now.
    if (sstable !== null) {
      table.places.set(sstable.number, placeOf(task, sstable))
      table.sstables = [sstable, ...table.sstables]
    }
    table.forget(memtable)
    this.recycle()
  }

  async #commit(task: FlushTask): Promise<boolean> {
    const { table, generation, position, withheld, sstable } = task
    try {
      return await this.#files.commit(table, generation, {
        sstables: (old) => (sstable === null ? old : [placeOf(task, sstable), ...old]),
        replayFrom: position,
        withheld,
      })
    } catch (error) {
      // The file would take the room that the disk does not have.
      if (sstable !== null && isUsedUp(error)) {
        task.sstable = null
        this.#files.remove(table, [sstable])
      }
      throw error
    }
  }

  /** Writes the SSTable and opens it; there is none when nothing was left to write. False: the table was truncated or dropped meanwhile. */
  async #write(task: FlushTask): Promise<boolean> {
    const { table, memtable, generation } = task
    const number = this.#files.reserve(1)
    const path = sstablePath(await this.#files.directory(table), number)
    const { partitionLimits, maxBlockBytes } = this.#state.options
    const spec = {
      table: table.schema.descriptor,
      slabs: memtable.arena.slabs,
      shards: memtable.index.shards(),
      path,
      partitionLimits,
      maxBlockBytes,
    }
    try {
      const { written } = await this.#state.jobs.run("flush", spec, this.#background.signal)
      for (const large of written?.largePartitions ?? []) this.#state.events.largePartition?.(table.schema, path, large)
      // Before the manifest names it: a file that cannot be opened would be live on the disk and not in memory.
      if (written !== null && table.generation === generation) task.sstable = this.#files.open(table, number)
    } catch (error) {
      this.#files.removals.add(table.id, number)
      if (table.generation === generation) throw error
    }
    if (table.generation === generation) return true
    this.#files.removals.add(table.id, number)
    return false
  }
}

function placeOf({ arrivedBy }: FlushTask, { number }: SSTable): ManifestSSTable {
  return { number, level: 0, arrivedBy, createdAt: arrivedBy }
}

/** Resolves when everything before the position is durable. */
export function durableBefore({ log }: StoreState, position: LogPosition): Promise<void> {
  // The position is behind the last record that counts.
  return position.offset === 0
    ? Promise.resolve()
    : log.durable({ segment: position.segment, offset: position.offset - 1 })
}
