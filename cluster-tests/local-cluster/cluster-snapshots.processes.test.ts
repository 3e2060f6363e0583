// Tests snapshots of a whole local cluster, forking a second cluster from a snapshot, and resetting a cluster.
import { spawn } from "node:child_process"
import { join, resolve } from "node:path"
import { Client, types } from "cassandra-driver"
import { afterAll, beforeAll, expect, test } from "vitest"
import { sendControlRequest } from "../../cli/local/cluster-command.ts"
import { copySnapshot } from "../../cli/local/cluster-copies.ts"
import { addressAfter, nodesIn } from "../../node/local/local-cluster.ts"
import { FIRST_ADDRESS } from "../processes/cluster.ts"
import { type Launched, belvedere, launch, temporaryDirectory } from "../processes/launcher.ts"

const directory = temporaryDirectory()
const data = ["--data", join(directory.path, "first")]
const forked = join(directory.path, "second")
const FORK_ADDRESS = addressAfter(FIRST_ADDRESS, 50)
let launched: Launched
const clients: Client[] = []

function connect(address: string): Client {
  const client = new Client({
    contactPoints: [`${address}:9042`],
    localDataCenter: "datacenter1",
    queryOptions: { consistency: types.consistencies.all },
  })
  clients.push(client)
  return client
}
async function ids(client: Client): Promise<number[]> {
  return (await client.execute("SELECT id FROM ks.t")).rows.map((row) => row["id"] as number).toSorted((a, b) => a - b)
}

beforeAll(async () => {
  launched = await launch("belvedere start", data[1] as string)
})
afterAll(async () => {
  await Promise.all(clients.map((client) => client.shutdown()))
  launched?.process.kill("SIGTERM")
  await launched?.exit
  directory.remove()
})

test("a snapshot under load contains all acknowledged writes, and its fork is an independent cluster", async () => {
  const client = connect(FIRST_ADDRESS)
  await client.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2}")
  await client.execute("CREATE TABLE ks.t (id int PRIMARY KEY)")
  let acknowledged = 0
  let isDone = false
  const load = (async () => {
    for (let id = 1; !isDone; id++) {
      await client.execute("INSERT INTO ks.t (id) VALUES (?)", [id], { prepare: true })
      acknowledged = id
    }
  })()
  while (acknowledged < 100) await new Promise((done) => setTimeout(done, 5))
  const before = acknowledged
  expect(await belvedere("cluster", "snapshot", "monday", ...data)).toMatchObject({
    code: 0,
    out: "snapshot monday was taken\n",
  })
  isDone = true
  await load
  await client.execute("INSERT INTO ks.t (id) VALUES (-1)")
  expect(await belvedere("cluster", "snapshot", "monday", ...data)).toMatchObject({
    code: 2,
    error: expect.stringContaining("snapshot monday already exists"),
  })
  expect(await belvedere("cluster", "snapshot", "../up", ...data)).toMatchObject({
    code: 2,
    error: expect.stringContaining("Invalid snapshot name '../up'"),
  })
  expect(await belvedere("cluster", "fork", "tuesday", ...data)).toMatchObject({
    code: 2,
    error: expect.stringMatching(/there is no snapshot tuesday of .*; the snapshots are monday/),
  })

  const fork = spawn(
    process.execPath,
    [
      resolve(import.meta.dirname, "../../node/launch.mjs"),
      "cluster",
      "fork",
      "monday",
      ...data,
      "--into",
      forked,
      "--first-address",
      FORK_ADDRESS,
    ],
    { stdio: ["ignore", "pipe", "inherit"] },
  )
  const exit = new Promise((done) => fork.once("exit", done))
  try {
    const ready = new Promise<string>((markReady) =>
      fork.stdout.on("data", (text: Buffer) => void (text.includes("Cluster is ready") && markReady("ready"))),
    )
    expect(await Promise.race([ready, exit])).toBe("ready")
    const other = connect(FORK_ADDRESS)
    const found = await ids(other)
    expect(found.length).toBeGreaterThanOrEqual(before)
    expect(found).toEqual(found.map((_, index) => index + 1))
    // Changes in one cluster do not reach the other.
    await other.execute("CREATE TABLE ks.only_here (id int PRIMARY KEY)")
    await other.execute("INSERT INTO ks.t (id) VALUES (-2)")
    expect(await ids(client)).toContain(-1)
    expect(await ids(client)).not.toContain(-2)
    await expect(client.execute("SELECT * FROM ks.only_here")).rejects.toThrow("only_here")
    const { rows } = await other.execute("SELECT peer FROM system.peers")
    expect(rows).toHaveLength(1)
    // The driver may have queried either node of the fork.
    expect([FORK_ADDRESS, addressAfter(FORK_ADDRESS, 1)]).toContain(String(rows[0]!["peer"]))
  } finally {
    fork.kill("SIGTERM")
    await exit
  }
})

