// Transactions as an application meets them with default settings: drivers' levels, mixed types, nulls, CDC and overload.
import { expect, test } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { DEFAULT_STORAGE_SETTINGS } from "../../node/settings/storage-settings.ts"
import { BALANCES, Bank, MODE, transaction, transfer } from "./bank.ts"

const FULL = "(k int PRIMARY KEY, v int) WITH transactional_mode = 'full'"

test("the local levels work in one data centre, and still need a quorum", async () => {
  const bank = await Bank.start()
  await bank.prepare(`CREATE TABLE ks.f ${FULL}`)
  for (const level of [CONSISTENCY.localOne, CONSISTENCY.localQuorum, CONSISTENCY.eachQuorum]) {
    expect(await bank.ask(1, transfer(1), level)).toBe("")
    expect(await bank.ask(1, `UPDATE ks.f SET v = ${level} WHERE k = 1`, level)).toBe("")
    expect(await bank.ask(2, "SELECT v FROM ks.f WHERE k = 1", level)).toBe(String(level))
  }
  expect(await bank.ask(2, "SELECT v FROM ks.t WHERE k = 1", CONSISTENCY.localSerial)).toBe("103")
  expect(await bank.ask(1, transfer(1), CONSISTENCY.two)).toContain("TWO is unsupported with transactions")
  for (const node of [2, 3]) bank.cluster.kill(node)
  await bank.cluster.sleep(20_000)
  expect(await bank.ask(1, transfer(1), CONSISTENCY.localOne)).toContain("Cannot achieve consistency level")
})

test("the local levels are refused for a keyspace in two data centres", async () => {
  const bank = await Bank.start([], { configure: (node) => ({ dataCenter: node === 3 ? "west" : "east" }) })
  for (const [name, west] of Object.entries({ one: 0, two: 1 }))
    await bank.prepare(
      `CREATE KEYSPACE ${name} WITH replication = {'class': 'NetworkTopologyStrategy', 'east': 2, 'west': ${west}}`,
      `CREATE TABLE ${name}.t ${FULL}`,
    )
  const write = (keyspace: string) => bank.ask(1, `UPDATE ${keyspace}.t SET v = 1 WHERE k = 1`, CONSISTENCY.localQuorum)
  expect(await write("one")).toBe("")
  for (const keyspace of ["two", "ks"]) expect(await write(keyspace)).toContain(`${keyspace} has several data centers`)
})

test("an increment that meets a null fails the transaction, which writes nothing and holds no lock", async () => {
  const bank = await Bank.start()
  await bank.prepare("INSERT INTO ks.t (k) VALUES (7)", "INSERT INTO ks.t (k, v) VALUES (8, blobAsInt(0x))")
  const before = await bank.ask(2, BALANCES)
  const missing = "LET a = (SELECT v FROM ks.t WHERE k = 9);"
  for (const to of [7, 8, 9])
    expect(await bank.ask(1, transfer(1, 0, to))).toContain(
      "Cannot apply += to column v of ks.t, because the column is null or its row does not exist",
    )
  expect(await bank.ask(1, transaction(`${missing} UPDATE ks.t SET v -= a.v WHERE k = 0;`))).toContain(
    "Cannot apply -= to column v of ks.t, because the operand is null",
  )
  const guarded = transaction(`${missing} IF a.v > 0 THEN UPDATE ks.t SET v += 1 WHERE k = 9; END IF`)
  expect(await bank.ask(1, guarded)).toBe("false")
  const startMs = bank.cluster.simulation.clock.monotonicMs()
  expect(await bank.ask(2, BALANCES)).toBe(before)
  // An abandoned lock would hold the read for a second of simulated time.
  expect(bank.cluster.simulation.clock.monotonicMs() - startMs).toBeLessThan(500)
})

