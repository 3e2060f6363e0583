// The metrics behind the console's charts. /metrics has the same sources, but its percentiles cover several minutes and
// cannot be combined across nodes, so this reports the histogram's buckets instead.
import { LatencyHistogram, type Spread, spreadOf } from "../../coordinator/requests/latency-histogram.ts"
import { OPERATION } from "../../coordinator/requests/request-latencies.ts"
import { ERROR_CODE, type ErrorCode } from "../../cql/errors.ts"
import { maxOf } from "../../data/support/arrays.ts"
import { storedTablesOf } from "../system-tables/stats-rows.ts"
import type { SystemSource } from "../system-tables/system-source.ts"

/** The buckets of a LatencyHistogram that are not empty. */
export type Buckets = readonly (readonly [index: number, count: number])[]

/** Counts are cumulative. Serialized as JSON; property names are part of the format. */
export interface TrafficMetrics {
  readonly reads: number
  readonly writes: number
  readonly errors: readonly (readonly [type: string, count: number])[]
  /** The latencies of the last five to ten minutes, in microseconds. */
  readonly latencyBuckets: Buckets
  /** The age of the oldest view update that the node has yet to deliver. */
  readonly viewLagMs: number
}

/** A histogram has 16 buckets for each power of two of a 32-bit integer, at most. */
const MAX_BUCKETS = 16 * 32

export function trafficMetrics(system: SystemSource, errors: ReadonlyMap<ErrorCode, number>): TrafficMetrics {
  const requests = system.activity.requests()
  const counts = new Float64Array(MAX_BUCKETS)
  const add = (histogram: LatencyHistogram | undefined): number => {
    histogram?.addTo(counts)
    return histogram?.count ?? 0
  }
  let [reads, writes] = [0, add(requests.conditional)]
  for (const { id } of storedTablesOf([...system.snapshot().schema.keyspaces.values()])) {
    const histograms = requests.of(id)
    reads += add(histograms?.[OPERATION.read]) + add(histograms?.[OPERATION.scan])
    writes += add(histograms?.[OPERATION.write])
  }
  const views = Object.values(system.views?.().viewJobs.ownReport().views ?? {})
  return {
    reads,
    writes,
    errors: Object.entries(ERROR_CODE)
      .filter(([, code]) => errors.has(code))
      .map(([name, code]) => [name.charAt(0).toUpperCase() + name.slice(1), errors.get(code) ?? 0]),
    latencyBuckets: [...counts.entries()].filter(([, count]) => count > 0),
    viewLagMs: Math.round(
      maxOf(
        views.map(({ oldestAgeMs }) => oldestAgeMs),
        0,
      ),
    ),
  }
}

/**
 * Returns the latencies that were recorded between two reports of a node. Returns none if the node has discarded old
 * values in between, because the difference would be skewed.
 */
export function bucketsBetween(before: Buckets, after: Buckets): Buckets {
  const counts = new Map(after)
  for (const [index, count] of before) counts.set(index, (counts.get(index) ?? 0) - count)
  const changed = [...counts].filter(([, count]) => count !== 0)
  return changed.some(([, count]) => count < 0) ? [] : changed
}

/** An index may occur several times, for example once for each node. */
export function percentilesOf(buckets: Buckets): Pick<Spread, "p50" | "p99"> {
  return spreadOf([new ReportedHistogram(buckets)])
}

class ReportedHistogram extends LatencyHistogram {
  readonly #buckets: Buckets

  constructor(buckets: Buckets) {
    super()
    this.#buckets = buckets
  }

  /** A report does not include the maximum. */
  override addTo(counts: Float64Array): number {
    for (const [index, count] of this.#buckets) counts[index] = (counts[index] as number) + count
    return Infinity
  }
}
