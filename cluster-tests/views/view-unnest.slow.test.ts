// Tests the costs, limits and repairs of views with UNNEST. cluster-tests/sql-views/ compares their rows with SQLite's.
import { afterEach, expect, test, vi } from "vitest"
import { Outbox } from "../../coordinator/views/outbox/outbox.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import { readStoredRows } from "../../node/admin/stored-rows.ts"
import { findKey } from "../../node/admin/node-watch.ts"
import { CommitLog } from "../../storage/log/commit-log.ts"
import { NOTHING_FOUND, ViewSession, scrub } from "../simulated/view-session.ts"

const WAIT = "WAIT FOR VIEW k.v"
const VIEW = "CREATE MATERIALIZED VIEW k.v AS SELECT e, p, body FROM k.u, UNNEST(c) AS x(e) PRIMARY KEY (e, p)"

afterEach(() => void vi.restoreAllMocks())

const numbers = (count: number): string => Array.from({ length: count }, (_, n) => n).join()

async function start(type: string, nodes = 3): Promise<ViewSession> {
  const session = await ViewSession.start(0, { nodes }, nodes)
  await session.run(`CREATE TABLE k.u (p int PRIMARY KEY, c ${type}, body text, unused int)`)
  return session
}

async function count(session: ViewSession, where = ""): Promise<unknown> {
  await session.run(WAIT)
  return (await session.one(`SELECT count(*) AS n FROM k.v ${where}`))["n"]
}

test("a write updates only the view rows that it can change", async () => {
  const session = await start("set<int>")
  await session.run(VIEW)
  await session.run(`INSERT INTO k.u (p, c) VALUES (1, {${numbers(300)}})`)
  const added = vi.spyOn(Outbox.prototype, "add")
  for (const [assignment, updates, rows] of [
    ["c = c + {-1}", 1, 301],
    ["c = c - {5}", 1, 300],
    ["unused = 1", 0, 300],
    ["body = 'x'", 300, 300],
    ["body = 'y'", 300, 300],
    ["c = {1, 1000}", 301, 2],
  ] as const) {
    added.mockClear()
    await session.run(`UPDATE k.u SET ${assignment} WHERE p = 1`)
    expect([assignment, added.mock.calls.length / 3, await count(session)]).toEqual([assignment, updates, rows])
  }
})

test("a large cell is not logged once per element in one record", async () => {
  const session = await start("set<int>", 1)
  await session.run(VIEW)
  const { append } = CommitLog.prototype
  let largest = 0
  vi.spyOn(CommitLog.prototype, "append").mockImplementation(function (
    this: CommitLog,
    source,
    from,
    to,
    extras,
    kind,
  ) {
    largest = Math.max(largest, extras?.entries.length ?? 0)
    return append.call(this, source, from, to, extras, kind)
  })
  await session.run(`INSERT INTO k.u (p, c, body) VALUES (1, {${numbers(100)}}, '${"x".repeat(50_000)}')`)
  expect(await count(session)).toBe(100)
  expect(largest).toBeLessThan(2 << 20)
})

test("a frozen collection above the limits is refused, or left out and counted if it exists already", async () => {
  const session = await start("frozen<list<int>>", 1)
  const insert = (p: number, size: number): string => `INSERT INTO k.u (p, c) VALUES (${p}, [${numbers(size)}])`
  await session.run(insert(1, 1001))
  await session.run(VIEW)
  await expect(count(session)).rejects.toThrow("cannot hold the row with p = 1")
  expect(session.metric(1, "expression_failures_total")).toEqual([1])
  for (const text of [
    insert(2, 1001),
    `${insert(2, 1001)} IF NOT EXISTS`,
    `BEGIN BATCH ${insert(2, 1001)} APPLY BATCH`,
  ])
    await expect(session.run(text)).rejects.toThrow("more than 1000 elements or 65536 bytes (got 1001 and 8012)")
  await session.run(insert(1, 1000))
  expect(await count(session)).toBe(1000)
})