test.each([
  ["tinyint", "126", "1"],
  ["smallint", "32766", "1"],
  ["int", "2147483646", "1"],
  ["bigint", "9223372036854775806", "1"],
  ["float", "1e38", "2e38"],
  ["double", "1e307", "1e308"],
])("an increment that overflows %s fails the transaction", async (type, start, step) => {
  const bank = await Bank.start()
  await bank.prepare(
    `CREATE TABLE ks.n (k int PRIMARY KEY, up ${type}, down ${type}) ${MODE}`,
    `INSERT INTO ks.n (k, up, down) VALUES (1, ${start}, -${start})`,
  )
  const run = (change: string) =>
    bank.ask(1, transaction(`UPDATE ks.t SET v -= 1 WHERE k = 0; UPDATE ks.n SET ${change} WHERE k = 1;`))
  const state = async () => [
    await bank.ask(2, BALANCES),
    await bank.ask(2, transaction("SELECT * FROM ks.n WHERE k = 1;")),
  ]
  expect(await run(`up += ${step}, down -= ${step}`)).toBe("")
  if (step === "1") expect(await run("down -= 1")).toBe("")
  const before = await state()
  for (const change of [`up += ${step}`, `up -= -${step}`, `down -= ${step}`, `down += -${step}`])
    expect(await run(change), change).toContain(`because the result is out of the range of ${type}`)
  expect(await state()).toEqual(before)
})

test("references are converted without loss, and can be compared with each other", async () => {
  const bank = await Bank.start()
  await bank.prepare(
    `CREATE TABLE ks.n (k int PRIMARY KEY, i int, b bigint, v varint, d decimal, f float, g double, t time, x text, m map<int, varint>) ${MODE}`,
    "INSERT INTO ks.n (k, i, b, v, d, f, x) VALUES (1, 10, -5000000000, 10, 10.5, 0.5, 'x')",
  )
  const run = (body: string) => bank.ask(1, transaction(`LET r = (SELECT * FROM ks.n WHERE k = 1); ${body}`))
  const set = (assignments: string) => run(`UPDATE ks.n SET ${assignments} WHERE k = 2;`)
  expect(await set("v = r.i, m[1] = r.i, b = r.i, i = r.v, d = r.b, g = r.f")).toBe("")
  expect(await set("b += r.i")).toBe("")
  expect(await set("i = r.b")).toBe('error: The value of r.b is out of range for "i" of type int')
  expect(await set("t = r.b")).toBe('error: The value of r.b is out of range for "t" of type time')
  expect(await set("i = r.d")).toBe('error: Invalid reference type decimal (d) for "i" of type int')
  expect(await bank.serial("SELECT varintAsBlob(v), varintAsBlob(m[1]), b, i, d, g FROM ks.n WHERE k = 2")).toBe(
    "0x0a 0x0a 20 10 -5000000000 0.5",
  )
  const conditions = {
    "r.i = r.v": 1,
    "r.i > r.b": 1,
    "r.b > r.i": 0,
    "r.i < r.d": 1,
    "r.f < r.i": 1,
    "r.i != r.g": 0,
    "r.x <= r.x": 1,
  }
  for (const [condition, holds] of Object.entries(conditions)) {
    await set("i = 0")
    expect(await run(`IF ${condition} THEN UPDATE ks.n SET i = 1 WHERE k = 2; END IF`)).toBe(String(holds === 1))
    expect(await bank.serial("SELECT i FROM ks.n WHERE k = 2"), condition).toBe(String(holds))
  }
  expect(await run("IF r.b = r.t THEN DELETE FROM ks.n WHERE k = 2; END IF")).toContain("Cannot compare")
  expect(await run("IF r.i = r.x THEN UPDATE ks.n SET i = 1 WHERE k = 2; END IF")).toBe(
    "error: Cannot compare r.i of type int with r.x of type text",
  )
})

test("two writes to parts of a column are refused, or leave what they would one after the other", async () => {
  const bank = await Bank.start()
  const columns = "(k int PRIMARY KEY, m map<int, int>, s set<int>, l list<int>, u pair)"
  await bank.prepare(
    "CREATE TYPE ks.pair (f int, g int)",
    `CREATE TABLE ks.x ${columns} ${MODE}`,
    `CREATE TABLE ks.y ${columns}`,
  )
  const groups = [
    ["m[1] = 9", "m += {1: 0}", "m[2] = 0", "m = {3: 3}", "m -= {1}", "m"],
    ["s += {1}", "s -= {1}", "s = {2}"],
    ["l[0] = 9", "l[0] = 0", "l += [7]", "l = [8]"],
    ["u.f = 9", "u.f = 0", "u.g = 0", "u = {g: 1}", "u.f"],
  ]
  const accepted: string[] = []
  for (const pair of groups.flatMap((group) => group.flatMap((first) => group.map((second) => [first, second])))) {
    const writes = (table: string) =>
      pair.map(
        (each) =>
          (each.includes("=") ? `UPDATE ${table} SET ${each}` : `DELETE ${each} FROM ${table}`) + " WHERE k = 1;",
      )
    for (const table of "xy")
      await bank.prepare(`INSERT INTO ks.${table} (k, m, s, l, u) VALUES (1, {1: 5}, {1}, [5], {f: 5})`)
    const outcome = await bank.ask(1, transaction(writes("ks.x").join(" ")))
    expect(["", "error: Transaction contains multiple updates to the same key and fields"]).toContain(outcome)
    if (outcome === "") {
      accepted.push(pair.join("; "))
      for (const write of writes("ks.y")) await bank.prepare(write)
    }
    expect(await bank.serial("SELECT * FROM ks.x WHERE k = 1"), pair.join("; ")).toBe(
      await bank.ask(2, "SELECT * FROM ks.y"),
    )
  }
  expect(accepted).toEqual(
    expect.arrayContaining([
      "m[1] = 9; m[2] = 0",
      "m = {3: 3}; m[2] = 0",
      "s += {1}; s += {1}",
      "l += [7]; l += [7]",
      "u.f = 9; u.g = 0",
    ]),
  )
})

