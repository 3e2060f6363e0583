// The interface for worker jobs: work that runs on a worker thread. They are unrelated to view jobs.
import type { Clock } from "./clock.ts"
import type { Disk } from "./disk.ts"

/**
 * `JobSpecs` and `JobResults` map each kind of job to its input and result types. A folder that defines jobs extends
 * them by declaration merging.
 */
// oxlint-disable-next-line typescript/no-empty-interface
export interface JobSpecs {}
// oxlint-disable-next-line typescript/no-empty-interface
export interface JobResults {}
export type JobKind = keyof JobSpecs & keyof JobResults

/**
 * The function that performs a job. It runs in a worker thread, or inline in the simulator. `spec` must be cloneable.
 */
export type JobBody<K extends JobKind> = (
  spec: JobSpecs[K],
  disk: Disk,
  signal: AbortSignal,
  clock: Clock,
) => Promise<JobResults[K]>

/** Runs work that must not block the request thread, such as flushes, compactions and hashing. */
export interface Jobs {
  run<K extends JobKind>(kind: K, spec: JobSpecs[K], signal: AbortSignal): Promise<JobResults[K]>
  stop(): Promise<void>
}

export interface MonitoredJobs extends Jobs {
  stats(): JobStats
}

export interface JobStats {
  readonly foreground: PoolStats
  /** Null if one pool runs all jobs. */
  readonly background: PoolStats | null
}

export interface PoolStats {
  readonly active: number
  /** The maximum number of active jobs. */
  readonly limit: number
  readonly pending: number
  /** Jobs finished since the process started, including failed ones but not those whose thread died. */
  readonly completed: number
}
