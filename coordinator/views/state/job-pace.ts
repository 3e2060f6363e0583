// Holds one node's share of a job to the pause and the rate that the metadata gives it, and estimates when it will end.
import { type Clock, turnEnd } from "../../../runtime/clock.ts"
import type { ClusterMetadata } from "../../cluster/cluster-metadata.ts"

/** How soon a new rate, or the end of a pause, is noticed. */
const LOOK_MS = 250
/** The estimate goes by the last one or two such spans, so that it follows a change of speed. */
const WINDOW_MS = 30_000

export interface JobProgress {
  /** From 0 to 1, by tokens. */
  readonly fraction: number
  /** Null: too early to say. */
  readonly remainingSeconds: number | null
}

interface Sample {
  readonly fraction: number
  readonly atMs: number
}

export class JobPace {
  readonly #id: string
  readonly #metadata: ClusterMetadata
  readonly #clock: Clock
  readonly #defaultRate: number
  #fraction = 0
  #samples: Sample[] = []
  #restedMs: number

  /** `defaultRate`: rows a second unless the metadata says otherwise; 0: no limit. */
  constructor(
    id: string,
    { metadata, clock }: { readonly metadata: ClusterMetadata; readonly clock: Clock },
    defaultRate = 0,
  ) {
    this.#id = id
    this.#metadata = metadata
    this.#clock = clock
    this.#defaultRate = defaultRate
    this.#restedMs = clock.monotonicMs()
  }

  get isPaused(): boolean {
    return this.#metadata.current().viewJobs.controls[this.#id]?.isPaused === true
  }

  get progress(): JobProgress {
    const fraction = this.#fraction
    const [first] = this.#samples
    if (first === undefined || fraction <= first.fraction) return { fraction, remainingSeconds: null }
    const seconds = (this.#clock.monotonicMs() - first.atMs) / 1000
    return { fraction, remainingSeconds: Math.ceil((seconds * (1 - fraction)) / (fraction - first.fraction)) }
  }

  reached(fraction: number): void {
    const atMs = this.#clock.monotonicMs()
    if (fraction < this.#fraction) this.#samples = []
    this.#fraction = fraction
    if (atMs - (this.#samples.at(-1)?.atMs ?? -Infinity) >= WINDOW_MS)
      this.#samples = [...this.#samples.slice(-1), { fraction, atMs }]
  }

  /**
   * Waits until `rows` more are within the rate, and while the job is paused. Resolves with `goesOn`, at once when that
   * is false.
   */
  async rest(rows: number, goesOn: () => boolean): Promise<boolean> {
    const clock = this.#clock
    // Rows that are in memory are walked without a wait: clients must get their turn.
    await turnEnd(clock)
    while (goesOn()) {
      const rate = this.#metadata.current().viewJobs.controls[this.#id]?.rowsPerSecond ?? this.#defaultRate
      const leftMs = rate === 0 ? 0 : this.#restedMs + (1000 * rows) / rate - clock.monotonicMs()
      if (this.isPaused) this.#samples = []
      else if (leftMs < 1) break
      await clock.sleep(this.isPaused ? LOOK_MS : Math.min(leftMs, 4 * LOOK_MS))
    }
    this.#restedMs = clock.monotonicMs()
    return goesOn()
  }
}
