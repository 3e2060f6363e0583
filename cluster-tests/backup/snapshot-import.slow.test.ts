// Tests `nodetool import`. Its rows must reach their present owners, and none may be written after a truncation.
import { expect, test } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { readChanges } from "../../node/cdc/change-reader.ts"
import { type OperationResponse, OPERATIONS, type OperationParts } from "../../node/admin/operations.ts"
import { operationParts } from "../../node/admin/operation-parts.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { firstRows, operate, rowsOf, run, startMembers, untilMembers } from "../simulated/members.ts"
import { compact, pass, repair } from "../simulated/purging.ts"

const ROWS = 1000

async function snapshotted(): Promise<{ cluster: SimulatedCluster; parts: OperationParts }> {
  const cluster = await SimulatedCluster.start({ seed: 1, nodes: 1 })
  const client = cluster.client(1)
  for (const statement of [
    "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
    "CREATE TABLE ks.t (k int PRIMARY KEY, v int)",
  ]) {
    await cluster.wait(client.query(statement))
  }
  for (let k = 0; k < ROWS; k++) await cluster.wait(client.query(`INSERT INTO ks.t (k, v) VALUES (${k}, 1)`))
  const parts = operationParts(cluster.node(1).parts)
  await cluster.wait(
    parts.storage.snapshot("s", [{ id: cluster.table("ks", "t").id, createStatement: null }], { isFlushed: true }),
  )
  return { cluster, parts }
}

async function keysIn(cluster: SimulatedCluster): Promise<number> {
  return (await cluster.wait(cluster.client(1).query("SELECT k FROM ks.t"))).rows.length
}

async function startImport(parts: OperationParts): Promise<OperationResponse> {
  const { import: operation } = OPERATIONS
  if (operation === undefined) throw new Error("there is no import")
  return operation(parts, new URLSearchParams({ snapshot: "s", keyspace: "ks", table: "t" }))
}

test("a snapshot imported after a truncation restores all rows", async () => {
  const { cluster, parts } = await snapshotted()
  await cluster.wait(cluster.client(1).query("TRUNCATE ks.t"))
  expect(await keysIn(cluster)).toBe(0)
  expect(await cluster.wait(startImport(parts))).toEqual({
    table: "ks.t",
    rows: ROWS,
    awaitedNodes: [],
    awaitedNodeNames: [],
  })
  expect(await keysIn(cluster)).toBe(ROWS)
})

test("an import that a truncation interrupts fails and leaves no rows", async () => {
  const { cluster, parts } = await snapshotted()
  let imported = 0
  let truncation: Promise<unknown> | null = null
  const importing = startImport({
    ...parts,
    beginImport: () => {
      const write = parts.beginImport()
      return async (mutation) => {
        // The remaining rows are imported while the truncation is in progress, and after it.
        if (++imported === ROWS / 2) truncation = cluster.client(1).query("TRUNCATE ks.t")
        await cluster.simulation.clock.sleep(1)
        return write(mutation)
      }
    },
  })
  await cluster.wait(
    expect(importing).rejects.toThrow("ks.t was truncated or dropped while the snapshot was being imported"),
  )
  await cluster.wait(Promise.resolve(truncation))
  expect(await keysIn(cluster)).toBe(0)
})

const SNAPSHOT = { keyspace: "ks", snapshot: "s" }

test.each([
  "DELETE FROM ks.w WHERE k = 0",
  "DELETE FROM ks.w WHERE k = 0 AND c < 5",
  "DELETE FROM ks.w WHERE k = 0 AND c = 1",
  "DELETE v FROM ks.w WHERE k = 0 AND c = 1",
  "UPDATE ks.w USING TTL 1 SET v = 2 WHERE k = 0 AND c = 1",
])("a purge during an import does not undo %s in another SSTable", async (deletion) => {
  const cluster = await startMembers({ seed: 1, nodes: 2, factor: 2 })
  await run(cluster, 1, "CREATE TABLE ks.w (k int, c int, v int, PRIMARY KEY (k, c)) WITH gc_grace_seconds = 600")
  // The row is on both sides of the deletion, so that the order of the files does not matter.
  const write = "UPDATE ks.w USING TIMESTAMP 1 SET v = 1 WHERE k = 0 AND c = 1"
  for (const statement of [write, deletion, write]) {
    await run(cluster, 1, statement)
    await operate(cluster, 1, "flush", { keyspace: "ks" })
  }
  await operate(cluster, 1, "snapshot", { keyspace: "ks", tag: "s" })
  await run(cluster, 1, "TRUNCATE ks.w")
  await pass(cluster, 3600)
  const { storage, beginImport } = operationParts(cluster.node(1).parts)
  const { id } = cluster.table("ks", "w")
  const mutations: Buffer[] = []
  await cluster.wait(storage.importSnapshot("s", id, id, (mutation) => mutations.push(Buffer.from(mutation))))
  for (const mutation of mutations) {
    await cluster.wait(Promise.resolve(beginImport()(mutation)))
    await pass(cluster, 200)
    await repair(cluster)
    await compact(cluster)
  }
  expect(await run(cluster, 1, "SELECT v FROM ks.w")).toEqual([])
})

