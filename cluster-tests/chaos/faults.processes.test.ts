// Runs `belvedere fault` against a cluster launched with `belvedere start`. Checks what clients see of each fault, and
// that `heal` ends it.
import { Client, errors, policies, types } from "cassandra-driver"
import { afterAll, afterEach, beforeAll, expect, test } from "vitest"
import { sendControlRequest } from "../../cli/local/cluster-command.ts"
import { addressAfter } from "../../node/local/local-cluster.ts"
import { FIRST_ADDRESS } from "../processes/cluster.ts"
import { type Launched, belvedere, launch, temporaryDirectory } from "../processes/launcher.ts"

const { one, quorum, all } = types.consistencies
const directory = temporaryDirectory()
const data = ["--data", directory.path]
const clients: Client[] = []
let launched: Launched

/** Returns the client that talks only to the given node. */
function client(node: number): Client {
  return clients[node - 1]!
}
/**
 * Opens a new session on the node. Call it whenever the node has closed its connections: a driver that reconnects to its
 * only host replaces its pool along the way, and can fail with NoHostAvailable even after a request has succeeded.
 */
async function connect(node: number): Promise<void> {
  await clients[node - 1]?.shutdown()
  const place = `${addressAfter(FIRST_ADDRESS, node - 1)}:9042`
  const only = new policies.loadBalancing.AllowListPolicy(new policies.loadBalancing.RoundRobinPolicy(), [place])
  clients[node - 1] = new Client({
    contactPoints: [place],
    localDataCenter: "datacenter1",
    policies: { loadBalancing: only, retry: new policies.retry.FallthroughRetryPolicy() },
    socketOptions: { readTimeout: 20_000 },
  })
  await client(node).connect()
}
function typed(args: string): ReturnType<typeof belvedere> {
  return belvedere("fault", ...args.split(" "), ...data)
}
/** Sends the request that `belvedere fault` would send for these arguments, without spawning a process. */
function fault(args: string): Promise<unknown> {
  return args === "heal"
    ? sendControlRequest(directory.path, "POST", "/heal", [])
    : sendControlRequest(directory.path, "POST", "/v1/faults", { command: args.split(" ") })
}
function write(node: number, id: number, consistency: number): Promise<unknown> {
  return client(node)
    .execute(`INSERT INTO ks.t (id, v) VALUES (${id}, 'x')`, [], { consistency })
    .then(
      () => null,
      (error: unknown) => error,
    )
}
async function until<T>(ask: () => Promise<T>, check: (answer: T) => boolean): Promise<void> {
  let answer = await ask()
  for (let left = 200; !check(answer); left--) {
    if (left === 0) throw new Error(`never so; last: ${String(answer)}`)
    await new Promise((done) => setTimeout(done, 50))
    answer = await ask()
  }
}

beforeAll(async () => {
  // Advancing the clocks by an hour makes every table due for repair, which would undo the damage that later tests inject.
  const nodeOptions = ["--no-auto-repair"]
  launched = await launch("belvedere start", directory.path, FIRST_ADDRESS, ["--empty", "--nodes", "3"], nodeOptions)
  for (const node of [1, 2, 3]) await connect(node)
  await client(1).execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
  await client(1).execute("CREATE TABLE ks.t (id int PRIMARY KEY, v text)")
})
afterEach(async () => {
  await fault("heal")
})
afterAll(async () => {
  await Promise.all(clients.map((each) => each.shutdown()))
  launched?.process.kill("SIGTERM")
  await launched?.exit
  directory.remove()
})

test("a partition is listed, survives a node restart, and is healed", async () => {
  expect(await typed("partition node1 node2,node3")).toMatchObject({
    code: 0,
    out: "fault 1: partition node1 node2,node3\n",
  })
  expect(await write(1, 1, one)).toBeNull()
  expect(await write(1, 1, quorum)).toBeInstanceOf(errors.ResponseError)
  expect(await write(2, 2, quorum)).toBeNull()
  expect(await belvedere("cluster", "restart", "node1", ...data)).toMatchObject({ code: 0 })
  expect(await typed("list")).toMatchObject({ out: "1  partition node1 node2,node3\n" })
  await connect(1)
  expect(await write(1, 3, one)).toBeNull()
  expect(await write(1, 3, quorum)).toBeInstanceOf(errors.ResponseError)
  expect(await typed("heal")).toMatchObject({ code: 0, out: "all faults are healed\n" })
  await until(
    () => write(1, 4, all),
    (error) => error === null,
  )
  expect(await typed("list")).toMatchObject({ out: "no active faults\n" })
})

