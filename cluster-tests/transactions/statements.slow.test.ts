// Transactions together with the rest of the product. The golden files accord.txt and transactions.txt cover their CQL.
import { expect, test, vi } from "vitest"
import { decodeRecord, encodeRecord } from "../../coordinator/transactions/commit-record.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import { runControl } from "../../node/admin/controls.ts"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { operate } from "../simulated/members.ts"
import { securedNode } from "../simulated/secured-node.ts"
import { BALANCES, Bank, MODE, transaction, transfer } from "./bank.ts"
import { seedBlock } from "../tiers/sample.ts"

const numbers = (count: number, from = 0): string => Array.from({ length: count }, (_, at) => from + at).join(", ")

test.each(seedBlock(1, 3))("random writes leave the same rows as in an ordinary table, seed %i", async (seed) => {
  const bank = await Bank.start([], { seed })
  const random = new SimulatedRandom(seed)
  const columns =
    "(k int, c int, d int, s int STATIC, z set<int> STATIC, v int, l list<int>, m map<int, int>, PRIMARY KEY (k, c, d))"
  const order = "CLUSTERING ORDER BY (c DESC, d ASC)"
  await bank.prepare(`CREATE TABLE ks.x ${columns} ${MODE} AND ${order}`, `CREATE TABLE ks.y ${columns} WITH ${order}`)
  for (const table of "xy") {
    await bank.prepare(`CREATE INDEX ON ks.${table} (s)`)
    await bank.createView(
      `${table}v REFRESH ON COMMIT AS SELECT k, c, d, v, m FROM ks.${table} PRIMARY KEY (v, k, c, d)`,
    )
  }
  const row = "WHERE k = # AND c = # AND d IN (#, #)"
  const templates = [
    "INSERT INTO @ (k, c, d, v, l) VALUES (#, #, #, #, [#])",
    "INSERT INTO @ (k, s, z) VALUES (#, #, {#})",
    ...["v = #", "v = null", "l += [#]", "l = [#] + l", "l -= [#]", "m[#] = #, z += {#}", "m = {#: #}", "m -= {#}"].map(
      (each) => `UPDATE @ SET ${each} ${row}`,
    ),
    `UPDATE @ USING TTL 100000 SET v = #, m[#] = # ${row}`,
    `DELETE l, s FROM @ ${row}`,
    ...[row, "WHERE k = # AND c = #", "WHERE k = # AND (c, d) > (#, #)", "WHERE k = #"].map(
      (where) => `DELETE FROM @ ${where}`,
    ),
  ]
  const draw = (): string => templates[random.below(templates.length)]!.replaceAll("#", () => String(random.below(2)))
  for (let step = 1; step <= 120; step++) {
    const write = random.below(3) === 0 ? `BEGIN BATCH ${draw()}; ${draw()}; ${draw()}; APPLY BATCH` : draw()
    await bank.prepare(write.replaceAll("@", "ks.x"), write.replaceAll("@", "ks.y"))
    if (step % 40 === 0) await bank.passDays(13)
    if (step % 25 === 0) await bank.purge()
    for (const read of ["SELECT * FROM @", "SELECT * FROM @v", "SELECT k, c, d FROM @ WHERE s = 1"])
      expect(await bank.ask(1, read.replace("@", "ks.x")), write).toBe(await bank.ask(1, read.replace("@", "ks.y")))
  }
})

test("a transaction beyond a limit changes nothing", async () => {
  const bank = await Bank.start()
  await bank.prepare(`CREATE TABLE ks.w (k int, c int, v text, PRIMARY KEY (k, c)) ${MODE}`)
  const write = (where: string, value = "x"): Promise<string> =>
    bank.ask(1, `UPDATE ks.w SET v = '${value}' WHERE ${where}`)
  expect(await write(`k IN (${numbers(100, 1)}) AND c = 0`)).toBe("")
  expect(await write(`k IN (${numbers(101)}) AND c = 1`)).toContain("at most 100 partitions")
  expect(await bank.serial(`SELECT k FROM ks.w WHERE k IN (${numbers(101)})`)).toContain("at most 100 partitions")
  expect(await write(`k = 0 AND c IN (${numbers(1001)})`)).toContain("at most 1000 rows")
  expect(await write(`k = 1 AND c IN (${numbers(1000, 1)})`)).toBe("")
  expect(await bank.ask(1, "DELETE FROM ks.w WHERE k = 1")).toContain("at most 1000 rows")
  expect(await write(`k IN (${numbers(20)}) AND c = -1`, "x".repeat(1 << 20))).toContain("max_mutation_size")
  expect(await bank.ask(1, "SELECT count(*) FROM ks.w")).toBe("1100")
  await bank.prepare("DELETE FROM ks.w WHERE k = 1 AND c > 0", "DELETE FROM ks.w WHERE k = 1")
  expect(await bank.ask(1, "SELECT count(*) FROM ks.w")).toBe("99")
})

