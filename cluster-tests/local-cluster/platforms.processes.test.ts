// Runs a local cluster under the rules of Windows and of macOS, which platform-rules.ts enforces on Linux.
import { appendFileSync, globSync, mkdirSync, readFileSync } from "node:fs"
import { Client } from "cassandra-driver"
import { expect, onTestFinished, test, vi } from "vitest"
import { askNode } from "../../node/admin/admin-client.ts"
import { canBind } from "../../node/local/local-cluster.ts"
import { FIRST_ADDRESS } from "../processes/cluster.ts"
import { belvedere, launch, temporaryDirectory } from "../processes/launcher.ts"

const RULES = new URL("platform-rules.ts", import.meta.url)
const KEYSPACE = "WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}"
const TABLES = ["ks.t", 'ks."T"', '"KS".t', "ks.con"]

/** The first node's address and client port. Its internode port is 2 higher, and its admin port 4. */
const first = { address: FIRST_ADDRESS, port: 0 }

/** Finds six free ports in a row. Under the rules of macOS they are on 127.0.0.1, which other tests share. */
async function freePorts(address: string): Promise<number> {
  for (let port = 20_000 + (process.pid % 1000) * 10; ; port += 10)
    if ((await Promise.all([0, 1, 2, 3, 4, 5].map((i) => canBind(address, port + i)))).every(Boolean)) return port
}

function ask(verb: string, parameters: Record<string, string> = {}): Promise<Record<string, unknown>> {
  return askNode({ host: first.address, port: String(first.port + 4) }, verb, Object.entries(parameters))
}

async function snapshotNames(): Promise<string[]> {
  return ((await ask("listsnapshots"))["snapshots"] as { name: string }[]).map(({ name }) => name).sort()
}

/** Runs the statements on a new connection, and returns the first column of each result. */
async function run(...statements: readonly string[]): Promise<unknown[][]> {
  const client = new Client({
    contactPoints: [`${first.address}:${first.port}`],
    localDataCenter: "datacenter1",
    socketOptions: { readTimeout: 60_000 },
  })
  try {
    const results: unknown[][] = []
    for (const statement of statements)
      results.push(((await client.execute(statement)).rows ?? []).map((row) => row.get(0)).sort())
    return results
  } finally {
    await client.shutdown()
  }
}

async function start(platform: string, nodes: number) {
  const scratch = temporaryDirectory()
  const root = `${scratch.path}/root`
  mkdirSync(root)
  onTestFinished(() => {
    vi.unstubAllEnvs()
    scratch.remove()
  })
  vi.stubEnv("NODE_OPTIONS", `--import ${RULES.href}`)
  vi.stubEnv("EMULATED_PLATFORM", platform)
  vi.stubEnv("EMULATED_ROOT", root)
  const data = `${root}/data`
  first.address = platform === "darwin" ? "127.0.0.1" : FIRST_ADDRESS
  first.port = await freePorts(first.address)
  const ports = ["--native-port", "--listen-port", "--admin-port"].flatMap((flag, i) => [
    flag,
    String(first.port + 2 * i),
  ])
  const options = ["--empty", "--nodes", String(nodes), ...ports]
  const launched = await launch("belvedere start", data, first.address, options)
  onTestFinished(async () => {
    launched.process.kill("SIGTERM")
    await launched.exit
  })
  const control = (...args: string[]) => belvedere("cluster", ...args, "--data", data)
  return {
    root,
    data,
    launched,
    startAgain: () => belvedere("start", "--data", data, "--first-address", first.address, ...options),
    control,
    must: async (...args: string[]) => expect(await control(...args)).toMatchObject({ code: 0, error: "" }),
    brokenRules: () => readFileSync(`${root}.log`, "utf8"),
  }
}

/** Table number i gets the keys i and i + 10 in one SSTable, and i + 20 in the commit log. */
async function fillTables(): Promise<void> {
  await run(
    `CREATE KEYSPACE ks ${KEYSPACE}`,
    `CREATE KEYSPACE "KS" ${KEYSPACE}`,
    ...TABLES.map((table) => `CREATE TABLE ${table} (k int PRIMARY KEY)`),
  )
  const insert = (base: number) => run(...TABLES.map((table, i) => `INSERT INTO ${table} (k) VALUES (${base + i})`))
  await insert(0)
  await ask("flush")
  await insert(10)
  await ask("compact")
  await insert(20)
}

/** Takes, lists and clears snapshots whose names differ only in case. */
async function checkSnapshotCase(): Promise<void> {
  await ask("snapshot", { tag: "Monday", keyspace: "KS" })
  await ask("snapshot", { tag: "monday", keyspace: "ks", table: "t" })
  await expect(ask("snapshot", { tag: "MONDAY", keyspace: "KS" })).rejects.toThrow("already exists")
  expect(await snapshotNames()).toEqual(["Monday", "monday"])
  await ask("clearsnapshot", { tag: "monday" })
  expect(await snapshotNames()).toEqual(["Monday"])
  await ask("clearsnapshot", { all: "" })
}

test("Windows: a node writes, compacts, takes snapshots, drops tables and recovers from a kill", async () => {
  const { root, data, launched, control, must, startAgain, brokenRules } = await start("win32", 1)
  await fillTables()
  await must("kill", "node1")
  // A torn tail makes recovery truncate the metadata log.
  const [metadataLog] = globSync(`${data}/node1/metadata*log`)
  appendFileSync(metadataLog as string, "torn")
  await must("start", "node1")
  const contents = () => run(...TABLES.map((table) => `SELECT k FROM ${table}`))
  expect(await contents()).toEqual(TABLES.map((_, i) => [i, i + 10, i + 20].sort()))
  await checkSnapshotCase()
  for (const tag of ["12:00", "what?", "end.", "NUL", "com1.txt"])
    await expect(ask("snapshot", { tag })).rejects.toThrow(/Windows (does not allow|reserves)/)
  expect(await belvedere("backup", `${root}/backup`, "-h", first.address, "-p", String(first.port + 4))).toMatchObject({
    code: 0,
    error: "",
  })
  await run("TRUNCATE ks.t", 'DROP KEYSPACE "KS"')
  expect(await snapshotNames()).toEqual([expect.stringMatching(/^dropped-/), expect.stringMatching(/^truncated-/)])

  expect((await startAgain()).error).toContain("A cluster is already running")
  expect((await control("snapshot", "one")).error).toContain("stop all nodes")
  await must("stop", "node1")
  // A node that is killed does not log this.
  expect((await control("logs")).out).toContain("Stop listening for CQL clients")
  await must("snapshot", "one")
  await must("start", "node1")
  expect(await run("SELECT k FROM ks.t", 'SELECT k FROM ks."T"')).toEqual([[], [1, 11, 21]])
  await must("reset")
  expect(await snapshotNames()).toEqual([])
  expect(brokenRules()).toBe("")
  expect(launched.errors()).toBe("")
})

test("macOS: two nodes share one address, and a lock holds against a process in another time zone", async () => {
  const { launched, must, startAgain } = await start("darwin", 2)
  expect(launched.report).toMatchObject({
    nodes: [0, 1].map((i) => ({ address: "127.0.0.1", nativePort: first.port + i })),
  })
  await fillTables()
  await checkSnapshotCase()
  await must("snapshot", "one")
  await must("kill", "node1")
  await must("start", "node1")
  expect(await run("SELECT k FROM ks.t")).toEqual([[0, 10, 20]])
  vi.stubEnv("TZ", "JST-9")
  expect((await startAgain()).error).toContain("A cluster is already running")
})