test("logs show what the nodes print", async () => {
  const { out } = await belvedere("cluster", "logs", "node2", ...data)
  expect(out).toMatch(/^node2 INFO .*Startup complete$/m)
  expect(out).not.toMatch(/^node1/m)
  const follow = spawn(
    process.execPath,
    [resolve(import.meta.dirname, "../../node/launch.mjs"), "cluster", "logs", "-f", ...data],
    { stdio: ["ignore", "pipe", "inherit"] },
  )
  let text = ""
  const seen = new Promise<void>((done) =>
    follow.stdout.on("data", (more: Buffer) => {
      text += more.toString()
      if (text.includes("Faults:") && /"delayMs":77/.test(text)) done()
    }),
  )
  await sendControlRequest(data[1] as string, "POST", "/v1/faults", { command: "delay 77ms" })
  await seen
  follow.kill()
})

test("reset empties the cluster and clears its faults, but keeps the snapshots", async () => {
  expect(await belvedere("cluster", "reset", ...data)).toMatchObject({
    code: 0,
    out: "all data was deleted, and 2 nodes are running\n",
  })
  expect((await belvedere("fault", "list", ...data)).out).toBe("no active faults\n")
  expect(await belvedere("fault", "list", "--json", ...data)).toMatchObject({ code: 1, out: "" })
  const client = connect(FIRST_ADDRESS)
  expect(
    (await client.execute("SELECT keyspace_name FROM system_schema.keyspaces")).rows
      .map((row) => row["keyspace_name"] as string)
      .filter((name) => !name.startsWith("system")),
  ).toEqual([])
  await client.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2}")
  expect(await belvedere("cluster", "fork", "none", ...data)).toMatchObject({
    error: expect.stringContaining("the snapshots are monday"),
  })
})

test("snapshot names that are special in a URL or in the data directory", async () => {
  const first = data[1] as string
  expect
    .soft(await belvedere("cluster", "snapshot", "..", ...data))
    .toMatchObject({ code: 2, error: expect.stringContaining("Invalid snapshot name") })
  for (const name of ["lock.unfinished", "lock"]) await sendControlRequest(first, "POST", "/v1/snapshots", { name })
  for (const name of ["lock.unfinished", "lock"])
    expect(await copySnapshot(first, name, join(directory.path, name))).toEqual([1, 2])
  expect(nodesIn(join(directory.path, "lock.unfinished"))).toEqual([1, 2])
})

test("a node stopped by a disk failure is not shown as running or healed", async () => {
  const post = (path: string, body?: unknown): Promise<unknown> =>
    sendControlRequest(data[1] as string, "POST", path, body)
  const watched = async (): Promise<unknown> => (await sendControlRequest(data[1] as string, "GET", "/watch"))["nodes"]
  const client = connect(FIRST_ADDRESS)
  await client.execute("CREATE TABLE ks.t (id int PRIMARY KEY)")
  await post("/v1/faults", { command: "disk-error node2 --path commitlog" })
  await client.execute("INSERT INTO ks.t (id) VALUES (1)").catch(() => undefined)
  await expect
    .poll(watched, { timeout: 20_000 })
    .toMatchObject([{ state: "running" }, { state: "failed", figures: null }])
  expect(await post("/heal", [])).toEqual({ done: expect.stringContaining("cluster restart node2") })
  expect((await belvedere("cluster", "status", ...data)).out).toMatch(/node2 .* failed .*commit log failed/)
  await post("/v1/nodes/node2/start")
  await expect
    .poll(watched, { timeout: 20_000 })
    .toMatchObject([{ state: "running" }, { state: "running", figures: { stoppedBy: null } }])
})