test("a row cannot be written after its deletion, which would win", async () => {
  const bank = await Bank.start()
  await bank.prepare(`CREATE TABLE ks.w (k int, c int, PRIMARY KEY (k, c)) ${MODE}`)
  const replace = (where: string) =>
    bank.ask(1, transaction(`DELETE FROM ks.w WHERE ${where}; INSERT INTO ks.w (k, c) VALUES (1, 1);`))
  expect(await replace("k = 1 AND c = 1")).toContain("multiple updates to the same key")
  for (const where of ["k = 1 AND c = 2", "k = 1 AND c > 0", "k = 1"]) {
    expect(await replace(where)).toBe("")
    expect(await bank.serial("SELECT c FROM ks.w WHERE k = 1")).toBe("1")
  }
})

test("full CDC logs refuse new transactions, and take those that hold their locks", async () => {
  const storage = { ...DEFAULT_STORAGE_SETTINGS, cdcTotalSpaceBytes: 64 << 10 }
  const bank = await Bank.start([], { configure: () => ({ storage }) })
  await bank.prepare(
    "ALTER TABLE ks.t WITH cdc = true",
    "CREATE TABLE ks.filler (k int PRIMARY KEY, v text) WITH cdc = true",
  )
  const fill = () => bank.ask(2, `INSERT INTO ks.filler (k, v) VALUES (1, '${"x".repeat(4000)}')`, CONSISTENCY.all)
  const paused = await bank.pause(1, transfer(10), "decide")
  for (let count = 0; count < 20; count++) await fill()
  expect(await paused.resume()).toBe("")
  await bank.cluster.sleep(1000)
  expect(await fill()).toContain("Operation failed")
  expect(await bank.ask(1, transfer(1))).toContain("Operation failed")
  expect(await bank.ask(2, BALANCES)).toBe("90; 110")
  for (const {
    process: { disk },
    parts,
  } of bank.cluster.running) {
    const folder = `${parts.config.dataDirectory}/cdc_raw`
    for (const name of disk.list(folder).toSorted().slice(0, -1)) disk.remove(`${folder}/${name}`)
  }
  await bank.cluster.sleep(1000)
  expect(await bank.ask(1, transfer(1))).toBe("")
  expect(await bank.ask(2, BALANCES)).toBe("89; 111")
})

test("transactions beyond what a node can finish are refused and change nothing, and none times out", async () => {
  const bank = await Bank.start()
  const { cluster } = bank
  cluster.simulation.hub.conditions = { delayMinMs: 75, delayMaxMs: 76, dropRate: 0, duplicateRate: 0 }
  const burst = (length: number, v: number) =>
    cluster.wait(
      Promise.all(Array.from({ length }, (_, k) => bank.send(1, `UPDATE ks.t SET v = ${v} WHERE k = ${k + 10}`))),
    )
  expect(new Set(await burst(400, 0)), "distant replicas are no overload").toEqual(new Set([""]))
  const outcomes = await burst(2500, 1)
  expect(new Set(outcomes)).toEqual(
    new Set([
      "",
      "error: The transaction waited too long for earlier transactions on its coordinator, and changed nothing",
    ]),
  )
  const committed = outcomes.filter((outcome) => outcome === "").length
  expect(committed).toBeGreaterThan(400)
  expect(await bank.ask(2, "SELECT count(*) FROM ks.t WHERE v = 1 ALLOW FILTERING")).toBe(String(committed))
  expect(await bank.ask(1, transfer(1))).toBe("")
})
