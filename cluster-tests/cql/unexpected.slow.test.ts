// Injects a bug into each layer that a request passes through. Checks where the error is reported, and that all nodes
// keep serving afterwards (see runtime/bugs.ts).
import { afterEach, expect, test, vi } from "vitest"
import { BodyReader } from "../../cql/protocol/primitives.ts"
import { ColumnsCache } from "../../cql/protocol/result-rows.ts"
import { DURATION } from "../../data/types/times.ts"
import { CONSISTENCY, ReadTimeoutError } from "../../cql/errors.ts"
import { Memtable } from "../../storage/memtable/memtable.ts"
import { ReadExchange } from "../../coordinator/reads/read-exchange.ts"
import { ResponseWriter } from "../../coordinator/reads/read-response.ts"
import { wholeTable } from "../../simulation/cluster/cluster.ts"
import { responseText } from "../../simulation/client/response-text.ts"
import { SimulatedBackEnd } from "./simulated-back-end.ts"

interface Reported {
  readonly error: string
  readonly doing: string
}

const SCHEMA = [
  "CREATE TABLE ks.t (k int, c int, d duration, v int, l list<duration>, PRIMARY KEY (k, c))",
  "INSERT INTO ks.t (k, c, d, v, l) VALUES (1, 1, 1h, 1, [1h])",
]

class Setting {
  readonly reported: Reported[] = []
  backEnd: SimulatedBackEnd | null = null

  static async start(nodes: number): Promise<Setting> {
    const setting = new Setting()
    const onError = (line: string): void => {
      const [, doing = line, error = ""] =
        /^Unexpected exception during request; (.*): (\w+Error: .*)\n +at /.exec(line) ?? []
      setting.reported.push({ error, doing })
    }
    setting.backEnd = await SimulatedBackEnd.start({
      seed: 1,
      nodes,
      replicationFactor: nodes,
      flushAfterWrites: false,
      onError,
    })
    const keyspace = `CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': ${nodes}}`
    for (const statement of [keyspace, ...SCHEMA]) expect(await setting.ask(statement)).not.toMatch(/^error/)
    return setting
  }

  async ask(statement: string, node = 1, consistency: number = CONSISTENCY.all): Promise<string> {
    const backEnd = this.backEnd as SimulatedBackEnd
    const client = await backEnd.client(node)
    const answer = responseText(await backEnd.wait(client.query(statement, { consistency })))
    await backEnd.settle(answer)
    return answer.lines.join("\n")
  }

  /** Removes the injected bug and asserts that every node still serves writes, reads and scans. */
  async isServed(): Promise<void> {
    vi.restoreAllMocks()
    const { cluster, nodes } = this.backEnd as SimulatedBackEnd
    for (let node = 1; node <= nodes; node++) {
      expect(await this.ask(`INSERT INTO ks.t (k, c, v) VALUES (7, 7, ${node})`, node)).toBe("ok")
      expect(await this.ask("SELECT v FROM ks.t WHERE k = 7", node)).toBe(`v int\n${node}`)
      expect(await this.ask("SELECT max(c) FROM ks.t", node)).toMatch(/\n7$/)
      expect(cluster.node(node).coordinator.inFlight).toBe(0)
    }
  }
}

const broken = (): never => {
  throw new TypeError("a bug")
}

afterEach(() => void vi.restoreAllMocks())

const breakEncoding = (): unknown => vi.spyOn(DURATION, "encode").mockImplementation(broken)
const breakDecoding = (): unknown => vi.spyOn(DURATION, "decode").mockImplementation(broken)

