// Views with arrays, rows, JSON and PostgreSQL's spellings, as they are written and as pg_get_viewdef prints them.
import { readFileSync } from "node:fs"
import { afterAll, beforeAll, expect, test } from "vitest"
import { runViews } from "./run-views.ts"
import { PostgresServer } from "./server.ts"

const SECTIONS = readFileSync(new URL("testdata/expressions.sql", import.meta.url), "utf8")
  .split(/^-- /m)
  .slice(1)
  .map((section) => section.trim().split("\n"))

let server: PostgresServer
beforeAll(() => void (server = new PostgresServer()))
afterAll(() => server.stop())

for (const spelling of ["written", "printed"] as const)
  test.for(SECTIONS)(`views equal PostgreSQL's results as ${spelling}: %s`, async ([, ...queries]) => {
    const outcomes = await runViews(server, 1, () => queries, spelling)
    expect(outcomes.filter(({ problem, hadRows }) => problem !== null || !hadRows)).toEqual([])
  })
