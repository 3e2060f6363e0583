// Takes backups with nodes down, and without a majority of the Raft voters. A backup must contain everything that it
// does not report as missing.
import { existsSync, writeFileSync } from "node:fs"
import { type Client, types } from "cassandra-driver"
import { afterAll, beforeAll, expect, test } from "vitest"
import { readManifest } from "../../node/admin/backup-manifest.ts"
import type { BackupRange } from "../../node/admin/backup-ring.ts"
import { askNode } from "../../node/admin/admin-client.ts"
import { FIRST_ADDRESS, type TestCluster, startCluster } from "../processes/cluster.ts"
import { belvedere, temporaryDirectory } from "../processes/launcher.ts"

const FIRST = { host: FIRST_ADDRESS, port: "7199" }
const KEYS = Array.from({ length: 60 }, (_, k) => k)
const scratch = temporaryDirectory()
let cluster: TestCluster
let tokens: Map<number, bigint>
let warning: string

async function createKeyspace(client: Client, name: string, factor: number): Promise<void> {
  const replication = `{'class': 'SimpleStrategy', 'replication_factor': ${factor}}`
  await client.execute(`CREATE KEYSPACE ${name} WITH replication = ${replication}`)
  await client.execute(`CREATE TABLE ${name}.t (k int PRIMARY KEY, v int)`)
  const update = `UPDATE ${name}.t SET v = 1 WHERE k IN (${KEYS.join()})`
  await client.execute(update, [], { consistency: types.consistencies.all })
}

function backup(name: string, ...args: readonly string[]): ReturnType<typeof belvedere> {
  return belvedere("backup", "-h", FIRST_ADDRESS, ...args, `${scratch.path}/${name}`)
}

function isIn(ranges: readonly BackupRange[], key: number): boolean {
  const token = tokens.get(key) as bigint
  return ranges
    .map(({ start, end }) => [BigInt(start), BigInt(end)] as const)
    .some(([start, end]) => (start < end ? token > start && token <= end : token > start || token <= end))
}

/**
 * Restores the named backup into a new one-node cluster. Returns the restore's stderr and the keys in each keyspace.
 */
async function restored(name: string): Promise<{ error: string; one: number[]; three: number[] }> {
  await cluster.stop()
  cluster = await startCluster({ nodes: 1, hasDefaultTimeouts: true })
  const directory = `${scratch.path}/${name}`
  const { code, error } = await belvedere("restore", "-h", FIRST_ADDRESS, "--replication-factor", "1", directory)
  expect(code, error).toBe(0)
  const client = await cluster.client(1)
  const keysOf = async (keyspace: string): Promise<number[]> =>
    (await client.execute(`SELECT k FROM ${keyspace}.t`)).rows.map((row) => row["k"] as number).sort((a, b) => a - b)
  return { error, one: await keysOf("one"), three: await keysOf("three") }
}

beforeAll(async () => {
  cluster = await startCluster({ nodes: 3, hasDefaultTimeouts: true })
  const client = await cluster.client(1)
  await createKeyspace(client, "three", 3)
  const { rows } = await client.execute("SELECT k, token(k) AS at FROM three.t")
  tokens = new Map(rows.map((row) => [row["k"] as number, BigInt(String(row["at"]))]))
})
afterAll(() => cluster?.stop().finally(scratch.remove))

test("with all nodes up the backup is complete, and a live node cannot be left out", async () => {
  expect(await backup("complete")).toMatchObject({ code: 0, error: "" })
  expect(readManifest(`${scratch.path}/complete`)).not.toHaveProperty("gaps")
  const hosts = [1, 2].map((node) => cluster.local.node(node).address).join()
  expect(await backup("refused", "--hosts", hosts)).toMatchObject({
    code: 2,
    error: expect.stringContaining("is up, but its admin port was not reached"),
  })
  expect(existsSync(`${scratch.path}/refused`)).toBe(false)
})

test("without one of three replicas the backup has every QUORUM write, and the exit code is 3", async () => {
  await cluster.kill(3)
  for (const observer of [1, 2]) await cluster.seen(observer, 3, false)
  expect(await backup("two")).toEqual({
    code: 3,
    out: expect.stringContaining("from 2 of 3 nodes"),
    error: `warning: the backup lacks the files of ${cluster.local.node(3).address}:7000
warning: it has every write at QUORUM or LOCAL_QUORUM; writes at lower levels may be missing\n`,
  })
  await cluster.restart(3)
  await cluster.seen(1, 3, true)
})

test("the only surviving node is backed up during a stuck range movement, and the exit code is 4", async () => {
  const client = await cluster.client(1)
  await createKeyspace(client, "one", 1)
  // The new replicas on node3 cannot store the data that they stream.
  await cluster.fault("disk-full node3 --path tables")
  await client.execute("ALTER KEYSPACE one WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2}")
  for (const node of [1, 2, 3]) await cluster.kill(node)
  await cluster.restart(1)
  const { code, error } = await backup("lone")
  expect(code, error).toBe(4)
  expect(error).toContain("keyspace three is incomplete in 100% of the ring: too few replicas were reached")
  expect(error).toMatch(/keyspace one is incomplete in \d\d\.\d% of the ring: no replica was reached.*\n {2}\(-?\d+, /)
  expect(readManifest(`${scratch.path}/lone`)).toMatchObject({ nodes: [{ ownedRanges: expect.any(Array) }] })
  expect(await askNode(FIRST, "listsnapshots", [])).toEqual({ snapshots: [] })
  warning = error
})

test("a restore repeats the warning, and brings back all rows outside the ranges that it names", async () => {
  const { gaps } = readManifest(`${scratch.path}/lone`)
  const lost = gaps?.incompleteRanges.filter(({ keyspace }) => keyspace === "one") ?? []
  const { error, one, three } = await restored("lone")
  expect({ error, three }).toEqual({ error: warning, three: KEYS })
  // The survivor may have streamed some keys of the lost ranges before the range movement stopped.
  expect(one.filter((key) => !isIn(lost, key))).toEqual(KEYS.filter((key) => !isIn(lost, key)))
  expect(one.length).toBeGreaterThan(0)
  expect(one.length).toBeLessThan(KEYS.length)
})

test("a restore skips the rows that a node still had but no longer owned", async () => {
  const manifest = readManifest(`${scratch.path}/lone`)
  const ownedRanges = [{ keyspace: "three", start: "0", end: String(2n ** 62n) }]
  const nodes = manifest.nodes.map((node) => ({ ...node, ownedRanges }))
  writeFileSync(`${scratch.path}/lone/backup.json`, JSON.stringify({ ...manifest, nodes }))
  expect(await restored("lone")).toMatchObject({ one: [], three: KEYS.filter((key) => isIn(ownedRanges, key)) })
})
