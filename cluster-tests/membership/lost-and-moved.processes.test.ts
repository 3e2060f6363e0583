// Nodes that restart with an empty disk or at a new address, while the first node is unavailable to identify them.
import { type ChildProcess, spawn } from "node:child_process"
import { rmSync } from "node:fs"
import { fileURLToPath } from "node:url"
import { expect, test } from "vitest"
import { addressAfter } from "../../node/local/local-cluster.ts"
import { FIRST_ADDRESS, type TestCluster, startCluster } from "../processes/cluster.ts"

const LAUNCHER = fileURLToPath(new URL("../../node/launch.mjs", import.meta.url))

async function writeOne(cluster: TestCluster): Promise<void> {
  const client = await cluster.client(1)
  await client.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
  await client.execute("CREATE TABLE ks.t (id int PRIMARY KEY, b text)")
  await client.execute("INSERT INTO ks.t (id, b) VALUES (1, 'old')")
}

test.each([
  ["all nodes are seeds", []],
  ["it is the only seed", ["--seeds", `${FIRST_ADDRESS}:7000`]],
])("the first node does not found a second cluster on an empty disk when %s", async (_when, nodeArguments) => {
  const cluster = await startCluster({ nodes: 3, hasDefaultTimeouts: true, nodeArguments })
  try {
    await writeOne(cluster)
    const { clusterId } = await cluster.health(2)
    await cluster.kill(1)
    rmSync(cluster.local.node(1).dataDirectory, { recursive: true, force: true })
    await expect(cluster.restart(1)).rejects.toThrow(
      /A node with address .* already exists, with host id .*Start it with the data directory it had/,
    )
    expect(await cluster.health(3)).toMatchObject({ ready: true, clusterId, up: [2, 3], down: [1] })
    const rows = await (await cluster.client(2)).execute("SELECT b FROM ks.t")
    expect(rows.rows.map((row) => row["b"])).toEqual(["old"])
  } finally {
    await cluster.stop()
  }
})

/** Starts node 3 of the cluster at a new address. Resolves once it serves clients. */
async function startMoved(cluster: TestCluster, address: string): Promise<ChildProcess> {
  const { dataDirectory, listenPort } = cluster.local.node(3)
  const seeds = [1, 2].map((node) => `${cluster.local.node(node).address}:${listenPort}`).join(",")
  const args = ["--data", dataDirectory, "--address", address, "--admin-address", address, "--seeds", seeds]
  const child = spawn(process.execPath, [LAUNCHER, "node", ...args], { stdio: ["ignore", "ignore", "inherit", "ipc"] })
  await new Promise<void>((resolve, reject) => {
    child.once("message", () => resolve())
    child.once("exit", (code) => reject(new Error(`the moved node ended with code ${code}`)))
  })
  return child
}

test("a member rejoins at a new address while the first node is down, and the first node learns the address later", async () => {
  const cluster = await startCluster({ nodes: 3, hasDefaultTimeouts: true })
  let moved: ChildProcess | null = null
  try {
    await writeOne(cluster)
    await cluster.kill(1)
    await cluster.kill(3)
    const address = addressAfter(FIRST_ADDRESS, 7)
    moved = await startMoved(cluster, address)
    await cluster.seen(2, 3, true)
    const client = await cluster.client(2)
    await client.execute("INSERT INTO ks.t (id, b) VALUES (2, 'new')")
    await cluster.restart(1)
    await cluster.seen(1, 3, true)
    const peers = async (): Promise<string[]> =>
      (await client.execute("SELECT peer FROM system.peers_v2")).rows.map((row) => String(row["peer"]))
    await cluster.until("known by its new address", peers, (known) => known.includes(address))
  } finally {
    if (moved !== null) {
      const ended = new Promise((resolve) => moved?.once("exit", resolve))
      moved.kill()
      await ended
    }
    await cluster.stop()
  }
})
