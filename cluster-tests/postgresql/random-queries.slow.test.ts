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
import { querySeeds } from "./seeds.ts"
import { everyNth, seedRange } from "../tiers/sample.ts"

const VIEWS_PER_SEED = 5
const SEEDS = querySeeds("POSTGRESQL_VIEWS", VIEWS_PER_SEED, 60)
const EXAMPLES = ["examples", "clauses"].flatMap((name) =>
  readFileSync(new URL(`testdata/${name}.sql`, import.meta.url), "utf8").match(/^[^-\n].*/gm)!,
)
/** previews.slow.test.ts compares all examples in every sample. */
const PARTS = everyNth(seedRange(0, Math.ceil(EXAMPLES.length / VIEWS_PER_SEED)), 10)

let server: PostgresServer
beforeAll(() => void (server = new PostgresServer()))
afterAll(() => server.stop())

test.for(PARTS)("examples equal PostgreSQL's results, part %i", async (part) => {
  const outcomes = await runViews(server, 1, () => EXAMPLES.slice(part * VIEWS_PER_SEED, (part + 1) * VIEWS_PER_SEED))
  expect(outcomes.filter(({ problem }) => problem !== null)).toEqual([])
})

test.for(SEEDS)("random views equal PostgreSQL's results, seed %i", async (seed) => {
  const outcomes = await runViews(server, seed, (nowMs) =>
    seedRange(seed * VIEWS_PER_SEED, VIEWS_PER_SEED).map((at) => randomQuery(new SimulatedRandom(`view ${at}`), nowMs)),
  )
  expect(outcomes.filter(({ problem }) => problem !== null)).toEqual([])
})

test.for(SEEDS)(
  "random views with every construct equal PostgreSQL's results, as written and as it prints them, seed %i",
  async (seed) => {
    const draw = (nowMs: number): string[] =>
      seedRange(seed * VIEWS_PER_SEED, VIEWS_PER_SEED).map((at) =>
        randomQuery(new SimulatedRandom(`view ${at}`), nowMs, true),
      )
    for (const spelling of ["written", "printed"] as const)
      expect((await runViews(server, seed, draw, spelling)).filter(({ problem }) => problem !== null)).toEqual([])
  },
)

forSeeds("random views equal PostgreSQL's results under faults", 4, (_, environment) =>
  runWithFaults(postgresFeature(server), environment),
)

forSeeds("random views with every construct equal PostgreSQL's results under faults", 4, (_, environment) =>
  runWithFaults(postgresFeature(server, true), environment),
)
