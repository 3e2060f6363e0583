// REFRESH with a time range overwrites no row whose inputs may have expired, and lists what it leaves different.
import { describe, expect, test, vi } from "vitest"
import { FoundExpiries } from "../../coordinator/views/fills/found-expiries.ts"
import { DEFAULT_SIZES } from "../../data/support/internal-sizes.ts"
import { stopNode } from "../../node/wiring/stop-node.ts"
import { operate } from "../simulated/members.ts"
import { AT_QUORUM, FillSession, HOURLY, at } from "./fill-session.ts"

const MINUTES = `CREATE MATERIALIZED VIEW k.minutes AS
  SELECT device, date_trunc('minute', ts) AS minute, sum(value) AS total FROM k.readings GROUP BY 1, 2`
const FROM_MINUTES =
  "SELECT device, date_trunc('hour', minute) AS hour, sum(total)::bigint AS total FROM k.minutes GROUP BY 1, 2"
const BY_SITE = `SELECT d.site AS device, date_trunc('hour', r.ts) AS hour, sum(r.value) AS total
  FROM k.readings AS r JOIN k.devices AS d ON d.id = r.device WHERE d.site IS NOT NULL GROUP BY 1, 2`

/** Returns the warnings of a refresh of all hours since the start. */
async function refresh(session: FillSession): Promise<string> {
  return (await session.run(`REFRESH MATERIALIZED VIEW k.open_hours WHERE hour >= ${at(0)}`)).warnings.join()
}

/** Leaves out the buckets of the first build. */
async function listed(session: FillSession, table = "hours"): Promise<string[]> {
  return (await session.listed(table)).filter((line) => !line.endsWith(" 0 unverified"))
}

async function compact(session: FillSession): Promise<void> {
  for (const { node } of session.cluster.running)
    for (const verb of ["flush", "compact"]) await operate(session.cluster, node, verb, { keyspace: "k" })
}

describe.each([
  ["reads its table", [], "", HOURLY],
  ["stores entries", [], "AND aggregation = 'entries'", HOURLY],
  ["reads a stage", [MINUTES], "", FROM_MINUTES],
])("a view that %s", (_, statements, options, query) => {
  test.each([
    ["was written early", 40, ""],
    ["had a short TTL", 1, "USING TTL 36000"],
  ])("keeps the total of a reading that %s, and corrects other hours", async (_, hour, using) => {
    const session = await FillSession.open()
    for (const text of statements) await session.run(text)
    await session.fillHours(options, query)
    await session.write("a", hour + 0.1, 100, using)
    await session.passTo(hour + 0.5, 10)
    for (const each of [hour, hour + 1]) await session.write("a", each + 0.2, 7)
    await session.passTo(hour + 12.5, 2)
    await compact(session)
    await session.write("a", hour + 1.3, 1)
    expect(await refresh(session)).toContain("written early or with a short TTL")
    expect(await session.totals()).toEqual([`a ${hour} 107`, `a ${hour + 1} 8`])
    expect(await listed(session)).toEqual([`${hour} ${hour + 1} unverified`])
  })
})

test("a bucket with a short TTL is corrected until that runs out", async () => {
  const session = await FillSession.open({ nodes: 1 })
  await session.fillHours()
  await session.write("a", 0.1, 100, "USING TTL 72000")
  await session.passTo(10.5)
  await session.write("a", 0.2, 7)
  expect([await refresh(session), await session.totals(), await listed(session)]).toEqual(["", ["a 0 107"], []])
})

test("readings with the default TTL, and nulls, add nothing to the metadata log", async () => {
  const session = await FillSession.open({ nodes: 1 })
  await session.fillHours()
  const { epoch } = session.cluster.node(1).metadata.current()
  for (const hour of [-3, 0, 1.1]) await session.write("a", hour, 1)
  await session.run(`INSERT INTO k.readings (device, ts, value) VALUES ('b', ${at(0)}, null)`)
  await session.wait()
  expect(session.cluster.node(1).metadata.current().epoch).toBe(epoch)
})

test.each(["before the view", "just before a crash", "just before a stop"])(
  "an early reading that is written %s counts",
  async (when) => {
    // The reading lies beyond the first page of its partition, and of the table.
    const session = await FillSession.open({
      nodes: 1,
      configure: () => ({ sizes: { ...DEFAULT_SIZES, stagePageBytes: 64 } }),
    })
    const { cluster } = session
    for (const device of "abcdef") for (let hour = -9; hour < 0; hour++) await session.write(device, hour, 1)
    if (when !== "before the view") await session.fillHours()
    await session.write("b", 40.1, 100)
    if (when === "before the view") await session.fillHours()
    else {
      if (when.endsWith("stop")) await cluster.wait(stopNode(cluster.node(1).parts))
      cluster.kill(1)
      await cluster.wait(cluster.startNode(1))
    }
    await session.passTo(40.5, 10)
    await session.write("b", 40.2, 7)
    await session.passTo(52.5, 2)
    await refresh(session)
    expect(await session.totals()).toContain("b 40 107")
  },
)

