// Runs worker jobs (storage work such as flushes and compactions) inline on the simulator's thread. A job starts after
// one delay and delivers its result after another, so that requests interleave with it. Its disk operations take no
// simulated time, except those with callbacks. Specs (inputs) and results are cloned as for a worker thread, so a job
// cannot reach state that it was not given.
import type { Clock } from "../clock.ts"
import type { Disk } from "../disk.ts"
import type { JobBody, JobKind, JobResults, JobSpecs, JobStats, MonitoredJobs } from "../jobs.ts"
import { assert } from "../pure.ts"
import type { Random } from "../random.ts"

export type JobBodies = { readonly [K in JobKind]?: JobBody<K> }

export interface SimulatedJobsOptions {
  readonly bodies: JobBodies
  readonly clock: Clock
  readonly disk: Disk
  /** The source of the delays. Without it, every delay is the minimum. */
  readonly random?: Random
  /**
   * The minimum and maximum delay before a job starts, and again before its result is delivered. Defaults to 0.1 and
   * 20.
   */
  readonly delayMs?: readonly [number, number]
}

export class SimulatedJobs implements MonitoredJobs {
  readonly #options: SimulatedJobsOptions
  readonly #running = new Set<{ readonly controller: AbortController; readonly ended: Promise<unknown> }>()
  #completed = 0
  #isStopped = false

  constructor(options: SimulatedJobsOptions) {
    this.#options = options
  }

  async run<K extends JobKind>(kind: K, spec: JobSpecs[K], signal: AbortSignal): Promise<JobResults[K]> {
    const body: JobBody<K> | undefined = this.#options.bodies[kind]
    assert(body !== undefined, `a body for jobs of kind ${String(kind)}`)
    signal.throwIfAborted()
    if (this.#isStopped) throw stopped()
    const controller = new AbortController()
    const onAbort = (): void => controller.abort(signal.reason)
    signal.addEventListener("abort", onAbort)
    const result = this.#runBody(body, structuredClone(spec), controller.signal)
    const job = { controller, ended: result.catch(() => {}) }
    this.#running.add(job)
    try {
      return await result
    } finally {
      this.#running.delete(job)
      this.#completed++
      signal.removeEventListener("abort", onAbort)
    }
  }

  /** Jobs never queue, so the one pool is as large as the jobs that run in it. */
  stats(): JobStats {
    const active = this.#running.size
    return {
      foreground: { active, limit: Math.max(active, 1), pending: 0, completed: this.#completed },
      background: null,
    }
  }

  /** Aborts the running jobs and waits for them to end. */
  async stop(): Promise<void> {
    this.#isStopped = true
    const running = [...this.#running]
    for (const job of running) job.controller.abort(stopped())
    await Promise.all(running.map((job) => job.ended))
  }

  async #runBody<K extends JobKind>(body: JobBody<K>, spec: JobSpecs[K], signal: AbortSignal): Promise<JobResults[K]> {
    await this.#pause()
    signal.throwIfAborted()
    const result = structuredClone(await body(spec, this.#options.disk, signal, this.#options.clock))
    await this.#pause()
    return result
  }

  #pause(): Promise<void> {
    const [minMs, maxMs] = this.#options.delayMs ?? [0.1, 20]
    const fraction = this.#options.random?.float() ?? 0
    return this.#options.clock.sleep(minMs + fraction * (maxMs - minMs))
  }
}

function stopped(): Error {
  return new DOMException("jobs have been stopped", "AbortError")
}