test("one-way partition: the node whose messages are lost is marked as down, but sees the others as up", async () => {
  const up = async (node: number): Promise<number> =>
    ((await (await fetch(`http://${addressAfter(FIRST_ADDRESS, node - 1)}:7199/health`)).json()) as { up: unknown[] })
      .up.length
  await fault("partition node1 node2,node3 --one-way")
  await until(
    () => up(2),
    (count) => count === 2,
  )
  expect(await up(1)).toBe(3)
})

test("delays and losses", async () => {
  await fault("delay 150ms node1-node2")
  await fault("delay 150ms node1-node3")
  const startMs = performance.now()
  expect(await write(1, 1, quorum)).toBeNull()
  // The delay applies in both directions.
  expect(performance.now() - startMs).toBeGreaterThan(290)
  await fault("heal")
  await fault("drop 100% node1-node2")
  expect(await write(1, 1, all)).toBeInstanceOf(errors.ResponseError)
  expect(await write(1, 1, quorum)).toBeNull()
})

test("healing resumes a paused node", async () => {
  expect(await typed("pause node3")).toMatchObject({ code: 0, out: "node3 is paused\n" })
  expect((await belvedere("cluster", "status", ...data)).out).toMatch(/node3 .* paused/)
  expect(await typed("list")).toMatchObject({ out: "-  pause node3\n" })
  expect(await write(1, 1, all)).toBeInstanceOf(errors.ResponseError)
  await fault("heal")
  await until(
    () => write(1, 1, all),
    (error) => error === null,
  )
  expect(await typed("resume node3")).toMatchObject({ code: 2, error: "error: node3 is not paused\n" })
  expect(await typed("kill node3")).toMatchObject({ code: 0, out: "node3 was killed\n" })
  expect(await belvedere("cluster", "start", "node3", ...data)).toMatchObject({ code: 0 })
  await connect(3)
})

test("a skewed clock affects only its node, and advancing all clocks by an hour expires TTLs", async () => {
  const writtenAt = async (node: number, id: number): Promise<number> => {
    await client(node).execute(`INSERT INTO ks.t (id, v) VALUES (${id}, 'x')`, [], { timestamp: null } as never)
    const { rows } = await client(node).execute(`SELECT toTimestamp(now()) AS now FROM system.local`)
    return (rows[0]!["now"] as Date).getTime() - Date.now()
  }
  await fault("clock node2 +1h")
  expect(await writtenAt(2, 1)).toBeGreaterThan(3_590_000)
  expect(Math.abs(await writtenAt(1, 1))).toBeLessThan(5000)
  await fault("heal")
  expect(Math.abs(await writtenAt(2, 1))).toBeLessThan(5000)

  await client(1).execute("INSERT INTO ks.t (id, v) VALUES (100, 'for half an hour') USING TTL 1800")
  const rows = async (): Promise<number> =>
    (await client(3).execute("SELECT v FROM ks.t WHERE id = 100", [], { consistency: quorum })).rowLength
  expect(await rows()).toBe(1)
  await fault("clock advance 1h")
  await until(rows, (count) => count === 0)
  // The clock jump must not leave nodes marked as down for long.
  await until(
    () => write(1, 5, all),
    (error) => error === null,
  )
})

test("a node with a full disk rejects writes and serves reads", async () => {
  await write(1, 1, all)
  await fault("disk-full node1")
  // The commit log has preallocated space, which must be used up first.
  const large = (): Promise<unknown> =>
    client(1)
      .execute("INSERT INTO ks.t (id, v) VALUES (2, ?)", ["x".repeat(100_000)], { consistency: all })
      .then(
        () => null,
        (error: unknown) => error,
      )
  await until(large, (error) => error !== null)
  expect(await large()).toMatchObject({ code: types.responseErrorCodes.writeFailure, blockFor: 3, failures: 1 })
  expect((await client(1).execute("SELECT * FROM ks.t WHERE id = 1", [], { consistency: one })).rowLength).toBe(1)
  await fault("heal")
  await until(
    () => write(1, 2, all),
    (error) => error === null,
  )
})

