// Samples the nodes' metrics once a second for the console's charts. The history is kept here rather than in the page,
// because browsers throttle hidden tabs, and so that it survives a reload. Sampling starts with the first request, and
// stops when no page has asked for the length of the history.
import { setTimeout as sleep } from "node:timers/promises"
import type { NodeWatch } from "../../../node/admin/node-watch.ts"
import type { LocalCluster } from "../../../node/local/local-cluster.ts"
import { type TrafficMetrics, bucketsBetween, percentilesOf } from "../../../node/metrics/traffic-metrics.ts"
import { watchCluster } from "../cluster-watch.ts"
import { faultsOf } from "../control/fault-actions.ts"
import { MAX_SAMPLES, type TrafficSample } from "./traffic-types.ts"

/** The part of a ClusterWatch that samples are computed from. */
export interface Reading {
  readonly atMs: number
  readonly nodes: readonly {
    readonly name: string
    readonly figures: Pick<NodeWatch, "hintBytes" | "traffic" | "cpuMicros" | "residentBytes" | "uptimeMs"> | null
  }[]
}

const INTERVAL_MS = 1000

export class TrafficHistory {
  readonly #cluster: LocalCluster
  #samples: TrafficSample[] = []
  #samplesLeft = 0
  #isSampling = false

  constructor(cluster: LocalCluster) {
    this.#cluster = cluster
  }

  after(atMs: number): readonly TrafficSample[] {
    this.#samplesLeft = MAX_SAMPLES
    if (!this.#isSampling) void this.#run()
    return this.#samples.filter((sample) => sample.atMs > atMs)
  }

  stop(): void {
    this.#samplesLeft = 0
  }

  async #run(): Promise<void> {
    this.#isSampling = true
    // The charts would join older samples to the new ones across the gap.
    this.#samples = []
    let before: Reading | null = null
    while (this.#samplesLeft-- > 0) {
      const now = await watchCluster(this.#cluster)
      const down = now.nodes.filter(({ state }) => state === "stopped" || state === "failed")
      const faults = [
        ...faultsOf(this.#cluster).map(({ words }) => words),
        ...down.map(({ name, state }) => `${name} ${state}`),
      ]
      if (before !== null && now.atMs > before.atMs)
        this.#samples = [...this.#samples.slice(1 - MAX_SAMPLES), { ...sampleBetween(before, now), faults }]
      before = now
      if (down.length === now.nodes.length) this.stop()
      await sleep(INTERVAL_MS, undefined, { ref: false })
    }
    this.#isSampling = false
  }
}

export function sampleBetween(before: Reading, now: Reading): Omit<TrafficSample, "faults"> {
  const responding = now.nodes.flatMap(({ name, figures }) => (figures === null ? [] : [{ name, ...figures }]))
  const pairs = responding.flatMap(({ name, traffic }) => {
    const old = before.nodes.find((node) => node.name === name)?.figures?.traffic
    return old === undefined ? [] : [[old, traffic] as const]
  })
  // A counter decreases when its node restarts or a table is dropped.
  const rateOf = (read: (metrics: TrafficMetrics) => number): number =>
    pairs.reduce((sum, [old, fresh]) => sum + Math.max(0, read(fresh) - read(old)), 0) /
    ((now.atMs - before.atMs) / 1000)
  const types = new Set(responding.flatMap(({ traffic }) => traffic.errors.map(([type]) => type)))
  // Drivers prepare the statement again, so applications never see this error.
  types.delete("Unprepared")
  const errorRates = [...types].map((type) => [type, rateOf(({ errors }) => new Map(errors).get(type) ?? 0)] as const)
  const buckets = pairs.flatMap(([old, fresh]) => bucketsBetween(old.latencyBuckets, fresh.latencyBuckets))
  const { p50, p99 } = percentilesOf(buckets)
  return {
    atMs: now.atMs,
    readsPerSecond: rateOf(({ reads }) => reads),
    writesPerSecond: rateOf(({ writes }) => writes),
    p50Ms: buckets.length === 0 ? null : p50 / 1000,
    p99Ms: buckets.length === 0 ? null : p99 / 1000,
    errorsPerSecond: Object.fromEntries(errorRates.filter(([, rate]) => rate > 0)),
    hintBytes: Object.fromEntries(responding.map(({ name, hintBytes }) => [name, hintBytes])),
    viewLagMs: Object.fromEntries(responding.map(({ name, traffic }) => [name, traffic.viewLagMs])),
    cpuPercent: Object.fromEntries(cpuBetween(before, now)),
    residentBytes: Object.fromEntries(responding.map(({ name, residentBytes }) => [name, residentBytes])),
  }
}

/** Uses each node's own clock, because the time of a reading is that of its slowest response. */
function cpuBetween(before: Reading, now: Reading): (readonly [node: string, percent: number])[] {
  return now.nodes.flatMap(({ name, figures }) => {
    const old = before.nodes.find((node) => node.name === name)?.figures ?? null
    if (old === null || figures === null) return []
    const [usedMs, elapsedMs] = [(figures.cpuMicros - old.cpuMicros) / 1000, figures.uptimeMs - old.uptimeMs]
    const hasRestarted = usedMs < 0 || elapsedMs <= 0
    return hasRestarted ? [] : [[name, (100 * usedMs) / elapsedMs] as const]
  })
}
