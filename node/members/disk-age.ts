// Whether this node's disk is the one that it had last, or an older copy of it: that would serve old data, and forget what it has promised.
//
//   1. The disk has an age: a number in a file, which rises with each start that serves, and every MARK_MS in which something was written to the log.
//   2. Heartbeats tell the age once it is durable, and the others remember the highest.
//   3. A node that starts asks them. One whose disk is younger than what they remember does not serve from it (members/self-replacement.ts).
//
// What is bad about it: a copy taken less than MARK_MS before the node ended passes for the disk itself, as after a loss of power. And what
// the others remember is in memory: when all of them have been started anew, nobody knows.
import type { LogPosition } from "../../data/local-store.ts"
import { kindOfError } from "../../runtime/bugs.ts"
import type { Clock, Timer } from "../../runtime/clock.ts"

/** As much as a loss of power may take back (commitlog_sync_period). */
export const MARK_MS = 10_000

export interface AgeFile {
  read(): unknown
  write(value: unknown): Promise<void>
}

export class DiskAge {
  /** Durable. */
  own: number
  readonly #file: AgeFile
  readonly #clock: Clock
  readonly #remembered = new Map<number, number>()
  #timer: Timer | null = null
  #isStopped = false
  #marked: LogPosition | null = null

  constructor(file: AgeFile, clock: Clock) {
    this.#file = file
    this.#clock = clock
    this.own = Number(file.read() ?? 0)
  }

  /** The disk is the right one. `position`: of the last record in the node's log. */
  start(position: () => LogPosition): void {
    void this.#mark(position()).then(() => {
      if (!this.#isStopped) this.#timer = this.#clock.after(MARK_MS, () => this.start(position))
    })
  }
  stop(): void {
    this.#isStopped = true
    if (this.#timer !== null) this.#clock.cancel(this.#timer)
  }

  /** Another node's heartbeat has told its age. */
  heard(node: number, age: number): void {
    if (age > this.of(node)) this.#remembered.set(node, age)
  }
  /** 0: nothing is known. */
  of(node: number): number {
    return this.#remembered.get(node) ?? 0
  }

  async #mark(position: LogPosition): Promise<void> {
    const marked = this.#marked
    // Nothing was written: a copy of then is as good.
    if (marked !== null && marked.segment === position.segment && marked.offset === position.offset) return
    try {
      await this.#file.write(this.own + 1)
    } catch (error) {
      if (kindOfError(error) !== "expected") throw error
      // The disk refuses: the node's log says so already, and it is tried again.
      return
    }
    this.own++
    this.#marked = position
  }
}
