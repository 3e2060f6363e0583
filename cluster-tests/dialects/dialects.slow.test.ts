// Tests that a cluster keeps to one dialect, and how it is changed.
import { expect, test } from "vitest"
import type { DialectName } from "../../data/schema/dialect.ts"
import { RESTORE_CONTROLS } from "../../node/admin/restore-controls.ts"
import { readStateFile } from "../../node/support/state-file.ts"
import { type OperatedCluster, startOperated } from "../simulated/disk-copies.ts"
import { run } from "../simulated/members.ts"
import { restoreBody } from "../simulated/restore-body.ts"

const SCYLLA = { dialect: "scylla" } as const
const MISMATCH = /dialect scylla, but the cluster has cassandra-5, .* with --dialect cassandra-5/
const LOCAL_INDEX = "CREATE INDEX by_v ON ks.t ((k), v)"
const CONFLICT = /the dialect cassandra-5 lacks: index ks.by_v has .* with --dialect scylla/

function serving({ cluster }: OperatedCluster): number[] {
  return cluster.running
    .filter(({ parts }) => parts.isBinaryOpen)
    .map(({ node }) => node)
    .toSorted((a, b) => a - b)
}

/** Stops all nodes, and starts the given ones in turn. */
async function changeTo({ cluster, start }: OperatedCluster, dialect: DialectName, nodes = [1, 2, 3]): Promise<void> {
  for (const { node } of cluster.running) cluster.kill(node)
  for (const node of nodes) await cluster.wait(start(node, { dialect }))
  await cluster.sleep(5000)
}

test("a node of another dialect cannot join, replace or restart, and starts once it is corrected", async () => {
  const operated = await startOperated()
  const { cluster, start } = operated
  await expect(cluster.wait(start(4, SCYLLA))).rejects.toThrow(MISMATCH)
  await expect(cluster.wait(start(3, SCYLLA))).rejects.toThrow(MISMATCH)
  await expect(cluster.wait(start(4, { ...SCYLLA, replace: "10.0.0.3" }))).rejects.toThrow(MISMATCH)
  const both = await cluster.wait(Promise.allSettled([start(2, SCYLLA), start(3, SCYLLA)]))
  expect(both.map(({ status }) => status)).toEqual(["rejected", "rejected"])
  for (const node of [2, 3, 4]) await cluster.wait(start(node))
  expect(serving(operated)).toEqual([1, 2, 3, 4])
})

test("nodes that started alone with another dialect give way, even to a minority that starts later", async () => {
  const operated = await startOperated()
  const { cluster, start, log } = operated
  cluster.partition([2], [3])
  await changeTo(operated, "scylla", [2, 3])
  await cluster.wait(start(1))
  await cluster.sleep(15_000)
  cluster.heal()
  await cluster.sleep(15_000)
  expect(serving(operated)).toEqual([1])
  expect(log.filter((line) => MISMATCH.test(line))).toHaveLength(2)
  expect(cluster.running.map(({ metadata }) => metadata.leader)).toEqual([0, 0, 0])
})

test("a full restart changes the dialect, and a node that missed the change is refused", async () => {
  const operated = await startOperated()
  const { cluster, start } = operated
  await run(cluster, 1, "INSERT INTO ks.t (k, v) VALUES (1, 7)")
  await changeTo(operated, "cassandra-6")
  await changeTo(operated, "scylla", [1, 2])
  await expect(cluster.wait(start(3, { dialect: "cassandra-6" }))).rejects.toThrow("with --dialect scylla")
  await cluster.wait(start(3, SCYLLA))
  expect(serving(operated)).toEqual([1, 2, 3])
  expect(await run(cluster, 3, "SELECT v FROM ks.t BYPASS CACHE")).toEqual(["7"])
})

test("a directory opens in another dialect only once its schema no longer uses the first", async () => {
  const operated = await startOperated({ configure: () => SCYLLA })
  const { cluster } = operated
  await run(cluster, 1, LOCAL_INDEX)
  await cluster.sleep(2000)
  await expect(changeTo(operated, "cassandra-5")).rejects.toThrow(CONFLICT)
  await changeTo(operated, "scylla")
  await run(cluster, 1, "DROP INDEX ks.by_v")
  await changeTo(operated, "cassandra-5")
  expect(serving(operated)).toEqual([1, 2, 3])
})

test("a change that is in the log but not committed keeps the directory in its dialect", async () => {
  const operated = await startOperated({ configure: () => SCYLLA })
  const { cluster } = operated
  const { node } = cluster.running.find(({ metadata }) => metadata.isLeader)!
  const disk = cluster.simulation.disk(node)
  void cluster
    .client(node)
    .query(LOCAL_INDEX)
    .catch(() => undefined)
  await cluster.simulation.run(() => Buffer.from(disk.contents(`node${node}/metadata.log`)).includes("by_v"))
  expect(cluster.table("ks", "t").indexes).toEqual([])
  await expect(changeTo(operated, "cassandra-5", [node])).rejects.toThrow(CONFLICT)
})

test("a backup names the dialect that it needs", async () => {
  const { cluster: source } = await startOperated({ configure: () => SCYLLA })
  await run(source, 1, LOCAL_INDEX)
  const { schema, roles } = source.state
  const { cluster } = await startOperated()
  const body = restoreBody({ schema, roles })
  const restoring = RESTORE_CONTROLS["restoretables"]!(cluster.node(1).parts, new URLSearchParams(), body)
  await expect(cluster.wait(Promise.resolve(restoring))).rejects.toThrow(CONFLICT)
})

test("a node that missed the removal of a feature explains how it can catch up", async () => {
  const operated = await startOperated()
  const { cluster, start } = operated
  await changeTo(operated, "scylla")
  await run(cluster, 1, LOCAL_INDEX)
  cluster.kill(3)
  await cluster.sleep(15_000)
  await run(cluster, 1, "DROP INDEX ks.by_v")
  await changeTo(operated, "cassandra-5", [1, 2])
  await expect(cluster.wait(start(3, { dialect: "cassandra-5" }))).rejects.toThrow(
    "run all nodes in the earlier dialect",
  )
  await changeTo(operated, "scylla")
  await changeTo(operated, "cassandra-5")
  expect(serving(operated)).toEqual([1, 2, 3])
})
