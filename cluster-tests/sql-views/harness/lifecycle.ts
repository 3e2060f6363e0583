// What must work for every view, from CREATE to DROP. The steps run in order on one cluster of three nodes, and each
// covers all of a feature's examples.
import { expect } from "vitest"
import { InvalidRequestError, SyntaxError } from "../../../cql/errors.ts"
import type { TableId } from "../../../data/schema/schema.ts"
import { run as password } from "../../../node/security/password-job.ts"
import { SimulatedCluster } from "../../../simulation/cluster/cluster.ts"
import { copyDirectory } from "../../../simulation/operator/disk-copy.ts"
import { securedNode } from "../../simulated/secured-node.ts"
import { ViewSession } from "../../simulated/view-session.ts"
import { type Feature, baseTables, createStatement, mentions } from "./feature.ts"
import { checkDescribe, checkExplain, checkSystemSchema } from "./introspection.ts"
import { Session } from "./session.ts"
import { type Table, createTable } from "./tables.ts"
import { ViewSet } from "./view-set.ts"
import { exampleWrites } from "./writes.ts"

interface Run {
  readonly feature: Feature
  readonly session: Session
  readonly set: ViewSet
  readonly tables: readonly Table[]
  /** For each view, the tables that its CREATE added, including hidden ones. */
  readonly storage: Map<string, TableId[]>
}

const replication = (factor: number): string =>
  `replication = {'class': 'SimpleStrategy', 'replication_factor': ${factor}}`

export async function runLifecycle(feature: Feature): Promise<void> {
  const { cluster } = await securedNode(
    {},
    { hasViewExtensions: true, tokensPerNode: 2 },
    { nodes: 3, metadataLagMs: 2, obligationChecksPerEvent: 1, simulation: { bodies: { password } } },
  )
  const session = new Session(cluster)
  session.role = "cassandra"
  const tables = baseTables(feature.examples)
  const run: Run = { feature, session, tables, set: new ViewSet(session, feature, tables), storage: new Map() }
  await cluster.wait(
    session.run(["DROP KEYSPACE ks", `CREATE KEYSPACE ks WITH ${replication(3)}`, ...tables.map(createTable)]),
  )
  for (const step of [backfill, introspection, repair, permissions, waitForView, restart, truncate, drop]) {
    await cluster.wait(step(run)).catch((error: Error) => {
      error.message = `step ${step.name}: ${error.message}`
      throw error
    })
  }
}

export async function runWithoutExtensions({ examples }: Feature): Promise<void> {
  const cluster = await SimulatedCluster.start({ seed: 1, nodes: 1, configure: () => ({ hasViewExtensions: false }) })
  const session = new Session(cluster)
  await cluster.wait(
    session.run([`CREATE KEYSPACE ks WITH ${replication(1)}`, ...baseTables(examples).map(createTable)]),
  )
  for (const view of examples) {
    await expect(cluster.wait(session.send(createStatement(view))), view.name).rejects.toSatisfy(
      (error) => error instanceof InvalidRequestError || error instanceof SyntaxError,
    )
  }
}

async function backfill({ feature, session, set, tables, storage }: Run): Promise<void> {
  await session.run(exampleWrites(0, tables))
  for (const view of feature.examples) {
    const before = new Set(session.stored.map(({ id }) => id))
    await set.create([view])
    storage.set(
      view.name,
      session.stored.map(({ id }) => id).filter((id) => !before.has(id)),
    )
  }
  await set.check(8)
  for (const reader of set.readers) expect(await reader.scan(null, {}), `the rows of ${reader.name}`).not.toEqual([])
}

async function introspection({ session, set }: Run): Promise<void> {
  await checkSystemSchema(session, set)
  await checkDescribe(session, set)
  await checkExplain(session, set)
}

async function repair({ session, set, storage }: Run): Promise<void> {
  for (const [name, ids] of storage) {
    const { store } = session.cluster.node(2)
    // A stage notices that its result is gone, and refills it without a repair. That would also refill the view.
    const results = session.stored.flatMap(({ id, stage }) => (stage !== undefined && ids.includes(id) ? id : []))
    for (const id of results) await store.truncate(id)
    if (results.length > 0) await set.check(0)
    for (const id of ids) if (!results.includes(id)) await store.truncate(id)
    const [found] = await session.rows(`REPAIR MATERIALIZED VIEW ${name} DRY RUN`)
    expect(found?.["missing"], `the rows that ${name} lacks`).toBeGreaterThan(0)
    expect(await session.rows(`REPAIR MATERIALIZED VIEW ${name}`), name).toMatchObject([{ state: "done" }])
  }
  await set.compare(await set.readBase(), 0)
  await set.expectCleanScrub()
}

