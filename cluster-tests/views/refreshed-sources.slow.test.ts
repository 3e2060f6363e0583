// What previews and other views see of a refreshed view, and when its schedule refreshes it.
import { expect, onTestFinished, test, vi } from "vitest"
import { MemoryTable } from "../../coordinator/views/computed/memory-table.ts"
import { DEFAULT_SIZES } from "../../data/support/internal-sizes.ts"
import { timeOfDayText } from "../../data/views/refresh-times.ts"
import { ViewSession } from "../simulated/view-session.ts"

function start(): Promise<ViewSession> {
  return ViewSession.start(3, { nodes: 1, sizes: DEFAULT_SIZES }, 1)
}

test.each([
  ["SELECT p, a FROM t", "does not follow the refreshes of r: it is updated from t"],
  ["SELECT p, a FROM t UNION ALL SELECT p, b FROM t", "does not follow the refreshes of r"],
  ["SELECT p, max(a) AS a FROM t GROUP BY p", "reads the rows of the last refresh of r"],
])("PREVIEW sees the last refresh of %s", async (query, warning) => {
  const session = await start()
  await session.run("INSERT INTO k.t (p, a) VALUES (7, 7) USING TTL 5")
  await session.run(`CREATE MATERIALIZED VIEW k.r REFRESH ON DEMAND AS ${query}`)
  expect((await session.run("CREATE MATERIALIZED VIEW k.v AS SELECT p, a FROM r")).warnings.join()).toContain(warning)
  await session.run("WAIT FOR VIEW k.r")
  await session.run("UPDATE k.t SET a = 9 WHERE p = 1")
  await session.cluster.sleep(6000)
  const read = async (verb: string): Promise<string[]> =>
    (await session.rows(`${verb} SELECT p, a FROM k.r`)).map(({ p, a }) => `${p} ${a}`).sort()
  expect(await read("")).toContain("7 7")
  expect(await read("PREVIEW")).toEqual(await read(""))
  await session.run("REFRESH MATERIALIZED VIEW k.r")
  expect(await read("PREVIEW")).toEqual(await read(""))
})

test("PREVIEW holds only the rows of a refreshed view that it selects", async () => {
  const session = await start()
  await session.run("CREATE MATERIALIZED VIEW k.r REFRESH ON DEMAND AS SELECT p, b FROM t")
  await session.run("WAIT FOR VIEW k.r")
  const [held, pages] = [vi.spyOn(MemoryTable.prototype, "add"), vi.spyOn(session.cluster.node(1).coordinator, "read")]
  onTestFinished(() => void vi.restoreAllMocks())
  for (const column of ["b", "p"])
    expect(await session.rows(`PREVIEW SELECT p FROM k.r WHERE ${column} = 1`)).toEqual([{ p: 1 }])
  expect(held.mock.calls.length).toBe(2)
  expect(pages.mock.lastCall?.[0].target.kind).toBe("partition")
})

test("a view shows the staleness of its source, which is refreshed at a time of day", async () => {
  const session = await start()
  const dueSeconds = Math.floor(session.cluster.simulation.clock.nowMicros() / 1e6) + 20
  const options = `refresh = {'at': '${timeOfDayText(dueSeconds)}'} AND max_staleness = '8s'`
  await session.run(`CREATE MATERIALIZED VIEW k.r AS SELECT a, count(*) AS n FROM t GROUP BY a WITH ${options}`)
  await session.run("CREATE MATERIALIZED VIEW k.v AS SELECT max(n) AS n FROM r")
  await session.run("WAIT FOR VIEW k.v")
  await session.run("INSERT INTO k.t (p, a) VALUES (7, 1)")
  await session.cluster.sleep(12_000)
  expect((await session.run("SELECT n FROM k.v")).warnings.join()).toContain("is stale: its source r was refreshed")
  expect((await session.status())["staleness_bound_ms"]).toBeGreaterThan(12_000)
  await session.cluster.sleep(12_000)
  expect((await session.run("SELECT n FROM k.v")).warnings).toEqual([])
  expect(await session.rows("SELECT n FROM k.v")).toEqual([{ n: 2 }])
  expect(Number((await session.status())["last_refresh"])).toBe(dueSeconds * 1000)
})
