// Runs the examples of all features on real processes, each feature in its own keyspace: the driver's metadata,
// `belvedere view verify`, and a backup that is restored into a cluster of another size.
import { readdirSync } from "node:fs"
import { type Client, types } from "cassandra-driver"
import { expect, onTestFinished, test } from "vitest"
import { FEW_TOKENS, FIRST_ADDRESS, startCluster } from "../processes/cluster.ts"
import { belvedere, temporaryDirectory } from "../processes/launcher.ts"
import { type Feature, baseTables, createStatement } from "./harness/feature.ts"
import { type Row, type Value, expectRows } from "./harness/rows.ts"
import { Sqlite, readBase } from "./harness/sqlite.ts"
import { createTable } from "./harness/tables.ts"
import { exampleWrites } from "./harness/writes.ts"
import { everyNth, rotated } from "../tiers/sample.ts"

test("the examples work with a driver, verify, backup and restore", async () => {
  const features = await loadFeatures()
  const { path, remove } = temporaryDirectory()
  let cluster = await startCluster({ nodes: 2, nodeArguments: FEW_TOKENS })
  onTestFinished(() => cluster.stop().finally(remove))
  let client = await cluster.client(1)
  const before = new Map<Feature, Row[][]>()
  for (const feature of features) {
    const [keyspace, tables] = [keyspaceOf(feature), baseTables(feature.examples)]
    for (const text of [
      `CREATE KEYSPACE ${keyspace} WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2}`,
      `USE ${keyspace}`,
      ...tables.map(createTable),
      ...exampleWrites(1, tables),
      ...feature.examples.map(createStatement),
      ...exampleWrites(0, tables),
    ])
      await client.execute(text)
    before.set(feature, await check(client, feature))
    for (const { name } of rotated(feature.examples, feature.examples.slice(-1))) {
      const verified = await belvedere("view", "verify", `${keyspace}.${name}`, "--host", FIRST_ADDRESS)
      expect(verified, name).toMatchObject({ code: 0, out: "" })
    }
  }
  expect(await belvedere("backup", "-h", FIRST_ADDRESS, path)).toMatchObject({ code: 0, error: "" })
  await cluster.stop()

  cluster = await startCluster({ nodes: 1, nodeArguments: FEW_TOKENS })
  const restored = await belvedere("restore", "-h", FIRST_ADDRESS, "--replication-factor", "1", path)
  expect(restored).toMatchObject({ code: 0, error: "" })
  client = await cluster.client(1)
  for (const feature of features) {
    await client.execute(`USE ${keyspaceOf(feature)}`)
    expect(await check(client, feature)).toEqual(before.get(feature))
    for (const text of exampleWrites(2, baseTables(feature.examples))) await client.execute(text)
    await check(client, feature)
  }
})

/** SQL_VIEWS_FEATURE selects a single feature by its name. */
async function loadFeatures(): Promise<Feature[]> {
  const files = readdirSync(new URL("features", import.meta.url))
  const modules = await Promise.all(files.map((file) => import(`./features/${file}`) as Promise<{ FEATURE?: Feature }>))
  const features = modules
    .flatMap(({ FEATURE }) => FEATURE ?? [])
    .filter(({ name }) => name === (process.env["SQL_VIEWS_FEATURE"] ?? name))
  expect(features).not.toEqual([])
  // The crossed test also takes every kind of view through these tools.
  return [...everyNth(features, 3)]
}

function keyspaceOf({ name }: Feature): string {
  return `ks_${name.replaceAll("-", "_")}`
}

/** Compares the rows and the metadata of each example with SQLite, and returns the rows. */
async function check(client: Client, feature: Feature): Promise<Row[][]> {
  const tables = baseTables(feature.examples)
  using expected = new Sqlite(await readBase(tables, (query) => read(client, query)), feature.examples)
  const all: Row[][] = []
  for (const { name } of feature.examples) {
    await client.execute(`WAIT FOR VIEW ${name}`)
    const rows = await read(client, `SELECT * FROM ${name}`)
    expectRows(name, rows, expected.rows(`SELECT * FROM ${name}`))
    all.push(rows)
    const view = await client.metadata.getMaterializedView(keyspaceOf(feature), name)
    const columns = expected.rows(`PRAGMA table_info(${name})`).map((column) => column["name"])
    // The metadata also has the key columns that the view has added.
    const key = [...view.partitionKeys, ...view.clusteringKeys].map((column) => column.name)
    expect(new Set(view.columns.map((column) => column.name)), name).toEqual(new Set([...columns, ...key]))
    expect(view.partitionKeys, name).not.toEqual([])
    expect(tables.map((table) => table.name)).toContain(view.tableName)
  }
  return all
}

async function read(client: Client, query: string): Promise<Row[]> {
  const rows: Row[] = []
  for await (const row of await client.execute(query, [], { prepare: true, fetchSize: 7 }))
    rows.push(Object.fromEntries(Object.entries(row).map(([name, value]) => [name, valueOf(value)])))
  return rows
}

function valueOf(value: unknown): Value {
  if (value === null || typeof value === "string") return value
  if (value instanceof types.LocalDate) return value.toString()
  return Array.isArray(value) || value?.constructor === Object ? JSON.stringify(value) : Number(value)
}
