// Deletions of more rows than one turn of the event loop can tell the views of. The mutation is one log record, which nothing else
// belongs to, and everybody reads the deletion from then on. What is owed to the views for its range is worked off in shares:
//
// 1. A share takes the next rows that the deletion covers, as they were before it, and derives from each what a deletion of this row
//    alone would derive. That goes into a log record of its own, with a mutation of nothing.
// 2. All shares together are one in a turn, each partition's in its turn; deletions of one partition come one after the other.
// 3. Behind the last row the deletion is put into the memtable, where it merges with the rows.
//
// That the rows stay as they were is withheld-deletions.ts's part, that writes to them are told with the deletion derive-rows.ts's.
// After a crash the whole range is told once more, from the record: telling twice changes nothing.
//
// The write is acknowledged when the views have been told, or after PATIENCE_MS: it is as durable as any, and an error would only
// make the client delete again.
import type { Derive, LogPosition } from "../../data/local-store.ts"
import { MutationWriter } from "../../data/mutation.ts"
import { DiskError } from "../../runtime/disk.ts"
import type { Buffer } from "../../runtime/pure.ts"
import { CommitLogError, CorruptFileError, UnknownTableError, WriteRefusedError } from "../directory/errors.ts"
import { putInMemtable } from "./mutation-apply.ts"
import { type DerivedRecord, type ShareLimits, addMissingForShare, deriveShare } from "./derive-rows.ts"
import { PART } from "../memtable/put-update.ts"
import { bringIn } from "../sstable/missing-blocks.ts"
import type { ReadFailures } from "../tables/read-failures.ts"
import type { StoreState } from "../tables/store-state.ts"
import type { TableFiles } from "../tables/table-files.ts"
import type { TableStore } from "../tables/table-store.ts"
import type { WithheldDeletion } from "../tables/withheld-deletions.ts"

/** Half of what clients wait for a write. */
const PATIENCE_MS = 1000
/** Between two shares: others are served, however many deletions there are. */
const PAUSE_MS = 1
/** After a share that failed: the disk does not let itself be read, or the log not be written. */
const RETRY_MS = 1000

/** A withheld deletion that is being told. */
interface Work {
  readonly table: TableStore
  readonly deletion: WithheldDeletion
  readonly derive: Derive
  /** The clustering that the last share came to. */
  after: Buffer | null
}

export class LargeDeletions {
  readonly #state: StoreState
  readonly #files: TableFiles
  readonly #failures: ReadFailures
  readonly #share: ShareLimits
  readonly #derived: DerivedRecord
  readonly #record: (mutation: Buffer) => LogPosition
  /** By table and partition, each in the order of the log; the first partition is the next to have a share. */
  readonly #partitions = new Map<string, Work[]>()
  readonly #nothing = new MutationWriter(64)
  #isRunning = false
  #isClosed = false

  /** `record`: appends and applies a mutation with what is in `derived`. */
  constructor(
    state: StoreState,
    files: TableFiles,
    failures: ReadFailures,
    share: ShareLimits,
    derived: DerivedRecord,
    record: (mutation: Buffer) => LogPosition,
  ) {
    this.#state = state
    this.#files = files
    this.#failures = failures
    this.#share = share
    this.#derived = derived
    this.#record = record
  }

  /** Takes on all deletions that are withheld and that nobody tells the views of. Resolves when they have been told, or after a while. */
  work(derive: Derive): Promise<void> {
    const { clock, tables } = this.#state
    const taken: Promise<void>[] = []
    for (const table of tables.values()) {
      for (const deletion of table.withheld.all) {
        if (deletion.isTaken) continue
        deletion.isTaken = true
        taken.push(deletion.ended)
        const name = `${table.id}:${deletion.key.toString("latin1")}`
        const before = this.#partitions.get(name)
        const work: Work = { table, deletion, derive, after: null }
        if (before === undefined) this.#partitions.set(name, [work])
        else before.push(work)
      }
    }
    if (taken.length === 0) return Promise.resolve()
    if (!this.#isRunning) void this.#run()
    return new Promise((resolve) => {
      const patience = clock.after(PATIENCE_MS, resolve)
      void Promise.all(taken).then(() => {
        clock.cancel(patience)
        resolve()
      })
    })
  }

  /** How many there are. */
  get size(): number {
    let size = 0
    for (const works of this.#partitions.values()) size += works.length
    return size
  }

  /** What has not been told is found in the log at the next start. */
  close(): void {
    this.#isClosed = true
  }

  async #run(): Promise<void> {
    const { clock, space } = this.#state
    this.#isRunning = true
    while (this.#partitions.size > 0) {
      await clock.sleep(PAUSE_MS)
      const [name, [work]] = this.#partitions.entries().next().value as [string, [Work]]
      try {
        if (space.isOverfull) await this.#files.room(0, clock.monotonicMs())
        await this.#bringIn(work)
        if (this.#isClosed) return
        this.#next(name, work, this.#tellShare(work))
      } catch (error) {
        if (this.#isClosed) return
        if (!mayPass(error)) throw error
        this.#state.events.failed?.(this.#failures.noted(error) as Error)
        this.#next(name, work, true)
        await clock.sleep(RETRY_MS)
      }
    }
    this.#isRunning = false
  }

  /** Lets the next partition have its share. */
  #next(name: string, work: Work, isMore: boolean): void {
    const works = this.#partitions.get(name) as Work[]
    this.#partitions.delete(name)
    const left = isMore ? works : works.filter((other) => other !== work)
    if (left.length > 0) this.#partitions.set(name, left)
  }

  /** What the share will begin to read, when the disk is slow. */
  #bringIn({ table, deletion, after }: Work): Promise<void> | null {
    return this.#state.pace.shouldWait() ? bringIn((into) => addMissingForShare(table, deletion, after, into)) : null
  }

  /** False: that was the last one. */
  #tellShare(work: Work): boolean {
    const { table, deletion, derive } = work
    // Truncated or dropped meanwhile.
    if (!table.withheld.has(deletion)) return false
    if (table.schema.immediateViews.length > 0) {
      this.#derived.reset()
      const after = deriveShare(table, deletion, work.after, derive, this.#derived, this.#share)
      if (this.#derived.size > 0) this.#record(this.#mutationOfNothing(deletion.key))
      // Only now: a share whose record the log refuses is told again.
      work.after = after
      if (this.#state.space.isFull) this.#files.makeRoom()
      if (after !== null) return true
    }
    // From here on a merge may drop the rows. Its record is needed until this memtable is flushed.
    putInMemtable(table, deletion.mutation, 0, deletion.update, deletion.position, PART.deletions)
    table.withheld.applied(table.schema, deletion)
    return false
  }

  #mutationOfNothing(key: Buffer): Buffer {
    this.#nothing.reset()
    this.#nothing.begin(key, 0, key.length)
    return this.#nothing.end()
  }
}

/** The disk does not let itself be read or written, or the store has not heard of a new view yet. */
function mayPass(error: unknown): boolean {
  return [DiskError, CorruptFileError, CommitLogError, WriteRefusedError, UnknownTableError].some(
    (kind) => error instanceof kind,
  )
}