test("reply rules inject an exact error, once across all nodes, or a delay", async () => {
  await fault("reply --table ks.t --consistency QUORUM --error WriteTimeout --once")
  expect(await write(1, 1, one)).toBeNull()
  expect(await write(2, 1, quorum)).toMatchObject({
    code: types.responseErrorCodes.writeTimeout,
    consistencies: quorum,
    received: 1,
    blockFor: 2,
    writeType: "SIMPLE",
  })
  expect([await write(1, 1, quorum), await write(2, 1, quorum), await write(3, 1, quorum)]).toEqual([null, null, null])
  await fault("reply --statement select --node node1 --error ReadTimeout")
  const read = (node: number): Promise<unknown> =>
    client(node)
      .execute("SELECT v FROM ks.t WHERE id = ?", [1], { prepare: true, consistency: all })
      .then(
        () => null,
        (error: unknown) => error,
      )
  expect(await read(1)).toMatchObject({ code: types.responseErrorCodes.readTimeout, received: 2, blockFor: 3 })
  expect([await read(2), await write(1, 1, one)]).toEqual([null, null])
  await fault("heal")
  await fault("reply --table ks.t --delay 200ms")
  const startMs = performance.now()
  expect(await read(1)).toBeNull()
  expect(performance.now() - startMs).toBeGreaterThan(199)
})

test("a write that reached one replica before its connection closed stays there until a repair", async () => {
  const replicas = (): Promise<number[]> =>
    Promise.all(
      clients.map(
        async (each) => (await each.execute("SELECT id FROM ks.t WHERE id = 40", [], { consistency: one })).rowLength,
      ),
    )
  await fault("reply --table ks.t --applied-on 1 --disconnect after --once")
  expect(await write(2, 40, quorum)).toMatchObject({ isSocketError: true })
  await connect(2)
  expect(await replicas()).toEqual([0, 1, 0])
  expect(await belvedere("nodetool", "-h", FIRST_ADDRESS, "repair", "--full", "ks")).toMatchObject({ code: 0 })
  expect(await replicas()).toEqual([1, 1, 1])
})

test("a reply rule treats a batch as one statement", async () => {
  await fault("reply --table ks.t --error Unavailable --once")
  const batch = (): Promise<unknown> =>
    client(1)
      .batch(["INSERT INTO ks.t (id) VALUES (7)", { query: "INSERT INTO ks.t (id) VALUES (?)", params: [8] }], {
        prepare: true,
        consistency: quorum,
      })
      .then(
        () => null,
        (error: unknown) => error,
      )
  expect(await batch()).toMatchObject({ code: types.responseErrorCodes.unavailableException, required: 2, alive: 1 })
  expect((await client(1).execute("SELECT id FROM ks.t WHERE id IN (7, 8)")).rowLength).toBe(0)
  expect(await batch()).toBeNull()
  expect((await client(1).execute("SELECT id FROM ks.t WHERE id IN (7, 8)")).rowLength).toBe(2)
})

test("invalid arguments change nothing, and the help shows valid ones", async () => {
  expect(await typed("partition node4")).toMatchObject({
    code: 1,
    error: "error: there is no node4; the nodes are node1, node2, node3\n",
  })
  expect(await typed("heal 99")).toMatchObject({
    code: 1,
    error: "error: there is no fault 99; `fault list` shows them\n",
  })
  expect(await typed("pause")).toMatchObject({ code: 1, error: "error: expected a node, as in `fault pause node2`\n" })
  expect(await typed("list")).toMatchObject({ out: "no active faults\n" })
  expect((await typed("--help")).out).toContain("clock advance 1h")
})

test.each(["corrupt", "lose"])("%s names the file that nodetool verify then reports", async (verb) => {
  await client(1).execute(`CREATE TABLE ks.${verb} (id int PRIMARY KEY)`)
  await expect(fault(`${verb} node1 ks.${verb}`)).rejects.toThrow("has no intact data")
  await client(1).execute(`INSERT INTO ks.${verb} (id) VALUES (1)`, [], { consistency: all })
  const [file] = /\d+\/\d+\.sst/.exec(JSON.stringify(await typed(`${verb} node1 ks.${verb}`)))!
  const verified = await belvedere("nodetool", "-h", FIRST_ADDRESS, "verify", "ks", verb)
  expect(verified.code).not.toBe(0)
  expect(JSON.stringify(verified)).toContain(file)
})
