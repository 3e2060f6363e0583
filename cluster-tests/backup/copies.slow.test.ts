// What imports, backups and restores do with damaged copies, altered schemas, derived data and full disks.
import { createHash } from "node:crypto"
import { expect, test } from "vitest"
import { restoreBackup } from "../../cli/backup/restore-backup.ts"
import { takeBackup } from "../../cli/backup/take-backup.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import { DEFAULT_SIZES } from "../../data/support/internal-sizes.ts"
import { copyDirectory, restoreDirectory } from "../../simulation/operator/disk-copy.ts"
import { filesIn, replaceFile } from "../recovery/generated/file-faults.ts"
import { startOperated } from "../simulated/disk-copies.ts"
import { connect, operate, run } from "../simulated/members.ts"
import { readManifest } from "../../node/admin/backup-manifest.ts"
import { withChecksum } from "../../data/support/checked-json.ts"
import { askParts, commandPorts } from "../simulated/commands.ts"
import { UnreachableError } from "../../node/admin/admin-client.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { copyBytes } from "../../cli/sstables/files/copy-size.ts"
import { jsonBody } from "../../cli/load/load-tables.ts"

const NODES = [1, 2, 3]

/** Three replicas of ks.w, with 30 rows in one file of several blocks. */
async function start(...statements: string[]) {
  const configure = () => ({ hasViewExtensions: true, sizes: { ...DEFAULT_SIZES, indexGrowthBytes: 1 } })
  const { cluster, passDays } = await startOperated({ seed: 1, configure })
  const { simulation } = cluster
  const disk = simulation.disk(99)
  const ports = commandPorts(disk, simulation.clock)
  const targets = NODES.map((node) => ({
    host: String(node),
    port: "7199",
    send: (...request: [string, URLSearchParams, Buffer?]) => askParts(cluster.node(node).parts, ...request),
  }))
  const cql = (text: string) => run(cluster, 1, text, CONSISTENCY.all)
  const tool = async (verb: string, nodes = NODES, more = {}) => {
    for (const node of nodes)
      await operate(cluster, node, verb, { keyspace: "ks", table: "w", tag: "s-1", snapshot: "s-1", ...more })
  }
  await cql("CREATE TYPE ks.a (x int)")
  await cql("CREATE TABLE ks.w (k int PRIMARY KEY, v int, pad text, a list<frozen<a>>) WITH gc_grace_seconds = 7200")
  for (const text of statements) await cql(text)
  for (let k = 0; k < 30; k++) {
    const pad = createHash("shake256", { outputLength: 4000 }).update(String(k)).digest("base64")
    await cql(`INSERT INTO ks.w (k, v, pad, a) VALUES (${k}, 1, '${pad}', [{x: 7}])`)
  }
  await tool("flush")
  const { id } = cluster.table("ks", "w")
  const copyOf = (node: number, kind: string) =>
    kind === "backup"
      ? { on: disk, folder: `b/${cluster.node(node).parts.identity.hostId}/${id}` }
      : { on: simulation.disk(node), folder: `node${node}/data/${kind === "live" ? "tables" : "snapshots/s-1"}/${id}` }
  const part = { keyspace: "ks", table: "w", toKeyspace: "ks", toTable: "w", isMerge: true }
  const backUp = () => cluster.wait(takeBackup(targets, "b", ports))
  return {
    cluster,
    disk,
    ports,
    targets,
    cql,
    tool,
    copyOf,
    backUp,
    count: async (from = "ks.w") => (await cql(`SELECT v FROM ${from}`)).length,
    take: (kind: string) => (kind === "backup" ? backUp() : tool("snapshot")),
    load: (kind: string, acceptsLoss = false) =>
      kind === "backup"
        ? cluster.wait(restoreBackup(targets[0]!, "b", null, targets, part, { ports, acceptsLoss }))
        : tool("import", NODES, acceptsLoss ? { "accept-loss": "" } : {}),
    /** Flips a bit at this fraction of the newest file. */
    flip: (node: number, kind: string, fraction: number) => {
      const { on, folder } = copyOf(node, kind)
      const path = `${folder}/${on.list(folder).findLast((name) => name.endsWith(".sst"))}`
      on.corrupt(path, Math.floor(on.contents(path).length * fraction))
    },
    /** Deletes five rows, and purges their tombstones on these nodes. */
    purge: async (nodes: number[]) => {
      await cql("DELETE FROM ks.w WHERE k IN (0, 1, 2, 3, 4)")
      await tool("flush")
      await passDays(0.1)
      await tool("repair", [1], { full: "" })
      await cluster.sleep(3000)
      // `nodetool compact` would purge the tombstones of the index too.
      for (const node of nodes) await cluster.wait(cluster.node(node).parts.store.operations.compact([id]))
    },
  }
}

