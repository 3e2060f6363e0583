// Range movements that are aborted, that are stuck, and that overlap with other commands.
import { expect, test, vi } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import type { NodeConfig } from "../../node/settings/config.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { hold } from "../simulated/hold-moves.ts"
import { firstRows, operate, rowsOf, run, startMembers, startOperation, untilMembers } from "../simulated/members.ts"
import { machineReport } from "../../node/admin/machine-report.ts"

const ROWS = 16

function start(
  nodes: number,
  factor: number,
  configure: (node: number) => Partial<NodeConfig> = () => ({}),
): Promise<SimulatedCluster> {
  return startMembers({
    seed: 1,
    nodes,
    factor,
    rows: ROWS,
    configure: (node) => ({ tokensPerNode: 2, autoSnapshot: true, ...configure(node) }),
  })
}

function alter(cluster: SimulatedCluster, factor: number): Promise<string[]> {
  return run(
    cluster,
    1,
    `ALTER KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': ${factor}}`,
  )
}

function factorOf(cluster: SimulatedCluster): string | undefined {
  return cluster.state.schema.keyspaces[0]?.replication["replication_factor"]
}

async function kill(cluster: SimulatedCluster, node: number): Promise<void> {
  cluster.kill(node)
  await cluster.sleep(3000)
}

async function snapshotsOf(cluster: SimulatedCluster, node: number): Promise<{ name: string; table: string }[]> {
  return (await operate(cluster, node, "listsnapshots"))["snapshots"] as { name: string; table: string }[]
}

/** The keys of ks.t that the node stores although it is not their replica. */
async function foreignKeys(cluster: SimulatedCluster, node: number): Promise<string[]> {
  const stored = (await cluster.contents(node, cluster.table("ks", "t"))).toString("latin1")
  const foreign: string[] = []
  for (const [, key = ""] of stored.matchAll(/<(\d+)>/g)) {
    const { endpoints } = await operate(cluster, node, "getendpoints", { keyspace: "ks", table: "t", key })
    if (!JSON.stringify(endpoints).includes(`10.0.0.${node}`)) foreign.push(key)
  }
  return foreign
}

async function mark(cluster: SimulatedCluster, from: number, to: number): Promise<void> {
  for (let k = from; k < to; k++) await run(cluster, 1, `INSERT INTO ks.t (k, v, pad) VALUES (${k}, ${k}, '<${k}>')`)
}

/** Deletes all rows of ks.t, and purges the tombstones on the nodes. */
async function deleteAndPurge(cluster: SimulatedCluster, nodes: readonly number[]): Promise<void> {
  for (let k = 0; k < ROWS; k++) await run(cluster, 1, `DELETE FROM ks.t WHERE k = ${k}`, CONSISTENCY.all)
  for (const days of [6, 6]) {
    cluster.simulation.scheduler.jump(days * 86_400e6)
    await cluster.sleep(20_000)
  }
  for (const node of nodes) await operate(cluster, node, "repair", { keyspace: "ks" })
  await cluster.sleep(5000)
  for (const node of nodes) {
    for (const verb of ["flush", "compact"]) await operate(cluster, node, verb, { keyspace: "ks" })
  }
}

type Step = (cluster: SimulatedCluster) => Promise<unknown>

const MOVEMENTS: readonly (readonly [string, Step, Step])[] = [
  [
    "abortdecommission",
    (cluster) => operate(cluster, 4, "decommission"),
    (cluster) => operate(cluster, 1, "abortdecommission", { ip: "10.0.0.4" }),
  ],
  [
    "abortmove",
    (cluster) => operate(cluster, 4, "move", { token: String(BigInt(cluster.state.nodes[0]!.tokens[0]!) + 1n) }),
    (cluster) => operate(cluster, 4, "abortmove"),
  ],
  ["abortreplication", (cluster) => alter(cluster, 3), (cluster) => operate(cluster, 2, "abortreplication")],
  ["abortmovement", (cluster) => alter(cluster, 1), (cluster) => operate(cluster, 2, "abortmovement")],
  ["ALTER KEYSPACE back", (cluster) => alter(cluster, 3), (cluster) => alter(cluster, 2)],
]

