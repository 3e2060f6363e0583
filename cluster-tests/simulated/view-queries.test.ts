// Law L2 for computed columns, views on views and joins: after a random history with faults a view equals its own query.
//
// The model's rows are then written to an ordinary table with the view's key, and both must answer random reads alike.
import { expect } from "vitest"
import { CONSISTENCY, RequestError } from "../../cql/errors.ts"
import type { Random } from "../../runtime/random.ts"
import type { SimulatedCluster } from "../../simulation/cluster.ts"
import type { Environment } from "../../simulation/environment.ts"
import { run as compact } from "../../storage/jobs/compact.ts"
import { run as flush } from "../../storage/jobs/flush.ts"
import { type ModelRow, type Modelled, pick, randomJoin, randomRead, randomTable, randomView, randomWrite, tableText } from "./random-views.ts"
import { forSeeds } from "./seeds.ts"
import { delivered, intRows, sorted } from "./view-answers.ts"
import { runNemesis } from "./view-nemesis.ts"

const FILE = "cluster-tests/simulated/view-queries.test.ts"
const RUN_MS = 4000
/** Far longer than a history: nothing expires between the read of a table and that of its view. */
const TTL_SECONDS = 100_000

forSeeds("computed columns and views on views equal their queries", FILE, 2, (_, environment) =>
  runHistory(environment, ["t"], (random, [table]) => {
    const parent = randomView(random, "v0", table!)
    const child = randomView(random, "v1", parent)
    return [parent, child, randomView(random, "v2", pick(random, [table!, child]))]
  }))

forSeeds("joins equal their queries", FILE, 3, (_, environment) =>
  runHistory(environment, ["t", "u"], (random, tables) =>
    ["v0", "v1", "v2"].map((name) => randomJoin(random, name, pick(random, tables), pick(random, tables)))))

async function runHistory(environment: Environment, names: string[], viewsOf: (random: Random, tables: Modelled[]) => Modelled[]): Promise<void> {
  const cluster = await environment.start({ simulation: { bodies: { flush, compact } }, configure: () => ({ hasViewExtensions: true }) })
  const random = cluster.simulation.random.child("views")
  const tables = names.map((name) => randomTable(random, name))
  const views = viewsOf(random, tables)
  const late = views.at(-1)!
  await intRows(cluster, `CREATE KEYSPACE k WITH replication = ${environment.replicationText}`)
  for (const { create } of [...tables, ...views.slice(0, -1)]) await intRows(cluster, create)

  environment.begin(cluster)
  const { clock } = cluster.simulation
  const endMs = clock.monotonicMs() + RUN_MS
  const isOver = (): boolean => clock.monotonicMs() >= endMs
  const send = (text: string): void => {
    if (cluster.running.length === 0) return
    const consistency = pick(random, [CONSISTENCY.one, CONSISTENCY.quorum])
    cluster.client(pick(random, cluster.running).node).query(text, { consistency }).catch((error: unknown) => expect(error).toBeInstanceOf(RequestError))
  }
  const writes = async (): Promise<void> => {
    for (let count = 0; !isOver(); count++) {
      send(count === 50 ? late.create : randomWrite(random, pick(random, tables), count, TTL_SECONDS))
      if (count % 20 === 0) send(`SELECT * FROM k.${pick(random, views).name}`)
      await clock.sleep(random.below(2) * random.float() * 150)
    }
  }
  const truncated = `k.${pick(random, names)}`
  await cluster.wait(Promise.all([writes(), runNemesis(cluster, environment, random.child("nemesis"), { isOver, truncated, note: () => undefined })]))
  // Requests that nobody waited for end in this time.
  await environment.settle(cluster, 12_000)
  await intRows(cluster, late.create)
  await delivered(cluster)

  for (const laterSeconds of [0, 2 * TTL_SECONDS]) {
    const nowSeconds = Math.floor(clock.nowMicros() / 1e6) + laterSeconds
    const rows = new Map<string, ModelRow[]>()
    // A read at ALL repairs the table, and the views hear of that.
    for (const name of names) rows.set(name, await intRows(cluster, `SELECT * FROM k.${name}`, { nowSeconds }))
    await delivered(cluster)
    for (const view of views) {
      const options = { nowSeconds, node: pick(random, environment.nodes), consistency: pick(random, [CONSISTENCY.one, CONSISTENCY.all]) }
      const shown = await intRows(cluster, `SELECT * FROM k.${view.name}`, options)
      expect(sorted(shown), `${view.create} in ${laterSeconds} s`).toEqual(sorted(view.rows(rows)))
      if (laterSeconds === 0) await expectReadLikeTable(cluster, random, view, shown)
    }
  }
}

async function expectReadLikeTable(cluster: SimulatedCluster, random: Random, view: Modelled, rows: readonly ModelRow[]): Promise<void> {
  if (rows.length === 0) return
  const twin = `${view.name}_twin`
  await intRows(cluster, tableText(twin, view))
  for (const row of rows) await intRows(cluster, `INSERT INTO k.${twin} JSON '${JSON.stringify(row)}'`)
  for (let count = 0; count < 10; count++) {
    const read = randomRead(random, view, pick(random, rows))
    const pageSize = pick(random, [1, 2, 3, 7, 100])
    const shown = await intRows(cluster, read.replace("$", `k.${view.name}`), { pageSize, consistency: CONSISTENCY.quorum })
    const expected = await intRows(cluster, read.replace("$", `k.${twin}`), { consistency: CONSISTENCY.one })
    expect(shown, `${view.create}\n${read}, in pages of ${pageSize}`).toEqual(expected)
  }
}
