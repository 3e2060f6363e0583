// Tests the Paxos fast path, which decides a conditional update in one round trip, and the single-replica case, which
// decides it in one event loop iteration. There is a test for each rule of the fast path in docs/internals/paxos.md
// that needs a cluster.
import { afterEach, expect, test, vi } from "vitest"
import { readHead } from "../../coordinator/paxos/paxos-codec.ts"
import { loadState, paxosTable } from "../../coordinator/paxos/paxos-table.ts"
import { ResponseWriter } from "../../coordinator/reads/read-response.ts"
import { ENVELOPE_SIZE, VERB } from "../../coordinator/requests/messages.ts"
import { CONSISTENCY, RequestError } from "../../cql/errors.ts"
import { rowsCommand } from "../../cql/writes/existing-rows.ts"
import { ByteReader } from "../../data/support/bytes.ts"
import { copyReadCommand } from "../../data/store/read-command.ts"
import { tokenOf } from "../../data/ring/token.ts"
import { DiskError } from "../../runtime/disk.ts"
import { Buffer } from "../../runtime/pure.ts"
import { HEALTHY_LINK, SimulatedNetwork } from "../../runtime/simulated/simulated-network.ts"
import { type ClusterOptions, SimulatedCluster } from "../../simulation/cluster/cluster.ts"

const KEY = Buffer.from("k")
const INSERT = "INSERT INTO ks.t (k, v) VALUES ('k', 1) IF NOT EXISTS"

afterEach(() => void vi.restoreAllMocks())

const replication = (factor: number): string =>
  `KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': ${factor}}`

async function start(nodes = 3, factor = nodes, more: Partial<ClusterOptions> = {}): Promise<SimulatedCluster> {
  const cluster = await SimulatedCluster.start({
    seed: 1,
    nodes,
    schema: { keyspaces: [], nextTableId: 1000 },
    ...more,
  })
  await cluster.wait(cluster.client(1).query(`CREATE ${replication(factor)}`))
  await cluster.wait(cluster.client(1).query("CREATE TABLE ks.t (k text PRIMARY KEY, v int, l list<int>)"))
  return cluster
}

/** Runs a statement and returns whether it was applied, or the class name of its error. */
async function outcomeOf(cluster: SimulatedCluster, node: number, text = INSERT): Promise<boolean | string> {
  try {
    return (await cluster.client(node).query(text, { consistency: CONSISTENCY.quorum })).rows[0]?.[0]?.[0] === 1
  } catch (error) {
    if (!(error instanceof RequestError)) throw error
    return error.constructor.name
  }
}

/**
 * Intercepts an internode message. `kind` is the name of the verb, or "fastPath" for a fast-path proposal. Returns the
 * bytes to deliver, or null to drop the message.
 */
type Meddle = (kind: string, bytes: Uint8Array, from: number, to: number) => Uint8Array | null

/**
 * Passes every later message through `meddle`. Returns a growing list of the kinds of the data-path messages that were
 * sent.
 */
function listen(meddle: Meddle = (_kind, bytes) => bytes): string[] {
  const kinds: string[] = []
  const { send } = SimulatedNetwork.prototype
  vi.spyOn(SimulatedNetwork.prototype, "send").mockImplementation(function (this: SimulatedNetwork, to, lane, bytes) {
    const [name = "", verb = 0] = Object.entries(VERB).find(([, number]) => number === bytes[0]) ?? []
    const kind = verb === VERB.paxosPrepare && headOf(bytes).length < bytes.length ? "fastPath" : name
    if (verb < VERB.view) kinds.push(kind)
    const arriving = meddle(kind, bytes, this.self, to)
    return arriving === null || send.call(this, to, lane, arriving)
  })
  return kinds
}

/**
 * Strips the fast-path proposal from a prepare message, which leaves the plain prepare that an earlier release reads.
 */
function headOf(prepare: Uint8Array): Uint8Array {
  const reader = new ByteReader(prepare, ENVELOPE_SIZE)
  readHead(reader)
  return prepare.subarray(0, reader.at)
}

