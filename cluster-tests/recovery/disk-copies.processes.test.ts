// Starts copies of a live cluster's data directories at other addresses, before and after `belvedere separate-copy`.
import { spawn } from "node:child_process"
import { once } from "node:events"
import { cpSync } from "node:fs"
import { Client, types } from "cassandra-driver"
import { expect, onTestFinished, test } from "vitest"
import { addressAfter } from "../../node/local/local-cluster.ts"
import { FIRST_ADDRESS, startCluster } from "../processes/cluster.ts"
import { LAUNCHER, belvedere, temporaryDirectory } from "../processes/launcher.ts"

const NODES = [1, 2, 3]
const ALL = { consistency: types.consistencies.all }

const liveAddress = (node: number): string => addressAfter(FIRST_ADDRESS, node - 1)
const copyAddress = (node: number): string => addressAfter(FIRST_ADDRESS, node + 3)

/** Resolves with "serving", or with the node's output if it exits first. */
async function startCopy(root: string, node: number): Promise<string> {
  const address = copyAddress(node)
  const place = ["--data", `${root}/${node}`, "--address", address, "--admin-address", address]
  const options = ["--seeds", NODES.map(copyAddress).join(), "--on-stale-data", "keep"]
  const child = spawn(process.execPath, [LAUNCHER, "node", ...place, ...options], {
    stdio: ["ignore", "pipe", "pipe", "ipc"],
  })
  let output = ""
  for (const stream of [child.stdout, child.stderr]) stream?.on("data", (text: Buffer) => (output += text.toString()))
  const closed = once(child, "close")
  onTestFinished(async () => {
    child.kill()
    await closed
  })
  return Promise.race([once(child, "message").then(() => "serving"), closed.then(() => output)])
}

async function keysOf(client: Client): Promise<number[]> {
  const { rows } = await client.execute("SELECT k FROM ks.t", [], ALL)
  return rows.map((row) => Number(row["k"])).sort((a, b) => a - b)
}

test("copies are refused while the cluster runs, and form a cluster of their own once they are separated", async () => {
  const { path: root, remove } = temporaryDirectory()
  onTestFinished(remove)
  const cluster = await startCluster({ nodes: 3, hasDefaultTimeouts: true })
  onTestFinished(() => cluster.stop())
  const live = await cluster.client(1)
  await live.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
  await live.execute("CREATE TABLE ks.t (k int PRIMARY KEY)")
  await live.execute("INSERT INTO ks.t (k) VALUES (1)", [], ALL)
  for (const node of NODES) {
    await cluster.kill(node)
    cpSync(cluster.local.node(node).dataDirectory, `${root}/${node}`, { recursive: true })
    await cluster.restart(node)
  }
  for (const node of NODES) expect(await startCopy(root, node)).toContain(`is in use at ${liveAddress(node)}:7000`)
  await cluster.kill(3)
  expect(await startCopy(root, 3)).toContain("is in use at")
  await cluster.restart(3)

  const pairs = NODES.map((node) => `${liveAddress(node)}=${copyAddress(node)}`)
  for (const [directory, given, message] of [
    [cluster.local.node(1).dataDirectory, pairs, "lock"],
    [root, pairs, "not the data directory"],
    [`${root}/1`, pairs.slice(1), "has no new address"],
  ] as const) {
    const result = await belvedere("separate-copy", directory, ...given)
    expect(result).toMatchObject({ code: 1, error: expect.stringContaining(message) })
  }
  for (const node of NODES)
    expect(await belvedere("separate-copy", `${root}/${node}`, ...pairs)).toMatchObject({ code: 0, error: "" })
  for (const node of NODES.toReversed()) expect(await startCopy(root, node)).toBe("serving")

  const staging = new Client({ contactPoints: [copyAddress(1)], localDataCenter: "datacenter1" })
  onTestFinished(() => staging.shutdown())
  const patiently = { timeout: 60_000 }
  await expect.poll(() => staging.execute("INSERT INTO ks.t (k) VALUES (2)", [], ALL), patiently).toBeDefined()
  await expect.poll(() => keysOf(staging), patiently).toEqual([1, 2])
  await expect.poll(() => keysOf(live), patiently).toEqual([1])
  expect(staging.hosts.keys().sort()).toEqual(NODES.map((node) => `${copyAddress(node)}:9042`))
})