test.each(MOVEMENTS)("%s keeps every write, and leaves no stale copy and no snapshot", async (_name, begin, abort) => {
  const cluster = await start(4, 2, () => ({ tokensPerNode: 1 }))
  const ring = (): unknown => cluster.state.nodes.map(({ state, tokens, nextTokens }) => [state, tokens, nextTokens])
  const before = ring()
  await mark(cluster, 0, ROWS)
  hold(cluster)
  await begin(cluster)
  await mark(cluster, ROWS, 2 * ROWS)
  await cluster.sleep(2000)
  await abort(cluster)
  await untilMembers(cluster, 4)
  expect([ring(), factorOf(cluster)]).toEqual([before, "2"])
  for (const node of [1, 2, 3, 4]) {
    for (const table of ["t", "by_v"]) {
      expect(await rowsOf(cluster, node, table, CONSISTENCY.one)).toEqual(firstRows(2 * ROWS))
    }
    expect([await foreignKeys(cluster, node), await snapshotsOf(cluster, node)]).toEqual([[], []])
  }
})

test("abortbootstrap stops a live joining node with a clear message", async () => {
  const cluster = await start(3, 2)
  hold(cluster)
  const joining = cluster.startNode(4).then(
    () => "it serves",
    (error: Error) => error.message,
  )
  await cluster.simulation.run(() => cluster.state.move?.done.includes(4) === true, { maxMs: 30_000 })
  await expect(operate(cluster, 1, "abortbootstrap")).rejects.toThrow("Either --node or --ip needs to be set")
  await expect(operate(cluster, 1, "abortbootstrap", { ip: "10.0.0.2" })).rejects.toThrow(
    "since it is not bootstrapping",
  )
  await expect(operate(cluster, 1, "abortdecommission")).rejects.toThrow("No decommission is in progress")
  expect(await operate(cluster, 2, "abortbootstrap", { node: cluster.state.nodes[3]!.hostId })).toEqual({
    aborted: "bootstrap of 10.0.0.4",
  })
  expect(await cluster.wait(joining)).toContain("The bootstrap of this node was aborted")
  await untilMembers(cluster, 3)
  expect(await rowsOf(cluster, 1, "t", CONSISTENCY.all)).toEqual(firstRows(ROWS))
  await expect(operate(cluster, 1, "abortmovement")).rejects.toThrow("No range movement is in progress")
})

test("an aborted removal is not restarted, and the node can be replaced", async () => {
  const cluster = await start(4, 3, (node) => (node === 5 ? { replace: "10.0.0.4" } : {}))
  await kill(cluster, 4)
  const release = hold(cluster)
  await operate(cluster, 1, "removenode", { host: "10.0.0.4" })
  await cluster.sleep(2000)
  await operate(cluster, 1, "abortremovenode")
  release()
  await untilMembers(cluster, 4)
  expect(await operate(cluster, 1, "moveprogress")).toMatchObject({ removing: [] })
  expect(cluster.state.move).toBeNull()
  await cluster.restart(5)
  await untilMembers(cluster, 4)
  expect(await rowsOf(cluster, 5, "t", CONSISTENCY.all)).toEqual(firstRows(ROWS))
})

test("a movement cannot be aborted once reads go to the new owners", async () => {
  const cluster = await start(3, 1)
  const release = hold(cluster, "switch")
  await operate(cluster, 3, "decommission")
  await cluster.simulation.run(() => cluster.state.move?.step === "switch", { maxMs: 30_000 })
  await expect(operate(cluster, 1, "abortmovement")).rejects.toThrow(
    "The decommission of 10.0.0.3 can no longer be aborted",
  )
  release()
  await untilMembers(cluster, 2)
})

