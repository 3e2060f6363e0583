// Fills or breaks the disk of a running node. Checks the errors that clients get, what keeps working, and what each
// failure policy does to the process.
import { type Client, errors, types } from "cassandra-driver"
import { afterEach, expect, test } from "vitest"
import { type TestCluster, startCluster } from "../processes/cluster.ts"

let cluster: TestCluster
afterEach(() => cluster?.stop())

async function startNode(...nodeArguments: string[]): Promise<Client> {
  cluster = await startCluster({
    nodes: 1,
    hasDefaultTimeouts: true,
    nodeArguments: ["--commitlog-segment-size", "1", ...nodeArguments],
  })
  const client = await cluster.client(1)
  await client.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
  await client.execute("CREATE TABLE ks.t (id int PRIMARY KEY, a text)")
  return client
}

const LARGE = "x".repeat(50_000)

/** Returns the write's error, or null if it was acknowledged. */
async function write(client: Client, id: number): Promise<Error | null> {
  try {
    await client.execute("INSERT INTO ks.t (id, a) VALUES (?, ?)", [id, LARGE], {
      prepare: true,
      consistency: types.consistencies.one,
    })
    return null
  } catch (error) {
    return error as Error
  }
}

async function ids(client: Client): Promise<number[]> {
  const { rows } = await client.execute("SELECT id FROM ks.t")
  return rows.map((row) => row["id"] as number).toSorted((a, b) => a - b)
}

test("on a full disk, writes get WriteFailure and reads continue; writes resume once there is space", async () => {
  const client = await startNode(
    "--commitlog-sync",
    "batch",
    "--commit-failure-policy",
    "die",
    "--disk-failure-policy",
    "die",
  )
  await cluster.fault("disk-full node1 --path commitlog")
  const acknowledged: number[] = []
  let refused: Error | null = null
  for (let id = 0; id < 100 && refused === null; id++) {
    refused = await write(client, id)
    if (refused === null) acknowledged.push(id)
  }
  expect(refused).toBeInstanceOf(errors.ResponseError)
  expect((refused as errors.ResponseError).code).toBe(types.responseErrorCodes.writeFailure)
  expect(await ids(client)).toEqual(acknowledged)
  await cluster.heal()
  expect(await write(client, 1000)).toBeNull()
  expect(await ids(client)).toEqual([...acknowledged, 1000])
  await cluster.kill(1)
  await cluster.heal()
  await cluster.restart(1)
  expect(await ids(await cluster.client(1))).toEqual([...acknowledged, 1000])
})

test("commit_failure_policy stop: the node stops serving and reports why, and a restart recovers acknowledged writes", async () => {
  const client = await startNode("--commitlog-sync", "group")
  expect(await write(client, 1)).toBeNull()
  await cluster.fault("disk-error node1 --operation sync --path commitlog")
  expect(await write(client, 2)).not.toBeNull()
  const health = await cluster.until(
    "stopped",
    () => cluster.health(1),
    ({ stoppedBy }) => stoppedBy !== null,
  )
  expect(health["ready"]).toBe(false)
  expect(health["stoppedBy"]).toContain("commit log failed in segment")
  await expect(cluster.client(1)).rejects.toThrow(errors.NoHostAvailableError)
  await cluster.kill(1)
  await cluster.heal()
  await cluster.restart(1)
  expect(await ids(await cluster.client(1))).toContain(1)
})

test("commit_failure_policy stop_commit: writes are rejected, reads continue", async () => {
  const client = await startNode("--commitlog-sync", "batch", "--commit-failure-policy", "stop_commit")
  expect(await write(client, 1)).toBeNull()
  await cluster.fault("disk-error node1 --operation sync --path commitlog")
  for (const id of [2, 3])
    expect((await write(client, id)) as errors.ResponseError).toMatchObject({
      code: types.responseErrorCodes.writeFailure,
    })
  expect(await ids(client)).toContain(1)
  expect((await cluster.health(1))["ready"]).toBe(true)
})

test("commit_failure_policy die: the process exits with a dedicated code", async () => {
  const client = await startNode("--commitlog-sync", "batch", "--commit-failure-policy", "die")
  const ended = new Promise((resolve) => cluster.local.node(1).process?.once("exit", resolve))
  await cluster.fault("disk-error node1 --operation sync --path commitlog")
  expect(await write(client, 1)).not.toBeNull()
  expect(await ended).toBe(100)
})

test("a follower that cannot persist a schema change stops serving, and the other node continues", async () => {
  cluster = await startCluster({ nodes: 2, hasDefaultTimeouts: true })
  await cluster.fault("disk-error node2 --operation sync --path /metadata")
  const client = await cluster.client(1)
  await client.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
  const health = await cluster.until(
    "stopped",
    () => cluster.health(2),
    ({ stoppedBy }) => stoppedBy !== null,
  )
  expect(health["stoppedBy"]).toMatch(/metadata.*EIO/)
  await client.execute("CREATE TABLE ks.t (id int PRIMARY KEY, a text)")
  await cluster.kill(2)
  await cluster.heal()
  await cluster.restart(2)
  const { epoch: newest } = await cluster.health(1)
  await cluster.until(
    "up to date",
    () => cluster.health(2),
    ({ epoch }) => epoch === newest,
  )
})

test("with disk_failure_policy ignore, the follower catches up once its disk accepts the change", async () => {
  cluster = await startCluster({
    nodes: 2,
    hasDefaultTimeouts: true,
    nodeArguments: ["--disk-failure-policy", "ignore"],
  })
  await cluster.fault("disk-error node2 --operation sync --path /metadata")
  const { epoch: before } = await cluster.health(2)
  const made = (await cluster.client(1)).execute(
    "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
  )
  await cluster.until(
    "ahead",
    () => cluster.health(1),
    ({ epoch }) => (epoch as number) > (before as number),
  )
  expect(await cluster.health(2)).toMatchObject({ ready: true, epoch: before })
  await cluster.heal()
  await made
  await cluster.until(
    "up to date",
    () => cluster.health(2),
    ({ epoch }) => (epoch as number) > (before as number),
  )
})
