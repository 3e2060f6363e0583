// Lets the fault runs of sql-views use the random queries, with PostgreSQL as the oracle.
import { CONSISTENCY } from "../../cql/errors.ts"
import { SIMULATION_START_MICROS } from "../../runtime/simulated/scheduler.ts"
import type { Feature } from "../sql-views/harness/feature.ts"
import { expectView, expectedResults } from "./compare.ts"
import { randomQuery } from "./random-query.ts"
import type { PostgresServer } from "./server.ts"

export function postgresFeature(server: PostgresServer, hasEveryClause = false): Feature {
  return {
    name: "postgresql",
    examples: [],
    draw(random, name) {
      const sql = randomQuery(random, SIMULATION_START_MICROS / 1000, hasEveryClause)
      return [{ name, sql, cql: sql }]
    },
    async compare(session, base, views) {
      for (const { name, sql } of views) {
        const [expected] = expectedResults(server, base, [sql], session.cluster.simulation.clock.nowMicros() / 1000)
        for (const node of session.nodes)
          await expectView(session, name, expected!, { node, consistency: CONSISTENCY.one })
      }
    },
  }
}
