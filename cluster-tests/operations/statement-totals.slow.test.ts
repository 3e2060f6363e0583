// system_views.statement_totals and the costliest statements of the Health page.
import { afterEach, expect, test, vi } from "vitest"
import { MAX_TOTALS } from "../../coordinator/statements/statement-totals.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import { boundValues } from "../../simulation/cluster/simulated-client.ts"
import { securedNode } from "../simulated/secured-node.ts"
import { type Values, ViewSession } from "../simulated/view-session.ts"

const ROWS = 50
const ONE = { consistency: CONSISTENCY.one }
const SCAN = "SELECT p FROM k.t WHERE b = ? ALLOW FILTERING"

afterEach(() => void vi.restoreAllMocks())

async function start(factor = 3) {
  const session = await ViewSession.start(ROWS, {}, factor)
  const totals = (): Promise<Values[]> => session.rows("SELECT * FROM system_views.statement_totals", ONE)
  const of = async (query: string): Promise<Values> => (await totals()).find((row) => row["query"] === query) ?? {}
  /** Returns the calls, the examined rows and the returned rows. */
  const counts = async (query: string): Promise<number[]> => {
    const row = await of(query)
    return ["calls", "rows_examined", "rows_returned"].map((name) => Number(row[name]))
  }
  return { session, cluster: session.cluster, totals, of, counts }
}

test.each([1, 3])("statements that differ in literals count as one, with %i replicas", async (factor) => {
  const { session, cluster, of, counts } = await start(factor)
  await session.run(SCAN.replace("?", "7"))
  await session.run(SCAN.replace("?", "-7"), ONE)
  const client = cluster.client(1)
  Object.assign(client.state, { remote: "10.0.0.77:4321", applicationName: "billing" })
  const { prepared } = await cluster.wait(client.prepare(SCAN))
  await cluster.wait(client.execute(prepared!.id, { values: [Buffer.alloc(4)] }))
  expect(await counts(SCAN)).toEqual([3, 3 * ROWS, 2])
  expect(await of(SCAN)).toMatchObject({ table_name: "t", last_port: 4321, last_application: "billing" })
  expect(await counts("INSERT INTO k.t (p, a, b) VALUES (?)")).toEqual([ROWS, 0, 0])
})

test("each way of reading counts its rows", async () => {
  const { session, cluster, counts } = await start()
  await session.run("CREATE TABLE k.q (p int, c int, PRIMARY KEY (p, c))")
  await session.run("CREATE TABLE k.x (p int PRIMARY KEY) WITH transactional_mode = 'full'")
  await session.run("INSERT INTO k.x (p) VALUES (1)", { consistency: CONSISTENCY.quorum })
  const batch = (query: (c: number) => string, length: number) => {
    const entries = Array.from({ length }, (_, c) => ({ query: query(c), preparedId: null, values: boundValues([]) }))
    return cluster.wait(cluster.client(1).batch("UNLOGGED", entries, { consistency: CONSISTENCY.all }))
  }
  await batch((c) => `INSERT INTO k.q (p, c) VALUES (1, ${c})`, 10)
  await batch((c) => `DELETE FROM k.q WHERE p = 1 AND c = ${c}`, 9)
  expect(await counts("DELETE FROM k.q WHERE p = ? AND c = ?")).toEqual([9, 0, 0])
  for (const consistency of [CONSISTENCY.one, CONSISTENCY.one, CONSISTENCY.one, CONSISTENCY.all])
    await session.run("SELECT * FROM k.q WHERE p = 1", { consistency })
  expect(await counts("SELECT * FROM k.q WHERE p = ?")).toEqual([4, 40, 4])
  for (const [text, examined, returned] of [
    ["SELECT count(*) FROM k.t", ROWS, 1],
    ["SELECT a, sum(b) FROM k.t GROUP BY a", ROWS, 5],
    ["SELECT * FROM k.x WHERE p = 1", 1, 1],
  ] as const) {
    await session.run(text.includes("GROUP") ? `PREVIEW ${text}` : text, {
      consistency: CONSISTENCY.quorum,
    })
    const query = text.includes("GROUP") ? `PREVIEW ${text}` : text.replace("1", "?")
    expect(await counts(query), text).toEqual([1, examined, returned])
  }
})

