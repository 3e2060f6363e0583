// Runs worker jobs (storage work such as flushes and compactions) in pools of worker threads. The kinds listed as
// `background` have their own pool at a lower priority, because a compaction that takes minutes must neither delay a
// flush nor take the CPU from requests.
//
// A kind of job is registered with the URL of a module that exports `run(spec, disk, signal, clock)`. A worker imports
// it for its first job of that kind. A worker is started when a job finds none idle, up to `workerCount`, and is then
// kept. Each worker runs one job at a time, and other jobs wait in FIFO order. Specs (the jobs' inputs) and results are
// cloned, except for SharedArrayBuffers.
//
// Aborting is cooperative: the job's promise settles only when its body does. A worker that dies (out of memory,
// uncaught error) fails its job and is replaced on demand. Errors cross the thread boundary as a name, message and path;
// only DiskError and AssertionError get their class back.
import { getCompileCacheDir } from "node:module"
import { dirname } from "node:path"
import { Worker } from "node:worker_threads"
import { DiskError } from "../disk.ts"
import type { JobKind, JobResults, JobSpecs, JobStats, MonitoredJobs, PoolStats } from "../jobs.ts"
import { AssertionError, assert } from "../pure.ts"
import type { JobResponse, JobFailure, JobRequest, JobWorkerData } from "./job-worker.ts"

/** How long `stop` waits for aborted jobs before it ends their threads. */
const STOP_GRACE_MS = 5000

/**
 * The size of a worker's young generation heap. Jobs produce little garbage, and with V8's default size a worker uses
 * 30 MiB more for no measurable gain.
 */
const YOUNG_GENERATION_MIB = 12

interface QueuedJob {
  readonly kind: string
  readonly spec: unknown
  readonly signal: AbortSignal
  readonly resolve: (result: unknown) => void
  readonly reject: (error: unknown) => void
}

/**
 * Resolves the module `path` (ending in .ts) against `from` (an import.meta.url). Works in the sources and in the
 * build.
 */
export function moduleUrl(path: string, from: string): URL {
  return new URL(from.endsWith(".js") ? path.replace(/\.ts$/, ".js") : path, from)
}

export interface RealJobsOptions {
  /** The module that implements each kind of job. */
  readonly modules: Readonly<Record<string, URL>>
  readonly workerCount: number
  /** The kinds that run in the separate, low-priority pool, and the size of that pool. */
  readonly background?: { readonly kinds: readonly string[]; readonly workerCount: number }
}

export class RealJobs implements MonitoredJobs {
  readonly #modules: Readonly<Record<string, URL>>
  readonly #foreground: JobPool
  readonly #background: JobPool | null
  readonly #backgroundKinds: ReadonlySet<string>
  #isStopped = false

  constructor(options: RealJobsOptions) {
    assert(options.workerCount >= 1, "at least one worker")
    this.#modules = options.modules
    this.#foreground = new JobPool(options.modules, options.workerCount, false)
    this.#background =
      options.background === undefined ? null : new JobPool(options.modules, options.background.workerCount, true)
    this.#backgroundKinds = new Set(options.background?.kinds)
  }

  run<K extends JobKind>(kind: K, spec: JobSpecs[K], signal: AbortSignal): Promise<JobResults[K]> {
    assert(this.#modules[kind] !== undefined, `a module for jobs of kind ${String(kind)}`)
    if (signal.aborted) return Promise.reject(signal.reason as Error)
    if (this.#isStopped) return Promise.reject(stopped())
    const pool = this.#background !== null && this.#backgroundKinds.has(kind) ? this.#background : this.#foreground
    return pool.run(kind, spec, signal) as Promise<JobResults[K]>
  }

  stats(): JobStats {
    return { foreground: this.#foreground.stats, background: this.#background?.stats ?? null }
  }

  /** Rejects the queued jobs, aborts the running ones, and terminates the threads. */
  async stop(): Promise<void> {
    this.#isStopped = true
    await Promise.all([this.#foreground.stop(), this.#background?.stop()])
  }
}

/** A pool of workers with a FIFO queue of jobs. */
class JobPool {
  readonly #modules: Readonly<Record<string, URL>>
  readonly #workerCount: number
  readonly #isBackground: boolean
  readonly #workers = new Set<JobThread>()
  #waiting: QueuedJob[] = []
  #onIdle: (() => void) | null = null
  #completed = 0

  constructor(modules: Readonly<Record<string, URL>>, workerCount: number, isBackground: boolean) {
    this.#modules = modules
    this.#workerCount = workerCount
    this.#isBackground = isBackground
  }

  run(kind: string, spec: unknown, signal: AbortSignal): Promise<unknown> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ kind, spec, signal, resolve, reject })
      this.#dispatch()
    })
  }

