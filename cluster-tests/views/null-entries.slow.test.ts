// Views whose keys hold nulls without a stage, together with the features that assume an entry has a key cell.
import { expect, test } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { NOTHING_FOUND, ViewSession, valuesOf } from "../simulated/view-session.ts"

const GROUPS = "SELECT a, count(*) AS n, sum(b) AS total FROM k.t GROUP BY a"
const ROWS = "SELECT a, p, b FROM k.t PRIMARY KEY (a, p)"
const NULLS = "SELECT * FROM k.v WHERE a IS NULL"

async function run(session: ViewSession, ...texts: string[]): Promise<void> {
  for (const text of texts) await session.run(text)
}

async function start(query: string, options = "synchronous_updates = true", rows = 5): Promise<ViewSession> {
  const session = await ViewSession.start(rows)
  await run(session, `CREATE MATERIALIZED VIEW k.v AS ${query} WITH ${options}`, "WAIT FOR VIEW k.v")
  return session
}

test("a replica that has missed a row does not put its next update into the null group", async () => {
  // A synchronous write would repair the replica.
  const session = await start(GROUPS, "synchronous_updates = false")
  for (const { parts } of session.cluster.running) parts.hints.isEnabled = false
  session.cluster.kill(3)
  await session.run("INSERT INTO k.t (p, a, b) VALUES (7, 7, 1)", { consistency: CONSISTENCY.quorum })
  await session.cluster.restart(3)
  await session.cluster.sleep(3000)
  await session.run("UPDATE k.t SET b = 2 WHERE p = 7")
  await session.run("WAIT FOR VIEW k.v")
  expect(await session.rows("SELECT a FROM k.t WHERE p = 7", { consistency: CONSISTENCY.one }, 3)).toEqual([
    { a: null },
  ])
  expect(await session.rows(NULLS)).toEqual([])
  await run(session, "INSERT INTO k.t (p) VALUES (7)", "DELETE b FROM k.t WHERE p = 7", "WAIT FOR VIEW k.v")
  expect(await session.rows(NULLS)).toEqual([])
})

test("a view with IS NULL stores only its rows, and a replica that has missed a value brings none back", async () => {
  const session = await start("SELECT p FROM k.t WHERE a IS NULL", "synchronous_updates = false", 50)
  const { cluster } = session
  const shownAfter = async (...texts: string[]): Promise<unknown[]> => {
    await run(session, ...texts, "WAIT FOR VIEW k.v")
    return (await session.rows("SELECT p FROM k.v")).map(({ p }) => p)
  }
  expect(await shownAfter()).toEqual([])
  expect(cluster.node(1).store.rowsMerged(cluster.table("k", "v").id)).toBe(0)
  expect(JSON.stringify(await session.rows("EXPLAIN SELECT * FROM k.v"))).not.toContain("rows that fail")
  expect(await shownAfter("ALTER TABLE k.t ADD c int", "UPDATE k.t SET c = 1 WHERE p = 70")).toEqual([70])
  expect(await session.one("REPAIR MATERIALIZED VIEW k.v DRY RUN")).toMatchObject(NOTHING_FOUND)
  for (const { parts } of cluster.running) parts.hints.isEnabled = false
  cluster.kill(3)
  await session.run("UPDATE k.t SET a = 1 WHERE p = 70", { consistency: CONSISTENCY.quorum })
  await cluster.restart(3)
  await cluster.sleep(3000)
  expect(await shownAfter("UPDATE k.t SET b = 2 WHERE p = 70", "UPDATE k.t USING TTL 9 SET a = 1 WHERE p = 1")).toEqual(
    [],
  )
  await cluster.sleep(10_000)
  expect(await shownAfter()).toEqual([1])
})

test("a synchronous view with IS NULL reflects writes of which each replica has missed one", async () => {
  const session = await start("SELECT p FROM k.t WHERE a IS NULL")
  const { cluster } = session
  await session.run("ALTER TABLE k.t ADD c int")
  for (const { parts } of cluster.running) parts.hints.isEnabled = false
  for (const [column, missing, ...others] of [
    ["a", 1, 2, 3],
    ["b", 2, 1, 3],
    ["c", 3, 1, 2],
  ] as const) {
    cluster.partition([missing], others)
    await cluster.sleep(15_000)
    await session.run(`UPDATE k.t SET ${column} = 1 WHERE p = 7`, { consistency: CONSISTENCY.quorum }, others[0])
    cluster.heal()
  }
  await cluster.sleep(5000)
  expect(await session.rows("SELECT p FROM k.v")).toEqual([])
})