test("a flood of distinct statements evicts neither the costliest nor a later call", async () => {
  const { session, totals, counts } = await start()
  await session.run(SCAN.replace("?", "7"))
  const cheap = (index: number): string => `SELECT a AS a${index} FROM k.t WHERE p = -1`
  for (let index = 0; index < 1.5 * MAX_TOTALS; index++) await session.run(cheap(index), ONE)
  const listed = new Set((await totals()).map(({ query }) => query))
  expect(listed.size).toBeLessThanOrEqual(MAX_TOTALS)
  expect(await counts(SCAN)).toEqual([1, ROWS, 1])
  const evicted = Array.from({ length: 1.5 * MAX_TOTALS }, (_, index) => cheap(index)).findLast(
    (text) => !listed.has(text.replace("-1", "?")),
  )
  await session.run(evicted!, ONE)
  expect(await counts(evicted!.replace("-1", "?"))).toEqual([1, 0, 0])
})

test("Health ranks by recent cost", async () => {
  const { session, cluster } = await start()
  const { healthReports } = cluster.node(1).parts
  const costliest = () => cluster.wait(healthReports.gather("costlyStatements"))
  for (let run = 0; run < 10; run++) await session.run("SELECT count(*) FROM k.t")
  await session.run(SCAN.replace("?", "7"))
  expect((await costliest()).rows[0]).toMatchObject({ query: "SELECT count(*) FROM k.t", calls: 10 })
  await cluster.sleep(300_000)
  await session.run(SCAN.replace("?", "7"))
  const { rows, missing } = await costliest()
  expect(rows[0]).toMatchObject({ query: SCAN, remote: "10.0.0.99:40000" })
  expect(missing).toEqual([])
})

test("Health reports the CPU use between two ticks", async () => {
  const { cluster } = await start()
  const { ports, healthReports } = cluster.node(1).parts
  const micros = (cores: number): number => cores * 1000 * ports.clock.monotonicMs()
  Object.assign(ports, { cpuTimes: () => ({ processMicros: micros(1.5), mainThreadMicros: micros(0.5) }) })
  await cluster.sleep(15_000)
  expect((await cluster.wait(healthReports.gather("requests"))).rows).toMatchObject([
    { cpu: { processPercent: expect.closeTo(150), mainThreadPercent: expect.closeTo(50) } },
    { cpu: null },
    { cpu: null },
  ])
})

test("the tables need a grant, and show neither passwords nor the literals of a table with masks", async () => {
  const { cluster, client, ask, prepareWith } = await securedNode({}, { hasColumnMasks: true })
  await prepareWith(
    "CREATE TABLE ks.t (k int PRIMARY KEY, card text MASKED WITH DEFAULT)",
    "CREATE TABLE ks.open (k int PRIMARY KEY, v text)",
  )
  for (const table of ["queries", "statement_totals"]) {
    await expect(ask("u", `SELECT * FROM system_views.${table}`)).rejects.toThrow("no SELECT permission")
    await prepareWith(`GRANT SELECT ON system_views.${table} TO u`)
  }
  await expect(ask("u", "SELECT k AS refused FROM ks.t")).rejects.toThrow("no SELECT permission")
  const running = [
    "ALTER ROLE u WITH PASSWORD = 'secret'",
    "INSERT INTO ks.t (k, card) VALUES (1, 'secret') IF NOT EXISTS",
    "INSERT INTO ks.open (k, v) VALUES (1, 'plain') IF NOT EXISTS",
  ].map((text) => client("cassandra").query(text))
  const queries = String((await ask("u", "SELECT JSON * FROM system_views.queries")).rows)
  await cluster.wait(Promise.all(running))
  const totals = String((await ask("u", "SELECT JSON * FROM system_views.statement_totals")).rows)
  for (const text of [queries, totals]) {
    expect(text).toMatch(/ALTER ROLE u/)
    expect(text).toMatch(/INSERT INTO ks.t/)
    expect(text).not.toMatch(/secret|refused/)
  }
  expect(queries).toContain("'plain'")
  expect(totals).toContain('"last_role": "cassandra"')
})