/** Delays the node's commit log syncs. Its other disk operations keep their speed. */
function slowSyncs(cluster: SimulatedCluster, node: number, delayMs: number): void {
  const {
    store,
    process: { clock },
  } = cluster.node(node)
  const onDurable = store.onDurable.bind(store)
  vi.spyOn(store, "onDurable").mockImplementation(
    (position, done) => void clock.after(delayMs, () => onDurable(position, done)),
  )
  const onSynced = store.onSynced.bind(store)
  vi.spyOn(store, "onSynced").mockImplementation(
    (position, done) => void clock.after(delayMs, () => onSynced(position, done)),
  )
}

function waits(cluster: SimulatedCluster, work: Promise<unknown>, forMs: number): Promise<boolean> {
  return cluster.wait(Promise.race([work.then(() => false), cluster.simulation.clock.sleep(forMs).then(() => true)]))
}

test.each([
  [1, 2],
  [3, 5],
])(
  "sequential updates wait for disks and links, but not for the pause between syncs: %i nodes",
  async (nodes, maxMs) => {
    const cluster = await start(nodes)
    await cluster.wait(outcomeOf(cluster, 1))
    const { scheduler } = cluster.simulation
    const beforeMicros = scheduler.nowMicros
    for (let update = 0; update < 20; update++)
      expect(await cluster.wait(outcomeOf(cluster, 1, "UPDATE ks.t SET v = 2 WHERE k = 'k' IF EXISTS"))).toBe(true)
    expect((scheduler.nowMicros - beforeMicros) / 1000 / 20).toBeLessThan(maxMs)
  },
)

function owners(cluster: SimulatedCluster): readonly [number, number] {
  const { high, low } = tokenOf(KEY)
  return cluster.node(1).metadata.current().placement("ks", high, low).read as [number, number]
}

test("one round trip decides: an update, a condition that does not hold, a serial read", async () => {
  const cluster = await start()
  const kinds = listen()
  const sentFor = async (work: Promise<unknown>): Promise<string[]> => {
    await cluster.wait(work)
    await cluster.sleep(50)
    return kinds.splice(0).toSorted()
  }
  const trip = ["fastPath", "fastPath", "paxosAccept", "paxosAccept"]
  expect(await sentFor(outcomeOf(cluster, 1))).toEqual([...trip, "write", "write", "writeAck", "writeAck"])
  expect(await sentFor(outcomeOf(cluster, 2))).toEqual(trip)
  expect(
    await sentFor(cluster.client(3).query("SELECT v FROM ks.t WHERE k = 'k'", { consistency: CONSISTENCY.serial })),
  ).toEqual(trip)
})

test.each([
  [INSERT, false],
  ["UPDATE ks.t SET l[0] = 2 WHERE k = 'k' IF v = null", true],
])("the proposer has missed a plain write: %s", async (text, applied) => {
  const cluster = await start()
  listen((kind, bytes, _from, to) => (kind === "write" && to === 1 ? null : bytes))
  await cluster.wait(outcomeOf(cluster, 2, "INSERT INTO ks.t (k, l) VALUES ('k', [1])"))
  expect(await cluster.wait(outcomeOf(cluster, 1, text))).toBe(applied)
})

test("the proposer has accepted an update that the other live replica has not seen", async () => {
  const cluster = await start()
  listen((kind, bytes, from, to) => (from === 2 && (kind === "write" || to === 3) ? null : bytes))
  void outcomeOf(cluster, 2)
  await cluster.sleep(50)
  cluster.kill(2)
  expect(await cluster.wait(outcomeOf(cluster, 1))).toBe(false)
})

test("the fast path is not used with a ballot that the proposer's own acceptor rejects", async () => {
  const cluster = await start()
  cluster.node(2).process.clock.skewMicros = 60e6
  await cluster.wait(outcomeOf(cluster, 2))
  await cluster.sleep(50)
  const kinds = listen()
  expect(await cluster.wait(outcomeOf(cluster, 1))).toBe(false)
  expect(kinds).not.toContain("fastPath")
})

