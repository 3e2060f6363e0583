// Creates views on a simulated cluster, and compares them with PostgreSQL after the build and after each of two rounds of
// random writes. An hour passes in each round, so that cells expire and moving windows move.
import { deepStrictEqual } from "node:assert"
import type { Random } from "../../runtime/random.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { pick } from "../../simulation/operator/draws.ts"
import { HOUR_MS } from "../../simulation/operator/world.ts"
import { NOTHING_FOUND } from "../simulated/view-session.ts"
import { expectRows, rowsOf } from "../sql-views/harness/rows.ts"
import { Session } from "../sql-views/harness/session.ts"
import { readBase } from "../sql-views/harness/sqlite.ts"
import { TABLES, createTable } from "../sql-views/harness/tables.ts"
import { exampleWrites, randomWrite } from "../sql-views/harness/writes.ts"
import { CREATE_KEYSPACE } from "../view-compiler/sample-schema.ts"
import { baseText, expectView, expectedResults, inCqlOrder, printedQueries } from "./compare.ts"
import type { PostgresServer } from "./server.ts"
import type { Aggregation } from "../../data/views/view-forms.ts"

export interface Outcome {
  readonly query: string
  /** A refusal, a failure or a difference. */
  problem: string | null
  hadRows: boolean
}

/** A query is used as it was written, or as PostgreSQL prints it. */
export type Spelling = "written" | "printed"

const ROUNDS = 2
const WRITES = 30

export async function runViews(
  server: PostgresServer,
  seed: number,
  queriesAt: (nowMs: number) => readonly string[],
  spelling: Spelling = "written",
  aggregation: Aggregation = "entries",
): Promise<Outcome[]> {
  const cluster = await SimulatedCluster.start({ seed, nodes: 1, configure: () => ({ hasViewExtensions: true }) })
  const { clock, scheduler } = cluster.simulation
  const random = cluster.simulation.random.child("writes")
  const session = new Session(cluster)
  const queries = queriesAt(clock.nowMicros() / 1000)
  const texts = spelling === "written" ? queries : printedQueries(server, queries)
  const outcomes = texts.map((query): Outcome => ({ query, problem: null, hadRows: false }))
  const forEachView = async (step: (at: number) => Promise<unknown>): Promise<void> => {
    for (const [at, outcome] of outcomes.entries())
      outcome.problem ??= await cluster.wait(step(at).then(() => null, String))
  }
  const waitForViews = (): Promise<void> => forEachView((at) => session.send(`WAIT FOR VIEW v${at}`))
  const compare = async (): Promise<void> => {
    await waitForViews()
    const base = await cluster.wait(readBase(TABLES, (text) => session.rows(text)))
    if (process.env["SQL_VIEWS_VERBOSE"] !== undefined) console.log(baseText(base))
    const expected = expectedResults(server, base, queries, clock.nowMicros() / 1000)
    await forEachView(async (at) => {
      const { length } = expected[at]!.rows
      outcomes[at]!.hadRows ||= length > 0
      await expectLookups(session, `v${at}`, random)
      await expectView(session, `v${at}`, expected[at]!, { pageSize: pick(random, [5000, 1 + (length >> 3)]) })
    })
  }

  await cluster.wait(session.run([CREATE_KEYSPACE, ...TABLES.map(inCqlOrder).map(createTable), ...exampleWrites(seed)]))
  await forEachView((at) =>
    session.send(`CREATE MATERIALIZED VIEW v${at} AS ${texts[at]} WITH aggregation = '${aggregation}'`),
  )
  await compare()
  for (let round = 0; round < ROUNDS; round++) {
    const options = { nowMicros: clock.nowMicros(), tieMicros: 1000, ttlsSeconds: [1800, 5400] }
    await cluster.wait(session.run(Array.from({ length: WRITES }, () => randomWrite(random, TABLES, options))))
    await waitForViews()
    scheduler.jump(HOUR_MS * 1000)
    await compare()
  }
  await forEachView((at) => expectMaintainable(session, `v${at}`, aggregation))
  return outcomes
}

/** Checks that a condition on each column, which may select by the view's key, finds the same rows as a scan. */
async function expectLookups(session: Session, view: string, random: Random): Promise<void> {
  const all = await session.allPages(`SELECT * FROM ${view}`)
  if (all.rows.length === 0) return
  const [rows, row] = [rowsOf(all), random.below(all.rows.length)]
  for (const [column, { name, type }] of all.metadata!.columns.entries()) {
    const value = all.rows[row]![column] ?? null
    // Numbers that differ only beyond the precision of a double would look equal here.
    if (type.kind !== "native" || (type.name === "decimal" && value !== null && value.length > 10)) continue
    const text = `SELECT * FROM ${view} WHERE "${name}" ${value === null ? "IS NULL" : "= ?"}`
    const found = await session.rows(text, { values: value === null ? [] : [value] })
    expectRows(
      text,
      found,
      rows.filter((each) => each[name] === rows[row]![name]),
    )
  }
}

/** Checks that REPAIR finds nothing, that SUBSCRIBE starts with every row, and that DESCRIBE's statement is valid. */
async function expectMaintainable(session: Session, view: string, aggregation: Aggregation): Promise<void> {
  if (aggregation === "entries") {
    const [job] = await session.rows(`REPAIR MATERIALIZED VIEW ${view} DRY RUN`)
    deepStrictEqual(job, { ...job, ...NOTHING_FOUND })
  }
  const { rows } = await session.allPages(`SELECT * FROM ${view}`)
  const changes = await session.send(`SUBSCRIBE TO (SELECT * FROM ${view})`, { pageSize: 100 })
  const upserts = changes.rows.filter(([op]) => op?.toString() === "upsert")
  deepStrictEqual(
    upserts.map((row) => row.slice(1, 1 + (rows[0]?.length ?? 0))),
    rows,
  )
  const [described] = await session.rows(`DESCRIBE MATERIALIZED VIEW ${view}`)
  await session.run([`DROP MATERIALIZED VIEW ${view}`, `EXPLAIN ${described!["create_statement"]}`])
}