test.each([
  ["list<text>", "Key length of 70000 is longer than maximum of 65535 in materialized view v"],
  ["frozen<list<text>>", "(got 2 and 70013)"],
])("a huge element of a %s is refused", async (type, message) => {
  const session = await start(type, 1)
  await session.run(VIEW)
  await expect(session.run(`INSERT INTO k.u (p, c) VALUES (1, ['a', '${"x".repeat(70_000)}'])`)).rejects.toThrow(
    message,
  )
})

test("a backfill and a refresh handle more entries than fit in one batch", async () => {
  const session = await start("set<int>", 1)
  for (let p = 0; p < 8; p++) await session.run(`INSERT INTO k.u (p, c) VALUES (${p}, {${numbers(700)}})`)
  await session.run(`${VIEW} WITH refresh = 'on_demand'`)
  expect(await count(session)).toBe(5600)
  await session.run(`UPDATE k.u SET body = 'new', c = c - {1} WHERE p IN (${numbers(8)})`)
  await session.run("REFRESH MATERIALIZED VIEW k.v")
  expect([await count(session), await count(session, "WHERE body = 'new' ALLOW FILTERING")]).toEqual([5592, 5592])
})

test("a large deletion removes the rows of all elements", async () => {
  const session = await ViewSession.start(0, { nodes: 1 }, 1)
  await session.run("CREATE TABLE k.u (p int, at timestamp, PRIMARY KEY (p, at))")
  await session.run(
    "CREATE MATERIALIZED VIEW k.v AS SELECT window_start, p, at FROM hop(k.u, at, 2s, 10s) PRIMARY KEY (window_start, p, at)",
  )
  for (let at = 0; at < 300; at++) await session.run(`INSERT INTO k.u (p, at) VALUES (1, ${at * 100})`)
  expect(await count(session)).toBe(1500)
  await session.run("DELETE FROM k.u WHERE p = 1 AND at > 0")
  expect(await count(session)).toBe(5)
  expect(await scrub(session.cluster, "v", false)).toMatchObject(NOTHING_FOUND)
})

test("WITH CHECK, the inspector and REPAIR compare each element", async () => {
  const session = await start("list<int>")
  const { cluster } = session
  await session.run(VIEW)
  await session.run("INSERT INTO k.u (p, c) VALUES (1, [1, 1, 2])")
  await session.run(WAIT)
  await session.writeBypassingViews("UPDATE k.u SET c = [3, 3] WHERE p = 1")
  expect(await session.rows("SELECT e FROM k.v WITH CHECK")).toEqual([])
  const { parts } = cluster.node(1)
  const request = { credentials: undefined, keyspace: "k", table: "u", key: ["1"], places: null }
  const { next } = await cluster.wait(readStoredRows(parts, request, "127.0.0.1"))
  expect(next.map(({ values }) => values[0]?.readInt32BE())).toEqual([3, 3])
  expect(findKey(parts, "k.u", "1").views).toEqual([])
  expect(await scrub(cluster, "v", true)).toMatchObject({ ghost: 9, missing: 6 })
  for (const node of [1, 2, 3])
    expect(await session.rows("SELECT e FROM k.v WITH CHECK", { consistency: CONSISTENCY.one }, node)).toEqual([
      { e: 3 },
      { e: 3 },
    ])
  expect(await scrub(cluster, "v", false)).toMatchObject(NOTHING_FOUND)
})

test("equal clusterings with different bytes have the same elements", async () => {
  const session = await ViewSession.start(0, { nodes: 1 }, 1)
  await session.run("CREATE TABLE k.u (p int, c frozen<list<decimal>>, body text, PRIMARY KEY (p, c))")
  await session.run("CREATE MATERIALIZED VIEW k.v AS SELECT e, p, c FROM k.u, UNNEST(c) AS x(e) PRIMARY KEY (e, p, c)")
  await session.run("UPDATE k.u SET body = 'x' WHERE p = 1 AND c = [3.0]")
  expect(await count(session)).toBe(1)
  await session.run("UPDATE k.u SET body = null WHERE p = 1 AND c = [3.00]")
  expect(await count(session)).toBe(0)
})
