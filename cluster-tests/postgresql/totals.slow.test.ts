// Random views that totals can serve equal PostgreSQL's results in both forms. POSTGRESQL_VIEWS sets their number, and
// POSTGRESQL_SEED the first seed.
import { afterAll, beforeAll, expect, test } from "vitest"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { Session } from "../sql-views/harness/session.ts"
import { TABLES, createTable } from "../sql-views/harness/tables.ts"
import { CREATE_KEYSPACE } from "../view-compiler/sample-schema.ts"
import { randomQuery } from "./random-query.ts"
import { runViews } from "./run-views.ts"
import { PostgresServer } from "./server.ts"
import { querySeeds } from "./seeds.ts"

const VIEWS_PER_SEED = 5
const SEEDS = querySeeds("POSTGRESQL_VIEWS", VIEWS_PER_SEED, 40)
/** These save compiling the queries that totals would mostly refuse. */
const WANTED = /\b(count|sum|avg)\(.* GROUP BY |^SELECT (count|sum|avg)\(/
const UNWANTED = /\b(min|max|mode|\w+_agg)\(|\(DISTINCT|WITHIN GROUP/

let server: PostgresServer
beforeAll(() => void (server = new PostgresServer()))
afterAll(() => server.stop())

async function acceptedQueries(seed: number): Promise<string[]> {
  const cluster = await SimulatedCluster.start({ seed, nodes: 1, configure: () => ({ hasViewExtensions: true }) })
  const session = new Session(cluster)
  await cluster.wait(session.run([CREATE_KEYSPACE, ...TABLES.map(createTable)]))
  const queries: string[] = []
  for (let draw = 0; draw < 10_000 && queries.length < VIEWS_PER_SEED; draw++) {
    const query = randomQuery(
      new SimulatedRandom(`totals ${seed} ${draw}`),
      cluster.simulation.clock.nowMicros() / 1000,
      draw % 4 === 0,
    )
    if (!WANTED.test(query) || UNWANTED.test(query) || query.length > 600) continue
    const explained = session.send(`EXPLAIN CREATE MATERIALIZED VIEW v AS ${query} WITH aggregation = 'totals'`)
    const refusal = await cluster.wait(explained.then(() => null, String))
    if (refusal === null) queries.push(query)
    else expect(refusal, query).toContain("needs aggregation = 'entries'")
  }
  return queries
}

test.for(SEEDS)("random aggregate views equal PostgreSQL's results in both forms, seed %i", async (seed) => {
  const queries = await acceptedQueries(seed)
  expect(queries).toHaveLength(VIEWS_PER_SEED)
  for (const form of ["totals", "entries"] as const)
    expect(
      (await runViews(server, seed, () => queries, "written", form)).filter(({ problem }) => problem !== null),
      form,
    ).toEqual([])
})