/** Each case has the layer's name, a function that injects the bug, and a statement that triggers it. */
const LAYERS: readonly (readonly [string, () => unknown, string])[] = [
  [
    "decoding the request",
    () => vi.spyOn(BodyReader.prototype, "longString").mockImplementation(broken),
    "SELECT * FROM ks.t",
  ],
  ["compiling", breakEncoding, "INSERT INTO ks.t (k, c, d) VALUES (1, 2, 1h)"],
  ["binding a write", breakEncoding, "INSERT INTO ks.t (k, c, d) VALUES (1, 2, fromJson('\"1h\"'))"],
  [
    "binding a write that reads first",
    breakEncoding,
    "UPDATE ks.t SET l[0] = fromJson('\"1h\"') WHERE k = 1 AND c = 1",
  ],
  [
    "binding a batch",
    breakEncoding,
    "BEGIN BATCH INSERT INTO ks.t (k, c) VALUES (3, 3); INSERT INTO ks.t (k, c, d) VALUES (1, 2, fromJson('\"1h\"')); APPLY BATCH",
  ],
  [
    "binding a conditional update",
    breakEncoding,
    "UPDATE ks.t SET d = fromJson('\"1h\"') WHERE k = 1 AND c = 1 IF v = 1",
  ],
  [
    "the condition of an update",
    () => vi.spyOn(DURATION, "compare").mockImplementation(broken),
    "UPDATE ks.t SET v = 2 WHERE k = 1 AND c = 1 IF d = 1h",
  ],
  ["a function of a selection", breakDecoding, "SELECT toJson(d) FROM ks.t WHERE k = 1"],
  ["a function of a whole table", breakDecoding, "SELECT JSON d FROM ks.t"],
  ["a function under GROUP BY", breakDecoding, "SELECT toJson(d), count(*) FROM ks.t WHERE k = 1 GROUP BY c"],
  [
    "a filter",
    () => vi.spyOn(DURATION, "compare").mockImplementation(broken),
    "SELECT k FROM ks.t WHERE k = 1 AND d = 1h ALLOW FILTERING",
  ],
  [
    "encoding the result",
    () => vi.spyOn(ColumnsCache.prototype, "get").mockImplementation(broken),
    "SELECT * FROM ks.t WHERE k = 1",
  ],
]

for (const nodes of [1, 3]) {
  test.each(LAYERS)(
    `%s breaks on ${nodes === 1 ? "one node" : "three nodes"}: error returned, statement logged, all served`,
    async (layer, breakIt, statement) => {
      const setting = await Setting.start(nodes)
      breakIt()
      expect(await setting.ask(statement)).toBe("error server: TypeError: a bug")
      expect(setting.reported.at(-1)?.error).toBe("TypeError: a bug")
      // A request that could not be decoded has no statement text to log.
      expect(setting.reported.at(-1)?.doing).toBe(
        layer === "decoding the request" ? "a request of 127.0.0.1:50000" : statement,
      )
      expect(setting.reported).toHaveLength(1)
      await setting.isServed()
    },
  )
}

test.each([1, 3] as const)(
  "a filter that breaks a scan on %i nodes is logged by the replica, and then fails the statement",
  async (nodes) => {
    const setting = await Setting.start(nodes)
    const statement = "SELECT k FROM ks.t WHERE d = 1h ALLOW FILTERING"
    vi.spyOn(DURATION, "compare").mockImplementation(broken)
    expect(await setting.ask(statement)).toBe("error server: TypeError: a bug")
    expect(setting.reported).toEqual([
      { error: "TypeError: a bug", doing: "a reduced scan" },
      { error: "TypeError: a bug", doing: expect.stringContaining(statement) },
    ])
    await setting.isServed()
  },
)

test("a stack overflow or the failed allocation of one value fails only that request", async () => {
  const setting = await Setting.start(1)
  const recurse = (): never => recurse()
  for (const [cause, text] of [
    [recurse, "Maximum call stack size exceeded"],
    [() => "x".repeat(2 ** 30), "Invalid string length"],
    [() => new ArrayBuffer(2 ** 53 - 1), "Array buffer allocation failed"],
  ] as const) {
    vi.spyOn(DURATION, "decode").mockImplementation(cause as never)
    expect(await setting.ask("SELECT toJson(d) FROM ks.t")).toBe(`error server: RangeError: ${text}`)
  }
  await setting.isServed()
})

