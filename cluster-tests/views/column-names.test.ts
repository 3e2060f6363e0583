import { expect, test } from "vitest"
import { ViewSession } from "../simulated/view-session.ts"

test("tests of arrays have the column names of release 0.4.0", async () => {
  const session = await ViewSession.start(0, { nodes: 1 }, 1)
  await session.run("ALTER TABLE k.t ADD l list<int>")
  await session.createView("WITH semantics = 'sql'")
  const { metadata } = await session.run("SELECT l @> ARRAY[b], l && ARRAY[1, b], NOT l @> ARRAY[1] FROM k.v")
  expect(metadata!.columns.map(({ name }) => name)).toEqual([
    "l CONTAINS b",
    "(l CONTAINS 1 OR l CONTAINS b)",
    "NOT l CONTAINS 1",
  ])
})