/** Snapshots 100 rows and counters on two nodes, truncates them, and adds two nodes. */
async function grown(factor: number): Promise<SimulatedCluster> {
  const cluster = await startMembers({ seed: 1, nodes: 2, factor, rows: 100 })
  await run(cluster, 1, "CREATE INDEX ON ks.t (v)")
  await run(cluster, 1, "CREATE TABLE ks.n (k int PRIMARY KEY, v counter)")
  for (let k = 0; k < 100; k++) {
    await run(cluster, 1, `UPDATE ks.n SET v += ${k + 1} WHERE k = ${k}`, CONSISTENCY.all)
    await run(cluster, 2, `UPDATE ks.n SET v -= 1 WHERE k = ${k}`, CONSISTENCY.all)
  }
  for (const node of [1, 2]) await operate(cluster, node, "snapshot", { keyspace: "ks", tag: "s" })
  for (const table of ["t", "n"]) await run(cluster, 1, `TRUNCATE ks.${table}`)
  for (const node of [3, 4]) {
    await cluster.restart(node)
    await untilMembers(cluster, node)
  }
  return cluster
}

test.each([1, 2])("after the cluster has grown, imported rows reach their owners at factor %i", async (factor) => {
  const cluster = await grown(factor)
  for (const table of ["t", "n"])
    for (const node of [1, 2]) await operate(cluster, node, "import", { ...SNAPSHOT, table })
  await run(cluster, 1, "WAIT FOR VIEW ks.by_v")
  for (const node of [1, 2, 3, 4]) {
    const rowsIn = (table: string): Promise<string[]> =>
      run(cluster, node, `SELECT k, CAST(v AS int) FROM ks.${table}`, CONSISTENCY.one)
    for (const table of ["t", "by_v", "n"]) expect(await rowsIn(table), table).toEqual(firstRows(100))
    for (let v = node; v < 100; v += 7)
      expect(await run(cluster, node, `SELECT k FROM ks.t WHERE v = ${v}`, CONSISTENCY.one)).toEqual([`${v}`])
  }
  // No node keeps rows that it does not own, which would miss later deletions.
  const before = await cluster.contents(1, cluster.table("ks", "t"))
  await operate(cluster, 1, "cleanup")
  expect(await cluster.contents(1, cluster.table("ks", "t"))).toEqual(before)
})

test("an import fails while an owner is down, and can be repeated", async () => {
  const cluster = await grown(2)
  cluster.kill(4)
  await cluster.sleep(5000)
  await expect(operate(cluster, 1, "import", { ...SNAPSHOT, table: "t" })).rejects.toThrow(
    "Cannot achieve consistency level ALL. Some rows of ks.t are not imported: run the import again when all nodes are up",
  )
  await cluster.restart(4)
  await cluster.sleep(5000)
  await operate(cluster, 1, "import", { ...SNAPSHOT, table: "t" })
  expect(await rowsOf(cluster, 4, "t", CONSISTENCY.one)).toEqual(firstRows(100))
})

test.each([1, 2])("imported rows are not logged as changes at factor %i", async (factor) => {
  const cluster = await grown(factor)
  await run(cluster, 1, "ALTER TABLE ks.t WITH cdc = true")
  for (const node of [1, 2]) await operate(cluster, node, "import", { ...SNAPSHOT, table: "t" })
  await run(cluster, 1, "INSERT INTO ks.t (k, v) VALUES (100, 100)", CONSISTENCY.all)
  expect(await rowsOf(cluster, 4, "t")).toEqual(firstRows(101))
  const logged: unknown[] = []
  for (const node of [1, 2, 3, 4]) {
    const { dataDirectory } = cluster.node(node).parts.config
    for await (const { key } of readChanges(dataDirectory, { disk: cluster.simulation.disk(node) }))
      logged.push(key["k"])
  }
  expect(logged).toEqual(Array.from({ length: factor }, () => 100))
})

test("an import needs only the replicas that exist, if there are too few nodes for the factor", async () => {
  const cluster = await startMembers({ seed: 1, nodes: 2, factor: 3, rows: 10 })
  await operate(cluster, 1, "snapshot", { keyspace: "ks", tag: "s" })
  await run(cluster, 1, "TRUNCATE ks.t")
  await operate(cluster, 1, "import", { ...SNAPSHOT, table: "t" })
  expect(await rowsOf(cluster, 2, "t", CONSISTENCY.one)).toEqual(firstRows(10))
  cluster.kill(2)
  await cluster.sleep(5000)
  await expect(operate(cluster, 1, "import", { ...SNAPSHOT, table: "t" })).rejects.toThrow("are not imported")
})