test("a replica that throws during a read reports the failure: QUORUM succeeds, and ALL gets a ReadFailure", async () => {
  const setting = await Setting.start(3)
  const { cluster } = setting.backEnd as SimulatedBackEnd
  vi.spyOn(cluster.node(2).store, "read").mockImplementation(broken)
  // One failure ends the read, regardless of how many replicas have responded by then.
  expect(await setting.ask("SELECT v FROM ks.t WHERE k = 1", 1, CONSISTENCY.all)).toMatch(
    /^error readFailure: .*received [12] responses and 1 failures/,
  )
  expect(setting.reported).toEqual([{ error: "TypeError: a bug", doing: "a read requested by node 1" }])
  expect(await setting.ask("SELECT v FROM ks.t WHERE k = 1", 1, CONSISTENCY.quorum)).toBe("v int\n1")
  expect(await setting.ask("SELECT v FROM ks.t WHERE k = 1", 2, CONSISTENCY.quorum)).toBe("v int\n1")
  await setting.isServed()
})

test("a replica that throws before storing a write rejects it, and the other replicas store it", async () => {
  const setting = await Setting.start(3)
  const { cluster } = setting.backEnd as SimulatedBackEnd
  const apply = vi.spyOn(cluster.node(2).store, "apply").mockImplementation(broken)
  expect(await setting.ask("INSERT INTO ks.t (k, c, v) VALUES (2, 2, 2)", 1, CONSISTENCY.all)).toMatch(
    /^error writeFailure/,
  )
  expect(await setting.ask("INSERT INTO ks.t (k, c, v) VALUES (2, 2, 2)", 2, CONSISTENCY.quorum)).toBe("ok")
  expect(apply).toHaveBeenCalledTimes(2)
  expect(setting.reported.map(({ doing }) => doing)).toEqual([
    "a write requested by node 1",
    "a write that this node coordinates",
  ])
  await setting.isServed()
})

test("a replica's response that makes the coordinator throw is treated as lost", async () => {
  const setting = await Setting.start(3)
  const original = ReadExchange.prototype.addResponse
  let isBroken = false
  vi.spyOn(ReadExchange.prototype, "addResponse").mockImplementation(function (
    this: ReadExchange,
    node,
    bytes,
    isDigest,
  ) {
    if (node === 1 || isBroken) return original.call(this, node, bytes, isDigest)
    isBroken = true
    return broken()
  })
  expect(await setting.ask("SELECT v FROM ks.t WHERE k = 1", 1, CONSISTENCY.quorum)).toMatch(
    /^(v int\n1|error readTimeout)/,
  )
  expect(setting.reported).toEqual([
    { error: "TypeError: a bug", doing: expect.stringMatching(/^a message with verb \d from node \d$/) },
  ])
  await setting.isServed()
})

test("a request that throws when it times out does not prevent other requests from timing out", async () => {
  const setting = await Setting.start(3)
  const { cluster } = setting.backEnd as SimulatedBackEnd
  cluster.partition([1], [2, 3])
  const original = ReadExchange.prototype.expire
  const expire = vi.spyOn(ReadExchange.prototype, "expire").mockImplementationOnce(broken).mockImplementation(original)
  const done: string[] = []
  const select = wholeTable(cluster.table("ks", "t"))
  for (const name of ["first", "second"])
    cluster.node(1).coordinator.read(select, CONSISTENCY.all, new ResponseWriter(), {
      done: (error) => done.push(`${name}: ${error instanceof ReadTimeoutError}`),
    })
  await setting.backEnd?.sleep(60_000)
  expect([expire.mock.calls.length, done]).toEqual([2, ["second: true"]])
  cluster.heal()
  await setting.backEnd?.sleep(10_000)
  await setting.isServed()
})

test("a bug that may leave the commit log and memtables half changed ends the process", async () => {
  const setting = await Setting.start(1)
  vi.spyOn(Memtable.prototype, "putRow").mockImplementation(broken)
  await expect(setting.ask("INSERT INTO ks.t (k, c, v) VALUES (1, 1, 1)")).rejects.toThrow(
    "shared state may be inconsistent: TypeError: a bug",
  )
  expect(setting.reported).toEqual([])
})