// Rows of a table with an index are streamed through the commit log, the others as SSTables.
test.each(["without", "with"])("an ALTER KEYSPACE that fills a disk can be reverted, %s an index", async (index) => {
  const cluster = await SimulatedCluster.start({
    seed: 1,
    nodes: 3,
    warned: () => undefined,
    onError: () => undefined,
    configure: () => ({ tokensPerNode: 2 }),
  })
  await run(cluster, 1, "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
  await run(cluster, 1, "CREATE TABLE ks.t (k int PRIMARY KEY, v int, pad blob)")
  if (index === "with") await run(cluster, 1, "CREATE INDEX ON ks.t (v)")
  for (let k = 0; k < 40; k++) {
    const pad = Buffer.from(cluster.simulation.random.bytes(10_000)).toString("hex")
    await run(cluster, 1, `INSERT INTO ks.t (k, v, pad) VALUES (${k}, ${k}, 0x${pad})`)
  }
  for (const node of [1, 2, 3]) await operate(cluster, node, "flush", { keyspace: "ks" })
  const disk = cluster.simulation.disk(3)
  disk.capacityBytes = disk.usedBytes + 120_000
  await alter(cluster, 3)
  await cluster.sleep(3000)
  const failures = [expect.stringMatching(/^10\.0\.0\.3: Streaming failed: not enough disk space/)]
  for (const verb of ["netstats", "moveprogress"]) {
    for (const node of [1, 3]) expect(await operate(cluster, node, verb)).toMatchObject({ failures })
  }
  await expect(operate(cluster, 2, "rebuild")).rejects.toThrow(
    /The replication change is stuck: 10\.0\.0\.3: Streaming failed: not enough disk space/,
  )
  await alter(cluster, 1)
  await untilMembers(cluster, 3)
  expect(await operate(cluster, 1, "netstats")).toMatchObject({ failures: [] })
  await cluster.restart(4)
  expect(await rowsOf(cluster, 4, "t")).toEqual(firstRows(40))
})

test("a movement is aborted although a node cannot store the metadata, and the others name that node", async () => {
  const cluster = await startMembers({
    seed: 1,
    nodes: 3,
    factor: 1,
    rows: ROWS,
    onError: () => undefined,
    configure: () => ({ tokensPerNode: 2 }),
  })
  const disk = cluster.simulation.disk(3)
  disk.capacityBytes = 0
  await alter(cluster, 3)
  await cluster.sleep(5000)
  const { failures } = await operate(cluster, 1, "netstats")
  expect(failures).toContainEqual(expect.stringMatching(/^10\.0\.0\.3: .* its disk may be full/))
  await operate(cluster, 1, "abortmovement")
  expect(factorOf(cluster)).toBe("1")
  disk.capacityBytes = null
  await untilMembers(cluster, 3)
  expect(await rowsOf(cluster, 3, "t")).toEqual(firstRows(ROWS))
})

test.each(["t", "paxos"])("a stream of %s that makes no progress shows its reason until it recovers", async (name) => {
  const cluster = await start(2, 1)
  const { store } = cluster.node(2)
  const read = store.read.bind(store)
  const damaged = vi
    .spyOn(store, "read")
    .mockImplementation((command, sink) =>
      command.table.name === name
        ? Promise.reject(Object.assign(new Error("damaged"), { name: "CorruptFileError" }))
        : read(command, sink),
    )
  await alter(cluster, 2)
  // A node that gains a range also reads its own Paxos state.
  const failing = name === "paxos" ? [1, 2] : [1]
  await cluster.simulation.run(() => cluster.node(2).parts.mover.failures.size === failing.length, { maxMs: 60_000 })
  const reason = `Streaming \\w+\\.${name} range .* from 10\\.0\\.0\\.2 made no progress`
  const failures = failing.map((node) => expect.stringMatching(`^10.0.0.${node}: Streaming failed: ${reason}`))
  expect(await operate(cluster, 2, "moveprogress")).toMatchObject({ failures })
  damaged.mockRestore()
  await untilMembers(cluster, 2)
  vi.spyOn(store, "read").mockImplementation((command, sink) =>
    command.table.name === name
      ? Promise.reject(Object.assign(new Error("damaged"), { name: "CorruptFileError" }))
      : read(command, sink),
  )
  await expect(operate(cluster, 1, "rebuild", { keyspace: "ks" })).rejects.toThrow(
    new RegExp(`^Error while rebuilding node: ${reason}`),
  )
})

test("nodes join after an abort although another one cannot clean up", async () => {
  const cluster = await start(3, 1)
  const release = hold(cluster)
  await alter(cluster, 2)
  const stuck = vi
    .spyOn(cluster.node(3).store.operations!, "cleanUp")
    .mockRejectedValue(Object.assign(new Error("full"), { name: "DiskFullError" }))
  await operate(cluster, 1, "abortmovement")
  release()
  await cluster.restart(4)
  await cluster.sleep(2000)
  expect(await operate(cluster, 4, "netstats")).toMatchObject({
    mode: "NORMAL",
    failures: ["10.0.0.3: Cleanup failed: full"],
  })
  await cluster.restart(5)
  stuck.mockRestore()
  await untilMembers(cluster, 5)
  expect(await rowsOf(cluster, 4, "t")).toEqual(firstRows(ROWS))
})

test("a node that was down when its nodetool join was aborted cleans up before another node joins", async () => {
  const cluster = await start(4, 2, (node) => ({ joinRing: node !== 4 }))
  const release = hold(cluster)
  await operate(cluster, 4, "join")
  await cluster.simulation.run(() => cluster.state.move?.done.includes(4) === true, { maxMs: 30_000 })
  await kill(cluster, 4)
  await operate(cluster, 1, "abortbootstrap", { ip: "10.0.0.4" })
  release()
  const joining = cluster.startNode(5)
  await cluster.sleep(30_000)
  await cluster.restart(4)
  await cluster.wait(joining)
  await untilMembers(cluster, 5)
  await deleteAndPurge(cluster, [1, 2, 3, 5])
  await operate(cluster, 4, "join")
  await untilMembers(cluster, 5)
  expect(await rowsOf(cluster, 1, "t", CONSISTENCY.all)).toEqual([])
})

test("a rebuild needs a source in every quorum, and can be stopped while it waits for one", async () => {
  const cluster = await start(3, 3)
  await kill(cluster, 3)
  await expect(operate(cluster, 2, "abortrebuild")).rejects.toThrow("No rebuild is in progress")
  const rebuilding = startOperation(cluster, 2, "rebuild", { keyspace: "ks" }).catch((error: Error) => error.message)
  await cluster.sleep(1000)
  expect(await operate(cluster, 2, "abortmovement")).toEqual({ aborted: "rebuild" })
  expect(await cluster.wait(rebuilding)).toBe("The rebuild was aborted")
  expect(machineReport(cluster.node(2).parts).cancelled).toEqual({ rebuild: 1 })
  await expect(operate(cluster, 2, "rebuild", { keyspace: "ks" })).rejects.toThrow(
    "Unable to find sufficient sources for streaming keyspace ks: 10.0.0.3 is down",
  )
})

test.each([
  { first: { datacenter: "dc2", keyspace: "ks" }, second: { datacenter: "dc1", keyspace: "ks" } },
  { first: { datacenter: "dc2" }, second: {} },
])("a rebuild $second does not resume an aborted rebuild $first", async ({ first, second }) => {
  const cluster = await SimulatedCluster.start({
    seed: 1,
    nodes: 3,
    warned: () => undefined,
    onError: () => undefined,
    configure: (node) => ({ tokensPerNode: 2, dataCenter: node === 1 ? "dc1" : "dc2" }),
  })
  const replication = "{'class': 'NetworkTopologyStrategy', 'dc1': 1, 'dc2': 2}"
  await run(cluster, 1, `CREATE KEYSPACE ks WITH replication = ${replication}`)
  for (const table of ["t", "u", "w"]) await run(cluster, 1, `CREATE TABLE ks.${table} (k int PRIMARY KEY, v int)`)
  cluster.node(1).parts.hints.isEnabled = false
  cluster.partition([1], [2, 3])
  await cluster.sleep(10_000)
  for (let k = 0; k < ROWS; k++) await run(cluster, 1, `INSERT INTO ks.t (k, v) VALUES (${k}, 1)`, CONSISTENCY.one)
  cluster.heal()
  await cluster.sleep(10_000)
  const { mover } = cluster.node(3).parts
  const aborted = startOperation(cluster, 3, "rebuild", first).catch((error: Error) => error.message)
  await cluster.simulation.run(() => mover.copies.some(({ table }) => table === "u"), { maxMs: 30_000 })
  await operate(cluster, 3, "abortrebuild")
  expect(await cluster.wait(aborted)).toBe("The rebuild was aborted")
  await operate(cluster, 3, "rebuild", second)
  const table = cluster.table("ks", "t")
  expect(await cluster.contents(3, table)).toEqual(await cluster.contents(1, table))
})

test.each([
  [2, 3],
  [3, 2],
])("--replace works during ALTER KEYSPACE from %i to %i", async (from, to) => {
  const cluster = await start(3, from, (node) => (node === 4 ? { replace: "10.0.0.3" } : {}))
  const { tokens } = cluster.state.nodes[2]!
  await kill(cluster, 3)
  await alter(cluster, to)
  await cluster.restart(4)
  await untilMembers(cluster, 3)
  expect([cluster.state.nodes[2], factorOf(cluster)]).toMatchObject([{ node: 4, state: "normal", tokens }, String(to)])
  for (const table of ["t", "by_v"]) expect(await rowsOf(cluster, 4, table, CONSISTENCY.one)).toEqual(firstRows(ROWS))
})

test("a replacement that dies during ALTER KEYSPACE is followed by another", async () => {
  const cluster = await start(3, 2, (node) => (node > 3 ? { replace: "10.0.0.3" } : {}))
  await kill(cluster, 3)
  const release = hold(cluster)
  await alter(cluster, 3)
  cluster.startNode(4).catch(() => undefined)
  await cluster.simulation.run(() => cluster.state.nodes.length === 4, { maxMs: 30_000 })
  await kill(cluster, 4)
  release()
  await cluster.restart(5)
  await untilMembers(cluster, 3)
  expect(await rowsOf(cluster, 5, "t", CONSISTENCY.all)).toEqual(firstRows(ROWS))
})

test("abortbootstrap of a replacement during ALTER KEYSPACE keeps the new replication", async () => {
  const cluster = await start(4, 2, (node) => (node === 5 ? { replace: "10.0.0.4" } : {}))
  const release = hold(cluster)
  await alter(cluster, 3)
  await kill(cluster, 4)
  const joining = cluster.startNode(5).then(
    () => "it serves",
    (error: Error) => error.message,
  )
  await cluster.simulation.run(() => cluster.state.move?.done.includes(5) === true, { maxMs: 30_000 })
  const { aborted } = await operate(cluster, 1, "abortbootstrap", { ip: "10.0.0.5" })
  expect([aborted, factorOf(cluster)]).toEqual(["bootstrap of 10.0.0.5", "3"])
  expect(await cluster.wait(joining)).toContain("Remove its data directory to let it join again")
  release()
  await untilMembers(cluster, 3)
  expect(await rowsOf(cluster, 1, "t", CONSISTENCY.all)).toEqual(firstRows(ROWS))
})

test("a replacement during ALTER KEYSPACE does not make a node miss deletions of rows it has streamed", async () => {
  const cluster = await start(4, 2, (node) => (node === 5 ? { replace: "10.0.0.4" } : {}))
  await run(cluster, 1, "DROP MATERIALIZED VIEW ks.by_v")
  await run(cluster, 1, "ALTER TABLE ks.t WITH gc_grace_seconds = 0")
  const release = hold(cluster)
  await alter(cluster, 3)
  await kill(cluster, 4)
  await operate(cluster, 1, "removenode", { host: "10.0.0.4" })
  await cluster.sleep(5000)
  cluster.startNode(5).catch(() => undefined)
  await cluster.sleep(5000)
  for (let k = 0; k < ROWS; k++) await run(cluster, 1, `DELETE FROM ks.t WHERE k = ${k}`, CONSISTENCY.one)
  await cluster.sleep(90_000)
  for (const node of [1, 2, 3]) {
    for (const verb of ["flush", "compact"]) await operate(cluster, node, verb, { keyspace: "ks" })
  }
  await kill(cluster, 5)
  if (cluster.state.nodes.length === 5) await operate(cluster, 1, "removenode", { host: "10.0.0.5" })
  release()
  await untilMembers(cluster, 3)
  expect(await rowsOf(cluster, 1, "t", CONSISTENCY.all)).toEqual([])
})

test("--replace of a node that is being removed takes its place", async () => {
  const cluster = await start(4, 3, (node) => (node === 5 ? { replace: "10.0.0.4" } : {}))
  const { tokens } = cluster.state.nodes[3]!
  await kill(cluster, 4)
  const release = hold(cluster)
  await operate(cluster, 1, "removenode", { host: "10.0.0.4" })
  void cluster.startNode(5)
  await cluster.simulation.run(() => cluster.state.move?.kind === "replace", { maxMs: 30_000 })
  release()
  await untilMembers(cluster, 4)
  expect(cluster.state.nodes[3]).toMatchObject({ node: 5, tokens })
})

test("decommission, cleanup and a second ALTER KEYSPACE wait for a movement in progress", async () => {
  const cluster = await start(4, 1)
  const release = hold(cluster)
  await alter(cluster, 2)
  const waiting = Promise.all([
    startOperation(cluster, 4, "decommission"),
    startOperation(cluster, 2, "cleanup"),
    startOperation(cluster, 3, "rebuild"),
    cluster
      .client(1)
      .query("ALTER KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}"),
  ])
  await cluster.sleep(1000)
  release()
  await cluster.wait(waiting)
  await untilMembers(cluster, 3)
  expect(await rowsOf(cluster, 1, "t", CONSISTENCY.three)).toEqual(firstRows(ROWS))
})

test("a replication factor of 0 is rejected", async () => {
  const cluster = await start(2, 2)
  await expect(alter(cluster, 0)).rejects.toThrow("Cannot alter keyspace ks: its data would be left with no replica")
  expect(await rowsOf(cluster, 1, "t")).toEqual(firstRows(ROWS))
})

test("cleanup after lowering the replication factor takes a snapshot first, and removes nothing if that fails", async () => {
  const cluster = await start(3, 3, (node) => ({ autoSnapshot: node !== 3 }))
  await run(cluster, 1, "CREATE TABLE ks.scratch (k int PRIMARY KEY) WITH allow_auto_snapshot = false")
  await mark(cluster, 0, ROWS)
  const failing = vi
    .spyOn(cluster.node(2).store.operations!, "snapshot")
    .mockRejectedValue(Object.assign(new Error("full"), { name: "DiskError" }))
  await alter(cluster, 1)
  await cluster.sleep(5000)
  await expect(operate(cluster, 2, "cleanup")).rejects.toThrow(
    "Not safe to run cleanup. The replication change is stuck: 10.0.0.2: Cleanup failed: full",
  )
  expect(await foreignKeys(cluster, 2)).not.toEqual([])
  failing.mockRestore()
  await untilMembers(cluster, 3)
  expect(await foreignKeys(cluster, 2)).toEqual([])
  const [{ name } = { name: "" }] = await snapshotsOf(cluster, 2)
  expect(name).toMatch(/^lowered-\d+-t$/)
  await cluster.restart(4)
  await untilMembers(cluster, 4)
  const tables: string[][] = []
  for (const node of [1, 2, 3, 4]) tables.push((await snapshotsOf(cluster, node)).map(({ table }) => table))
  expect(tables).toEqual([["t"], ["t"], [], []])
  expect(await operate(cluster, 2, "import", { keyspace: "ks", table: "t", snapshot: name })).toMatchObject({
    rows: ROWS,
  })
})