test.for([GROUPS, ROWS])("readers and subscribers see rows arrive when their key expires: %s", async (query) => {
  const session = await start(query, undefined, 100)
  for (let p = 0; p < 100; p++) await session.run(`UPDATE k.t USING TTL 20 SET a = 1 WHERE p = ${p}`)
  const counted = async (where: string): Promise<number> =>
    (await session.rows(`SELECT * FROM k.v ${where}`)).reduce(
      (sum, { a, n = 1 }) => sum + (a === null ? Number(n) : 0),
      0,
    )
  expect([await counted("WHERE a IS NULL"), await counted("")]).toEqual([0, 0])
  const subscribe = `SUBSCRIBE TO (${NULLS}) WITH heartbeat = 25s`
  const { pagingState } = await session.run(subscribe, { pageSize: 1000 })
  const changes = valuesOf(await session.run(subscribe, { pageSize: 1000, pagingState }))
  expect(changes.filter(({ n, p }) => (n ?? p ?? null) !== null)).not.toEqual([])
  await session.cluster.sleep(5000)
  expect([await counted("WHERE a IS NULL"), await counted("")]).toEqual([100, 100])
})

test("a column that is added later keeps a row in the null group", async () => {
  const session = await start(GROUPS)
  await run(session, "ALTER TABLE k.t ADD c int", "UPDATE k.t SET c = 1 WHERE p = 7")
  expect(await session.rows(NULLS)).toEqual([{ a: null, n: 1, total: null }])
  await session.run("DELETE c FROM k.t WHERE p = 7")
  expect(await session.rows(NULLS)).toEqual([])
})

test("additions to a large row keep its other cells", async () => {
  const session = await start(ROWS)
  await run(
    session,
    "ALTER TABLE k.t ADD c list<text>",
    `UPDATE k.t SET b = 1, c = ['${"x".repeat(5000)}'] WHERE p IN (1, 7)`,
  )
  for (let left = 3; left > 0; left--) await session.run("UPDATE k.t SET c = c + ['y'] WHERE p IN (1, 7)")
  expect(await session.rows(NULLS)).toEqual([{ a: null, p: 7, b: 1 }])
  expect(await session.one("REPAIR MATERIALIZED VIEW k.v DRY RUN")).toMatchObject(NOTHING_FOUND)
})

test("a refresh moves rows to and from the null group", async () => {
  const session = await start(GROUPS, "refresh = 'on_demand'")
  const refresh = "REFRESH MATERIALIZED VIEW k.v"
  await run(session, "DELETE a FROM k.t WHERE p IN (1, 2, 3)", "UPDATE k.t USING TTL 60 SET a = 4 WHERE p = 4", refresh)
  await run(session, "UPDATE k.t SET a = 1 WHERE p = 1", "DELETE FROM k.t WHERE p = 2")
  expect(await session.rows(NULLS)).toEqual([{ a: null, n: 3, total: 6 }])
  await run(session, refresh, "PRUNE MATERIALIZED VIEW k.v")
  await session.cluster.sleep(60_000)
  expect(await session.rows(NULLS)).toEqual([{ a: null, n: 1, total: 3 }])
  await session.run(refresh)
  expect(await session.rows(NULLS)).toEqual([{ a: null, n: 2, total: 7 }])
})

test("a repair restores a lost null entry, and removes one that no base replica has", async () => {
  const session = await start(ROWS)
  await session.run("DELETE a FROM k.t WHERE p IN (1, 2)")
  await session.loseView(2)
  await session.writeBypassingViews("UPDATE k.t SET a = 1 WHERE p = 1")
  await session.run("REPAIR MATERIALIZED VIEW k.v")
  for (const node of [1, 2, 3])
    expect(await session.rows(NULLS, { consistency: CONSISTENCY.one }, node)).toEqual([{ a: null, p: 2, b: 2 }])
})

test.for([
  [GROUPS, "count(*), sum(b)"],
  ["SELECT a, min(b), count(b), sum(c) FROM k.t GROUP BY a", "min(b), count(b), sum(c)"],
  [ROWS, "p, b"],
])("a query that is rewritten to %s has the table's answer", async ([query, selected]) => {
  const session = await ViewSession.start(5)
  await run(
    session,
    "ALTER TABLE k.t ADD c bigint",
    "UPDATE k.t SET b = null WHERE p = 2",
    "UPDATE k.t SET a = 1, b = 2147483647, c = 9223372036854775807 WHERE p IN (7, 8, 9)",
  )
  const answers = async (clause: string): Promise<string[][]> => {
    const answer = (a: number): Promise<string[]> =>
      session.send(`SELECT ${selected} FROM k.t WHERE a = ${a} ${clause}`).then(
        ({ rows }) => rows.map((row) => row.map((value) => value?.toString("hex")).join()).toSorted(),
        ({ message }: Error) => [message],
      )
    return session.cluster.wait(Promise.all([1, 2, 3, 9].map(answer)))
  }
  const ofTable = await answers("ALLOW FILTERING")
  expect(ofTable.map((rows) => rows.join().startsWith("Sum overflow"))).toEqual([query !== ROWS, false, false, false])
  await run(
    session,
    `CREATE MATERIALIZED VIEW k.v REFRESH ON COMMIT ENABLE QUERY REWRITE AS ${query}`,
    "WAIT FOR VIEW k.v",
  )
  expect(await answers("")).toEqual(ofTable)
})
