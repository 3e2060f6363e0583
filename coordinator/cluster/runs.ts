// The record of long work on this node, for the list of operations (node/operations). It is kept only in memory. The work
// reports its own progress, and looks at `isCancelled` wherever it can stop safely.
import type { Clock } from "../../runtime/clock.ts"

export interface RunSubject {
  readonly keyspace: string | null
  readonly name?: string
}

/** Serialized as JSON between nodes; property names are part of the format. */
export interface Progress {
  /** From 0 to 1, or null if the work has no measure. */
  readonly fraction: number | null
  readonly remainingSeconds: number | null
}

export class Run<Kind extends string = string> {
  readonly kind: Kind
  readonly startedAtMs: number
  subject: RunSubject | null
  waitsFor: string | null = null
  isCancelled = false
  /** The part that was done before this run began. */
  resumedAt = 0
  /** Returns the part that is done, from 0 to 1. */
  measure: () => number | null = () => null
  readonly #clock: Clock
  readonly #begunMs: number

  constructor(clock: Clock, kind: Kind, subject: RunSubject | null) {
    this.kind = kind
    this.subject = subject
    this.startedAtMs = Math.floor(clock.nowMicros() / 1000)
    this.#clock = clock
    this.#begunMs = clock.monotonicMs()
  }

  get progress(): Progress {
    return progressOf(this.measure(), this.#clock.monotonicMs() - this.#begunMs, this.resumedAt)
  }

  /** Begins one of `count` steps of equal weight. */
  step(index: number, count: number, subject: RunSubject | null): void {
    this.subject = subject
    this.measure = () => index / count
  }
}

export class Runs<Kind extends string> {
  readonly active = new Set<Run<Kind>>()
  /** Counts the runs that have ended after a cancellation. */
  readonly cancelled = new Map<Kind, number>()
  readonly #clock: Clock

  constructor(clock: Clock) {
    this.#clock = clock
  }

  async during<T>(kind: Kind, subject: RunSubject | null, work: (run: Run) => Promise<T>): Promise<T> {
    const run = new Run(this.#clock, kind, subject)
    this.active.add(run)
    try {
      return await work(run)
    } finally {
      this.active.delete(run)
      if (run.isCancelled) this.cancelled.set(kind, (this.cancelled.get(kind) ?? 0) + 1)
    }
  }
}

/** Assumes that the work keeps its average speed. */
export function progressOf(fraction: number | null, elapsedMs: number, resumedAt = 0): Progress {
  if (fraction === null || fraction <= resumedAt || elapsedMs < 0) return { fraction, remainingSeconds: null }
  return { fraction, remainingSeconds: Math.ceil((elapsedMs * (1 - fraction)) / (fraction - resumedAt) / 1000) }
}
