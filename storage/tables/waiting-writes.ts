// Writes that wait for room in the memtables. How many is bounded by their bytes, how long by a deadline: a write is never left
// without an answer, however long the disk refuses. Whoever is refused has changed nothing and may come again.
//
// They go on in the order in which they came. One that finds the memtables full again waits on with the deadline it had. One whose
// sender gives up earlier leaves earlier: it would be applied for nobody, and take the place of those that somebody waits for.
import type { Clock, Timer } from "../../runtime/clock.ts"
import { MemtablesFullError, WriteRefusedError } from "../directory/errors.ts"

interface Waiter {
  readonly bytes: number
  readonly sinceMs: number
  /** Infinity: of the replay at start, which nobody can repeat. */
  readonly dueMs: number
  readonly room: PromiseWithResolvers<void>
}

/** Those that are due soon after each other are refused together: looking for them takes time, too. */
const MIN_PAUSE_MS = 20

export interface WaitLimits {
  readonly waitMs: number
  readonly bytes: number
}

export class WaitingWrites {
  readonly #clock: Clock
  readonly #limits: WaitLimits
  /** Tells of each row of refusals the first. */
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

  /** How long the one that came first has waited. */
  get longestMs(): number {
    const first = this.#waiting[0]
    return first === undefined ? 0 : this.#clock.monotonicMs() - first.sinceMs
  }

  /**
   * Resolves when there may be room. Rejects with WriteRefusedError. `sinceMs`: since when the write has waited. `patienceMs`: how long
   * its sender waits, 0: long enough, Infinity: it must not be refused.
   */
  wait(bytes: number, sinceMs: number, patienceMs: number): Promise<void> {
    if (this.#isClosed) return Promise.reject(closed())
    const { waitMs } = this.#limits
    const dueMs =
      patienceMs === Infinity ? Infinity : sinceMs + (patienceMs === 0 ? waitMs : Math.min(patienceMs, waitMs))
    // One is always taken, however large.
    if (dueMs !== Infinity && this.#waiting.length > 0 && this.#bytes + bytes > this.#limits.bytes) {
      return Promise.reject(this.refusal(new MemtablesFullError(`${this.#waiting.length} writes wait already`)))
    }
    const room = Promise.withResolvers<void>()
    this.#waiting.push({ bytes, sinceMs, dueMs, room })
    this.#bytes += bytes
    if (dueMs < this.#timerAtMs) this.#setTimer(dueMs)
    return room.promise
  }

  /** There is room again. */
  wake(): void {
    this.#isRefusing = false
    for (const { room } of this.#take(() => true)) room.resolve()
  }

  /** There will be none. */
  refuse(error: WriteRefusedError): void {
    const waiting = this.#take(() => true)
    if (waiting.length > 0) this.refusal(error)
    for (const { room } of waiting) room.reject(error)
  }

  /** The error, for whoever is refused with it. */
  refusal<E extends WriteRefusedError>(error: E): E {
    if (!this.#isRefusing) this.#refused(error)
    this.#isRefusing = true
    return error
  }

  /** The store closes: nobody waits any more. */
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

  /** One timer for all. */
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
        this.refusal(new MemtablesFullError(`the disk has not taken them for ${Math.round(nowMs - sinceMs)} ms`)),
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
