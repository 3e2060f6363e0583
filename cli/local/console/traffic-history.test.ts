import { expect, test } from "vitest"
import { LatencyHistogram } from "../../../coordinator/requests/latency-histogram.ts"
import type { TrafficMetrics } from "../../../node/metrics/traffic-metrics.ts"
import { type Reading, sampleBetween } from "./traffic-history.ts"

/** `readsByMs` is the number of reads with each latency. */
function node(
  name: string,
  readsByMs: Record<number, number>,
  errors: TrafficMetrics["errors"] = [],
): Reading["nodes"][number] {
  const histogram = new LatencyHistogram()
  for (const [ms, count] of Object.entries(readsByMs)) histogram.record(Number(ms) * 1000, count)
  const counts = new Float64Array(512)
  histogram.addTo(counts)
  const traffic = { reads: histogram.count, writes: 0, errors, latencyBuckets: [...counts.entries()], viewLagMs: 7 }
  return { name, figures: { hintBytes: 5, traffic, cpuMicros: 0, residentBytes: 9, uptimeMs: 0 } }
}

test("a sample combines all nodes, and covers only the time since the previous one", () => {
  const sample = sampleBetween(
    {
      atMs: 1000,
      nodes: [
        node("a", { 900: 5000 }, [
          ["Unavailable", 4],
          ["Syntax", 1],
        ]),
        node("b", {}),
      ],
    },
    {
      atMs: 3000,
      nodes: [
        node("a", { 900: 5000, 2: 90 }, [
          ["Unavailable", 10],
          ["Syntax", 1],
        ]),
        node("b", { 50: 10 }, [["Unavailable", 2]]),
      ],
    },
  )
  expect(sample.readsPerSecond).toBe(50)
  expect(sample.errorsPerSecond).toEqual({ Unavailable: 4 })
  expect(sample.p50Ms! / 2).toBeCloseTo(1, 1)
  expect(sample.p99Ms! / 50).toBeCloseTo(1, 1)
})

test("CPU use is a share of one core by the node's own clock, and has a gap at a restart", () => {
  const used = (name: string, cpuMicros: number, uptimeMs: number): Reading["nodes"][number] => ({
    name,
    figures: { ...node(name, {}).figures!, cpuMicros, uptimeMs },
  })
  const sample = sampleBetween(
    { atMs: 0, nodes: [used("a", 1e6, 5000), used("b", 1e6, 5000)] },
    { atMs: 3000, nodes: [used("a", 4e6, 7000), used("b", 2e6, 900), used("c", 1e6, 900)] },
  )
  expect(sample.cpuPercent).toEqual({ a: 150 })
  expect(sample.residentBytes).toEqual({ a: 9, b: 9, c: 9 })
})

test("nodes that restart, return or stop cause no spikes or negative rates", () => {
  const sample = sampleBetween(
    { atMs: 0, nodes: [node("a", { 1: 500 }), { name: "b", figures: null }, node("c", { 1: 9 })] },
    { atMs: 1000, nodes: [node("a", { 1: 20, 80: 1 }), node("b", { 1: 9000 }), { name: "c", figures: null }] },
  )
  expect(sample).toMatchObject({ readsPerSecond: 0, p50Ms: null, p99Ms: null })
  expect(sample.hintBytes).toEqual({ a: 5, b: 5 })
})
