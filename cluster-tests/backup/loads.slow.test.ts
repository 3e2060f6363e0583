// Tests what the mark of a load does, on a simulated cluster. The loader's requests are relayed to a node's controls.
import { once } from "node:events"
import { createServer } from "node:http"
import { buffer } from "node:stream/consumers"
import { expect, onTestFinished, test } from "vitest"
import { type LoadSource, jsonBody, loadRows } from "../../cli/load/load-tables.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import { askNode } from "../../node/admin/admin-client.ts"
import { withLoadingTables } from "../../node/admin/backup-gaps.ts"
import { runControl } from "../../node/admin/controls.ts"
import type { LoadState } from "../../node/admin/load-controls.ts"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { mutationsOf } from "../../storage/snapshot-rows.ts"
import { firstRows, operate, rowsOf, run, startMembers, untilMembers } from "../simulated/members.ts"
import { compact, holders, pass, repair } from "../simulated/purging.ts"
import { ViewSession } from "../simulated/view-session.ts"
import { TableLoads } from "../../node/admin/table-loads.ts"

const W = { keyspace: "ks", table: "w", snapshot: "s" }

async function snapshot(cluster: SimulatedCluster): Promise<void> {
  for (const { node } of cluster.running) await operate(cluster, node, "snapshot", { keyspace: "ks", tag: "s" })
}

async function purge(cluster: SimulatedCluster): Promise<void> {
  await pass(cluster, 3600)
  await repair(cluster)
  await compact(cluster)
}

test("a tombstone from one node's snapshot waits for the row in another's, across a restart", async () => {
  const cluster = await startMembers({ seed: 1, nodes: 2, factor: 2 })
  await run(cluster, 1, "CREATE TABLE ks.w (k int PRIMARY KEY, v int) WITH gc_grace_seconds = 600")
  await run(cluster, 1, "INSERT INTO ks.w (k, v) VALUES (1, 1)")
  await operate(cluster, 2, "snapshot", { keyspace: "ks", tag: "s" })
  await run(cluster, 1, "DELETE FROM ks.w WHERE k = 1")
  await operate(cluster, 1, "snapshot", { keyspace: "ks", tag: "s" })
  await run(cluster, 1, "TRUNCATE ks.w")
  await operate(cluster, 1, "import", W)
  cluster.kill(1)
  await cluster.restart(1)
  // A compaction checks the mark itself. The second round also tries to drop the whole expired file.
  for (const _ of [1, 2]) await purge(cluster)
  expect(await operate(cluster, 2, "listloads")).toMatchObject({ loads: [{ table: "ks.w" }] })
  await operate(cluster, 2, "import", W)
  expect(await rowsOf(cluster, 1, "w", CONSISTENCY.all)).toEqual([])
  await purge(cluster)
  expect(await holders(cluster, "w")).toEqual([])
})

test.each(["import", "endload"])("a transactional table is closed until the last %s", async (verb) => {
  const cluster = await startMembers({ seed: 1, nodes: 2, factor: 2 })
  await run(cluster, 1, "CREATE TABLE ks.w (k int PRIMARY KEY, v int) WITH transactional_mode = 'full'")
  const statements = ["INSERT INTO ks.w (k, v) VALUES (1, 1)", "SELECT k, v FROM ks.w WHERE k = 1"]
  for (const text of statements) await run(cluster, 2, text)
  await snapshot(cluster)
  await run(cluster, 1, "TRUNCATE ks.w")
  await operate(cluster, 1, "import", W)
  for (const text of statements)
    await expect(run(cluster, 2, text)).rejects.toThrow("ks.w is closed while it is loaded")
  await operate(cluster, 2, verb, W)
  await run(cluster, 2, "UPDATE ks.w SET v = 2 WHERE k = 1 IF v = 1")
  expect(await rowsOf(cluster, 1, "w")).toEqual(["1 2"])
})

