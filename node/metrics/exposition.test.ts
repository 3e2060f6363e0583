import { expect, test } from "vitest"
import { type Sample, metricsPieces } from "./exposition.ts"

test("a metric family has one header, or none if it has no samples", () => {
  const families = [
    { name: "none", type: "gauge", help: "Nothing.", samples: [] },
    {
      name: "wait",
      type: "summary",
      help: "Waits.",
      samples: [{ labels: { of: 'a"\n' }, value: 1 }],
      counts: [{ labels: {}, value: 2 }],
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
