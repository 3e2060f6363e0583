// Backups and restores with damaged files, in a directory and in S3, and what else can spoil a restore.
import { globSync, readFileSync, rmSync, writeFileSync } from "node:fs"
import { types } from "cassandra-driver"
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest"
import { listBackups } from "../../cli/backup/s3/catalog.ts"
import { prune } from "../../cli/backup/s3/prune.ts"
import { askNode } from "../../node/admin/admin-client.ts"
import { readManifest } from "../../node/admin/backup-manifest.ts"
import { FIRST_ADDRESS, startCluster } from "../processes/cluster.ts"
import { temporaryDirectory } from "../processes/launcher.ts"
import { type Outcome, S3Server, refuse } from "../s3/server.ts"
import { restoreBody } from "../simulated/restore-body.ts"

const NODE = { host: FIRST_ADDRESS, port: "7199" }
const BYPASSED = expect.stringContaining("warning: the backup has no intact copy of ks.t from node")
const server = new S3Server()
const { path, remove } = temporaryDirectory()
const [INTACT, DAMAGED] = ["intact", "damaged"].map((name) => ({
  directory: `${path}/${name}`,
  s3: `s3://test/${name}`,
}))
const outcomes = new Map<string, Outcome>()

const flipped = (bytes: Buffer): Buffer => Buffer.from(bytes.with(20, bytes[20]! ^ 1))
const backUp = (location: string) => server.run(["backup", "-h", FIRST_ADDRESS, location])
const restore = (...args: string[]) =>
  server.run(["restore", "-h", FIRST_ADDRESS, "--replication-factor", "1", ...args])

// Row 1 is deleted. Nodes 1 and 2 have purged it, and node 3 has the row in one file and its tombstone in another.
beforeAll(async () => {
  await server.start()
  const cluster = await startCluster({ nodes: 3 })
  try {
    const client = await cluster.client(1)
    const write = (text: string) => client.execute(text, [], { consistency: types.consistencies.all })
    const operate = async (verb: string, ...nodes: number[]): Promise<void> => {
      for (const node of nodes)
        await askNode({ ...NODE, host: cluster.local.node(node).address }, verb, [["keyspace", "ks"]])
    }
    const files = (): string[] => globSync(`${cluster.local.node(3).dataDirectory}/data/tables/1000/*.sst`)
    await write("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
    await write("CREATE TABLE ks.t (k int PRIMARY KEY, v int) WITH gc_grace_seconds = 0 AND comment = 'kept'")
    await write("UPDATE ks.t SET v = 1 WHERE k IN (1, 2)")
    await operate("flush", 1, 2, 3)
    const [rows] = files()
    await write("DELETE FROM ks.t WHERE k = 1")
    await operate("flush", 1, 2, 3)
    for (const location of [INTACT.directory, INTACT.s3]) expect(await backUp(location)).toMatchObject({ code: 0 })
    await operate("compact", 1, 2)
    expect(await backUp(INTACT.s3)).toMatchObject({ code: 0 })
    const tombstones = files().find((file) => file !== rows)!
    writeFileSync(tombstones, flipped(readFileSync(tombstones)), { flag: "r+" })
    for (const location of Object.values(DAMAGED)) outcomes.set(location, await backUp(location))
    // The damaged file is in a finished backup now, but must not count as verified.
    expect(await backUp(DAMAGED.s3)).toMatchObject({ code: 3 })
    expect(await askNode(NODE, "listsnapshots", [])).toEqual({ snapshots: [] })
  } finally {
    await cluster.stop()
  }
})
afterAll(() => server.stop().finally(remove))

/** Starts an empty cluster, and returns a function that expects the restored table in it. */
async function newCluster(): Promise<() => Promise<void>> {
  const cluster = await startCluster({ nodes: 1 })
  onTestFinished(() => {
    server.intercept = null
    return cluster.stop()
  })
  return async () => {
    const client = await cluster.client(1)
    const values = async (text: string) => (await client.execute(text)).rows.map((row) => row.get(0))
    expect(await values("SELECT k FROM ks.t")).toEqual([2])
    expect(await values("SELECT comment FROM system_schema.tables WHERE keyspace_name = 'ks'")).toEqual(["kept"])
  }
}

test("a backup of a damaged replica is partial, and its restore brings back no deleted row", async () => {
  const expectRestored = await newCluster()
  expect(outcomes.get(DAMAGED.directory)).toMatchObject({ code: 3, error: BYPASSED })
  expect(
    readManifest(DAMAGED.directory).nodes.filter(({ tables }) => tables[0]!.sstables.some(({ lost }) => lost)),
  ).toHaveLength(1)
  expect(await restore(DAMAGED.directory)).toMatchObject({ code: 0, error: BYPASSED })
  await expectRestored()
})

test("so is one in S3, and a restore with read-only keys warns that it cannot hold it", async () => {
  const expectRestored = await newCluster()
  expect(outcomes.get(DAMAGED.s3)).toMatchObject({ code: 3, error: BYPASSED })
  const backups = await listBackups(await server.store(DAMAGED.s3))
  expect(backups.map(({ state }) => state)).toEqual(["failed", "partial", "failed", "partial"])
  server.intercept = (line, response) => !line.startsWith("GET") && refuse(response, 403, "AccessDenied")
  const { code, error } = await restore(DAMAGED.s3, "--backup", backups[1]!.id)
  expect([code, error]).toEqual([0, BYPASSED])
  expect(error).toMatch(/suspend pruning.*AccessDenied/)
  await expectRestored()
})

test("an interrupted restore can be continued only with the same backup", async () => {
  const expectRestored = await newCluster()
  await askNode(NODE, "restoretables", [["replication-factor", "1"]], restoreBody(readManifest(INTACT.directory)))
  expect(await restore(INTACT.s3)).toMatchObject({
    code: 2,
    error: expect.stringContaining(`has part of the backup of ${readManifest(INTACT.directory).takenAt}`),
  })
  expect(await restore(INTACT.directory)).toMatchObject({ code: 0, error: "" })
  await expectRestored()
})

test("a restore uses the intact replicas, and changes nothing if too few are left", async () => {
  const expectRestored = await newCluster()
  const [first, second] = globSync(`${INTACT.directory}/*/*`).map((folder) => globSync(`${folder}/*.sst`)[0]!)
  const whole = readFileSync(second!)
  rmSync(first!)
  writeFileSync(second!, flipped(whole))
  expect(await restore(INTACT.directory)).toMatchObject({ code: 2, error: expect.stringContaining("Too few intact") })
  writeFileSync(second!, whole)
  expect(await restore(INTACT.directory)).toMatchObject({ code: 3, error: BYPASSED })
  await expectRestored()
})

test("a prune keeps a backup until its restore has ended", async () => {
  const expectRestored = await newCluster()
  const store = await server.store(INTACT.s3)
  const { id } = (await listBackups(store))[0]!
  let during: Outcome | undefined
  server.intercept = async (line) => {
    if (!line.includes("/chunks/")) return
    server.intercept = null
    during = await server.run(["backups", "prune", INTACT.s3, "--keep", "1"])
  }
  expect(await restore(INTACT.s3, "--backup", id)).toMatchObject({ code: 0, error: "" })
  await expectRestored()
  expect(during?.out).toMatch(/is held by a restore[^]*Kept 2 of 2/)
  expect((await prune(store, { keep: 1 })).deleted).toMatchObject([{ id }])
})
