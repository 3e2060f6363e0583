// Makes each mistake that `belvedere chaos` reports, and its harmless neighbours, with a real driver on real nodes
// under real faults. Checks the findings against what the application then reads.
import { readFileSync } from "node:fs"
import { type Client, type QueryOptions, types } from "cassandra-driver"
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from "vitest"
import { type Analysis, analyze } from "../../cli/chaos/findings/analyze.ts"
import { Secrets } from "../../cli/chaos/findings/secrets.ts"
import { type TestCluster, startCluster } from "../processes/cluster.ts"
import { belvedere, temporaryDirectory } from "../processes/launcher.ts"

const { one, quorum, all, serial } = types.consistencies
const scratch = temporaryDirectory()
let cluster: TestCluster
let clients: Client[]
let sinceMs = 0

function run(text: string, values: unknown[] = [], options: QueryOptions = {}, node = 1): Promise<types.ResultSet> {
  return clients[node - 1]!.execute(text, values, { prepare: values.length > 0, ...options })
}
function analysis(secrets?: Secrets): Promise<Analysis> {
  return analyze(
    cluster.local.nodes.map(({ dataDirectory }) => dataDirectory),
    sinceMs,
    secrets,
  )
}
async function kinds(): Promise<string[]> {
  return (await analysis()).findings.map(({ kind }) => kind)
}
/** Makes one request fail by a reply fault. */
async function failing(fault: string, send: () => Promise<unknown>): Promise<void> {
  const number = await cluster.fault(`reply ${fault}`)
  await expect(send()).rejects.toThrow(/./)
  await cluster.heal(number)
}
/** Makes one request fail on node1, and sends it again to node2. */
async function retried(fault: string, text: string, values: unknown[] = [], options: QueryOptions = {}) {
  await failing(fault, () => run(text, values, options))
  return run(text, values, options, 2)
}
/** Returns the options of a client whose clock is off by this much. */
function clock(offsetMs: number): QueryOptions {
  return { timestamp: types.Long.fromNumber((Date.now() + offsetMs) * 1000) }
}
async function reconnect(): Promise<void> {
  clients = await Promise.all([1, 2, 3].map((node) => cluster.client(node)))
}

