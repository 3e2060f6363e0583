// Creates an archive for stored-data.slow.test.ts by running another release, which must be checked out with its
// dependencies installed:
//
//   node cluster-tests/stored-data/write-stored-data.ts CHECKOUT COMMIT.json.gz [OPTION]
//
// It runs two nodes on 127.0.0.1 and 127.0.0.2 with the default ports, which must be free. Node 2 is killed first, so
// node 1 ends up with hints and view updates for it, and with writes that are only in the commit log.
// write-three-nodes.ts creates the archives of three nodes.
//
//   --basic    leaves out what the first release lacks: change capture, backups, manifests with a base, and SSTables
//              with filter blocks
//   --views    instead writes the views of outdated-views.ts and a backup of them
//   --vectors  instead writes a row whose key has an unsorted set inside a vector
//   --sql      instead writes the views of sql-views.ts
//   --shapes   COMMIT instead writes that release's views of view-shapes.ts, and the rows that they return
//   --dialect  NAME instead writes that dialect's schema of dialect-schemas.ts
//   --transactions  instead writes the tables of accounts.ts, two backups and two transactions in flight; needs MinIO
//   --unfinished    instead writes what unfinished-work.ts describes
//   --maintained    instead writes what maintained-tables.ts describes
//   --filled        instead writes what filled-tables.ts describes
//   --stopped       instead stores a compaction option that ends the nodes of 0.7.0
import assert from "node:assert"
import { globSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs"
import { dirname, join } from "node:path"
import { setTimeout } from "node:timers/promises"
import { errors, types } from "cassandra-driver"
import { S3Server } from "../s3/server.ts"
import { ACCOUNTS, FINISHED, HALF_APPLIED, UNDECIDED, WAIT_FOR_ACCOUNT_VIEWS } from "./accounts.ts"
import { DIALECT_SCHEMAS } from "./dialect-schemas.ts"
import { FILLED_TABLES, LAST_READING, WAIT_FOR_READING_VIEWS } from "./filled-tables.ts"
import {
  COMPACTED_WRITES,
  EXPIRING_ORDER,
  MAINTAINED_SCHEMA,
  SHADOWING_WRITES,
  WAIT_FOR_SHOP_VIEWS,
} from "./maintained-tables.ts"
import { OUTDATED_ROWS, OUTDATED_SCHEMA } from "./outdated-views.ts"
import { ReleaseCluster, SETTLE_MS } from "./release-cluster.ts"
import { SQL_FLUSHED_WRITES, SQL_LOGGED_WRITES, SQL_TABLES, SQL_VIEWS } from "./sql-views.ts"
import { MANY_PARTITIONS, UNSORTED_VECTOR } from "./stored-data.ts"
import { ROWS_FILE, SHAPE_TABLES, SHAPE_WRITES, shapesOf } from "./view-shapes.ts"
import { FINISHED_WORK, LAST_ORDER, REPLACEMENT, WAIT_FOR_ORDER_VIEWS } from "./unfinished-work.ts"

/** Enough tables that the manifest is written with a base. */
const MANY_TABLES = 130
/** An offset in an SSTable. */
const IN_FIRST_BLOCK = 20

const [checkout = "", archive = "", flag, value] = process.argv.slice(2)
if (checkout === "" || archive === "") {
  throw new Error(
    "Usage: write-stored-data.ts CHECKOUT ARCHIVE [--basic | --views | --vectors | --sql | --shapes COMMIT | --dialect NAME | --transactions | --unfinished | --maintained | --filled | --stopped]",
  )
}
const isBasic = flag === "--basic" || flag === "--vectors" || flag === "--shapes"
/** Node 2 then lives on a volume, which becomes the folder node2 of the archive. */
const hasVolume = flag === "--filled" || flag === "--stopped"
const cluster = new ReleaseCluster({
  checkout,
  nodeArguments,
  preload: flag === "--transactions" ? import.meta.resolve("./stall-transactions.ts") : undefined,
})
const { client, directory, launcher } = cluster
try {
  await cluster.start(1, 2)
  if (flag === "--views") await writeViews()
  else if (flag === "--vectors") await writeVectors()
  else if (flag === "--sql") await writeSqlViews()
  else if (flag === "--shapes") await writeShapes()
  else if (flag === "--dialect") for (const each of DIALECT_SCHEMAS[value].statements) await cluster.run("all", each)
  else if (flag === "--transactions") await writeTransactions()
  else if (flag === "--unfinished") await writeUnfinishedWork()
  else if (flag === "--maintained") await writeMaintainedTables()
  else if (flag === "--filled") await writeFilledTables()
  else if (flag === "--stopped") await writeUnusableOption()
  else await writeFormats()
  await setTimeout(SETTLE_MS)
  await cluster.killAll()
  if (hasVolume) {
    renameSync(join(directory, "parent/data"), join(directory, "node2"))
    rmSync(join(directory, "parent"), { recursive: true })
  }
  cluster.pack(archive)
} finally {
  await cluster.close()
}

function nodeArguments(node: number): string[] {
  const data = hasVolume && node === 2 ? ["parent", "--data-volume", "named"] : [`node${node}`]
  const segments = isBasic ? [] : ["--commitlog-segment-size", "1"]
  return ["--data", ...data, ...segments, ...(flag === "--dialect" ? [flag, value] : [])]
}

async function writeFormats(): Promise<void> {
  await writeOnBoth()
  if (!isBasic) await writeLaterFormats()
  await cluster.kill(2)
  await setTimeout(SETTLE_MS)
  if (!isBasic) await writeManyPartitions()
  await writeOnFirst()
}

async function writeViews(): Promise<void> {
  for (const statement of [...OUTDATED_SCHEMA, ...OUTDATED_ROWS]) await cluster.run("all", statement)
  cluster.belvedere("backup", "backup")
}

async function writeSqlViews(): Promise<void> {
  const creates = SQL_VIEWS.map(({ name, query }) => `CREATE MATERIALIZED VIEW ks.${name} AS ${query}`)
  const waits = SQL_VIEWS.map(({ name }) => `WAIT FOR VIEW ks.${name}`)
  for (const statement of [...SQL_TABLES, ...creates, ...SQL_FLUSHED_WRITES, ...waits])
    await cluster.run("all", statement)
  cluster.nodetoolOnAll("flush", "ks")
  await cluster.kill(2)
  await setTimeout(SETTLE_MS)
  for (const statement of SQL_LOGGED_WRITES) await cluster.run("one", statement)
}

async function writeShapes(): Promise<void> {
  const views = shapesOf(value)
  const creates = views.map(([name, query]) => `CREATE MATERIALIZED VIEW ks.${name} AS ${query}`)
  for (const statement of [...SHAPE_TABLES, ...creates, ...SHAPE_WRITES]) await cluster.run("all", statement)
  // The first release has no WAIT FOR VIEW.
  if (value === "9a3a0e9") await setTimeout(SETTLE_MS)
  else for (const [name] of views) await cluster.run("all", `WAIT FOR VIEW ks.${name}`)
  const rows: Record<string, string[]> = {}
  for (const [name] of views) {
    const result = await client.execute(`SELECT JSON * FROM ks.${name}`, [], { consistency: types.consistencies.all })
    rows[name] = result.rows.map((row) => String(row.get(0))).sort()
  }
  writeFileSync(join(directory, ROWS_FILE), JSON.stringify(rows))
  // Node 2 keeps its rows in the commit log.
  cluster.belvedere("nodetool", "flush", "ks")
}

async function writeTransactions(): Promise<void> {
  await cluster.run("all", ...ACCOUNTS, FINISHED, ...WAIT_FOR_ACCOUNT_VIEWS)
  cluster.belvedere("backup", "backup")
  await backUpToS3()
  for (const [step, statement] of Object.entries({ rows: HALF_APPLIED, decide: UNDECIDED })) {
    writeFileSync(join(directory, "stall"), step)
    // The statement gets no response.
    cluster.run("all", statement).catch(() => undefined)
    await setTimeout(SETTLE_MS)
  }
}

async function writeUnfinishedWork(): Promise<void> {
  await cluster.run("all", ...FINISHED_WORK, ...WAIT_FOR_ORDER_VIEWS)
  // The build needs every replica, so it cannot end before it is paused.
  await cluster.kill(2)
  await setTimeout(SETTLE_MS)
  await cluster.run("one", REPLACEMENT)
  const { rows: jobs } = await client.execute("SELECT view_name, job_id FROM system_views.view_jobs")
  cluster.belvedere(
    "view",
    "pause",
    "--host",
    "127.0.0.1",
    jobs.find((job) => job["view_name"] === "large$new")!["job_id"],
  )
  await cluster.start(2)
  await setTimeout(SETTLE_MS)
  cluster.nodetoolOnAll("snapshot", "-t", "kept")
  await cluster.run("all", "TRUNCATE thin.loaded")
  cluster.belvedere("nodetool", "import", "thin", "loaded", "kept")
  cluster.belvedere("backup", "backup")
  await damageDeletion()
  await cluster.run("all", LAST_ORDER, "WAIT FOR VIEW ks.best")
  await setTimeout(SETTLE_MS)
  await cluster.kill(1, "SIGTERM")
}

async function writeMaintainedTables(): Promise<void> {
  await cluster.run("all", ...MAINTAINED_SCHEMA, ...COMPACTED_WRITES, ...WAIT_FOR_SHOP_VIEWS)
  cluster.nodetoolOnAll("flush", "ks")
  cluster.nodetoolOnAll("compact", "ks")
  await cluster.run("all", ...SHADOWING_WRITES)
  cluster.nodetoolOnAll("flush", "ks")
  await setTimeout(SETTLE_MS)
  await cluster.run("all", ...WAIT_FOR_SHOP_VIEWS)
  cluster.belvedere("nodetool", "repair", "ks")
  cluster.nodetoolOnAll("snapshot", "-t", "kept")
  cluster.belvedere("backup", "backup")
  await damageDeletion()
  // A partial backup has an exit code of its own.
  assert.throws(() => cluster.belvedere("backup", "damaged-backup"), /has no intact copy of ks.damaged/)
  await cluster.run("all", EXPIRING_ORDER, ...WAIT_FOR_SHOP_VIEWS)
  await setTimeout(SETTLE_MS)
  await cluster.kill(1, "SIGTERM")
}

async function writeFilledTables(): Promise<void> {
  await cluster.run("all", ...FILLED_TABLES)
  await setTimeout(SETTLE_MS)
  cluster.belvedere("nodetool", "repair", "ks")
  cluster.nodetoolOnAll("snapshot", "-t", "kept")
  cluster.belvedere("backup", "backup")
  await cluster.run("all", LAST_READING, ...WAIT_FOR_READING_VIEWS)
  await setTimeout(SETTLE_MS)
  await cluster.kill(1, "SIGTERM")
}

async function writeUnusableOption(): Promise<void> {
  await cluster.run(
    "all",
    "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2}",
    "CREATE TABLE ks.t (k int PRIMARY KEY, v int)",
    "CREATE INDEX ON ks.t (v)",
    "INSERT INTO ks.t (k, v) VALUES (1, 1)",
    "DELETE FROM ks.t WHERE k = 2",
  )
  cluster.nodetoolOnAll("flush", "ks")
  const option = `{'class': 'TimeWindowCompactionStrategy', 'compaction_window_size': ${"9".repeat(310)}}`
  // The nodes may end before they respond.
  await cluster.run("all", `ALTER TABLE ks.t WITH compaction = ${option}`).catch(() => undefined)
}

async function damageDeletion(): Promise<void> {
  const sstables = (): string[] => globSync(join(directory, "node2/**/*.sst"))
  const earlier = sstables()
  await cluster.run("all", "DELETE FROM ks.damaged WHERE k = 2")
  cluster.belvedere("nodetool", "-h", "127.0.0.2", "flush", "ks", "damaged")
  const path = sstables().find((each) => !earlier.includes(each))!
  const bytes = readFileSync(path)
  bytes[IN_FIRST_BLOCK] ^= 1
  writeFileSync(path, bytes)
  assert.throws(() => cluster.belvedere("nodetool", "-h", "127.0.0.2", "verify", "ks", "damaged"))
}

/** Takes a backup in S3, and copies its objects to the folder s3. */
async function backUpToS3(): Promise<void> {
  const server = new S3Server(launcher)
  try {
    await server.start()
    const { code, error } = await server.run(["backup", "s3://test/stored"])
    if (code !== 0) throw new Error(error)
    const store = await server.store("s3://test/stored")
    for await (const { key } of store.list("")) {
      const path = join(directory, "s3", key)
      mkdirSync(dirname(path), { recursive: true })
      writeFileSync(path, (await store.get(key))!)
    }
  } finally {
    await server.stop()
  }
}

async function writeVectors(): Promise<void> {
  const type = "vector<frozen<set<int>>, 1>"
  await cluster.run(
    "all",
    "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2}",
    `CREATE TABLE ks.t (k ${type}, c ${type}, v int, PRIMARY KEY (k, c))`,
    "CREATE MATERIALIZED VIEW ks.by_c AS SELECT * FROM ks.t WHERE k IS NOT NULL AND c IS NOT NULL PRIMARY KEY (c, k)",
  )
  const options = { consistency: types.consistencies.all }
  await client.execute("INSERT INTO ks.t (k, c, v) VALUES (?, ?, 1)", [UNSORTED_VECTOR, UNSORTED_VECTOR], options)
}

async function writeOnBoth(): Promise<void> {
  await cluster.run(
    "all",
    "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2}",
    "CREATE TABLE ks.t (k int, c int, v int, PRIMARY KEY (k, c))",
    "CREATE MATERIALIZED VIEW ks.by_v AS SELECT * FROM ks.t WHERE v IS NOT NULL AND k IS NOT NULL AND c IS NOT NULL " +
      "PRIMARY KEY (v, k, c)",
    "CREATE TABLE ks.counts (k int PRIMARY KEY, n counter)",
    "CREATE TABLE ks.locks (k int PRIMARY KEY, v int)",
    "UPDATE ks.t SET v = 1 WHERE k IN (1, 2, 3) AND c IN (1, 2, 3)",
    "UPDATE ks.counts SET n = n + 5 WHERE k = 1",
    "INSERT INTO ks.locks (k, v) VALUES (1, 1) IF NOT EXISTS",
  )
  cluster.nodetoolOnAll("snapshot", "-t", "kept")
  await cluster.run("all", "DELETE FROM ks.t WHERE k = 2", "DELETE FROM ks.t WHERE k = 3 AND c > 1")
  cluster.nodetoolOnAll("flush")
}

async function writeLaterFormats(): Promise<void> {
  await cluster.run(
    "all",
    "CREATE TABLE ks.captured (k int PRIMARY KEY, v int) WITH cdc = true",
    "INSERT INTO ks.captured (k, v) VALUES (1, 7)",
  )
  cluster.belvedere("backup", "backup")
  await cluster.run(
    "all",
    "CREATE KEYSPACE thin WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
    "CREATE TABLE thin.many (k int PRIMARY KEY)",
    "CREATE KEYSPACE gone WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2}",
  )
  for (let table = 0; table < MANY_TABLES; table++) {
    await cluster.run(
      "all",
      `CREATE TABLE gone.t${table} (k int PRIMARY KEY)`,
      `INSERT INTO gone.t${table} (k) VALUES (1)`,
    )
  }
  cluster.belvedere("nodetool", "flush", "gone")
  await cluster.run("all", "DROP KEYSPACE gone")
}

/**
 * Writes MANY_PARTITIONS partitions into one SSTable of node 1. Node 2 is down, so writes to its keys fail and are
 * skipped.
 */
async function writeManyPartitions(): Promise<void> {
  for (let [key, written] = [0, 0]; written < MANY_PARTITIONS; key++) {
    try {
      await cluster.run("one", `INSERT INTO thin.many (k) VALUES (${key}) USING TIMESTAMP 1`)
      written++
    } catch (error) {
      if (!(error instanceof errors.NoHostAvailableError || error instanceof errors.ResponseError)) throw error
    }
  }
  cluster.belvedere("nodetool", "flush")
}

async function writeOnFirst(): Promise<void> {
  await cluster.run(
    "one",
    "UPDATE ks.t SET v = 2 WHERE k = 1 AND c = 2",
    "DELETE FROM ks.t WHERE k = 1 AND c = 3",
    "INSERT INTO ks.t (k, c, v) VALUES (4, 1, 4) USING TTL 86400",
    "BEGIN UNLOGGED BATCH UPDATE ks.t SET v = 5 WHERE k = 5 AND c = 1; " +
      "UPDATE ks.locks SET v = 5 WHERE k = 5; APPLY BATCH",
    "UPDATE ks.counts SET n = n + 10 WHERE k = 1",
  )
}
