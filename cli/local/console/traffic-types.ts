// The response to GET /console/traffic. The page imports this file, so it must not use Node.js.

export const SAMPLE_KEYSPACE = "belvedere_sample"
/** The length of the history, at one sample a second. */
export const MAX_SAMPLES = 600

/** The whole cluster's traffic since the previous sample. */
export interface TrafficSample {
  readonly atMs: number
  readonly readsPerSecond: number
  readonly writesPerSecond: number
  /** The percentiles are null if there were no requests. */
  readonly p50Ms: number | null
  readonly p99Ms: number | null
  /** By the type of error, such as "WriteTimeout". */
  readonly errorsPerSecond: Readonly<Record<string, number>>
  /** By the name of the node that stores the hints or view updates. Nodes that do not respond are left out. */
  readonly hintBytes: Readonly<Record<string, number>>
  readonly viewLagMs: Readonly<Record<string, number>>
  /** By node. A node that keeps one core busy has 100. */
  readonly cpuPercent: Readonly<Record<string, number>>
  readonly residentBytes: Readonly<Record<string, number>>
  /** The active faults, and the nodes that are not running. */
  readonly faults: readonly string[]
}

export interface TrafficReport {
  /** The samples after the time in `?after=`. */
  readonly samples: readonly TrafficSample[]
  /** The consistency level of the sample workload, or null if it is not running. */
  readonly workload: string | null
}
