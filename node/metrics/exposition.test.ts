import { expect, test } from "vitest"
import { LatencyHistogram } from "../../coordinator/requests/latency-histogram.ts"
import { type Sample, metricsPieces, summary } from "./exposition.ts"

test("a metric family has one header, or none if it has no samples", () => {
  const families = [
    { name: "none", type: "gauge", help: "Nothing.", samples: [] },
    {
      name: "wait",
      type: "summary",
      help: "Waits.",
      samples: [
        { labels: { of: 'a"\n' }, value: 1 },
        { labels: {}, suffix: "_count", value: 2 },
      ],
    },
  ] as const
  expect([...metricsPieces(families, { node: "n" })].join("")).toBe(
    '# HELP wait Waits.\n# TYPE wait summary\nwait{node="n",of="a\\"\\n"} 1\nwait_count{node="n"} 2\n',
  )
})

test("each piece generates only its own samples, and every sample appears once", () => {
  let made = 0
  function* samples(): Generator<Sample> {
    while (made < 1001) yield { labels: {}, value: made++ }
  }
  const pieces = metricsPieces([{ name: "n", type: "gauge", help: "Numbers.", samples: samples() }], {})
  const first = pieces.next().value as string
  expect(made).toBeLessThanOrEqual(250)
  expect([first, ...pieces].join("").split("\n").slice(2, -1)).toEqual(
    Array.from({ length: 1001 }, (_, value) => `n{} ${value}`),
  )
})

test("a summary's totals include skipped events, and outlast its quantiles", () => {
  const histograms = [new LatencyHistogram(), new LatencyHistogram()]
  histograms[0]!.record(1000, 2)
  histograms[1]!.record(250, 1)
  histograms[1]!.skip()
  for (const histogram of [...histograms, ...histograms]) histogram.tick(300)
  expect(summary({}, histograms, 1000)).toEqual([
    { labels: {}, suffix: "_sum", value: 2.5 },
    { labels: {}, suffix: "_count", value: 4 },
  ])
})
