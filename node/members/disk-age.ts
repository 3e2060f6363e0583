// Tells a node's disk from an older copy of it. A copy would serve old data and forget its votes and Paxos promises.
//
// 1. The disk has an age: a number in a file, which rises with each start that serves, and every MARK_MS in which the
//    commit log was written.
// 2. Each start is a run with a random id. The disk lists its latest runs and the age at which each began.
// 3. Heartbeats carry run and age once both are durable, and peers remember them (peer-ages.ts).
// 4. The disk is an old copy if the run after the remembered one began at a lower age than the remembered age. The
//    comparison stays true however long the copy runs out of reach of that peer.
//
// Drawback: a copy taken less than MARK_MS before the node stopped passes for the disk itself, as after a power loss.
import type { LogPosition } from "../../data/local-store.ts"
import { kindOfError } from "../../runtime/bugs.ts"
import type { Clock, Timer } from "../../runtime/clock.ts"

/** As much as a loss of power may take back (commitlog_sync_period). */
export const MARK_MS = 10_000
const MAX_RUNS = 32

export interface AgeFile {
  read(): unknown
  write(value: unknown): Promise<void>
}

/** The property names are part of the file `runs`. */
export interface DiskRun {
  /** Never 0, which stands for a release without runs. */
  readonly id: number
  readonly startAge: number
}

/** A moment of a disk's life. The property names are part of the file `peer-ages`. */
export interface DiskMoment {
  readonly run: number
  readonly age: number
}

export class DiskAge {
  /** Durable. */
  own: number
  /** The running process is the last. */
  readonly runs: readonly DiskRun[]
  readonly run: DiskRun
  readonly #files: { readonly age: AgeFile; readonly runs: AgeFile }
  readonly #clock: Clock
  #timer: Timer | null = null
  #isStopped = false
  #marked: LogPosition | null = null

  constructor(files: { readonly age: AgeFile; readonly runs: AgeFile }, clock: Clock, runId: number) {
    this.#files = files
    this.#clock = clock
    this.own = Number(files.age.read() ?? 0)
    this.run = { id: runId, startAge: this.own }
    this.runs = [...((files.runs.read() ?? []) as DiskRun[]), this.run].slice(-MAX_RUNS)
  }

  /** The node is about to serve. `position`: of the last record in its commit log. */
  start(position: () => LogPosition): void {
    void this.#mark(position()).then(() => {
      if (!this.#isStopped) this.#timer = this.#clock.after(MARK_MS, () => this.start(position))
    })
  }
  stop(): void {
    this.#isStopped = true
    if (this.#timer !== null) this.#clock.cancel(this.#timer)
  }

  async #mark(position: LogPosition): Promise<void> {
    const marked = this.#marked
    // Nothing was written: a copy of then is as good.
    if (marked !== null && marked.segment === position.segment && marked.offset === position.offset) return
    try {
      if (marked === null) await this.#files.runs.write(this.runs)
      await this.#files.age.write(this.own + 1)
    } catch (error) {
      if (kindOfError(error) !== "expected") throw error
      // The disk refuses: the node's log says so already, and it is tried again.
      return
    }
    this.own++
    this.#marked = position
  }
}

/** Whether a disk with these runs has lived through the moment. */
export function hasSeen(runs: readonly DiskRun[], { run, age }: DiskMoment): boolean {
  // A run that is not listed either precedes the list or was forgotten by a copy. Older releases list none of theirs.
  const next = run === 0 ? runs.at(-1) : runs[runs.findIndex(({ id }) => id === run) + 1]
  return next === undefined || next.startAge >= age
}
