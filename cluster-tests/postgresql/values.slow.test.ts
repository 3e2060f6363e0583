// Views with arrays, JSON, times and other values for which CQL has other rules, as written and as pg_get_viewdef prints them.
import { readFileSync } from "node:fs"
import { afterAll, beforeAll, expect, test } from "vitest"
import { runViews } from "./run-views.ts"
import { PostgresServer } from "./server.ts"

const SECTIONS = ["values", "expressions"].flatMap((name) =>
  readFileSync(new URL(`testdata/${name}.sql`, import.meta.url), "utf8")
    .split(/^-- /m)
    .slice(1)
    .map((section) => section.trim().split("\n")),
)

let server: PostgresServer
beforeAll(() => void (server = new PostgresServer()))
afterAll(() => server.stop())

test.for(SECTIONS)("views equal PostgreSQL's results: %s", async ([, ...queries]) => {
  const outcomes = [
    ...(await runViews(server, 1, () => queries)),
    ...(await runViews(server, 1, () => queries, "printed")),
    ...(await runViews(server, 2, () => queries, "printed")),
  ]
  expect(outcomes.filter(({ problem, hadRows }) => problem !== null || !hadRows)).toEqual([])
})
