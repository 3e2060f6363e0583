// Views with arrays, JSON, times and other values for which CQL has other rules, as written and as pg_get_viewdef prints them.
import { readFileSync } from "node:fs"
import { afterAll, beforeAll, expect, test } from "vitest"
import { runViews } from "./run-views.ts"
import { PostgresServer } from "./server.ts"
import { everyNth } from "../tiers/sample.ts"

const SECTIONS = ["values", "expressions"].flatMap((name) =>
  readFileSync(new URL(`testdata/${name}.sql`, import.meta.url), "utf8")
    .split(/^-- /m)
    .slice(1)
    .map((section) => section.trim().split("\n")),
)
const RUNS = [
  ["written", 1],
  ["printed", 1],
  ["printed", 2],
] as const

let server: PostgresServer
beforeAll(() => void (server = new PostgresServer()))
afterAll(() => server.stop())

for (const [at, [title, ...queries]] of SECTIONS.entries()) {
  test.for(everyNth(RUNS, RUNS.length, at))(
    `views equal PostgreSQL's results: ${title}, %s, data %i`,
    async ([spelling, seed]) => {
      const outcomes = await runViews(server, seed, () => queries, spelling)
      expect(outcomes.filter(({ problem, hadRows }) => problem !== null || !hadRows)).toEqual([])
    },
  )
}
