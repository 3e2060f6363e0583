// Applies the rate limit and the pause flag that operators have set for a view job, a view build or a background view
// scrub to this node's task (its part of the work), and estimates the task's remaining time. The settings come from the
// cluster metadata.
//
// A task with a period shortens its pauses as far as it must to end within that time, unless an operator has set a rate.
import type { Clock } from "../../../runtime/clock.ts"
import type { ClusterMetadata } from "../../cluster/cluster-metadata.ts"

/**
 * How often a paused job checks whether it was resumed. A throttled job sleeps at most four times this long before it
 * checks for a new rate.
 */
const POLL_MS = 250
/** The time estimate uses the last one or two windows of this length, so that it follows changes in speed. */
const WINDOW_MS = 30_000
/** A task that is late still pauses this many times as long as it works, because it shares its thread with clients. */
const MIN_PAUSE_FACTOR = 3
/** A task may lag by this part of its period, because progress in tokens stands still within a partition. */
const SLACK = 0.01

/** The progress of one node's task. Serialized as JSON in node reports; property names are part of the format. */
export interface JobProgress {
  /** The completed fraction from 0 to 1, measured in tokens. */
  readonly fraction: number
  /** The estimated remaining time, or null if it is too early to estimate. */
  readonly remainingSeconds: number | null
  /** The reason why the task is waiting, or null while it is working. */
  readonly waitsFor?: string | null
}

interface Sample {
  readonly fraction: number
  readonly atMs: number
}

export class JobThrottle {
  /** What the task waits for, other than its rate limit or a pause. */
  waitsFor: string | null = null
  readonly #id: string
  readonly #metadata: ClusterMetadata
  readonly #clock: Clock
  readonly #defaultRate: number
  readonly #periodMs: number
  /** The progress when the task began or resumed. */
  #start: Sample | null = null
  #fraction = 0
  #samples: Sample[] = []
  #lastWaitEndMs: number

  /** `defaultRate` is in rows per second, and applies unless the metadata sets a rate. A rate of 0 means no limit. */
  constructor(
    id: string,
    { metadata, clock }: { readonly metadata: ClusterMetadata; readonly clock: Clock },
    defaultRate = 0,
    periodMs = Infinity,
  ) {
    this.#id = id
    this.#metadata = metadata
    this.#clock = clock
    this.#defaultRate = defaultRate
    this.#periodMs = periodMs
    this.#lastWaitEndMs = clock.monotonicMs()
  }

  get isPaused(): boolean {
    return this.#metadata.current().viewJobs.controls[this.#id]?.isPaused === true
  }

  /** The limit in rows per second, or 0 if there is none. */
  get rate(): number {
    return this.#metadata.current().viewJobs.controls[this.#id]?.rowsPerSecond ?? this.#defaultRate
  }

  /** When the task must continue in order to end within its period. */
  get #dueMs(): number {
    const hasRate = this.#metadata.current().viewJobs.controls[this.#id]?.rowsPerSecond !== undefined
    if (hasRate || this.#start === null) return Infinity
    return this.#start.atMs + this.#periodMs * (SLACK + (1 - SLACK) * (this.#fraction - this.#start.fraction))
  }

  get progress(): JobProgress {
    const [fraction, { waitsFor }] = [this.#fraction, this]
    const [first] = this.#samples
    if (waitsFor !== null) return { fraction, remainingSeconds: null, waitsFor }
    if (first === undefined || fraction <= first.fraction) return { fraction, remainingSeconds: null }
    const seconds = (this.#clock.monotonicMs() - first.atMs) / 1000
    return { fraction, remainingSeconds: Math.ceil((seconds * (1 - fraction)) / (fraction - first.fraction)) }
  }

  /** Records that the task has completed this fraction of its work. */
  reached(fraction: number): void {
    const atMs = this.#clock.monotonicMs()
    if (fraction < this.#fraction) this.#samples = []
    if (this.#samples.length === 0) this.#start = { fraction, atMs }
    this.#fraction = fraction
    if (atMs - (this.#samples.at(-1)?.atMs ?? -Infinity) >= WINDOW_MS)
      this.#samples = [...this.#samples.slice(-1), { fraction, atMs }]
  }

  /** Records the progress of a digest comparison, which counts as the first half of a scrub. */
  readonly compared = (fraction: number): void => this.reached(fraction / 2)

  /** Records the progress of a scrub's walks. */
  walked(fraction: number, isAfterComparison: boolean): void {
    this.reached(isAfterComparison ? (1 + fraction) / 2 : fraction)
  }

  /**
   * `rows` is the number of rows processed since the last call. Waits until they are within the rate limit, and for as
   * long as the job is paused. Resolves with the value of `shouldContinue`, and stops waiting when that becomes false.
   */
  async wait(rows: number, shouldContinue: () => boolean): Promise<boolean> {
    const clock = this.#clock
    const workedMs = clock.monotonicMs() - this.#lastWaitEndMs
    // Always yield to the event loop. Rows in memory are scanned synchronously, so a job could otherwise starve
    // clients.
    await clock.nextSlice()
    while (shouldContinue()) {
      const { rate } = this
      const byPeriodMs = Math.max(this.#dueMs, this.#lastWaitEndMs + (1 + MIN_PAUSE_FACTOR) * workedMs)
      const leftMs =
        rate === 0 ? 0 : Math.min(this.#lastWaitEndMs + (1000 * rows) / rate, byPeriodMs) - clock.monotonicMs()
      if (this.isPaused) this.#samples = []
      else if (leftMs < 1) break
      await clock.sleep(this.isPaused ? POLL_MS : Math.min(leftMs, 4 * POLL_MS))
    }
    this.#lastWaitEndMs = clock.monotonicMs()
    return shouldContinue()
  }
}