  get stats(): PoolStats {
    const active = [...this.#workers].filter(({ isBusy }) => isBusy).length
    return { active, limit: this.#workerCount, pending: this.#waiting.length, completed: this.#completed }
  }

  async stop(): Promise<void> {
    for (const job of this.#waiting.splice(0)) job.reject(stopped())
    for (const worker of this.#workers) worker.abort()
    if (this.#isBusy()) {
      await new Promise<void>((resolve) => {
        const grace = setTimeout(resolve, STOP_GRACE_MS)
        this.#onIdle = () => {
          clearTimeout(grace)
          resolve()
        }
      })
    }
    await Promise.all([...this.#workers].map((worker) => worker.terminate()))
  }

  #isBusy(): boolean {
    for (const worker of this.#workers) if (worker.isBusy) return true
    return false
  }

  #dispatch(): void {
    while (this.#waiting.length > 0) {
      const worker = this.#idleWorker()
      if (worker === null) return
      const job = this.#waiting.shift() as QueuedJob
      if (job.signal.aborted) job.reject(job.signal.reason)
      else worker.start(job, (this.#modules[job.kind] as URL).href)
    }
    if (this.#onIdle !== null && !this.#isBusy()) this.#onIdle()
  }

  #idleWorker(): JobThread | null {
    for (const worker of this.#workers) if (!worker.isBusy) return worker
    if (this.#workers.size >= this.#workerCount) return null
    const worker: JobThread = new JobThread(
      this.#isBackground,
      () => {
        this.#completed++
        this.#dispatch()
      },
      () => {
        this.#workers.delete(worker)
        this.#dispatch()
      },
    )
    this.#workers.add(worker)
    return worker
  }
}

/** One worker thread and the job it runs. */
class JobThread {
  readonly #worker: Worker
  readonly #onDone: () => void
  #job: QueuedJob | null = null
  #nextId = 1
  readonly #onAbort = (): void => this.abort()

  constructor(isBackground: boolean, onDone: () => void, onExit: () => void) {
    this.#onDone = onDone
    // Only this variable enables the compile cache before a worker's first module, which saves two thirds of its start.
    const cache = getCompileCacheDir()
    const worker = new Worker(moduleUrl("./job-worker.ts", import.meta.url), {
      env: { ...process.env, ...(cache === undefined ? {} : { NODE_COMPILE_CACHE: dirname(cache) }) },
      resourceLimits: { maxYoungGenerationSizeMb: YOUNG_GENERATION_MIB },
      workerData: { isBackground } satisfies JobWorkerData,
    })
    this.#worker = worker
    let failure: Error | null = null
    worker.on("message", (answer: JobResponse) => this.#finish(answer))
    worker.on("messageerror", (error: Error) => {
      this.#settle((job) => job.reject(error))
      onDone()
    })
    worker.on("error", (error: Error) => {
      failure = error
    })
    worker.on("exit", (code) => {
      this.#settle((job) => job.reject(failure ?? new Error(`the job's worker thread ended with code ${code}`)))
      onExit()
    })
    // An idle thread does not keep the process alive; a job does.
    worker.unref()
  }

  get isBusy(): boolean {
    return this.#job !== null
  }

  start(job: QueuedJob, module: string): void {
    this.#job = job
    this.#worker.ref()
    job.signal.addEventListener("abort", this.#onAbort)
    const request: JobRequest = { id: this.#nextId++, module, spec: job.spec }
    try {
      this.#worker.postMessage(request)
    } catch (error) {
      // The spec could not be cloned.
      this.#settle((refused) => refused.reject(error))
    }
  }

  abort(): void {
    if (this.#job === null) return
    const reason: unknown = this.#job.signal.reason ?? stopped()
    this.#worker.postMessage({ id: this.#nextId - 1, abort: reason instanceof Error ? reason.message : String(reason) })
  }

  terminate(): Promise<unknown> {
    return this.#worker.terminate()
  }

  #finish(answer: JobResponse): void {
    if (answer.id !== this.#nextId - 1) return
    this.#settle((job) => {
      if (answer.failure === undefined) job.resolve(answer.result)
      else job.reject(job.signal.aborted ? job.signal.reason : revive(answer.failure))
    })
    this.#onDone()
  }

  #settle(how: (job: QueuedJob) => void): void {
    const job = this.#job
    if (job === null) return
    this.#job = null
    job.signal.removeEventListener("abort", this.#onAbort)
    this.#worker.unref()
    how(job)
  }
}

function stopped(): Error {
  return new DOMException("jobs have been stopped", "AbortError")
}

function revive(failure: JobFailure): Error {
  const error = reviveBare(failure)
  if (failure.stack !== undefined) error.stack = failure.stack
  return error
}

function reviveBare(failure: JobFailure): Error {
  if (failure.name === "AssertionError") return new AssertionError(failure.message)
  if (failure.name === "DiskError") {
    const error = new DiskError(failure.code ?? "EIO", failure.path ?? "", "job")
    error.message = failure.message
    return error
  }
  const error = new Error(failure.message)
  error.name = failure.name
  return failure.path === undefined ? error : Object.assign(error, { path: failure.path })
}