/** Each statement needs its permission on every base table, and on nothing else. */
async function permissions({ session, set: { views } }: Run): Promise<void> {
  for (const view of views) {
    const bases = baseTables([view], views).map(({ name }) => name)
    await session.run(bases.map((base) => `GRANT ALL ON ${base} TO u`))
    for (const [permission, ...statements] of [
      ["SELECT", `SELECT * FROM ${view.name}`, `EXPLAIN SELECT * FROM ${view.name}`],
      ["MODIFY", `PRUNE MATERIALIZED VIEW ${view.name}`],
      ["ALTER", createStatement({ ...view, name: "twin" })],
      ["ALTER", "ALTER MATERIALIZED VIEW twin WITH comment = 'altered'", "DROP MATERIALIZED VIEW twin"],
    ]) {
      for (const base of bases) {
        await session.send(`REVOKE ${permission} ON ${base} FROM u`)
        for (const text of statements) {
          const what = `${view.name} without ${permission} on ${base}: ${text}`
          await expect(session.send(text, { role: "u" }), what).rejects.toThrow(
            `no ${permission} permission on <table ks.${base}>`,
          )
        }
        await session.send(`GRANT ${permission} ON ${base} TO u`)
      }
      for (const text of statements) await session.send(text, { role: "u" })
    }
    await session.run(bases.map((base) => `REVOKE ALL ON ${base} FROM u`))
  }
}

async function waitForView({ session, set, tables }: Run): Promise<void> {
  const resume = new ViewSession(session.cluster).starve(3)
  await session.run(exampleWrites(1, tables))
  for (const { name } of set.views)
    await expect(session.send(`WAIT FOR VIEW ${name} USING TIMEOUT 100ms`), name).rejects.toThrow("Timed out waiting")
  resume()
  await set.check(0)
}

/** One node restarts from SSTables and the others from their commit logs. */
async function restart({ session, session: { cluster, nodes }, set, tables }: Run): Promise<void> {
  await cluster.node(1).store.flush()
  await session.run(exampleWrites(2, tables).filter((_, at) => at % 4 === 0))
  for (const node of nodes) cluster.kill(node)
  await Promise.all(nodes.map((node) => cluster.startNode(node)))
  while (!cluster.isStable) await session.sleep(100)
  await set.check(2)
}

async function truncate({ session, set, tables }: Run): Promise<void> {
  for (const table of tables) {
    await session.send(`TRUNCATE ${table.name}`)
    await set.check(0)
    await session.run(exampleWrites(0, [table]))
  }
  await set.check(0)
}

async function drop({ session, set: { views }, tables, storage }: Run): Promise<void> {
  for (const { store } of session.cluster.running) await store.flush()
  for (const view of views.toReversed()) {
    const sources = [
      ...baseTables([view], views).map(({ name }) => `TABLE ${name}`),
      ...views.filter(({ name }) => mentions(view, name)).map(({ name }) => `MATERIALIZED VIEW ${name}`),
    ]
    for (const source of sources)
      await expect(session.send(`DROP ${source}`), source).rejects.toThrow(InvalidRequestError)
    await session.send(`DROP MATERIALIZED VIEW ${view.name}`)
    expect(session.stored.filter(({ id }) => storage.get(view.name)!.includes(id))).toEqual([])
  }
  expect(session.stored.map(({ name }) => name).toSorted()).toEqual(tables.map(({ name }) => name).toSorted())
  expect(await session.rows("SELECT * FROM system_views.view_status")).toEqual([])
  await session.run(exampleWrites(1, tables))
  await session.sleep(5000)
  for (const { node, views: manager, process } of session.cluster.running) {
    expect([manager.pending, manager.dirty.views]).toEqual([0, []])
    const directories = copyDirectory(process.disk, `node${node}`).map(([path]) =>
      Number(/\/tables\/(\d+)/.exec(path)?.[1]),
    )
    expect(directories).toContain(session.stored[0]!.id)
    expect([...storage.values()].flat().filter((id) => directories.includes(id))).toEqual([])
  }
}