test("the fast path waits until the proposer's promise is durable; if that takes long, the other replicas decide", async () => {
  const cluster = await start()
  const kinds = listen()
  slowSyncs(cluster, 1, 60_000)
  expect(await cluster.wait(outcomeOf(cluster, 1))).toBe(true)
  expect(kinds).not.toContain("fastPath")
})

test("a lost fast-path proposal is not confused with another node's update of the same microsecond", async () => {
  const cluster = await start()
  listen((kind, bytes, from) => (kind === "fastPath" && from === 1 ? null : bytes))
  const micros = cluster.node(1).process.clock.nowMicros()
  for (const node of [1, 2]) vi.spyOn(cluster.node(node).coordinator.timestamps, "nextMicros").mockReturnValue(micros)
  expect(await cluster.wait(Promise.all([outcomeOf(cluster, 1), outcomeOf(cluster, 2)]))).toEqual([
    "CasWriteUnknownError",
    true,
  ])
})

test("a fast-path proposal whose responses were all lost is recognized by its ballot", async () => {
  const cluster = await start()
  const kinds: string[] = listen((kind, bytes) =>
    kind === "paxosAccept" && !kinds.includes("paxosPrepare") ? null : bytes,
  )
  expect(await cluster.wait(outcomeOf(cluster, 1))).toBe(true)
})

test.each([[[3]], [[2, 3]]])(
  "nodes %j treat a fast-path proposal as a plain prepare, as earlier releases do, and links are slow",
  async (earlier) => {
    const cluster = await start()
    cluster.simulation.hub.conditions = { ...HEALTHY_LINK, delayMinMs: 550, delayMaxMs: 550 }
    const kinds = listen((kind, bytes, _from, to) =>
      kind === "fastPath" && earlier.includes(to) ? headOf(bytes) : bytes,
    )
    expect(await cluster.wait(outcomeOf(cluster, 1))).toBe(true)
    expect(kinds.includes("paxosPropose")).toBe(earlier.length === 2)
    expect(await cluster.wait(outcomeOf(cluster, 1))).toBe(false)
  },
)

test("each replica reads its Paxos state before its rows", async () => {
  const cluster = await start()
  const reads = [1, 2].map((node) => vi.spyOn(cluster.node(node).store, "read"))
  await cluster.wait(outcomeOf(cluster, 1))
  for (const { mock } of reads) expect(mock.calls.slice(0, 2).map(([{ table }]) => table.name)).toEqual(["paxos", "t"])
})

test("the full round that follows a fast-path attempt has a later ballot", async () => {
  const cluster = await start()
  const micros = { fastPath: 0, paxosPropose: 0 }
  listen((kind, bytes) => {
    if (kind === "fastPath" || kind === "paxosPropose")
      micros[kind] = readHead(new ByteReader(bytes, ENVELOPE_SIZE)).ballot.micros
    return kind === "fastPath" ? headOf(bytes) : bytes
  })
  await cluster.wait(outcomeOf(cluster, 1))
  expect(micros.paxosPropose).toBeGreaterThan(micros.fastPath)
})

test("the proposer does not wait long for a silent replica once the other one has declined", async () => {
  const cluster = await start()
  listen((kind, bytes, _from, to) => (to === 3 ? null : kind === "fastPath" ? headOf(bytes) : bytes))
  const answer = outcomeOf(cluster, 1)
  expect(await waits(cluster, answer, 500)).toBe(false)
  expect(await answer).toBe(true)
})

test.each([
  ["of five replicas", 5, 5],
  ["by a non-replica coordinator", 3, 2],
])("the fast path is not used for an update %s", async (_name, nodes, factor) => {
  const cluster = await start(nodes, factor)
  const kinds = listen()
  expect(await cluster.wait(outcomeOf(cluster, [1, 2, 3].find((node) => !owners(cluster).includes(node)) ?? 1))).toBe(
    true,
  )
  expect(kinds).not.toContain("fastPath")
})

