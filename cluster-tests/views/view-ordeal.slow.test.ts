// Randomized test of views under all faults at once. Members join, leave and lose their disks (membership-changes.ts).
// Nodes are killed, lose power and are partitioned. Timestamps lie in the past and the future, cells expire, and a view
// is built while columns are added and dropped.
//
// Every third seed purges tombstones after two seconds. Every fourth seed has no membership change, because the view
// scrub that follows a range movement would hide a wrongly derived entry. The test checks three laws:
//
// 1. Within HEALING_MS of the last fault, no view update is pending and no range is dirty.
// 2. Each view then equals its query at ONE through every node, both now and after all cells have expired. If writes
//    were older than purged tombstones, this holds after a view scrub.
// 3. A view scrub then finds no mismatch.
import { afterAll, expect } from "vitest"
import { CONSISTENCY, RequestError } from "../../cql/errors.ts"
import { VIEW_PURGE_AFTER_SECONDS } from "../../data/entries/view-message-age.ts"
import { kindOfError } from "../../runtime/bugs.ts"
import type { Random } from "../../runtime/random.ts"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { MembershipChanges } from "../simulated/membership-changes.ts"
import {
  type ModelRow,
  type Modelled,
  pick,
  randomJoin,
  randomTable,
  randomView,
  randomWrite,
} from "../simulated/random-views.ts"
import { forSeeds } from "../simulated/seeds.ts"
import { intRows, isDelivered, sorted } from "../simulated/int-queries.ts"
import { NOTHING_FOUND, valuesOf } from "../simulated/view-session.ts"

const WRITES = 60
/**
 * The time allowed for views to converge. An entry with data that the base row lacks is held for two minutes before it
 * is replaced, and replacing one may uncover another.
 */
const HEALING_MS = 600_000
const LONG_TTL_SECONDS = 100_000
/** A timestamp in the year 2096, in microseconds. */
const FUTURE = 4e15

type View = Pick<Modelled, "name" | "create" | "rows">

const totals = { seeds: 0, changes: 0, faults: 0, rows: 0 }
afterAll(() => {
  if (totals.seeds >= 100)
    console.log(
      `reported: ${totals.seeds} seeds, ${totals.changes} changes of members, ${totals.faults} kills, losses of power and cuts, ${totals.rows} view rows verified`,
    )
})

function sums(name: string, table: Modelled): View {
  return {
    name,
    create: `CREATE MATERIALIZED VIEW IF NOT EXISTS k.${name} AS SELECT b, count(*) AS n, sum(c) AS s FROM k.${table.name} GROUP BY b`,
    rows: (tables) =>
      [...Map.groupBy(table.rows(tables), ({ b = null }) => b)].map(([b, rows]) => {
        const values = rows.flatMap(({ c }) => c ?? [])
        return { b, n: rows.length, s: values.length === 0 ? null : values.reduce((sum, c) => sum + c) }
      }),
  }
}

/**
 * Sends WRITES random statements without waiting for their responses. The statements in `others` take the place of some
 * of the writes.
 */
async function write(
  cluster: SimulatedCluster,
  random: Random,
  table: Modelled,
  from: number,
  others: string[],
): Promise<void> {
  const othersFrom = from + random.below(WRITES - 10)
  for (let count = from; count < from + WRITES; count++) {
    await cluster.simulation.clock.sleep(random.below(2) * random.float() * 300)
    const serving = cluster.running.filter(({ parts }) => parts.isReady)
    if (serving.length === 0) continue
    const { node, store, metadata } = pick(random, serving)
    const stamp = count + (random.below(15) === 0 ? FUTURE : 0)
    const text =
      (count >= othersFrom ? others.shift() : undefined) ??
      randomWrite(random, table, stamp, pick(random, [2, LONG_TTL_SECONDS]))
    const consistency = pick(random, [CONSISTENCY.one, CONSISTENCY.quorum])
    cluster
      .client(node)
      .query(text, { consistency })
      .catch((error: unknown) => expect(error).toBeInstanceOf(RequestError))
    const base = metadata.current().schema.table("k", table.name)
    if (base === null || random.below(8) > 0) continue
    store.operations
      ?.compact([pick(random, [base, ...base.views]).id])
      .catch((error: unknown) => expect(kindOfError(error)).toBe("expected"))
  }
}

