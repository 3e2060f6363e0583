// After a fault, the listing of a filled table has the buckets that differ or cannot be checked, and no others.
import { describe, expect, test } from "vitest"
import { untilMembers } from "../simulated/members.ts"
import { FillSession, HOURLY, HOUR_MS, READINGS, START_MS, hoursOf } from "./fill-session.ts"

const NODES = [1, 2, 3]
const FIRST_BUILD = "-43 0 unverified"
/** It divides by zero if a total is 0. */
const FAILING = HOURLY.replace("sum(value)", "sum(value) * sum(value) / sum(value)")

/** Kills all nodes, and starts them again some hours later. */
async function crash(session: FillSession, hours: number): Promise<void> {
  const { cluster } = session
  for (const node of NODES) cluster.kill(node)
  cluster.simulation.scheduler.jump(1000 * hours * HOUR_MS)
  await cluster.wait(Promise.all(NODES.map((node) => cluster.startNode(node))))
  await cluster.sleep(20_000)
}

describe.each(["", "AND aggregation = 'entries'"])("with the options '%s'", (options) => {
  /** At 4.5, the hours 0 to 3 are written and open, and hour 4 is not written yet. */
  async function withOpenHours(query = HOURLY, ...statements: string[]): Promise<FillSession> {
    const session = await FillSession.open()
    for (const text of statements) await session.run(text)
    await session.fillHours(options, query)
    for (let hour = 0; hour < 5; hour++) await session.write("a", hour + 0.1, 1)
    await session.passTo(4.5)
    return session
  }
  const WRITTEN = ["a 0 1", "a 1 1", "a 2 1", "a 3 1"]

  test("a crash lists only the hour that was not written", async () => {
    const session = await withOpenHours()
    await crash(session, 8)
    expect([await session.totals(), await session.listed()]).toEqual([WRITTEN, [FIRST_BUILD, "4 5 behind"]])
  })

  test("a crash lists the hours whose readings may have expired meanwhile", async () => {
    const session = await withOpenHours()
    await crash(session, 60)
    expect([await session.totals(), await session.listed()]).toEqual([WRITTEN, ["-43 -1 unverified", "-1 22 behind"]])
  })

  test("without a default TTL, a crash lists an hour that looks empty", async () => {
    const session = await withOpenHours(HOURLY, "ALTER TABLE k.readings WITH default_time_to_live = 0")
    await session.run("DELETE FROM k.readings WHERE device = 'a'")
    await session.write("b", 4.2, 1, "USING TTL 25200")
    await crash(session, 8)
    expect((await session.listed()).at(-1)).toBe("-1 7 behind")
  })

  test.each([
    ["", async () => {}],
    [", also after a crash", (session: FillSession) => crash(session, 0)],
  ])("a failing group holds up no other bucket, and only its own is listed%s", async (_, fault) => {
    const session = await withOpenHours(FAILING)
    await session.write("idle", 4.1, 0)
    await session.passTo(5.5)
    await fault(session)
    await session.passTo(9.5)
    const status = await session.statusOf()
    expect(status["stage_error"]).toMatch(/division by zero/i)
    expect([hoursOf(status["closed_before"]), await session.listed()]).toEqual([4, [FIRST_BUILD]])
    await session.passTo(12.5)
    await session.wait()
    expect([await session.totals(), await session.listed()]).toEqual([
      [...WRITTEN, "a 4 1"],
      [FIRST_BUILD, "4 5 behind"],
    ])
    expect((await session.statusOf())["stage_error"]).toBeNull()
  })

  test("TRUNCATE of the readings keeps the open rows, and lists them", async () => {
    const session = await withOpenHours()
    await session.fillDays(options)
    await session.passTo(7.5)
    await session.run("TRUNCATE k.readings")
    for (const hour of [3.5, 7.5, 8.5]) await session.write("a", hour, 10)
    await session.passTo(9.5)
    await session.wait("open_days")
    expect(await session.totals()).toEqual([...WRITTEN, "a 4 1", "a 7 10", "a 8 10"])
    expect(await session.listed()).toEqual([FIRST_BUILD, "2 8 lost"])
    expect((await session.listed("days")).at(-1)).toBe("0 24 lost")
    expect(session.metric(1, "listed_behind_seconds")).toContain(6 * 3600)
  })

  test.each([[["TRUNCATE k.readings"]], [["DROP TABLE k.readings", READINGS]]])(
    "a new view keeps the open rows after %j",
    async (statements) => {
      const session = await withOpenHours()
      for (const text of ["DROP MATERIALIZED VIEW k.open_hours", ...statements]) await session.run(text)
      await session.fillHours(options)
      expect([await session.totals(), await session.listed()]).toEqual([WRITTEN, ["-43 -1 unverified", "-1 5 lost"]])
    },
  )
})

test("an outage of a remote data centre lists nothing", async () => {
  const session = await FillSession.open({
    nodes: 4,
    configure: (node) => ({ dataCenter: node === 4 ? "dc2" : "dc1" }),
  })
  const { cluster } = session
  await session.run("ALTER KEYSPACE k WITH replication = {'class': 'NetworkTopologyStrategy', 'dc1': 3, 'dc2': 1}")
  await untilMembers(cluster, 4)
  await session.fillHours()
  cluster.kill(4)
  await cluster.sleep(15_000)
  const hours = [0, 1, 2, 3, 4, 5, 6, 7, 8, 9]
  for (const hour of hours) {
    await session.write("a", hour + 0.1, 1)
    await session.passTo(hour + 1.1)
    await cluster.sleep(hour === 7 ? 310_000 : 0)
  }
  await cluster.restart(4)
  await cluster.sleep(20_000)
  await session.wait()
  expect([await session.totals(), await session.listed()]).toEqual([hours.map((hour) => `a ${hour} 1`), [FIRST_BUILD]])
})

test("buckets that close while the view omits a row are listed, and cannot be recomputed", async () => {
  const session = await FillSession.open()
  await session.fillHours("", HOURLY.replace("sum(value)", "count(DISTINCT repeat('x', value))"))
  await session.write("a", 0.1, 1)
  await session.write("a", 0.2, 70_000)
  await session.passTo(7.5)
  await session.wait()
  expect((await session.listed()).at(-1)).toMatch(/^(0|-\d+) 2 behind$/)
  await expect(session.refresh(`hour >= ${START_MS}`)).rejects.toThrow("omits rows")
})