test("the fast path is not used during a range movement", async () => {
  const cluster = await start(2, 1)
  const [owner] = owners(cluster)
  const kinds = listen((kind, bytes) => (kind === "read" ? null : bytes))
  void outcomeOf(cluster, 1, `ALTER ${replication(2)}`)
  await cluster.sleep(200)
  expect(await cluster.wait(outcomeOf(cluster, owner))).toBe(true)
  expect(kinds).toContain("paxosPropose")
  expect(kinds).not.toContain("fastPath")
})

test.each(["before", "after"])(
  "the proposer does not accept its own fast-path proposal if the replicas change %s it is sent",
  async (when) => {
    const cluster = await start(3, 2)
    const [proposer, other] = owners(cluster)
    // Drop plain prepares, so that no full Paxos round can make progress.
    const kinds = listen((kind, bytes) => (kind === "paxosPrepare" ? null : bytes))
    slowSyncs(cluster, when === "before" ? proposer : other, 200)
    void outcomeOf(cluster, proposer)
    await cluster.sleep(20)
    void outcomeOf(cluster, 1, `ALTER ${replication(3)}`)
    await cluster.sleep(500)
    expect(kinds.includes("paxosAccept")).toBe(when === "after")
    const { store, metadata } = cluster.node(proposer)
    expect(loadState(store, paxosTable(metadata.current().schema), cluster.table("ks", "t"), KEY, 0, 0)).toMatchObject({
      accepted: null,
      committed: null,
    })
  },
)

test("an accepted fast-path proposal is streamed only once it is durable", async () => {
  const cluster = await start()
  slowSyncs(cluster, 2, 500)
  await cluster.wait(outcomeOf(cluster, 1))
  const { coordinator, metadata } = cluster.node(3)
  const command = { ...rowsCommand(paxosTable(metadata.current().schema), KEY, [], 0), isBulk: true as const }
  const copy = coordinator.readFrom(command, [2], new ResponseWriter())
  expect(await waits(cluster, copy, 300)).toBe(true)
  await cluster.wait(copy)
})

test("on a single replica, updates of one partition share a sync, and none is acknowledged before it", async () => {
  const cluster = await start(1)
  slowSyncs(cluster, 1, 100)
  const answers = [1, 2, 3].map(() => outcomeOf(cluster, 1))
  expect(await waits(cluster, Promise.race(answers), 90)).toBe(true)
  expect(await waits(cluster, Promise.all(answers), 90)).toBe(false)
  expect(await Promise.all(answers)).toEqual([true, false, false])
})

test.each([
  [1, false],
  [3, false],
  [5, false],
  [5, true],
])(
  "an update that finds the rows truncated is ordered after the TRUNCATE: %i replicas, proposer behind: %s",
  async (nodes, isBehind) => {
    const cluster = await start(nodes)
    await cluster.wait(outcomeOf(cluster, 1))
    await cluster.sleep(100)
    // Widen the window in which the rows are already gone but the TRUNCATE's epoch is not yet in effect.
    for (const {
      store,
      process: { clock },
    } of cluster.running) {
      const truncate = store.truncate.bind(store)
      vi.spyOn(store, "truncate").mockImplementation((table) => truncate(table).then(() => clock.sleep(300)))
    }
    // Pretend that the proposer has not begun to truncate the table, so that the acceptors must detect the TRUNCATE.
    if (isBehind) vi.spyOn(cluster.node(nodes).parts.truncationBarrier, "isEmptied").mockReturnValue(false)
    const truncating = cluster.client(1).query("TRUNCATE ks.t")
    await cluster.sleep(150)
    const answer = await cluster.wait(outcomeOf(cluster, nodes))
    await cluster.wait(truncating)
    const { rows } = await cluster.wait(
      cluster.client(1).query("SELECT v FROM ks.t WHERE k = 'k'", { consistency: CONSISTENCY.serial }),
    )
    expect([answer, rows.length]).toEqual([true, 1])
  },
)