async function healed(changes: MembershipChanges): Promise<void> {
  const { cluster } = changes
  const isHealed = (): boolean =>
    changes.isWhole && isDelivered(cluster) && cluster.running.every(({ views }) => views.dirty.views.length === 0)
  for (let passedMs = 0; !isHealed(); passedMs += 500) {
    if (passedMs > HEALING_MS) {
      const backlogs = cluster.running.map(
        ({ node, views }) => `${node} has ${views.pending} pending, dirty [${views.dirty.views}]`,
      )
      expect.fail(`law 1: ${backlogs.join("; ")}`)
    }
    await cluster.sleep(500)
  }
}

async function check(
  changes: MembershipChanges,
  random: Random,
  views: readonly View[],
  isPurged: boolean,
): Promise<void> {
  const { cluster } = changes
  const { node } = pick(random, cluster.running)
  const scrub = async (args: string) =>
    valuesOf(await cluster.wait(cluster.client(node).query(`REPAIR MATERIALIZED VIEW k.${args}`)))[0]
  const base = (nowSeconds: number): Promise<ModelRow[]> => intRows(cluster, "SELECT * FROM k.t", { node, nowSeconds })
  const now = (): number => Math.floor(cluster.simulation.clock.nowMicros() / 1e6)
  for (const { create } of views) await intRows(cluster, create, { node })
  // A read at ALL repairs the base table, and those repairs are passed on to the views.
  await base(now())
  await healed(changes)
  if (isPurged) for (const { name } of views) expect(await scrub(name)).toMatchObject({ state: "done" })
  for (const nowSeconds of [now(), now() + 2 * LONG_TTL_SECONDS]) {
    const tables = new Map([["t", await base(nowSeconds)]])
    for (const view of views) {
      for (const through of cluster.running) {
        const shown = await intRows(cluster, `SELECT * FROM k.${view.name}`, {
          node: through.node,
          nowSeconds,
          consistency: CONSISTENCY.one,
        })
        expect(sorted(shown), `law 2: ${view.create} through node ${through.node}`).toEqual(sorted(view.rows(tables)))
        totals.rows += shown.length
      }
    }
  }
  expect(await scrub(`${pick(random, views).name} DRY RUN`), "law 3").toMatchObject(NOTHING_FOUND)
}

forSeeds("views under all faults and operations at once", { all: 3, sample: [1, 3] }, async (seed, environment) => {
  const isPurged = seed % 3 === 0
  const changes = await MembershipChanges.start(environment, "k", { hasViewExtensions: true })
  const { cluster } = changes
  const { clock } = cluster.simulation
  const random = cluster.simulation.random.child("views")
  const table = randomTable(random, "t")
  const drawn = (name: string): View =>
    pick(random, [
      randomView(random, name, table),
      randomView(random, name, table),
      sums(name, table),
      randomJoin(random, name, table, table),
    ])
  const [early, late] = [drawn("early"), drawn("late")]
  const schema = [`CREATE KEYSPACE k WITH replication = ${environment.replicationText}`, table.create, early.create]
  const hasty = ["TABLE k.t", "MATERIALIZED VIEW k.early"].map((what) => `ALTER ${what} WITH gc_grace_seconds = 2`)
  for (const text of [...schema, ...(isPurged ? hasty : [])]) await intRows(cluster, text)
  try {
    if (isPurged)
      await cluster.wait(
        write(cluster, random, table, -WRITES / 2, []).then(() => clock.sleep((VIEW_PURGE_AFTER_SECONDS + 70) * 1000)),
      )
    environment.startBackgroundFaults(cluster)
    let isOver = false
    const work = Promise.all([
      write(cluster, random, table, 0, [late.create, "ALTER TABLE k.t ADD more int", "ALTER TABLE k.t DROP more"]),
      seed % 4 === 1 ? null : clock.sleep(random.float() * 4000).then(() => changes.change(random.child("change"))),
    ])
    await cluster.wait(
      Promise.all([
        work.then(() => (isOver = true)),
        changes.injectFaults(random.child("nemesis"), () => !isOver, ["kill", "powerLoss"]),
      ]),
    )
    environment.stopBackgroundFaults(cluster)
    // Let the requests that are still in flight finish or time out.
    await cluster.sleep(12_000)
    await healed(changes)
    await check(changes, random, [early, late], isPurged)
  } catch (error) {
    throw changes.explained(error)
  }
  totals.seeds++
  totals.changes += changes.done.length
  totals.faults += changes.faults
})