beforeAll(async () => {
  cluster = await startCluster({
    nodes: 3,
    hasDefaultTimeouts: true,
    nodeArguments: ["--record-requests", "--dynamic-data-masking"],
  })
  await reconnect()
  await run("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
  await run("CREATE TABLE ks.t (id int PRIMARY KEY, v text, w text, at timeuuid, l list<text>, s set<text>)")
  await run("CREATE TABLE ks.events (id int, at timeuuid, v text, PRIMARY KEY (id, at))")
  await run("CREATE TABLE ks.wide (id int, c int, v text, PRIMARY KEY (id, c))")
  await run("CREATE TABLE ks.accounts (id int PRIMARY KEY, balance decimal, version int, tags map<text, text>)")
  await run("CREATE TABLE ks.ledger (id int PRIMARY KEY, v text, n int) WITH transactional_mode = 'full'")
  await run(
    "CREATE TABLE ks.logins (api_key text, at timeuuid, name text, card text MASKED WITH DEFAULT, PRIMARY KEY (api_key, at))",
  )
  await run("CREATE TABLE ks.counts (id int PRIMARY KEY, n counter)")
  await run(
    "CREATE MATERIALIZED VIEW ks.by_c AS SELECT * FROM ks.wide WHERE id IS NOT NULL AND c IS NOT NULL PRIMARY KEY (c, id)",
  )
  await run("WAIT FOR VIEW ks.by_c")
})
beforeEach(async () => {
  sinceMs = Date.now() + 1
  await cluster.until(
    "the next millisecond",
    () => Promise.resolve(Date.now()),
    (nowMs) => nowMs >= sinceMs,
  )
})
afterEach(() => cluster.heal())
afterAll(() => cluster.stop())

describe("applied twice", () => {
  test("a list append, a counter and now() in a key, prepared or not", async () => {
    await retried("--applied", "UPDATE ks.t SET l = l + ? WHERE id = ?", [["milk"], 1])
    await retried("--applied", "UPDATE ks.counts SET n = n + 5 WHERE id = 1")
    await retried("--applied-on 1", "INSERT INTO ks.events (id, at, v) VALUES (1, now(), 'x')")
    expect((await run("SELECT l FROM ks.t WHERE id = 1")).first()["l"]).toEqual(["milk", "milk"])
    expect(String((await run("SELECT n FROM ks.counts WHERE id = 1")).first()["n"])).toBe("10")
    expect((await run("SELECT * FROM ks.events WHERE id = 1", [], { consistency: all })).rows).toHaveLength(2)
    const { findings, errors, requests, isComplete } = await analysis()
    expect(findings.map(({ kind, count }) => `${kind} ${count}`)).toEqual(Array(3).fill("applied-twice 1"))
    expect(findings[0]!.statement).toBe("UPDATE ks.t SET l = l + ? WHERE id = ?")
    expect(findings[0]!.example.map(({ text }) => text)).toEqual([
      expect.stringMatching(/\(\["milk"\], 1\) to node1 at QUORUM: WriteTimeout.*"milk" of l in ks.t \(id = 1\)/),
      expect.stringMatching(/to node2 at QUORUM: success. The retry was applied too/),
    ])
    expect(errors.map(({ node, type }) => `${node} ${type}`)).toEqual(Array(3).fill("node1 WriteTimeout"))
    expect({ requests, isComplete }).toEqual({ requests: 9, isComplete: true })
  })

  test("a batch whose connection drops, with a rejected attempt in between", async () => {
    const queries = [
      { query: "UPDATE ks.t SET v = ? WHERE id = ?", params: ["x", 2] },
      { query: "UPDATE ks.t SET l = l + ? WHERE id = ?", params: [["tea"], 3] },
    ]
    const send = (node: number) => clients[node - 1]!.batch(queries, { prepare: true })
    await failing("--disconnect after", () => send(1))
    await failing("--error Overloaded", () => send(2))
    await send(2)
    await reconnect()
    const { findings, errors } = await analysis()
    expect(findings).toMatchObject([{ kind: "applied-twice", statement: expect.stringMatching(/^BEGIN BATCH/) }])
    expect(errors.map(({ type }) => type)).toEqual(["NoResponse", "Overloaded"])
  })

  test("not for attempts that were not applied, or for idempotent retries", async () => {
    await retried("--error Unavailable", "UPDATE ks.counts SET n = n + 1 WHERE id = 2")
    await retried("--error WriteTimeout", "UPDATE ks.t SET l = l + ['a'] WHERE id = 4")
    await retried("--applied", "UPDATE ks.t SET s = s + {'a'} WHERE id = 4")
    await retried("--applied", "UPDATE ks.t SET at = now() WHERE id = 4")
    await retried("--applied", "UPDATE ks.t SET l = ['a', 'b'] WHERE id = 4")
    await retried("--applied", "UPDATE ks.t SET l = l - ['a'] WHERE id = 4")
    await retried("--applied", "DELETE FROM ks.counts WHERE id = 2")
    expect(await kinds()).toEqual([])
  })

  test("an increment that is repeated anyway counts only if it keeps its timestamp", async () => {
    const increment = "UPDATE ks.counts SET n = n + 1 WHERE id = 3"
    for (let round = 0; round < 3; round++) {
      await run(increment)
      await retried("--applied", increment)
    }
    expect(await kinds()).toEqual([])
    await retried("--applied", increment, [], clock(0))
    expect(await kinds()).toEqual(["applied-twice"])
  })

  test("increments of a few counters count if the same one follows every timeout", async () => {
    const increment = "UPDATE ks.counts SET n = n + 1 WHERE id = ?"
    for (let index = 0; index < 80; index++) {
      const values = [10 + (index % 8)]
      await (index % 9 === 0 ? failing("--applied", () => run(increment, values)) : run(increment, values))
    }
    expect(await kinds()).toEqual([])
    for (let index = 0; index < 12; index++) await retried("--applied", increment, [10 + (index % 8)])
    expect(await kinds()).toEqual(["applied-twice"])
  })
})

describe("conditional update retried", () => {
  const claim = "INSERT INTO ks.t (id, v) VALUES (?, ?) IF NOT EXISTS"

  test("its own write answers not applied", async () => {
    const result = await retried("--applied", claim, [20, "ann"])
    expect([result.wasApplied(), result.first()["v"]]).toEqual([false, "ann"])
    const { findings } = await analysis()
    expect(findings).toMatchObject([{ kind: "conditional-retried", statement: claim, count: 1 }])
    expect(findings[0]!.example[0]!.text).toContain('wrote v = "ann" in ks.t (id = 20)')
  })

  test("not if the application reads at SERIAL, or goes on as the owner", async () => {
    await retried("--applied", claim, [21, "ann"])
    await run("SELECT v FROM ks.t WHERE id = 21", [], { consistency: serial })
    await retried("--applied", claim, [22, "ann"])
    const release = await retried("--applied", "DELETE FROM ks.t WHERE id = ? IF v = ?", [22, "ann"])
    expect(release.wasApplied()).toBe(false)
    expect(await kinds()).toEqual([])
  })

  test("not if another client's write answers, or if the first attempt was acknowledged", async () => {
    await failing("--error CasWriteUnknown", () => run(claim, [23, "ann"]))
    await run(claim, [23, "bob"])
    expect((await run(claim, [23, "ann"])).wasApplied()).toBe(false)
    expect((await run(claim, [23, "bob"])).wasApplied()).toBe(false)
    expect(await kinds()).toEqual([])
  })
})

describe("inferences", () => {
  const expectInferred = async (kind: string) =>
    expect((await analysis()).findings).toMatchObject([{ kind, isInferred: true, count: 1 }])

  test("a batch with a new id for each attempt", async () => {
    const send = (id = types.TimeUuid.now()) =>
      clients[0]!.batch([
        `INSERT INTO ks.events (id, at, v) VALUES (70, ${id}, 'x')`,
        `UPDATE ks.t SET at = ${id} WHERE id = 70`,
      ])
    await failing("--applied", send)
    await send()
    await expectInferred("new-id-on-retry")
  })

  test("a charge that starts again", async () => {
    const charge = async () => {
      const { balance, version } = (await run("SELECT * FROM ks.accounts WHERE id = 1")).first()
      await run(
        `UPDATE ks.accounts SET balance = ${Number(balance) - 2.5}, version = ${version + 1} WHERE id = 1 IF version = ${version}`,
      )
    }
    await run("INSERT INTO ks.accounts (id, balance, version) VALUES (1, 100, 0) IF NOT EXISTS")
    await failing("--applied", charge)
    await charge()
    await expectInferred("change-repeated")
  })

  test("a set that two clients read and rewrite", async () => {
    const read = async () => (await run("SELECT s FROM ks.t WHERE id = 71")).first()["s"] as string[]
    const write = (set: string[]) => run("UPDATE ks.t SET s = ? WHERE id = 71", [set])
    await write(["a"])
    for (const [index, set] of [await read(), await read()].entries()) await write([...set, `b${index}`])
    expect(await read()).toEqual(["a", "b1"])
    await expectInferred("lost-update")
  })

  test("a second table that is left out, until a later request writes it", async () => {
    const second = (id: number) => run(`INSERT INTO ks.wide (id, c, v) VALUES (72, ${id}, 'user${id}')`)
    for (const id of [72, 73, 74]) {
      await run("INSERT INTO ks.t (id, v) VALUES (?, ?)", [id, `user${id}`])
      await (id === 73 ? failing("--error Unavailable", () => second(id)) : second(id))
    }
    await expectInferred("partial-write")
    await run("UPDATE ks.wide SET v = ? WHERE id = 72 AND c = ?", ["user73", 73])
    expect(await kinds()).toEqual([])
  })

  test("not for transactions, whose writes are not recorded", async () => {
    const record = "BEGIN TRANSACTION UPDATE ks.ledger SET v = ? WHERE id = ?; COMMIT TRANSACTION"
    const claim = "INSERT INTO ks.t (id, v) VALUES (?, ?) IF NOT EXISTS"
    for (const id of [75, 76, 77]) {
      await (id === 77 ? retried("--applied", claim, [id, `user${id}`]) : run(claim, [id, `user${id}`]))
      await failing("--applied", () => run(record, [`user${id}`, id]))
      await retried("--applied", "UPDATE ks.ledger SET n = 1 WHERE id = ?", [id])
      await run("SELECT * FROM ks.ledger WHERE id = ?", [id])
    }
    expect(await kinds()).toEqual([])
  })
})

test("secrets are hidden in values, literals, keys, maps and copies", async () => {
  const insert = "INSERT INTO ks.logins (api_key, at, name, card) VALUES"
  await retried("--applied", `${insert} (?, now(), ?, ?)`, ["~1", "ann", "~2-made-up"])
  await retried("--applied", `${insert} (:a, now(), 'bob', :b)`, ["~3", "~4"])
  for (const text of [
    `${insert} ('~5', now(), 'eve', $$~6$$)`,
    "UPDATE ks.accounts SET tags['password'] = '~7' WHERE id = 2",
    `UPDATE ks.t SET v = '{"token": "~8"}' WHERE id = 80`,
    "UPDATE ks.t SET l = l + ['~2-made-up'] WHERE id = 80",
  ])
    await retried("--applied", text)
  const hidden = JSON.stringify(await analysis())
  expect(hidden).not.toContain("~")
  expect(hidden).toContain("ann")
  expect(new Set(JSON.stringify(await analysis(new Secrets(true))).match(/~\d/g)).size).toBe(8)
})

test("reply --suspect hits each suspect statement at once, and a limited number of times", async () => {
  const failures = async (text: string): Promise<number[]> => {
    const failed: number[] = []
    for (let index = 0; index < 22; index++)
      await run(`${text} WHERE id = ${100 + index}`).catch(() => failed.push(index))
    return failed
  }
  await cluster.fault("reply --error Overloaded --suspect --rate 0.001%")
  expect(await failures("UPDATE ks.t SET v = 'x'")).toEqual([])
  expect(await failures("UPDATE ks.t SET l = l + ['x']")).toEqual([0])
  expect(await failures("SELECT v FROM ks.t")).toEqual([])
  expect(await failures("UPDATE ks.t SET w = 'after a read'")).toEqual([0])
  await cluster.heal()
  await cluster.fault("reply --error Overloaded --suspect")
  expect(await failures("UPDATE ks.counts SET n = n - 1")).toHaveLength(20)
})

describe("mixed conditional and plain writes", () => {
  test.each([
    [30, "DELETE FROM ks.t WHERE id = ?", ["mixed-conditional"]],
    [31, "UPDATE ks.t SET v = null WHERE id = ?", ["mixed-conditional"]],
    [32, "UPDATE ks.t SET v = null WHERE id = ? IF v = 'me'", []],
    [33, "UPDATE ks.t SET w = 'another column' WHERE id = ?", []],
  ])("row %i is seeded, claimed, changed by %s, claimed and cleaned up", async (id, release, expected) => {
    const claim = () => run("UPDATE ks.t SET v = 'me' WHERE id = ? IF v = null", [id])
    await run("INSERT INTO ks.t (id, v) VALUES (?, null)", [id])
    await claim()
    await run(release, [id])
    await claim()
    await run("DELETE FROM ks.t WHERE id IN (?)", [id])
    expect(await kinds()).toEqual(expected)
  })

  test("not on different rows of a partition", async () => {
    await run("INSERT INTO ks.wide (id, c, v) VALUES (1, 1, 'a') IF NOT EXISTS")
    await run("INSERT INTO ks.wide (id, c, v) VALUES (1, 2, 'b')")
    await run("UPDATE ks.wide SET v = 'c' WHERE id = 1 AND c = 1 IF v = 'a'")
    expect(await kinds()).toEqual([])
  })
})

describe("client clocks", () => {
  const set = "UPDATE ks.t SET v = ? WHERE id = ?"

  test.each([set.replace("v = ?", "v = 'new'"), "DELETE FROM ks.t WHERE id = ?"])(
    "%s loses to a fast clock",
    async (text) => {
      const id = 40 + text.length
      await run(set, ["old", id], clock(600_000))
      await run(text, [id], {}, 2)
      expect((await run("SELECT v FROM ks.t WHERE id = ?", [id])).first()["v"]).toBe("old")
      expect((await analysis()).findings).toMatchObject([{ kind: "client-clock", statement: text }])
    },
  )

  test("a write loses because its own clock is slow", async () => {
    await run(set, ["old", 41])
    const untilMs = Date.now() + 200
    for (let count = 0; count < 3 || Date.now() < untilMs; count++) await run(set, ["new", 41], clock(-600_000), 2)
    expect(await kinds()).toEqual(["client-clock"])
  })

  test("not for USING TIMESTAMP, or for a request that was only delayed", async () => {
    await run(`UPDATE ks.t USING TIMESTAMP ${(Date.now() + 600_000) * 1000} SET v = 'pinned' WHERE id = 42`)
    await run(set, ["ignored", 42])
    await run(set, ["fast", 43])
    await run(set, ["delayed", 43], clock(-5000))
    expect(await kinds()).toEqual([])
  })
})

describe("stale reads", () => {
  const staleValue = async (text: string): Promise<unknown[]> =>
    (await run(text, [], { consistency: one }, 3)).rows.map((row) => row.get(0))

  test("only reads that could tell are reported", async () => {
    for (const id of [50, 51, 52, 53])
      await run("INSERT INTO ks.t (id, v, w) VALUES (?, 'old', 'same')", [id], { consistency: all })
    await cluster.fault("partition node3")
    await run("UPDATE ks.t SET v = 'new', w = 'same' WHERE id = 50")
    await run("DELETE FROM ks.t WHERE id = 51", [], { consistency: one })
    await run("UPDATE ks.t USING TIMESTAMP 1 SET v = 'too old' WHERE id = 52")
    await failing("--applied", () => run("UPDATE ks.t SET v = 'unacknowledged' WHERE id = 53"))
    await run("INSERT INTO ks.t (id, v) VALUES (54, 'brief') USING TTL 1")
    await run("INSERT INTO ks.t (id, v) VALUES (55, 'deleted')")
    await run("DELETE FROM ks.t WHERE id = 55")
    await run("INSERT INTO ks.wide (id, c, v) VALUES (2, 7, 'new')")
    await run("INSERT INTO ks.wide (id, c, v) VALUES (3, 7, 'deleted')")
    await run("DELETE FROM ks.wide WHERE id = 3 AND c > 0")
    await cluster.until(
      "expired",
      () => run("SELECT v FROM ks.t WHERE id = 54"),
      ({ rows }) => rows.length === 0,
    )

    expect((await run("SELECT v FROM ks.t WHERE id = 50", [], { consistency: quorum }, 2)).first()["v"]).toBe("new")
    expect(await staleValue("SELECT w FROM ks.t WHERE id = 50")).toEqual(["same"])
    expect(await staleValue("SELECT v FROM ks.t WHERE id IN (52, 53, 54, 55)")).toEqual(["old", "old"])
    expect(await staleValue("SELECT v FROM ks.wide WHERE id = 2 AND c = 8")).toEqual([])
    expect(await staleValue("SELECT v FROM ks.wide WHERE id = 3")).toEqual([])
    expect(await staleValue("SELECT v FROM ks.by_c WHERE c = 7")).toEqual([])
    expect(await kinds()).toEqual([])

    expect(await staleValue("SELECT v FROM ks.t WHERE id = 50")).toEqual(["old"])
    expect(await staleValue("SELECT w FROM ks.t WHERE id = 51")).toEqual(["same"])
    expect(await staleValue("SELECT v FROM ks.wide WHERE id = 2")).toEqual([])
    const { findings } = await analysis()
    expect(findings.map(({ title, example }) => `${title}: ${example[1]!.text.split(", and ")[1]}`)).toEqual([
      'A read at ONE returned older data than a write acknowledged at QUORUM: still returned v = "old".',
      'A read at ONE returned older data than a write acknowledged at ONE: still returned w = "same".',
      "A read at ONE returned older data than a write acknowledged at QUORUM: did not find it.",
    ])
  })

  test("not for reads that overlap writes, hit a LIMIT or follow a TRUNCATE", async () => {
    for (const [observer, node] of [
      [1, 3],
      [2, 3],
      [3, 1],
      [3, 2],
    ] as const)
      await cluster.seen(observer, node, true)
    const insert = (c: number, v: string) =>
      run("INSERT INTO ks.wide (id, c, v) VALUES (4, ?, ?)", [c, v], { consistency: all })
    for (let c = 0; c < 5; c++) await insert(c, "x")
    await run("SELECT v FROM ks.wide WHERE id = 4 LIMIT 2", [], { consistency: one })
    await run("UPDATE ks.wide SET v = 'y' WHERE id = 4 AND c = 4")
    await run("SELECT v FROM ks.wide WHERE id = 4 LIMIT 2", [], { consistency: one })
    await run("SELECT v FROM ks.wide WHERE id = 4", [], { consistency: one, fetchSize: 2 })
    const delay = await cluster.fault("reply --statement update --delay 300ms")
    await Promise.all([
      run("UPDATE ks.wide SET v = 'z' WHERE id = 4 AND c = 0"),
      staleValue("SELECT v FROM ks.wide WHERE id = 4 AND c = 0"),
    ])
    await cluster.heal(delay)
    await run("TRUNCATE ks.wide")
    expect(await staleValue("SELECT v FROM ks.wide WHERE id = 4")).toEqual([])
    expect(await kinds()).toEqual([])
  })
})

test("records survive kill -9, and hold no role statements", async () => {
  await run("CREATE ROLE ann WITH PASSWORD = 'hunter2'").catch(() => undefined)
  await run("CREATE ROLE ann WITH PASSWORD 'hunter2").catch(() => undefined)
  const append = "UPDATE ks.t SET l = l + ['x'] WHERE id = 60"
  await failing("--applied", () => run(append))
  await cluster.kill(1)
  await run(append, [], {}, 2)
  expect(await kinds()).toEqual(["applied-twice"])
  expect(readFileSync(`${cluster.local.node(1).dataDirectory}/requests.jsonl`, "utf8")).not.toContain("hunter2")
})

test("--record-requests needs --testing", async () => {
  const { code, error } = await belvedere(
    "node",
    "--data",
    scratch.path,
    "--address",
    cluster.local.node(1).address,
    "--record-requests",
  )
  expect([code, error]).toEqual([1, expect.stringContaining("--record-requests requires --testing")])
})
