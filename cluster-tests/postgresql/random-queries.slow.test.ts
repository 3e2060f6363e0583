// POSTGRESQL_VIEWS sets the number of random views, and POSTGRESQL_SEED the first seed. Each seed has five views.
import { readFileSync } from "node:fs"
import { afterAll, beforeAll, expect, test } from "vitest"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { forSeeds } from "../simulated/seeds.ts"
import { runWithFaults } from "../sql-views/harness/fault-run.ts"
import { postgresFeature } from "./feature.ts"
import { randomQuery } from "./random-query.ts"
import { runViews } from "./run-views.ts"
import { PostgresServer } from "./server.ts"
import { everyNth, sampled } from "../tiers/sample.ts"

const VIEWS = Number(process.env["POSTGRESQL_VIEWS"] ?? sampled(5, 300))
const FIRST_SEED = Number(process.env["POSTGRESQL_SEED"] ?? 0)
const VIEWS_PER_SEED = 5
/** previews.slow.test.ts compares all of them. */
const EXAMPLES = everyNth(
  ["examples", "clauses"].flatMap((name) =>
    readFileSync(new URL(`testdata/${name}.sql`, import.meta.url), "utf8").match(/^[^-\n].*/gm)!,
  ),
  10,
)

const range = (first: number, count: number): number[] =>
  Array.from({ length: Math.ceil(count) }, (_, at) => first + at)

let server: PostgresServer
beforeAll(() => void (server = new PostgresServer()))
afterAll(() => server.stop())

test.for(range(0, EXAMPLES.length / VIEWS_PER_SEED))("examples equal PostgreSQL's results, part %i", async (part) => {
  const outcomes = await runViews(server, 1, () => EXAMPLES.slice(part * VIEWS_PER_SEED, (part + 1) * VIEWS_PER_SEED))
  expect(outcomes.filter(({ problem }) => problem !== null)).toEqual([])
})

test.for(range(FIRST_SEED, VIEWS / VIEWS_PER_SEED))(
  "random views equal PostgreSQL's results, seed %i",
  async (seed) => {
    const outcomes = await runViews(server, seed, (nowMs) =>
      range(seed * VIEWS_PER_SEED, VIEWS_PER_SEED).map((at) => randomQuery(new SimulatedRandom(`view ${at}`), nowMs)),
    )
    expect(outcomes.filter(({ problem }) => problem !== null)).toEqual([])
  },
)

test.for(range(FIRST_SEED, VIEWS / VIEWS_PER_SEED))(
  "random views with every construct equal PostgreSQL's results, as written and as it prints them, seed %i",
  async (seed) => {
    const draw = (nowMs: number): string[] =>
      range(seed * VIEWS_PER_SEED, VIEWS_PER_SEED).map((at) =>
        randomQuery(new SimulatedRandom(`view ${at}`), nowMs, true),
      )
    for (const spelling of everyNth(["written", "printed"] as const, 2, seed))
      expect((await runViews(server, seed, draw, spelling)).filter(({ problem }) => problem !== null)).toEqual([])
  },
)

forSeeds("random views equal PostgreSQL's results under faults", { all: 4, sample: [] }, (_, environment) =>
  runWithFaults(postgresFeature(server), environment),
)

forSeeds("random views with every construct equal PostgreSQL's results under faults", 4, (_, environment) =>
  runWithFaults(postgresFeature(server, true), environment),
)