test.each(["round", "fastPath"])(
  "no update is based on what a replica read while it was truncating the table: %s",
  async (way) => {
    const cluster = await start()
    const [slow, emptying, proposer] = [1, 2, 3]
    // Write the row to a quorum that excludes the proposer.
    listen((kind, bytes, _from, to) => {
      if (way === "round" && kind === "fastPath") return headOf(bytes)
      return to === proposer && (kind === "write" || kind === "hint") ? null : bytes
    })
    await cluster.wait(outcomeOf(cluster, slow, "INSERT INTO ks.t (k, v) VALUES ('k', 0)"))
    for (const {
      node,
      parts: { truncationBarrier },
      store,
      process: { clock },
    } of cluster.running) {
      const [begin, truncate, read] = [
        truncationBarrier.begin.bind(truncationBarrier),
        store.truncate.bind(store),
        store.read.bind(store),
      ]
      // Two nodes start to truncate late. The third starts early and takes long to finish.
      const lateMs = node === emptying ? 50 : 800
      vi.spyOn(truncationBarrier, "begin").mockImplementation(
        (epoch, tables) => void clock.after(lateMs, () => begin(epoch, tables)),
      )
      vi.spyOn(store, "truncate").mockImplementation((table) =>
        clock
          .sleep(lateMs + 1)
          .then(() => truncate(table))
          .then(() => clock.sleep(900 - lateMs)),
      )
      // Slow down reads, so that a fast-path proposal that arrives before the truncation is still reading when it
      // starts.
      const readMs = node === slow ? 200 : 100
      vi.spyOn(store, "read").mockImplementation((command, sink) => {
        const own = copyReadCommand(command)
        return node === proposer || own.table.name !== "t"
          ? read(own, sink)
          : clock.sleep(readMs).then(() => read(own, sink))
      })
    }
    const truncating = cluster.client(1).query("TRUNCATE ks.t")
    if (way === "round") await cluster.sleep(100)
    const answer = await cluster.wait(outcomeOf(cluster, proposer))
    await cluster.wait(truncating)
    const { rows } = await cluster.wait(
      cluster.client(1).query("SELECT v FROM ks.t WHERE k = 'k'", { consistency: CONSISTENCY.serial }),
    )
    // The update may be ordered either before or after the TRUNCATE.
    expect([
      [false, 0],
      [true, 1],
    ]).toContainEqual([answer, rows.length])
  },
)

test("a round whose read is rejected because of a TRUNCATE is retried", async () => {
  const cluster = await start(5)
  let isEmptying = false
  const kinds: string[] = listen((kind, bytes) => {
    if (kind === "read") isEmptying = !kinds.slice(kinds.indexOf("read")).includes("paxosPrepare")
    if (kind === "paxosPrepare") isEmptying = false
    return bytes
  })
  for (const {
    parts: { truncationBarrier },
  } of cluster.running.slice(1))
    vi.spyOn(truncationBarrier, "isEmptied").mockImplementation(() => isEmptying)
  expect(await cluster.wait(outcomeOf(cluster, 1))).toBe(true)
  expect(kinds).toContain("readFailed")
})

test.each([1, 3])(
  "an update of a table that a failed TRUNCATE has emptied waits until the TRUNCATE is retried: %i replicas",
  async (nodes) => {
    const cluster = await start(nodes, nodes, { warned: (_, line) => expect(line).toContain("ENOSPC") })
    await cluster.wait(outcomeOf(cluster, 1))
    await cluster.sleep(100)
    for (const { store } of cluster.running) {
      const truncate = store.truncate.bind(store)
      vi.spyOn(store, "truncate").mockImplementationOnce((table) =>
        truncate(table).then(() => Promise.reject(new DiskError("ENOSPC", "metadata", "write"))),
      )
    }
    const truncating = cluster.client(1).query("TRUNCATE ks.t")
    await cluster.sleep(700)
    const answer = await cluster.wait(outcomeOf(cluster, nodes))
    await cluster.wait(truncating)
    const { rows } = await cluster.wait(
      cluster.client(1).query("SELECT v FROM ks.t WHERE k = 'k'", { consistency: CONSISTENCY.serial }),
    )
    expect([answer, rows.length]).toEqual([true, 1])
  },
)
