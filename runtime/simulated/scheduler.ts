// Simulated time and the events that lie ahead of it.
//
// 1. A turn is all events that are due at the same microsecond, in the order in which they were scheduled.
// 2. After each event every promise job it caused is run: the loop waits for one real setImmediate, taken at load time, before
//    anybody can have replaced it. Nothing in a simulation waits for anything real, so one is enough.
// 3. When the events of the microsecond are done, the callbacks of `atTurnEnd` run, until there are none.
// 4. Only then time moves on, straight to the next event. Computing takes no simulated time.
//
// What an event throws, or a promise job rejects with and nobody handles, ends the run with that error; except SimulatedCrash, which
// only unwinds a process that has just died.
//
// An event belongs to an owner (a node's clock). Events of an owner that is dead are skipped: this is how a killed process stops.
// Those of one that is paused are held, and are overdue when it goes on. Overdue events run at once, in their order.
import { assert } from "../pure.ts"
import { SimulatedCrash } from "./simulated-crash.ts"
import type { Trace } from "./trace.ts"

const realImmediate = globalThis.setImmediate

/** Node.js runs promise jobs between two immediates, but polls the operating system only after all that are queued. */
const IMMEDIATES_AT_ONCE = 32

/** 2025-01-01T00:00:00Z. */
export const SIMULATION_START_MICROS = 1_735_689_600_000_000

export interface Owner {
  readonly isAlive: boolean
  readonly isPaused?: boolean
}

export interface ScheduledEvent {
  readonly atMicros: number
  readonly sequence: number
  readonly owner: Owner | null
  /** Null once cancelled or done. */
  fn: (() => void) | null
}

export interface RunLimits {
  /** Events in this run; 5,000,000 unless told. */
  readonly maxEvents?: number
  /** Simulated time this run may take; a day unless told. */
  readonly maxMs?: number
}

/** A run that came to an end before what it waited for: nothing is left to do, or a limit was reached. */
export class SimulationStuck extends Error {
  override readonly name = "SimulationStuck"
}

export class Scheduler {
  /** Called after each event, with all that followed from it: for what must hold between any two of them. */
  afterEvent: (() => void) | null = null
  /** Whose event runs, or has just run; null: anybody's. */
  actor: Owner | null = null
  readonly #heap: ScheduledEvent[] = []
  readonly #trace: Trace | null
  #turnEnd: { readonly owner: Owner | null; readonly fn: () => void }[] = []
  #held: ScheduledEvent[] = []
  #queuedImmediates = 0
  /** Takes the run that goes on one step further. */
  #step: (() => void) | null = null
  #eventCount = 0
  #nowMicros = 0
  #sequence = 0
  #isRunning = false
  #failures: unknown[] = []

  constructor(trace: Trace | null = null) {
    this.#trace = trace
  }

  /** Microseconds since the start of the simulation. */
  get nowMicros(): number {
    return this.#nowMicros
  }

  /** Events that have run so far. */
  get eventCount(): number {
    return this.#eventCount
  }

  /** When the next event is due; Infinity: there is none. */
  get nextMicros(): number {
    return this.#peek()?.atMicros ?? Infinity
  }

  /** Time passes in an instant, as for machines that slept: a timer that repeats fires once for all of it. */
  jump(micros: number): void {
    assert(micros >= 0, "time does not go back")
    this.#nowMicros += Math.round(micros)
  }

  /** An owner is not paused any more. */
  release(): void {
    for (const event of this.#held) this.#push(event)
    this.#held = []
  }

  schedule(delayMicros: number, fn: () => void, owner: Owner | null = null): ScheduledEvent {
    assert(delayMicros >= 0, "an event in the future")
    const event: ScheduledEvent = {
      atMicros: this.#nowMicros + Math.ceil(delayMicros),
      sequence: this.#sequence++,
      owner,
      fn,
    }
    this.#push(event)
    return event
  }

  atTurnEnd(fn: () => void, owner: Owner | null = null): void {
    this.#turnEnd.push({ owner, fn })
  }

  /**
   * Runs up to `until`: a time in milliseconds since the start of the simulation, or the first turn after which the condition holds.
   * Throws SimulationStuck when the condition cannot come true any more or a limit is reached.
   */
  async run(until: number | (() => boolean), limits: RunLimits = {}): Promise<void> {
    assert(!this.#isRunning, "one run at a time")
    this.#isRunning = true
    this.#failures = []
    const ignore = watchRejections((reason) => this.#fail(reason))
    try {
      await this.#drive(this.#steps(until, limits))
    } finally {
      ignore()
      this.#isRunning = false
    }
  }

  #call(fn: () => void): void {
    try {
      fn()
    } catch (error) {
      this.#fail(error)
    }
  }

  #fail(error: unknown): void {
    if (!(error instanceof SimulatedCrash)) this.#failures.push(error)
  }

  readonly #onImmediate = (): void => {
    this.#queuedImmediates--
    this.#step?.()
  }

