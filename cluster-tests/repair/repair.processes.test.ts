// Runs `nodetool repair` on real processes, for writes that a replica has missed and that neither hints nor read repair
// will deliver.
import { readdirSync, rmSync } from "node:fs"
import { join } from "node:path"
import { types } from "cassandra-driver"
import { afterAll, beforeAll, expect, test } from "vitest"
import { type TestCluster, startCluster } from "../processes/cluster.ts"
import { belvedere } from "../processes/launcher.ts"

const ROWS = 300
const { consistencies } = types
let cluster: TestCluster

beforeAll(async () => {
  cluster = await startCluster({ nodes: 3, hasDefaultTimeouts: true })
})
afterAll(() => cluster?.stop())

function nodetool(node: number, ...args: string[]): ReturnType<typeof belvedere> {
  const { address, adminPort } = cluster.local.node(node)
  return belvedere("nodetool", "-h", address, "-p", String(adminPort), ...args)
}

test("repair restores the writes that a replica missed, in the view too, and fails while a replica is down", async () => {
  const client = await cluster.client(1)
  await client.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
  await client.execute("CREATE KEYSPACE single WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
  await client.execute("CREATE TABLE ks.t (id int PRIMARY KEY, v int)")
  await client.execute(
    "CREATE MATERIALIZED VIEW ks.by_v AS SELECT * FROM ks.t WHERE v IS NOT NULL AND id IS NOT NULL PRIMARY KEY (v, id)",
  )
  const write = (id: number, v: number): Promise<unknown> =>
    client.execute("INSERT INTO ks.t (id, v) VALUES (?, ?)", [id, v], { prepare: true })
  for (let id = 0; id < ROWS; id += 50)
    await Promise.all(Array.from({ length: 50 }, (_, index) => write(id + index, 1)))
  await cluster.kill(3)
  await cluster.seen(1, 3, false)
  await cluster.seen(2, 3, false)
  for (let id = 0; id < ROWS; id += 3)
    await (id % 2 === 0 ? write(id, 2) : client.execute(`DELETE FROM ks.t WHERE id = ${id}`))
  expect(await nodetool(1, "repair", "ks")).toMatchObject({
    code: 2,
    error: expect.stringMatching(
      /^error: Repair job has failed with the error message: Repair command #1 failed with error Endpoint not alive: \/127\.[\d.]+:7000\. Check/,
    ),
  })
  // Delete the hints that the other nodes keep for node 3.
  for (const node of [1, 2]) {
    await cluster.kill(node)
    const hints = join(cluster.local.node(node).dataDirectory, "hints")
    for (const file of readdirSync(hints)) rmSync(join(hints, file))
  }
  await Promise.all([1, 2, 3].map((node) => cluster.restart(node)))
  for (const node of [1, 2, 3]) for (const other of [1, 2, 3]) if (node !== other) await cluster.seen(node, other, true)
  const third = await cluster.client(3)
  const countOf = async (table: string, v: number): Promise<number> =>
    (
      await third.execute(`SELECT id, v FROM ks.${table}`, [], { consistency: consistencies.one, fetchSize: 5000 })
    ).rows.filter((row) => row["v"] === v).length
  expect(await countOf("t", 2)).toBe(0)

  const { code, out } = await nodetool(2, "repair", "--full", "ks")
  expect(out).toMatch(
    /^\[\d{4}-\d\d-\d\d \d\d:\d\d:\d\d,\d{3}\] Starting repair command #1 \([0-9a-f-]{36}\), repairing keyspace ks with repair options \(/,
  )
  expect(out).toMatch(/\] Repair command #1 finished in \d+ seconds\n$/)
  expect(code).toBe(0)
  expect([await countOf("t", 1), await countOf("t", 2)]).toEqual([200, 50])
  await cluster.until(
    "view updates delivered",
    () => countOf("by_v", 2),
    (count) => count === 50,
  )
  expect(await countOf("by_v", 1)).toBe(200)

  expect((await nodetool(1, "repair", "ks", "t")).out).toContain("Repair completed successfully: 0 mutations sent")
  const { rows } = await third.execute(
    "SELECT status FROM system_distributed.repair_history WHERE keyspace_name = 'ks' AND columnfamily_name = 't'",
  )
  expect(new Set(rows.map((row) => row["status"] as string))).toEqual(new Set(["SUCCESS"]))
  const parents = await third.execute(
    "SELECT keyspace_name, columnfamily_names, exception_message, finished_at FROM system_distributed.parent_repair_history",
  )
  expect(
    parents.rows.filter(
      (row) => row["finished_at"] !== null && row["keyspace_name"] === "ks" && row["exception_message"] === null,
    ),
  ).toHaveLength(2)
})

test("a worker hashes large SSTables and gets the same hashes as replicas that hold the data in memory", async () => {
  const client = await cluster.client(1)
  await client.execute("CREATE TABLE ks.wide (k int, c int, v blob, PRIMARY KEY (k, c))")
  const write = (c: number): Promise<unknown> =>
    client.execute("INSERT INTO ks.wide (k, c, v) VALUES (1, ?, ?)", [c, Buffer.alloc(100_000, c)], {
      prepare: true,
      consistency: consistencies.all,
    })
  for (let c = 0; c < 30; c++) await write(c)
  await nodetool(2, "flush", "ks", "wide")
  await write(30)
  expect((await nodetool(1, "repair", "--full", "ks", "wide")).out).toContain(
    "Repair completed successfully: 0 mutations sent",
  )
  // The repair flushed the memtable so that the worker could read it.
  expect((await nodetool(2, "tablestats", "ks.wide")).out).toContain("SSTable count: 2")
})

test("invalid arguments are rejected", async () => {
  expect(await nodetool(1, "repair", "single")).toMatchObject({
    code: 0,
    out: expect.stringContaining("Replication factor is 1. No repair is needed for keyspace 'single'"),
  })
  expect(await nodetool(1, "repair", "nope")).toMatchObject({
    code: 1,
    out: expect.stringMatching(/^nodetool: Keyspace \[nope\] does not exist\.\n/),
  })
  expect(await nodetool(1, "repair", "ks", "nope")).toMatchObject({
    code: 2,
    error: "error: Unknown keyspace/cf pair (ks.nope)\n",
  })
  expect(await nodetool(1, "repair", "-st", "1", "ks")).toMatchObject({
    code: 2,
    error: "error: Invalid token for Murmur3Partitioner. Got  but expected a long value (unsigned 8 bytes integer).\n",
  })
  expect(await nodetool(1, "repair", "-st", "-5", "-et", "100", "ks", "by_v")).toMatchObject({
    code: 0,
    out: expect.stringContaining("(-5,100]"),
  })
  expect(await nodetool(1, "repair", "-pr")).toMatchObject({
    code: 0,
    out: expect.stringContaining("repairing keyspace ks"),
  })
})