test("eight days are loaded into eight files", async () => {
  const cluster = await startMembers({ seed: 1, nodes: 1, factor: 1 })
  await run(
    cluster,
    1,
    "CREATE TABLE ks.w (k int, v int, PRIMARY KEY (k, v)) WITH compaction = {'class': 'TimeWindowCompactionStrategy'}",
  )
  for (let day = 1; day <= 8; day++)
    for (const k of [1, 2])
      await run(cluster, 1, `INSERT INTO ks.w (k, v) VALUES (${k}, ${day}) USING TIMESTAMP ${day * 86_400e6}`)
  const rows = await rowsOf(cluster, 1, "w")
  await snapshot(cluster)
  await run(cluster, 1, "TRUNCATE ks.w")
  await operate(cluster, 1, "import", W)
  await operate(cluster, 1, "flush", W)
  expect((await operate(cluster, 1, "getsstables", { ...W, key: "1" }))["sstables"]).toHaveLength(8)
  expect(await rowsOf(cluster, 1, "w")).toEqual(rows)
})

test.each([false, true])("an interrupted load continues, unless the table was truncated: %s", async (isTruncated) => {
  const cluster = await startMembers({ seed: 1, nodes: 1, factor: 1, rows: 100 })
  await snapshot(cluster)
  await run(cluster, 1, "TRUNCATE ks.t")
  const { parts } = cluster.node(1)
  const files = parts.store.operations
    .listSnapshots()
    .filter(({ name, table }) => name === "s" && table.name === "t")
    .map((info) => ({ info, folder: `node1/data/snapshots/s/${info.table.id}` }))
  const source: LoadSource = {
    keyspace: "ks",
    table: "t",
    mutations: (table, from) => mutationsOf(parts.ports.disk, files, table, 1 << 20, from ?? undefined),
  }
  let requests = 0
  const relay = async (url: URL, body: Buffer): Promise<unknown> => {
    if (++requests === 7) throw new Error("interrupted")
    return await cluster.wait(runControl(parts, url.pathname.split("/")[2]!, url.searchParams, body))
  }
  const server = createServer((request, response) => {
    buffer(request)
      .then((body) => relay(new URL(request.url!, "http://node"), body))
      .then(
        (result) => response.end(JSON.stringify(result ?? {})),
        ({ message }) => response.writeHead(400).end(JSON.stringify({ error: message })),
      )
  })
  await once(server.listen(0, "127.0.0.1"), "listening")
  onTestFinished(() => void server.close())
  const admin = { host: "127.0.0.1", port: String(server.address().port) }
  const load = async (id: string): Promise<number> => {
    const { tables, ring } = (await askNode(admin, "loadbegin", [["id", id]], jsonBody([["ks", "t"]]))) as LoadState
    return await loadRows({ tables, ring, admin, endpoints: new Map([["", admin]]), progressBytes: 500 }, [source])
  }
  await expect(load("first")).rejects.toThrow("interrupted")
  await expect(load("second")).rejects.toThrow("ks.t is being loaded from first")
  expect(withLoadingTables(null, cluster.state.schema)).toMatchObject({ loadingTables: ["ks.t"] })
  if (isTruncated) await run(cluster, 1, "TRUNCATE ks.t")
  expect((await load("first")) === 100).toBe(isTruncated)
  expect(await rowsOf(cluster, 1, "t")).toEqual(firstRows(100))
})

test("a load awaits the nodes that have the snapshot, and after a truncation awaits them again", async () => {
  const cluster = await startMembers({ seed: 1, nodes: 3, factor: 2, rows: 10 })
  for (const node of [1, 2]) await operate(cluster, node, "snapshot", { keyspace: "ks", tag: `179880000000${node}` })
  const awaited = async (node: number): Promise<unknown> =>
    (await operate(cluster, node, "import", { ...W, table: "t", snapshot: `179880000000${node}` }))["awaitedNodes"]
  expect(await awaited(1)).toHaveLength(1)
  await run(cluster, 1, "TRUNCATE ks.t")
  expect(await awaited(2)).toHaveLength(1)
  expect(await awaited(1)).toEqual([])
  expect(await operate(cluster, 3, "listloads")).toEqual({ loads: [] })
})

