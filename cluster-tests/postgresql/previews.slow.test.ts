// POSTGRESQL_PREVIEWS sets the number of random queries, and POSTGRESQL_SEED the first seed. Each seed has ten queries.
import { randomUUID } from "node:crypto"
import { readFileSync } from "node:fs"
import { afterAll, beforeAll, expect, test } from "vitest"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { drawSizes } from "../../simulation/cluster/shrunken-sizes.ts"
import { pick } from "../../simulation/operator/draws.ts"
import { HOUR_MS } from "../../simulation/operator/world.ts"
import { Session } from "../sql-views/harness/session.ts"
import { readBase } from "../sql-views/harness/sqlite.ts"
import { TABLES, createTable } from "../sql-views/harness/tables.ts"
import { exampleWrites, randomWrite } from "../sql-views/harness/writes.ts"
import { everyNth } from "../tiers/sample.ts"
import { CREATE_KEYSPACE } from "../view-compiler/sample-schema.ts"
import { type Expected, expectResult, expectedResults, inCqlOrder } from "./compare.ts"
import { randomQuery } from "./random-query.ts"
import { PostgresServer } from "./server.ts"
import { querySeeds } from "./seeds.ts"
import { findKeyspace, findTable } from "../../cql/catalog/edit.ts"
import { compileStatement } from "../../cql/compile.ts"
import { evaluatorOf } from "../../cql/expressions/computation.ts"
import { DETERMINISTIC_CONTEXT } from "../../cql/functions/context.ts"
import type { SchemaPlan } from "../../cql/plan.ts"
import { isProvablyUnique } from "../../cql/views/unique-keys.ts"
import { resolveSchema } from "../../data/schema/resolve-schema.ts"
import type { SchemaDescriptor } from "../../data/schema/schema.ts"

const PER_SEED = 10
const SEEDS = querySeeds("POSTGRESQL_PREVIEWS", PER_SEED, 50)

let server: PostgresServer
beforeAll(() => void (server = new PostgresServer()))
afterAll(() => server.stop())

/** Returns the problems of the queries, over tables with deleted, expired and expiring cells. */
async function previewAll(seed: number, queriesAt: (nowMs: number) => readonly string[]): Promise<string[]> {
  const sizes = drawSizes(seed, seed % 2 === 0 ? "production" : "mixed")
  const cluster = await SimulatedCluster.start({
    seed,
    nodes: 1,
    configure: () => ({ hasViewExtensions: true, sizes }),
  })
  const { clock, scheduler } = cluster.simulation
  const random = cluster.simulation.random.child("writes")
  const session = new Session(cluster)
  const queries = queriesAt(clock.nowMicros() / 1000)
  const options = { nowMicros: clock.nowMicros(), tieMicros: 1000, ttlsSeconds: [1800, 5400] }
  const writes = [...exampleWrites(seed), ...Array.from({ length: 30 }, () => randomWrite(random, TABLES, options))]
  await cluster.wait(session.run([CREATE_KEYSPACE, ...TABLES.map(inCqlOrder).map(createTable), ...writes]))
  scheduler.jump(HOUR_MS * 1000)
  const base = await cluster.wait(readBase(TABLES, (text) => session.rows(text)))
  const problems: string[] = []
  const results = expectedResults(server, base, queries, clock.nowMicros() / 1000)
  for (const expected of results) {
    const pageSize = pick(random, [5000, 1 + (expected.rows.length >> 3)])
    const compared = expectResult(session, `PREVIEW ${expected.query}`, expected, { pageSize })
    await cluster.wait(compared.catch((error: unknown) => problems.push(String(error))))
  }
  return problems.length > 0 ? problems : everyNth(results, 4).flatMap((each) => falseKeys(cluster.state.schema, each))
}

/** Tries each column, each pair and all columns. Returns those that are proven unique, but repeat in PostgreSQL's rows. */
function falseKeys(schema: SchemaDescriptor, { query, rows }: Expected): string[] {
  const functions = { ...DETERMINISTIC_CONTEXT, nowMicros: () => 0, isViewDefinition: false, hasViewExtensions: true }
  const resolved = resolveSchema(schema, [], evaluatorOf)
  const { plan } = compileStatement(`CREATE MATERIALIZED VIEW v AS ${query}`, resolved, "ks", functions)
  const keyspace = findKeyspace((plan as SchemaPlan).transform(resolved, schema, 0, randomUUID).next, "ks")!
  const names = Object.keys(rows[0] ?? {})
  return [names, ...names.flatMap((a, at) => names.slice(at).map((b) => [a, b]))].flatMap((key) => {
    const values = rows.map((row) => key.map((name) => row[name])).filter((each) => !each.includes(null))
    const repeats = new Set(values.map((each) => JSON.stringify(each))).size < values.length
    return repeats && isProvablyUnique(keyspace, findTable(keyspace, "v")!, key) ? `${key} repeats in ${query}` : []
  })
}

test.for(SEEDS)("random previews equal PostgreSQL's results, seed %i", async (seed) => {
  const draw = (nowMs: number): string[] =>
    Array.from({ length: PER_SEED }, (_, at) => randomQuery(new SimulatedRandom(`preview ${seed} ${at}`), nowMs, true))
  expect(await previewAll(seed, draw)).toEqual([])
})

test.for(["examples", "clauses"])("previews of %s.sql equal PostgreSQL's results", async (name) => {
  const queries = readFileSync(new URL(`testdata/${name}.sql`, import.meta.url), "utf8").match(/^[^-\n].*/gm)!
  expect(await previewAll(1, () => queries)).toEqual([])
})