  #queueImmediates(): void {
    if (this.#queuedImmediates > 0) return
    for (; this.#queuedImmediates < IMMEDIATES_AT_ONCE; this.#queuedImmediates++) realImmediate(this.#onImmediate)
  }

  /** One step in each immediate. A generator, because an async function would cost five promises an event. */
  #drive(steps: Generator<void, void>): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#step = () => {
        try {
          if (this.afterEvent !== null) this.#call(this.afterEvent)
          if (this.#failures.length > 0) throw this.#failures[0]
          if (steps.next().done !== true) return this.#queueImmediates()
          resolve()
        } catch (error) {
          reject(error)
        }
        this.#step = null
      }
      this.#queueImmediates()
    })
  }

  /** Yields wherever promise jobs are to run. */
  *#steps(until: number | (() => boolean), limits: RunLimits): Generator<void, void> {
    const endMicros =
      typeof until === "number" ? Math.round(until * 1000) : this.#nowMicros + (limits.maxMs ?? 86_400_000) * 1000
    let left = limits.maxEvents ?? 5_000_000
    for (;;) {
      while (left > 0 && this.#turnEnd.length > 0) {
        left -= this.#endTurn()
        yield
      }
      if (left <= 0) throw this.#stuck("too many events")
      if (typeof until === "function" && until()) return
      const next = this.#peek()
      if (next === null || next.atMicros > endMicros) break
      this.#nowMicros = Math.max(this.#nowMicros, next.atMicros)
      for (; left > 0 && this.#runDue(); left--) yield
    }
    if (typeof until === "function")
      throw this.#stuck(this.#peek() === null ? "nothing is left to do" : "the time is up")
    this.#nowMicros = Math.max(this.#nowMicros, endMicros)
  }

  #stuck(why: string): SimulationStuck {
    return new SimulationStuck(
      `${why} after ${this.#nowMicros / 1000} ms of simulated time, ${this.#heap.length} events ahead`,
    )
  }

  /** Runs one event; false: none is due. */
  #runDue(): boolean {
    const event = this.#peek()
    if (event === null || event.atMicros > this.#nowMicros) return false
    this.#pop()
    const { fn } = event
    event.fn = null
    this.actor = event.owner
    this.#eventCount++
    this.#trace?.event(event.atMicros, event.sequence)
    if (fn !== null) this.#call(fn)
    return true
  }

  /** Returns how many callbacks there were. */
  #endTurn(): number {
    const callbacks = this.#turnEnd
    this.#turnEnd = []
    this.actor = null
    for (const { owner, fn } of callbacks) if (owner === null || owner.isAlive) this.#call(fn)
    return callbacks.length
  }

  /** The next event that is neither cancelled nor of a dead or paused owner. */
  #peek(): ScheduledEvent | null {
    for (;;) {
      const first = this.#heap[0]
      if (first === undefined) return null
      if (first.fn !== null && (first.owner === null || first.owner.isAlive)) {
        if (first.owner?.isPaused !== true) return first
        this.#held.push(first)
      }
      this.#pop()
    }
  }

  #push(event: ScheduledEvent): void {
    const heap = this.#heap
    let at = heap.push(event) - 1
    while (at > 0) {
      const parent = (at - 1) >> 1
      const above = heap[parent] as ScheduledEvent
      if (!isBefore(event, above)) break
      heap[at] = above
      at = parent
    }
    heap[at] = event
  }

  #pop(): void {
    const heap = this.#heap
    const last = heap.pop() as ScheduledEvent
    const size = heap.length
    if (size === 0) return
    let at = 0
    for (;;) {
      let child = 2 * at + 1
      if (child >= size) break
      if (child + 1 < size && isBefore(heap[child + 1] as ScheduledEvent, heap[child] as ScheduledEvent)) child++
      if (!isBefore(heap[child] as ScheduledEvent, last)) break
      heap[at] = heap[child] as ScheduledEvent
      at = child
    }
    heap[at] = last
  }
}

function isBefore(a: ScheduledEvent, b: ScheduledEvent): boolean {
  return a.atMicros < b.atMicros || (a.atMicros === b.atMicros && a.sequence < b.sequence)
}

const watchers = new Set<(reason: unknown) => void>()
let suspended: NodeJS.UnhandledRejectionListener[] = []
function onRejection(reason: unknown): void {
  for (const watcher of watchers) watcher(reason)
}

/** Tells the watcher of rejections that nobody handles, instead of those who wait for them otherwise (a test runner, Node.js itself). */
function watchRejections(watcher: (reason: unknown) => void): () => void {
  const nodeProcess = globalThis.process
  if (watchers.size === 0) {
    suspended = nodeProcess.listeners("unhandledRejection")
    nodeProcess.removeAllListeners("unhandledRejection")
    nodeProcess.on("unhandledRejection", onRejection)
  }
  watchers.add(watcher)
  return () => {
    watchers.delete(watcher)
    if (watchers.size > 0) return
    nodeProcess.removeListener("unhandledRejection", onRejection)
    for (const listener of suspended) nodeProcess.on("unhandledRejection", listener)
  }
}
