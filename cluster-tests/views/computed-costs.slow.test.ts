// A computed query reads the rows that it needs, whatever the size of its tables and views, and holds only its groups.
import { afterEach, beforeAll, expect, test, vi } from "vitest"
import { MemoryTable } from "../../coordinator/views/computed/memory-table.ts"
import { DEFAULT_SIZES } from "../../data/support/internal-sizes.ts"
import { ViewSession } from "../simulated/view-session.ts"

const SIZES = [20, 60]
const ONE = Buffer.of(0, 0, 0, 1)
const sessions = []

afterEach(() => vi.restoreAllMocks())

/** There are as many devices as each has readings. Their times go back from now in minutes. */
beforeAll(async () => {
  for (const size of SIZES) {
    const session = await ViewSession.start(
      0,
      { nodes: 1, sizes: DEFAULT_SIZES, warned() {}, obligationChecksPerEvent: 0.01 },
      1,
    )
    const nowMs = Math.floor(session.cluster.simulation.clock.nowMicros() / 1000)
    await session.run("CREATE TABLE k.r (device int, n int, at timestamp, v int, PRIMARY KEY (device, n))")
    await session.run("CREATE TABLE k.devices (device int PRIMARY KEY, name text)")
    for (let device = 0; device < size; device++) {
      const row = (_, n) =>
        `INSERT INTO k.r (device, n, at, v) VALUES (${device}, ${n}, ${nowMs - 60_000 * n}, ${n % 3});`
      await session.run(`BEGIN UNLOGGED BATCH ${Array.from({ length: size }, row).join("")} APPLY BATCH`)
      if (device > 0) await session.run(`INSERT INTO k.devices (device, name) VALUES (${device}, 'd${device}')`)
    }
    await session.run(
      "CREATE MATERIALIZED VIEW k.minutes AS SELECT device, date_trunc('minute', at) AS minute, sum(v) AS total FROM r GROUP BY 1, 2",
    )
    await session.run("CREATE MATERIALIZED VIEW k.by_n AS SELECT n, device, v FROM r PRIMARY KEY (n, device)")
    await session.run("WAIT FOR ALL VIEWS IN k")
    sessions.push(session)
  }
}, 300_000)

const run = (session, text) => session.run(text, { values: [...text.matchAll(/\?/g)].map(() => ONE) })

test.for([
  "PREVIEW SELECT sum(v) FROM k.r WHERE device = ? AND n BETWEEN 3 AND 12",
  `PREVIEW SELECT sum(v) FROM k.r WHERE device IN (?, 2) AND (n = 1 OR n = 5)`,
  "PREVIEW SELECT sum(v) FROM k.r WHERE device = ANY (ARRAY[1, 2]) AND 3 > n",
  "PREVIEW SELECT * FROM k.r LIMIT 3",
  "PREVIEW SELECT n FROM k.r WHERE device = ? ORDER BY n DESC LIMIT ?",
  "PREVIEW SELECT n FROM k.r WHERE device = ? AND v = 2 ORDER BY n LIMIT 2",
  "PREVIEW SELECT n, name FROM k.r JOIN devices d ON d.device = v WHERE r.device = ? ORDER BY n LIMIT 2",
  "PREVIEW SELECT max(device) FROM k.by_n WHERE n = 1 AND device < 5",
  "SELECT total - lag(total) OVER (ORDER BY minute) FROM k.minutes WHERE device = ? AND minute > now() - ?::int * interval '5 minutes'",
  "SELECT avg(total) FROM (SELECT total FROM k.minutes WHERE device = ? ORDER BY minute DESC LIMIT 3) m",
  "SELECT name, v FROM k.devices JOIN by_n USING (device) WHERE n = ? AND by_n.device < 5",
  "SELECT name FROM k.devices WHERE device IN (SELECT device FROM by_n WHERE n = ? AND device < 5)",
  "SELECT device, (SELECT total FROM minutes m WHERE m.device = d.device ORDER BY minute DESC LIMIT 1) FROM k.devices d WHERE device IN (?, 2)",
  "WITH sums AS (SELECT n, device, sum(v) AS s FROM k.by_n GROUP BY 1, 2) SELECT * FROM sums WHERE n = ? AND device < 3",
  "SELECT * FROM (SELECT n, device FROM k.by_n UNION ALL SELECT device, n FROM r) u WHERE n = ? AND device < 3",
])("the rows read do not grow: %s", async (text) => {
  const counts = []
  for (const session of sessions) {
    const { store } = session.cluster.node(1)
    const before = store.rowsMerged()
    expect((await run(session, text)).rows).not.toEqual([])
    counts.push(store.rowsMerged() - before)
  }
  expect(counts[0]).toBeGreaterThan(0)
  expect(counts[1]).toBe(counts[0])
})

test.for([
  "PREVIEW SELECT v, count(*), avg(n), max(at) FROM k.r GROUP BY v",
  "PREVIEW SELECT v + ?, count(*) FROM k.r WHERE at < now() GROUP BY 1 ORDER BY 2 LIMIT 2",
  "PREVIEW SELECT coalesce(v, 0), at IS NULL AS late, count(*) FROM k.r GROUP BY ROLLUP (1, 2)",
  "SELECT total, count(*) FROM k.minutes GROUP BY 1",
  "SELECT name, sum(n) FROM k.by_n JOIN devices d ON d.device = v GROUP BY name",
])("the rows held do not grow: %s", async (text) => {
  const counts = []
  for (const session of sessions) {
    const added = vi.spyOn(MemoryTable.prototype, "add").mockClear()
    expect((await run(session, text)).rows).not.toEqual([])
    counts.push(added.mock.calls.length)
  }
  expect(counts[1]).toBe(counts[0])
})

test("a restricted scan of a large view warns once, as EXPLAIN does", async () => {
  const text = "SELECT count(DISTINCT n) FROM k.by_n WHERE device = ?"
  await sessions[1].cluster.sleep(60_000)
  const [warning] = (await run(sessions[1], text)).warnings
  expect(warning).toContain("PRIMARY KEY (device, n)")
  expect((await run(sessions[1], text)).warnings).toEqual([])
  expect((await run(sessions[1], `EXPLAIN ${text}`)).rows.join()).toContain(warning)
})

test.for(["n IN ?", "n = ANY (?)", "n = ANY (?::int[])"])("a bound list selects partitions: %s", async (condition) => {
  const list = Buffer.of(0, 0, 0, 2, 0, 0, 0, 4, 0, 0, 0, 1, 0, 0, 0, 4, 0, 0, 0, 2)
  const text = `SELECT sum(DISTINCT n)::int AS total FROM k.by_n WHERE ${condition} AND device < 5`
  const counts = []
  for (const session of sessions) {
    const { store } = session.cluster.node(1)
    const before = store.rowsMerged()
    expect(await session.rows(text, { values: [list] })).toEqual([{ total: 3 }])
    counts.push(store.rowsMerged() - before)
  }
  expect(counts[1]).toBe(counts[0])
})