test("the rows that a transaction deletes count towards its size", async () => {
  const bank = await Bank.start([], { storeOptions: { commitlogSegmentBytes: 128 << 10 } })
  await bank.prepare(`CREATE TABLE ks.w (k int, c int, v text, PRIMARY KEY (k, c)) ${MODE}`)
  for (const k of [0, 1])
    await bank.prepare(`UPDATE ks.w SET v = '${"x".repeat(4096)}' WHERE k = ${k} AND c IN (${numbers(9)})`)
  for (const rows of ["", "AND c >= 0", `AND c IN (${numbers(9)})`])
    expect(await bank.ask(1, `DELETE FROM ks.w WHERE k IN (0, 1) ${rows}`)).toContain("max_mutation_size")
  await bank.prepare("DELETE FROM ks.w WHERE k = 0")
  expect(await bank.ask(1, "SELECT count(*) FROM ks.w")).toBe("9")
  await bank.prepare("ALTER TABLE ks.w ADD s text STATIC")
  for (const k of [2, 3]) await bank.prepare(`UPDATE ks.w SET s = '${"x".repeat(40_000)}' WHERE k = ${k}`)
  expect(await bank.ask(1, "DELETE FROM ks.w WHERE k IN (2, 3)")).toContain("max_mutation_size")
  expect(await bank.ask(1, "UPDATE ks.w SET v = 'x' WHERE k IN (2, 3) AND c = 0")).toBe("")
  vi.spyOn(bank.cluster.node(1).parts.coordinator, "maxMutationBytes", "get").mockReturnValue(2000)
  expect(await bank.ask(1, "DELETE FROM ks.w WHERE k = 1 AND c = 0"), "a row above a lowered limit").toBe("")
})

test("a transaction needs permission for all that it reads and writes", async () => {
  const { ask, prepareWith } = await securedNode({}, { hasColumnMasks: true })
  await prepareWith(
    `CREATE TABLE ks.a (k int PRIMARY KEY, v int MASKED WITH DEFAULT) ${MODE}`,
    `CREATE TABLE ks.b (k int PRIMARY KEY, v int) ${MODE}`,
  )
  const options = { consistency: CONSISTENCY.quorum }
  const copy = () =>
    ask("u", transaction("LET x = (SELECT v FROM ks.a WHERE k = 0); UPDATE ks.b SET v = x.v WHERE k = 0;"), options)
  for (const [permission, table] of [
    ["SELECT", "a"],
    ["UNMASK", "a"],
    ["MODIFY", "b"],
  ]) {
    await expect(copy()).rejects.toThrow(`no ${permission} permission on <table ks.${table}>`)
    await prepareWith(`GRANT ${permission} ON ks.${table} TO u`)
  }
  await copy()
  await prepareWith("REVOKE UNMASK ON ks.a FROM u")
  await ask("cassandra", "UPDATE ks.a SET v = 7 WHERE k = 0", options)
  expect((await ask("u", "SELECT v FROM ks.a WHERE k = 0", { consistency: CONSISTENCY.serial })).rows).toEqual([
    [Buffer.alloc(4)],
  ])
})

test.each(["cassandra-5", "cassandra-6", "scylla"] as const)("transactions run in the dialect %s", async (dialect) => {
  const bank = await Bank.start([], { configure: () => ({ dialect }) })
  await bank.prepare(
    transaction(
      "LET x = (SELECT v FROM ks.t WHERE k = 0); IF x.v > 0 THEN UPDATE ks.t SET v += x.v WHERE k = 1; END IF",
    ),
  )
  expect(await bank.ask(1, BALANCES)).toBe("100; 200")
  expect(await bank.ask(1, "DESCRIBE KEYSPACE ks")).toMatch(/^[^$]*transactional_mode = ''mixed_reads''[^$]*$/)
})

test("dropping the last transactional table leaves no hidden table", async () => {
  const bank = await Bank.start()
  const { cluster } = bank
  await bank.prepare("DROP TABLE ks.t")
  expect(cluster.state.schema.keyspaces.flatMap(({ tables }) => tables)).toEqual([])
})

test("a backup's pause finishes an abandoned commit", async () => {
  const bank = await Bank.start()
  await bank.pause(1, transfer(1), "rows")
  for (const verb of ["backuphold", "backupdrain", "backuprelease"])
    await bank.cluster.wait(
      Promise.resolve(runControl(bank.cluster.node(2).parts, verb, new URLSearchParams({ tag: "b" }), Buffer.alloc(0))),
    )
  expect(await bank.ask(3, "SELECT v FROM ks.t WHERE k IN (0, 1)")).toBe("99; 101")
})

test("a snapshot is not imported into a transactional table that has rows", async () => {
  const { cluster } = await Bank.start()
  await operate(cluster, 1, "snapshot", { keyspace: "ks", tag: "s" })
  await expect(operate(cluster, 1, "import", { keyspace: "ks", table: "t", snapshot: "s" })).rejects.toThrow(
    "a transactional table must be empty",
  )
})

test("version 1 of the commit record", () => {
  const hex = (text: string): Buffer => Buffer.from(text.replaceAll(" ", ""), "hex")
  const mutation = "00000013 01 00 0000 0000000100000002 0001 61"
  const record = {
    attempt: 2 ** 32 + 5,
    epoch: 7,
    locks: [{ table: 1000, mode: 1 as const, key: hex("61") }],
    rows: [hex(mutation)],
    entries: [],
  }
  const bytes = hex(`01 0000000100000005 00000007 00000001 000003e8 01 0001 61 00000001 ${mutation} 00000000`)
  expect([encodeRecord(record), decodeRecord(bytes)]).toEqual([bytes, record])
})

test("an explained transaction that cqlsh splits is not executed", async () => {
  const bank = await Bank.start()
  const client = bank.cluster.client(1)
  const body = "LET a = (SELECT v FROM ks.t WHERE k = 0); SELECT v FROM ks.t WHERE k = 0; DELETE FROM ks.t WHERE k = 0;"
  for (const piece of `EXPLAIN ${transaction(body)}; UPDATE ks.t SET v = 7 WHERE k = 1;`.split(/(?<=;) /))
    await bank.cluster.wait(client.query(piece, { consistency: CONSISTENCY.quorum }).catch(String))
  expect(await bank.ask(1, BALANCES)).toBe("100; 7")
})
