import { expect, test } from "vitest"
import { ViewSession } from "../simulated/view-session.ts"

test("tests of arrays have the column names of release 0.4.0", async () => {
  const session = await ViewSession.start(0, { nodes: 1 }, 1)
  await session.run("ALTER TABLE k.t ADD l list<int>")
  await session.createView()
  const { metadata } = await session.run("SELECT l @> ARRAY[b], l && ARRAY[1, b], NOT l @> ARRAY[1] FROM k.v")
  expect(metadata!.columns.map(({ name }) => name)).toEqual([
    "l CONTAINS b",
    "(l CONTAINS 1 OR l CONTAINS b)",
    "NOT l CONTAINS 1",
  ])
})

test("DESCRIBE quotes a column that is named like a boolean", async () => {
  const session = await ViewSession.start(0, { nodes: 1 }, 1)
  await session.run('CREATE MATERIALIZED VIEW k.v AS SELECT a, p AS "false" FROM k.t PRIMARY KEY (a, "false")')
  const { create_statement: text } = await session.one("DESCRIBE MATERIALIZED VIEW k.v")
  await session.run("DROP MATERIALIZED VIEW k.v")
  expect((await session.run(text as string)).kind).toBe("schema")
})
