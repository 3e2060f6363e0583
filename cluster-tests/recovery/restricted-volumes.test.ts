// A node works below directories that it cannot sync, and on a volume without hard links.
import { expect, test } from "vitest"
import { takeBackup } from "../../cli/backup/take-backup.ts"
import { preserveTable } from "../../node/wiring/auto-snapshot.ts"
import { DiskError } from "../../runtime/disk.ts"
import type { DiskOperation, SimulatedDisk } from "../../runtime/simulated/simulated-disk.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { askParts, commandPorts } from "../simulated/commands.ts"
import { run } from "../simulated/members.ts"

/** Starts a node that has one row. */
async function start() {
  const cluster = await SimulatedCluster.start({ seed: 1, nodes: 1 })
  const cql = (text: string) => run(cluster, 1, text)
  await cql("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
  await cql("CREATE TABLE ks.t (k int PRIMARY KEY)")
  await cql("INSERT INTO ks.t (k) VALUES (1)")
  const send = (verb: string, query: URLSearchParams, body?: Buffer) =>
    askParts(cluster.node(1).parts, verb, query, body)
  const [disk, backupDisk] = [cluster.simulation.disk(1), cluster.simulation.disk(99)]
  const ports = commandPorts(backupDisk, cluster.simulation.clock)
  const backUp = () => cluster.wait(takeBackup([{ host: "1", port: "7199", send }], "backup", ports))
  return { cluster, cql, send, disk, backupDisk, backUp }
}

function refuse(disk: SimulatedDisk, code: string, isChosen: (operation: DiskOperation) => boolean): void {
  disk.onOperation = (operation) => {
    if (isChosen(operation)) throw new DiskError(code, operation.path, operation.kind)
  }
}

const syncs =
  (directory: string) =>
  ({ kind, path }: DiskOperation): boolean =>
    kind === "syncDirectory" && path === directory
const links = ({ kind }: DiskOperation): boolean => kind === "link"

test.for(["EACCES", "EINVAL", "EROFS"])("a start and a backup tolerate %s from an ancestor's sync", async (code) => {
  const { cluster, cql, disk, backupDisk, backUp } = await start()
  cluster.kill(1)
  for (const each of [disk, backupDisk]) refuse(each, code, syncs("."))
  await cluster.wait(cluster.startNode(1))
  expect(await cql("SELECT k FROM ks.t")).toEqual(["1"])
  await backUp()
})

test.for([
  ["EIO", "."],
  ["EINVAL", "node1"],
] as const)("a start fails with %s from the sync of %s", async ([code, directory]) => {
  const { cluster, disk } = await start()
  cluster.kill(1)
  refuse(disk, code, syncs(directory))
  await expect(cluster.wait(cluster.startNode(1))).rejects.toThrow(code)
})

test.for(["ENOTSUP", "EPERM", "EXDEV"])("a snapshot and a backup explain %s from a hard link", async (code) => {
  const { cluster, cql, send, disk, backUp } = await start()
  refuse(disk, code, links)
  const cause = new RegExp(`needs hard links.*${code}`)
  await expect(cluster.wait(send("snapshot", new URLSearchParams("tag=monday")))).rejects.toThrow(cause)
  await expect(backUp()).rejects.toThrow(cause)
  expect(disk.list(`${cluster.node(1).parts.storeDirectory}/snapshots/monday`)).toEqual([])
  expect(await cql("SELECT k FROM ks.t")).toEqual(["1"])
})

test("without hard links, the snapshot before a cleanup or a refill is a copy", async () => {
  const { cluster, disk } = await start()
  refuse(disk, "ENOTSUP", links)
  const { parts, store } = cluster.node(1)
  const [{ schema }, storage] = [parts.metadata.current(), store.operations!]
  await cluster.wait(preserveTable(storage, schema, schema.table("ks", "t")!, "kept"))
  const [info] = storage.listSnapshots()
  expect((await cluster.wait(storage.verifySnapshot(info!))).map(({ problem }) => problem)).toEqual([null])
})