test("a loaded count adds to one that was made since the truncation", async () => {
  const cluster = await startMembers({ seed: 1, nodes: 1, factor: 1 })
  await run(cluster, 1, "CREATE TABLE ks.w (k int PRIMARY KEY, v counter)")
  await run(cluster, 1, "UPDATE ks.w SET v += 100 WHERE k = 1")
  await snapshot(cluster)
  await run(cluster, 1, "TRUNCATE ks.w")
  await run(cluster, 1, "UPDATE ks.w SET v += 1 WHERE k = 1")
  for (const _ of [1, 2]) await operate(cluster, 1, "import", W)
  expect(await run(cluster, 1, "SELECT CAST(v AS int) FROM ks.w")).toEqual(["101"])
})

test("names that differ in digits form one load, unless a node has both", async () => {
  const cluster = await startMembers({ seed: 1, nodes: 3, factor: 1, rows: 10 })
  const send = (node: number, verb: string, tag: string) =>
    operate(cluster, node, verb, { keyspace: "ks", table: "t", tag, snapshot: tag })
  for (const node of [1, 2]) await send(node, "snapshot", `s${node}`)
  for (const node of [1, 2, 3]) await send(node, "snapshot", "s9")
  expect(await send(1, "import", "s1")).toMatchObject({ awaitedNodes: ["10.0.0.2"] })
  await expect(send(3, "import", "s9")).rejects.toThrow("is being loaded from snapshot s1")
  expect(await send(2, "import", "s2")).toMatchObject({ awaitedNodes: [] })
})

test("the only copy is read without its snapshot.json, given consent", async () => {
  const cluster = await startMembers({ seed: 1, nodes: 1, factor: 1, rows: 10 })
  await snapshot(cluster)
  await run(cluster, 1, "TRUNCATE ks.t")
  cluster.simulation.disk(1).remove(`node1/data/snapshots/s/${cluster.table("ks", "t").id}/snapshot.json`)
  await expect(operate(cluster, 1, "import", { ...W, table: "t" })).rejects.toThrow("--accept-loss")
  await operate(cluster, 1, "import", { ...W, table: "t", "accept-loss": "" })
  expect(await rowsOf(cluster, 1, "t")).toEqual(firstRows(10))
})

test("one node's snapshot only warns after another replica has left", async () => {
  const cluster = await startMembers({ seed: 1, nodes: 4, factor: 3, rows: 10 })
  await operate(cluster, 1, "snapshot", { keyspace: "ks", tag: "s" })
  const { hostId } = cluster.node(4).parts.identity
  await operate(cluster, 4, "decommission")
  await untilMembers(cluster, 3)
  expect(String((await operate(cluster, 1, "import", { ...W, table: "t" }))["warnings"])).toContain(hostId)
})

test("a load ends only when a synchronous view has its rows", async () => {
  const session = await ViewSession.start(20, {}, 1)
  const { cluster } = session
  await session.createView("WITH synchronous_updates = true")
  await operate(cluster, 1, "snapshot", { keyspace: "k", tag: "s" })
  await session.run("TRUNCATE k.t")
  const [{ parts }, table] = [cluster.node(1), cluster.table("k", "t")]
  const files = parts.store.operations
    .listSnapshots()
    .filter((info) => info.name === "s" && info.table.id === table.id)
    .map((info) => ({ info, folder: `node1/data/snapshots/s/${table.id}` }))
  const loads = new TableLoads(parts)
  await cluster.wait(loads.begin("s", [table], false))
  for (const { node } of cluster.running) cluster.simulation.clock.after(3000, session.starve(node))
  for (const row of mutationsOf(parts.ports.disk, files, table, 1 << 20))
    if (row !== null) await cluster.wait(parts.coordinator.beginImport()(row.mutation, { isSynced: true }))
  await cluster.wait(loads.end([table]))
  const rows = await session.shown("t")
  expect(rows).not.toEqual([])
  expect(await session.shown("v", { consistency: CONSISTENCY.quorum })).toEqual(rows)
})
