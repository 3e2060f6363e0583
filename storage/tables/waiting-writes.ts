// The queue of writes that wait for memtable space. It is bounded in bytes, and each write has a deadline, so every
// write gets a response however long flushes keep failing. A rejected write has changed nothing and can be retried.
//
// Writes resume in arrival order. One that finds the memtables full again keeps its original deadline. A write whose
// sender has a shorter timeout is rejected sooner, because applying it after that would only take space from writes
// that a client still waits for.
import type { Clock, Timer } from "../../runtime/clock.ts"
import { MemtablesFullError, WriteRefusedError } from "../directory/errors.ts"

interface Waiter {
  readonly bytes: number
  readonly sinceMs: number
  /** The deadline. It is Infinity for commit log replay, which cannot be retried. */
  readonly dueMs: number
  readonly room: PromiseWithResolvers<void>
}

/** The minimum time between scans for expired writes. Scans are not free, so close deadlines are handled together. */
const MIN_PAUSE_MS = 20

export interface WaitLimits {
  readonly waitMs: number
  readonly bytes: number
}

export class WaitingWrites {
  readonly #clock: Clock
  readonly #limits: WaitLimits
  /** Called for the first rejection in each series. */
  readonly #refused: (error: WriteRefusedError) => void
  #waiting: Waiter[] = []
  #bytes = 0
  #timer: Timer | null = null
  #timerAtMs = Infinity
  #isRefusing = false
  #isClosed = false

  constructor(clock: Clock, limits: WaitLimits, refused: (error: WriteRefusedError) => void) {
    this.#clock = clock
    this.#limits = limits
    this.#refused = refused
  }

  /** How long the first write in the queue has waited. */
  get longestMs(): number {
    const first = this.#waiting[0]
    return first === undefined ? 0 : this.#clock.monotonicMs() - first.sinceMs
  }

  /**
   * Resolves when there may be room, or rejects with WriteRefusedError. `sinceMs` is when the write began to wait.
   * `timeoutMs` is how long its sender waits: 0 selects the store's limit, and Infinity means that the write must not
   * be rejected.
   */
  wait(bytes: number, sinceMs: number, timeoutMs: number): Promise<void> {
    if (this.#isClosed) return Promise.reject(closed())
    const { waitMs } = this.#limits
    const dueMs = timeoutMs === Infinity ? Infinity : sinceMs + (timeoutMs === 0 ? waitMs : Math.min(timeoutMs, waitMs))
    // An empty queue accepts a write of any size.
    if (dueMs !== Infinity && this.#waiting.length > 0 && this.#bytes + bytes > this.#limits.bytes) {
      return Promise.reject(
        this.reportRejection(new MemtablesFullError(`${this.#waiting.length} writes are already waiting`)),
      )
    }
    const room = Promise.withResolvers<void>()
    this.#waiting.push({ bytes, sinceMs, dueMs, room })
    this.#bytes += bytes
    if (dueMs < this.#timerAtMs) this.#setTimer(dueMs)
    return room.promise
  }

  /** Resumes all waiting writes, because there is room again. */
  wake(): void {
    this.#isRefusing = false
    for (const { room } of this.#take(() => true)) room.resolve()
  }

  /** Rejects all waiting writes, because no room will become available. */
  refuse(error: WriteRefusedError): void {
    const waiting = this.#take(() => true)
    if (waiting.length > 0) this.reportRejection(error)
    for (const { room } of waiting) room.reject(error)
  }

  /** Reports the error if it is the first in a series of rejections, and returns it. */
  reportRejection<E extends WriteRefusedError>(error: E): E {
    if (!this.#isRefusing) this.#refused(error)
    this.#isRefusing = true
    return error
  }

  /** Rejects all waiting and future writes, because the store is closing. */
  close(): void {
    this.#isClosed = true
    if (this.#timer !== null) this.#clock.cancel(this.#timer)
    for (const { room } of this.#take(() => true)) room.reject(closed())
  }

  #take(isChosen: (waiter: Waiter) => boolean): Waiter[] {
    const chosen = this.#waiting.filter(isChosen)
    this.#waiting = this.#waiting.filter((waiter) => !isChosen(waiter))
    for (const { bytes } of chosen) this.#bytes -= bytes
    return chosen
  }

  /** Sets the single timer that serves all deadlines. */
  #setTimer(dueMs: number): void {
    if (this.#timer !== null) this.#clock.cancel(this.#timer)
    this.#timerAtMs = dueMs
    this.#timer = this.#clock.after(Math.max(dueMs - this.#clock.monotonicMs(), 0), () => this.#refuseLate())
  }

  #refuseLate(): void {
    this.#timer = null
    this.#timerAtMs = Infinity
    const nowMs = this.#clock.monotonicMs()
    for (const { room, sinceMs } of this.#take(({ dueMs }) => dueMs <= nowMs)) {
      room.reject(
        this.reportRejection(new MemtablesFullError(`no flush has freed space for ${Math.round(nowMs - sinceMs)} ms`)),
      )
    }
    let nextMs = Infinity
    for (const { dueMs } of this.#waiting) nextMs = Math.min(nextMs, dueMs)
    if (nextMs !== Infinity) this.#setTimer(Math.max(nextMs, nowMs + MIN_PAUSE_MS))
  }
}

function closed(): WriteRefusedError {
  return new WriteRefusedError("the store is being closed")
}