for (const kind of ["snapshot", "backup"]) {
  test(`a ${kind} survives a bad block in every replica, and needs consent where two overlap`, async () => {
    const { cql, take, load, flip, count } = await start()
    await take(kind)
    await cql("TRUNCATE ks.w")
    for (const [at, fraction] of [0.01, 0.5, 0.95].entries()) flip(at + 1, kind, fraction)
    await load(kind)
    expect(await count()).toBe(30)
    await cql("TRUNCATE ks.w")
    flip(1, kind, 0.5)
    await expect(load(kind)).rejects.toThrow(/of the ring: \(.*--accept-loss/)
    expect(await count()).toBe(0)
    await load(kind, true)
    expect(await count()).toBe(30)
  })

  test(`a ${kind} of replicas that have lost repaired tombstones brings no row back, and keeps newer ones`, async () => {
    const { cluster, cql, tool, take, load, flip, count, purge } = await start()
    await purge([1])
    cluster.kill(1)
    for (const node of [2, 3]) cluster.node(node).parts.hints.isEnabled = false
    await run(cluster, 2, "UPDATE ks.w SET v = 2 WHERE k IN (1, 2)", CONSISTENCY.quorum)
    await cluster.restart(1)
    await cluster.sleep(3000)
    for (const node of [2, 3]) flip(node, "live", 0.02)
    await tool("verify", [3])
    await take(kind)
    await cql("TRUNCATE ks.w")
    await cluster.sleep(1000)
    await load(kind)
    expect(await count()).toBe(27)
  })

  test(`a ${kind} of an older store beside a second loss brings no purged row back`, async () => {
    const { cluster, ports, targets, cql, tool, copyOf, load, purge } = await start()
    const older = copyDirectory(cluster.simulation.disk(3), "node3/data")
    await purge([1, 2])
    await cql("INSERT INTO ks.w (k, v) VALUES (30, 1)")
    await cql("UPDATE ks.w SET v = 2 WHERE k IN (5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15)")
    await tool("flush")
    for (const node of [2, 3]) cluster.kill(node)
    const { on, folder } = copyOf(2, "live")
    on.remove(`${folder}/${on.list(folder).sort().at(-1)}`)
    restoreDirectory(cluster.simulation.disk(3), "node3/data", older)
    for (const node of [2, 3]) await cluster.restart(node)
    await cluster.sleep(3000)
    await (kind === "backup" ? cluster.wait(takeBackup(targets, "b", ports, true)) : tool("snapshot"))
    await cql("TRUNCATE ks.w")
    await cluster.sleep(1000)
    await expect(load(kind)).rejects.toThrow("--accept-loss")
    await load(kind, true)
    const found = (await cql("SELECT k FROM ks.w")).map(Number).sort((a, b) => a - b)
    expect(found).toEqual(Array.from({ length: 26 }, (_, at) => 5 + at))
  })

  test(`a ${kind} loads into an altered table, if there is space`, async () => {
    const { cluster, cql, take, load } = await start()
    await take(kind)
    for (const change of ["ADD y int", "RENAME x TO z"]) await cql(`ALTER TYPE ks.a ${change}`)
    for (const change of ["RENAME k TO id", "DROP pad", "ADD pad text"]) await cql(`ALTER TABLE ks.w ${change}`)
    await cql("TRUNCATE ks.w")
    const small = cluster.simulation.disk(2)
    small.capacityBytes = small.usedBytes + 50_000
    await expect(load(kind)).rejects.toThrow("Not enough disk space on 10.0.0.2")
    small.capacityBytes = null
    const found = () => cql("SELECT v FROM ks.w WHERE a CONTAINS {z: 7} ALLOW FILTERING")
    await load(kind)
    expect(await found()).toHaveLength(30)
    await cql("DROP TABLE ks.w")
    if (kind === "snapshot") await cql("CREATE TABLE ks.w (id int PRIMARY KEY, v int, pad text, a list<frozen<a>>)")
    await load(kind)
    expect(await found()).toHaveLength(30)
  })
}

test.for(["known", "unknown"])("%s damage beside a dead node gives a partial backup", async (damage) => {
  const { cluster, ports, targets, cql, tool, flip, load, count } = await start(
    "CREATE TABLE ks.intact (k int PRIMARY KEY, v int)",
    "INSERT INTO ks.intact (k, v) VALUES (1, 1)",
  )
  cluster.kill(3)
  await cluster.sleep(15_000)
  flip(2, "live", 0.5)
  if (damage === "known") await tool("verify", [2])
  const { gaps } = await cluster.wait(takeBackup(targets.slice(0, 2), "b", ports))
  expect(gaps).toMatchObject({ missingNodes: [{}], incompleteRanges: [{ kind: "damaged" }] })
  await cluster.restart(3)
  await cluster.sleep(3000)
  await cql("DROP TABLE ks.w")
  const part = { keyspace: "ks", table: "intact", toKeyspace: "ks", toTable: "copy", isMerge: false }
  await cluster.wait(restoreBackup(targets[0]!, "b", null, targets, part, { ports }))
  await expect(load("backup")).rejects.toThrow("--accept-loss")
  await load("backup", true)
  expect([await count(), await count("ks.copy")]).toEqual([30, 1])
})

test("indexes and views find the rows that return after their tombstones were purged", async () => {
  const { cql, take, load, count, purge } = await start(
    "CREATE INDEX ON ks.w (v)",
    "CREATE MATERIALIZED VIEW ks.m AS SELECT v, k FROM ks.w WHERE v IS NOT NULL AND k IS NOT NULL PRIMARY KEY (v, k)",
    "CREATE MATERIALIZED VIEW ks.n AS SELECT v, sum(v) AS total FROM ks.w GROUP BY v",
  )
  await take("snapshot")
  await purge(NODES)
  await load("snapshot")
  for (const view of ["m", "n"]) await cql(`WAIT FOR VIEW ks.${view}`)
  const total = await cql("SELECT CAST(total AS int) FROM ks.n")
  expect([await count(), await count("ks.w WHERE v = 1"), await count("ks.m"), total]).toEqual([30, 30, 30, ["30"]])
})

test("a load takes one snapshot, and relies on no foreign or damaged snapshot.json, nor on an unflushed part", async () => {
  const { cql, tool, copyOf } = await start()
  await cql("DELETE FROM ks.w WHERE k = 1")
  await tool("snapshot", [1], { "skip-flush": "" })
  // A peer's description of identical files would be true.
  await tool("compact", [3])
  await tool("snapshot", [2, 3])
  await tool("snapshot", NODES, { tag: "s-2" })
  await tool("import", [1])
  await expect(tool("import", [2], { snapshot: "s-2" })).rejects.toThrow("is being loaded from snapshot s-1")
  const [peer, own] = [2, 3]
    .map((node) => copyOf(node, "snapshot"))
    .map(({ on, folder }) => String(on.contents(`${folder}/snapshot.json`)))
  const { on, folder } = copyOf(3, "snapshot")
  for (const text of [peer!, own!.replace('"pad"', '"pae"')]) {
    replaceFile(on, `${folder}/snapshot.json`, Buffer.from(text))
    await expect(tool("import", [3])).rejects.toThrow("snapshot.json is missing or damaged")
    await expect(tool("import", [2])).rejects.toThrow("--accept-loss")
  }
})

test("a backup waits for no refresh, removes only its own partial copies, and survives a bad bit in backup.json", async () => {
  const { cluster, disk, ports, targets, cql, backUp, load, count } = await start(
    "CREATE MATERIALIZED VIEW ks.n AS SELECT v, sum(v) AS total FROM ks.w GROUP BY v",
  )
  await cql("WAIT FOR VIEW ks.n")
  void (await cluster.wait(connect(cluster, 1))).query("REFRESH MATERIALIZED VIEW CONCURRENTLY ks.n USING RATE 1")
  await cluster.sleep(100)
  disk.capacityBytes = 100_000
  await expect(backUp()).rejects.toThrow("Not enough disk space in b")
  expect([disk.list("b"), cluster.node(1).parts.protocol.hasRequests]).toEqual([[], true])
  disk.capacityBytes = null
  const hanging = (verb: string, query: URLSearchParams) =>
    verb === "backupread" ? new Promise(() => {}) : targets[0]!.send(verb, query)
  void takeBackup(targets.with(0, { ...targets[0]!, send: hanging }), "b", ports)
  await cluster.sleep(1000)
  await expect(cluster.wait(takeBackup(targets, "b", { ...ports, hostName: "other" }))).rejects.toThrow("from host")
  replaceFile(disk, "b/notes", Buffer.from("mine"))
  await expect(backUp()).rejects.toThrow("b is not empty")
  expect([...filesIn(disk, "b").keys()]).toEqual(["notes"])
  expect(await operate(cluster, 1, "listsnapshots")).toEqual({ snapshots: [] })
  disk.remove("b/notes")
  await backUp()
  await cql("TRUNCATE ks.w")
  const flip = (path: string) => disk.corrupt(path, disk.contents(path).indexOf('"pad"') + 1, 1)
  flip("b/backup.json")
  await load("backup")
  expect(await count()).toBe(30)
  flip("b/backup.json.spare")
  await expect(load("backup")).rejects.toThrow("b/backup.json is damaged")
})

test("a backup does not trust another backup's manifest", async () => {
  const { disk, backUp } = await start()
  await backUp()
  const manifest = readManifest("b", disk)
  replaceFile(disk, "b/backup.json", Buffer.from(JSON.stringify(withChecksum({ ...manifest, takenAt: "earlier" }))))
  expect(() => readManifest("b", disk)).toThrow("differ")
  disk.remove("b/backup.json")
  expect(readManifest("b", disk)).toEqual(manifest)
  replaceFile(disk, "b/backup.json.unfinished", Buffer.from("{}"))
  expect(() => readManifest("b", disk)).toThrow("not a complete backup")
})

test("a damaged part imports its newer writes, because its peers may go bad later", async () => {
  const { cluster, cql, tool, flip, count, purge, copyOf } = await start()
  await purge([1])
  cluster.kill(1)
  for (const node of [2, 3]) cluster.node(node).parts.hints.isEnabled = false
  await run(cluster, 2, "UPDATE ks.w SET v = 2 WHERE k IN (1, 2)", CONSISTENCY.quorum)
  await cluster.restart(1)
  await cluster.sleep(3000)
  flip(2, "live", 0.02)
  await tool("snapshot")
  await cql("TRUNCATE ks.w")
  await tool("import", [2])
  const { on, folder } = copyOf(3, "snapshot")
  on.remove(`${folder}/snapshot.json`)
  await tool("import", [1])
  expect(await count()).toBe(27)
  await tool("import", [3])
  expect(await operate(cluster, 1, "listloads")).toEqual({ loads: [] })
})

test("parts from after a truncation do not make up for a damaged one", async () => {
  const { cql, tool, flip } = await start()
  await tool("snapshot", [1])
  await cql("TRUNCATE ks.w")
  await tool("snapshot", [2, 3])
  flip(1, "snapshot", 0.5)
  await expect(tool("import", [1])).rejects.toThrow("--accept-loss")
})

test("a range needs the flag if no part that can be read describes it", async () => {
  const { cluster, tool } = await start(
    "ALTER KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2}",
  )
  await cluster.simulation.run(() => cluster.state.move === null && cluster.isStable)
  await tool("snapshot")
  for (const node of [1, 3])
    cluster.simulation.disk(node).remove(`node${node}/data/snapshots/s-1/${cluster.table("ks", "w").id}/snapshot.json`)
  await expect(tool("import", [1])).rejects.toThrow("--accept-loss")
})

test("a restore succeeds although the response to its last step is lost", async () => {
  const { backUp, ports } = await start("CREATE MATERIALIZED VIEW ks.v AS SELECT k, v FROM ks.w PRIMARY KEY (v, k)")
  await backUp()
  const cluster = await SimulatedCluster.start({ seed: 1, nodes: 3, configure: () => ({ hasViewExtensions: true }) })
  const targets = NODES.map((node) => ({
    host: String(node),
    port: "7199",
    send: async (...request: [string, URLSearchParams, Buffer?]) => {
      const response = await askParts(cluster.node(node).parts, ...request)
      if (node === 1 && ["restorerest", "restorepartviews"].includes(request[0])) throw new UnreachableError("lost")
      return response
    },
  }))
  const options = { ports: { ...ports, clock: cluster.simulation.clock } }
  for (const part of [null, { keyspace: "ks", table: null, toKeyspace: "other", toTable: null, isMerge: false }])
    expect(
      (await cluster.wait(restoreBackup(targets[0]!, "b", null, targets, part, options))).rows,
    ).toBeGreaterThanOrEqual(30)
  await run(cluster, 2, "WAIT FOR VIEW ks.v, other.v", CONSISTENCY.all)
  for (const view of ["ks.v", "other.v"])
    expect(await run(cluster, 2, `SELECT k FROM ${view}`, CONSISTENCY.all)).toHaveLength(30)
})

test("a load of SSTables needs space for one replica's files, unless it has begun", async () => {
  const { cluster, targets } = await start()
  const small = cluster.simulation.disk(2)
  small.capacityBytes = small.usedBytes + 50e6
  const begin = (...paths: string[]) => {
    const files = paths.map((path) => ({ isCompressed: true, data: { path, bytes: 30e6, read: () => Buffer.of() } }))
    const body = jsonBody([["ks", "w", copyBytes(files)]])
    return cluster.wait(targets[0]!.send("loadbegin", new URLSearchParams("id=x&merge"), body))
  }
  await expect(begin("a/1", "a/2")).rejects.toThrow("Not enough disk space on 10.0.0.2")
  await begin("a/1", "b/1", "c/1")
  await begin("a/1", "a/2")
})
