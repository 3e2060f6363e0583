// Valid statements that exceed a limit are rejected or truncated, and the node serves the next statement.
import { expect, onTestFinished, test, vi } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { Buffer } from "../../runtime/pure.ts"
import { responseText } from "../../simulation/client/response-text.ts"
import { SimulatedBackEnd } from "./simulated-back-end.ts"

test("results, column names, bind marker counts and numbers that are too large", async () => {
  const backEnd = await SimulatedBackEnd.start({ seed: 1, nodes: 1, replicationFactor: 1, flushAfterWrites: false })
  const client = await backEnd.client(1)
  const ask = async (statement: string): Promise<string> =>
    responseText(await backEnd.wait(client.query(statement, { consistency: CONSISTENCY.one }))).lines.join("\n")
  await ask("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
  await ask("CREATE TABLE ks.t (k int PRIMARY KEY, t text, v vector<float, 100000000>, n varint)")
  expect(await ask(`INSERT INTO ks.t (k, t, n) VALUES (1, '${"x".repeat(1_000_000)}', ${"9".repeat(50_000)})`)).toBe(
    "ok",
  )

  expect(await ask(`SELECT ${"t,".repeat(3_000)}t FROM ks.t`)).toMatch(
    /^error invalid: A response is limited to 67108864 bytes in each row/,
  )
  expect(await ask(`SELECT (text) '${"y".repeat(70_000)}' FROM ks.t`)).toMatch(/^\(text\)'y{20000,} text\n'y{70000}'$/)
  expect(await ask("SELECT mask_default(v) FROM ks.t")).toBe(
    "error invalid: A vector of 100000000 elements is too large to be masked",
  )
  const prepared = responseText(
    await backEnd.wait(client.prepare(`SELECT * FROM ks.t WHERE k IN (${Array(70_000).fill("?").join()})`)),
  )
  expect(prepared.lines).toEqual([
    "error invalid: Too many markers(?). 70000 markers exceed the allowed maximum of 65535",
  ])
  // Encoding a varint this large byte by byte would block the event loop for minutes.
  expect(await ask("SELECT n * n * n FROM ks.t")).toMatch(/^n \* n \* n varint\n9{49999}7/)
  expect(await ask("SELECT k FROM ks.t")).toBe("k int\n1")
})

test("statements with too many tokens to parse in one event loop iteration are rejected", async () => {
  const backEnd = await SimulatedBackEnd.start({ seed: 2, nodes: 1, replicationFactor: 1, flushAfterWrites: false })
  const client = await backEnd.client(1)
  const ask = async (statement: string): Promise<string> =>
    responseText(await backEnd.wait(client.query(statement, { consistency: CONSISTENCY.one }))).lines.join("\n")
  const refusal =
    "error invalid: The statement has more than 500000 words, literals and symbols: bind large values instead"
  const list = (count: number): string => `SELECT (list<int>) [${Array(count).fill("1").join()}] FROM system.local`
  expect(await ask(list(300_000))).toBe(refusal)
  expect(await ask(`BEGIN BATCH ${"DELETE FROM ks.t WHERE k = 1;".repeat(60_000)} APPLY BATCH`)).toBe(refusal)
  expect(await ask(";".repeat(600_000))).toBe(refusal)
  expect(await ask(`${list(65_535)} /* ${"1,".repeat(600_000)} */`)).toMatch(/^\(list<int>\)/)
})

test("huge numbers can be stored, but not parsed, used in arithmetic or converted to text", async () => {
  const backEnd = await SimulatedBackEnd.start({ seed: 3, nodes: 1, replicationFactor: 1, flushAfterWrites: false })
  const client = await backEnd.client(1)
  const ask = async (statement: string, values: readonly Buffer[] = []): Promise<string> =>
    responseText(await backEnd.wait(client.query(statement, { consistency: CONSISTENCY.one, values }))).lines.join("\n")
  await ask("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
  await ask("CREATE TABLE ks.t (k int PRIMARY KEY, n varint, d decimal)")
  const digits = "9".repeat(200_000)
  const texts = [
    `INSERT INTO ks.t (k, n) VALUES (1, ${digits})`,
    `INSERT INTO ks.t (k, d) VALUES (1, 1.${digits})`,
    `SELECT k FROM ks.t WHERE k = ${digits}`,
    `SELECT k FROM ks.t LIMIT ${digits}`,
    `INSERT INTO ks.t JSON '{"k": 1, "n": ${digits}}'`,
    `INSERT INTO ks.t JSON '{"k": 1, "n": "${digits}"}'`,
  ]
  for (const text of texts)
    expect(await ask(text), text.slice(0, 60)).toMatch(
      /^error invalid: .*A number may have at most 100000 digits, not 20000[01]/,
    )
  const large = Buffer.alloc(100_000, 0x11)
  expect(
    await ask("INSERT INTO ks.t (k, n, d) VALUES (2, ?, ?)", [large, Buffer.concat([Buffer.alloc(4), large])]),
  ).toBe("ok")
  for (const what of [
    "n * n",
    "n / 7",
    "d + 1",
    "-n",
    "abs(n)",
    "CAST(n AS text)",
    "CAST(d AS double)",
    "sum(n)",
    "max(d) + 1",
    "JSON n",
    "JSON d",
    "tojson(n)",
  ]) {
    expect(await ask(`SELECT ${what} FROM ks.t WHERE k = 2`), what).toMatch(
      /^error .*A number of 10000[04] bytes is too large to calculate with or to be written out/,
    )
  }
  expect(await ask("SELECT k FROM ks.t WHERE n > 5 ALLOW FILTERING")).toBe("k int\n2")
})

test("a result that multiplies its data is refused early, and one as large as its data is returned", async () => {
  const backEnd = await SimulatedBackEnd.start({ seed: 1, nodes: 1, replicationFactor: 1, flushAfterWrites: false })
  const client = await backEnd.client(1)
  const run = async (statement: string) =>
    responseText(await backEnd.wait(client.query(statement, { consistency: CONSISTENCY.one }))).lines
  await run("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
  await run("CREATE TABLE ks.t (k int, c int, s text STATIC, PRIMARY KEY (k, c))")
  await run(`INSERT INTO ks.t (k, s) VALUES (1, '${"x".repeat(1 << 20)}')`)
  for (let c = 0; c < 80; c++) await run(`INSERT INTO ks.t (k, c) VALUES (1, ${c})`)
  const copies = (count: number): string => Array(count).fill("s").join()
  const allocate = vi.spyOn(Buffer, "allocUnsafe")
  onTestFinished(() => allocate.mockRestore())
  for (const selectors of [
    copies(400),
    copies(50),
    copies(400).replaceAll("s", "max(s)"),
    `(map<int, text>){${copies(400).replaceAll("s", (_, at) => `${at}: s`)}}`,
    `[${copies(400)}]`,
    `(${copies(400)})`,
    `JSON ${copies(400).replaceAll("s", (_, at) => `s AS a${at}`)}`,
  ]) {
    expect((await run(`SELECT ${selectors} FROM ks.t WHERE k = 1 LIMIT 8`))[0]).toContain("A response is limited")
    expect(allocate.mock.calls.filter(([size]) => size > 128 << 20)).toEqual([])
    allocate.mockClear()
  }
  expect((await run("SELECT c + 1, s FROM ks.t WHERE k = 1")).length).toBe(1 + 80)
})