test("a cell counts for the bucket to which a later write moves its row", async () => {
  const session = await FillSession.open()
  await session.run(
    "CREATE TABLE k.events (id int PRIMARY KEY, device text, ts timestamp, value int) WITH default_time_to_live = 172800",
  )
  await session.fillHours("", HOURLY.replace("readings", "events WHERE device IS NOT NULL"))
  await session.run("UPDATE k.events USING TTL 36000 SET value = 100 WHERE id = 1", AT_QUORUM)
  for (const [id, hour] of [0.1, 0.2, 1.1].entries())
    await session.run(`UPDATE k.events SET device = 'a', ts = ${at(hour)} WHERE id = ${id + 1}`, AT_QUORUM)
  await session.run("UPDATE k.events SET value = 7 WHERE id IN (2, 3)", AT_QUORUM)
  await session.passTo(12.5, 2)
  await session.run("UPDATE k.events SET value = 8 WHERE id = 3", AT_QUORUM)
  await refresh(session)
  expect(await session.totals()).toEqual(["a 0 107", "a 1 8"])
})

test("a reading that is joined to the readings of other buckets counts for those too", async () => {
  const session = await FillSession.open({ nodes: 1 })
  await session.fillHours(
    "",
    `SELECT r.device, date_trunc('hour', r.ts) AS hour, sum(o.value) AS total
       FROM k.readings AS r JOIN k.readings AS o ON o.device = r.device GROUP BY 1, 2`,
  )
  await session.write("a", 0.1, 100, "USING TTL 36000")
  await session.write("a", 1.1, 7)
  await session.passTo(12.5, 2)
  await refresh(session)
  expect(await session.totals()).toEqual(["a 0 107", "a 1 107"])
})

describe("with a join", () => {
  async function withDevices(using: string): Promise<FillSession> {
    const session = await FillSession.open()
    await session.run("CREATE TABLE k.devices (id text PRIMARY KEY, site text)")
    await session.fillHours("", BY_SITE)
    await session.run(`INSERT INTO k.devices (id, site) VALUES ('oven', 'oslo') ${using}`, AT_QUORUM)
    await session.write("oven", 1, 100)
    return session
  }

  test("an expired row is not subtracted, and later hours are corrected again", async () => {
    const session = await withDevices("USING TTL 36000")
    await session.run("INSERT INTO k.devices (id, site) VALUES ('kiln', 'oslo')", AT_QUORUM)
    for (const hour of [1, 11]) await session.write("kiln", hour, 7)
    await session.passTo(20.5, 2)
    await session.write("kiln", 11.5, 1)
    expect(await refresh(session)).toContain("a row of a joined table may have expired")
    expect([await session.totals(), await listed(session)]).toEqual([["oslo 1 107", "oslo 11 8"], ["1 2 unverified"]])
  })

  test("the hour and the day of a device that has moved are listed, until its old row is deleted", async () => {
    const session = await withDevices("")
    await session.fillDays()
    await session.passTo(37.5, 4)
    await session.run("UPDATE k.devices SET site = 'rome' WHERE id = 'oven'", AT_QUORUM)
    expect(await refresh(session)).toContain("now belong to other groups")
    expect([await session.totals(), await listed(session)]).toEqual([["oslo 1 100", "rome 1 100"], ["1 2 unverified"]])
    expect((await session.listed("days")).at(-1)).toMatch(/ 24 unverified$/)
    await session.run("DELETE FROM k.hours WHERE device = 'oslo'", AT_QUORUM)
    await refresh(session)
    expect(await listed(session)).toEqual([])
  })
})

test("a row that has outlived all its readings is not listed", async () => {
  const session = await FillSession.open({ nodes: 1 })
  await session.fillHours()
  await session.write("a", 0.1, 1)
  await session.passTo(8)
  await session.passTo(60, 20)
  const before = await session.listed()
  expect(await session.refresh(`hour = ${at(0)}`)).toEqual({ added: 0, corrected: 0, left_alone: 1 })
  expect(await session.listed()).toEqual(before)
})

test("a stored record without expiries begins to record them, and earlier buckets are never overwritten", async () => {
  const session = await FillSession.open()
  const { cluster } = session
  await session.fillHours()
  for (const hour of [0, 7]) await session.write("a", hour, 1)
  await session.write("a", 8, 100, "USING TTL 57600")
  await session.write("a", 8.5, 7)
  await session.passTo(10.5)
  await session.write("a", 0.5, 10)
  const records = () => Object.entries(cluster.node(1).metadata.current().fills)
  const [[table, { epoch, expiries: _, ...record }]] = records()
  await cluster.wait(cluster.node(1).metadata.propose({ kind: "fill", table: Number(table), expected: epoch, record }))
  // An upgrade restarts the nodes, which forget what they have examined.
  for (const node of [1, 2, 3]) cluster.kill(node)
  await cluster.wait(Promise.all([1, 2, 3].map((node) => cluster.startNode(node))))
  await cluster.sleep(10_000)
  expect(records()[0]![1]).toHaveProperty("expiries")
  await session.passTo(18.5)
  await session.write("a", 7.5, 10)
  await refresh(session)
  expect(await session.totals()).toEqual(["a 0 1", "a 7 11", "a 8 107"])
})

test("early readings for many buckets share entries of the log, and an ALTER has none of them read again", async () => {
  const session = await FillSession.open({ nodes: 1 })
  const { cluster } = session
  await session.fillHours()
  const epoch = () => cluster.node(1).metadata.current().epoch
  const before = epoch()
  for (let step = 0; step < 200; step++) {
    await session.write("a", 9000 - 37 * step, 1)
    await cluster.sleep(10)
  }
  expect(epoch() - before).toBeLessThan(10)
  await session.wait()
  using examined = vi.spyOn(FoundExpiries.prototype, "note")
  await session.run("ALTER TABLE k.readings ADD z int")
  await session.wait()
  expect(examined).not.toHaveBeenCalled()
})
