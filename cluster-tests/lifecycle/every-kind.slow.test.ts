// Takes random views of every kind through indexes, replacement, renaming and refreshes, and compares them with SQLite.
import { expect } from "vitest"
import type { Random } from "../../runtime/random.ts"
import { oneIn, pick, shuffled } from "../../simulation/operator/draws.ts"
import { forSeeds } from "../simulated/seeds.ts"
import { type Feature, baseTables, createStatement } from "../sql-views/harness/feature.ts"
import { rowText } from "../sql-views/harness/rows.ts"
import { Session } from "../sql-views/harness/session.ts"
import { createTable } from "../sql-views/harness/tables.ts"
import { ViewSet } from "../sql-views/harness/view-set.ts"
import { exampleWrites, randomWrite } from "../sql-views/harness/writes.ts"

const NAMES =
  "distinct join-plans joins null-entries over-joins stage-unions staged-queries stages top-n union unnest window-functions"
const FEATURES: Feature[] = await Promise.all(
  NAMES.split(" ").map(async (name) => (await import(`../sql-views/features/${name}.ts`)).FEATURE),
)
const JUMP_SECONDS = 20_000

forSeeds(
  "every kind of view can be indexed, replaced, renamed and refreshed",
  { all: 48, sample: [2, 3, 7] },
  async (seed, environment) => {
    const configure = () => ({ hasViewExtensions: true, tokensPerNode: 1 })
    const cluster = await environment.start({ warned: () => undefined, configure })
    const { clock, scheduler } = cluster.simulation
    const [random, session] = [cluster.simulation.random.child("lifecycle"), new Session(cluster)]
    const feature = FEATURES[seed % FEATURES.length]!
    const views = feature.draw(random, "v")
    const tables = baseTables(views)
    const set = new ViewSet(session, feature, tables)
    const onAll = (statement: (name: string) => string): Promise<void> =>
      session.run(views.flatMap(({ name }) => [statement(name), `WAIT FOR VIEW ${name}`]))
    const options = () => ({ tieMicros: 50_000, ttlsSeconds: [JUMP_SECONDS / 2], nowMicros: clock.nowMicros() })
    const write = () => session.run(Array.from({ length: 12 }, () => randomWrite(random, tables, options())))
    await cluster.wait(
      session.run([
        "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2}",
        ...tables.map(createTable),
        ...exampleWrites(seed, tables),
      ]),
    )
    await cluster.wait(set.create(views))
    await cluster.wait(onAll((name) => `ALTER MATERIALIZED VIEW ${name} WITH synchronous_updates = false`))
    // No stage can store rows whose visible key repeats, and a refreshed view needs one for an index.
    const indexed = views.filter(({ hasHiddenKey }) => hasHiddenKey !== true)
    const checkIndex =
      indexed.length === 0
        ? async () => {}
        : await cluster.wait(randomIndex(session, random, pick(random, indexed).name))
    const first = views[0]!
    await cluster.wait(
      session.run([
        `ALTER MATERIALIZED VIEW ${first.name} RENAME TO other`,
        `ALTER MATERIALIZED VIEW other RENAME TO ${first.name}`,
        createStatement(first).replace("MATERIALIZED VIEW IF NOT EXISTS", "OR REPLACE MATERIALIZED VIEW"),
      ]),
    )
    await cluster.wait(write())
    await cluster.wait(set.check(1))
    await cluster.wait(onAll((name) => `ALTER MATERIALIZED VIEW ${name} WITH synchronous_updates = false`))
    await cluster.wait(checkIndex())
    await cluster.wait(onAll((name) => `ALTER MATERIALIZED VIEW ${name} WITH refresh = 'on_demand'`))
    const frozen = await cluster.wait(set.readBase())
    await cluster.wait(write())
    scheduler.jump(JUMP_SECONDS * 1e6)
    await cluster.wait(session.sleep(3000))
    await cluster.wait(set.compare(frozen, 1))
    await cluster.wait(checkIndex())
    await cluster.wait(onAll((name) => `REFRESH MATERIALIZED VIEW ${oneIn(random, 2) ? "CONCURRENTLY" : ""} ${name}`))
    await cluster.wait(set.check(1))
    await cluster.wait(checkIndex())
    await cluster.wait(session.run(tables.map(({ name }) => `DROP TABLE ${name} CASCADE`)))
    expect(session.stored).toEqual([])
  },
  { nodes: 2, dataCenters: 1, repairEverySeconds: 0, segmentBytes: 256 << 10, linkStallMs: 0 },
)

/** Returns a check that lookups by the indexed columns need no scan, and return the rows of a scan. */
async function randomIndex(session: Session, random: Random, view: string): Promise<() => Promise<void>> {
  const scan = `SELECT * FROM ${view}`
  const all = (await session.send(scan)).metadata!.columns.map((column, at) => ({ ...column, at }))
  const usable = all.filter(({ type }) => type.kind === "native" && ["int", "bigint", "text"].includes(type.name))
  const columns = shuffled(random, usable).slice(0, 1 + random.below(2))
  if (columns.length > 0) await session.send(`CREATE INDEX ON ${view} (${columns.map(({ name }) => `"${name}"`)})`)
  return async () => {
    const [{ rows: stored }, rows] = [await session.allPages(scan), await session.rows(scan)]
    const keyOf = (row: (typeof stored)[number]) => columns.map(({ at }) => row[at]!)
    const keys = stored.map(keyOf).filter((key) => key.length > 0 && key.every((value) => value?.length > 0))
    const query = `${scan} WHERE ${columns.map(({ name }) => `"${name}" = ?`).join(" AND ")}`
    for (const values of shuffled(random, keys).slice(0, 3)) {
      const wanted = rows.filter((_, at) => JSON.stringify(keyOf(stored[at]!)) === JSON.stringify(values))
      const found = await session.rows(query, { values, pageSize: 2 })
      expect(found.map((row) => rowText(row)).sort(), query).toEqual(wanted.map((row) => rowText(row)).sort())
      expect(JSON.stringify(await session.rows(`EXPLAIN ${query}`, { values })), query).not.toMatch(/scan|not used/i)
    }
  }
}
