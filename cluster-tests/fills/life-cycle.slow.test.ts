// The life of a filled table on three nodes, both with a view that reads its table and with one that has entries.
import { describe, expect, test } from "vitest"
import type { ClusterOptions } from "../../simulation/cluster/cluster.ts"
import { operate, untilMembers } from "../simulated/members.ts"
import { AT_QUORUM, FillSession, HOURLY, HOUR_MS, at, hoursOf } from "./fill-session.ts"

const FIRST_BUILD = "-43 0 unverified"

describe.each([
  ["table", ""],
  ["entries", "AND aggregation = 'entries'"],
])("with aggregation '%s'", (aggregation, options) => {
  /** Hour 0 has closed with the total 3, and hour 5 is open with 10. */
  async function withHistory(cluster: Partial<ClusterOptions> = {}): Promise<FillSession> {
    const session = await FillSession.open(cluster)
    await session.fillHours(options)
    await session.write("a", 0.1, 1)
    await session.write("a", 0.2, 2)
    await session.passTo(5.5)
    await session.write("a", 5.1, 10)
    await session.passTo(6.5)
    expect(await session.totals()).toEqual(["a 0 3", "a 5 10"])
    return session
  }

  test("a bucket is written when it ends, follows changes while it is open, and outlives its rows", async () => {
    const session = await FillSession.open()
    await session.fillHours(options)
    expect(await session.statusOf()).toMatchObject({ aggregation, filled_table: "hours" })
    await session.write("a", 0.1, 1)
    await session.write("a", 0.2, 2)
    await session.write("b", 0.2, 7)
    await session.wait()
    expect(await session.totals()).toEqual([])
    expect(await session.totals("open_hours")).toEqual(["a 0 3", "b 0 7"])
    await session.passTo(1.1)
    expect(await session.totals()).toEqual(["a 0 3", "b 0 7"])

    await session.write("a", 0.3, 4)
    await session.write("a", 0.3, 4)
    await session.write("a", 0.1, 100)
    await session.run(`DELETE FROM k.readings WHERE device = 'b' AND ts = ${at(0.2)}`)
    await session.passTo(1.5)
    expect(await session.totals()).toEqual(["a 0 106"])

    await session.passTo(6.1)
    expect((await session.write("a", 0.4, 1000)).warnings).toEqual([
      "A write to k.readings is too late for table hours, because materialized view open_hours closes a bucket 6h after its start. After the last late write, run REFRESH MATERIALIZED VIEW k.open_hours WHERE hour >= <start> AND hour < <end>",
    ])
    expect((await session.write("a", 0.5, 1000)).warnings).toEqual([])
    await session.passTo(60, 12)
    await session.wait()
    expect(await session.totals("open_hours")).toEqual([])
    expect(await session.totals()).toEqual(["a 0 106"])
    expect(await session.listed()).toEqual([FIRST_BUILD])
    const status = await session.statusOf()
    expect(status).toMatchObject({ late_writes: 2, expiring_writes: 0, listed_intervals: 1 })
    expect(hoursOf(status["closed_before"])).toBe(55)
    expect(session.metric(1, "late_writes_total")).toEqual([2])
  })

  test("users change closed rows, and the view rewrites open ones", async () => {
    const session = await withHistory()
    await session.run(`UPDATE k.hours SET total = 4 WHERE device = 'a' AND hour IN (${at(0)}, ${at(5)})`)
    await session.run(`INSERT INTO k.hours (device, hour, total) VALUES ('x', ${at(4)}, 1)`)
    await session.wait()
    expect(await session.totals()).toEqual(["a 0 4", "a 5 10"])
    await session.run("DELETE FROM k.hours WHERE device = 'a'")
    await session.wait()
    expect(await session.totals()).toEqual(["a 5 10"])
  })

  test.each([
    ["a deleted partition", ["DELETE FROM k.readings WHERE device = 'a'"], []],
    ["REPAIR", ["REPAIR MATERIALIZED VIEW k.open_hours"], ["a 5 10"]],
    [
      "a longer 'until'",
      ["ALTER MATERIALIZED VIEW k.open_hours WITH fills = {'table': 'hours', 'until': '1d'}"],
      ["a 5 10"],
    ],
    [
      "a replacement",
      [
        `CREATE OR REPLACE MATERIALIZED VIEW k.open_hours AS ${HOURLY.replace("sum(value)", "sum(2 * value)")}
           WITH fills = {'table': 'hours', 'until': '1d'} ${options}`,
      ],
      ["a 5 20"],
    ],
    [
      "a new view",
      [
        "DROP MATERIALIZED VIEW k.open_hours",
        `CREATE MATERIALIZED VIEW k.open_hours AS ${HOURLY} WITH fills = {'table': 'hours'} ${options}`,
      ],
      ["a 5 10"],
    ],
  ])("%s reopens no bucket", async (_, statements, open) => {
    const session = await withHistory()
    await session.write("a", 0.3, 1000)
    for (const text of statements) await session.run(text)
    await session.passTo(6.6)
    await session.write("a", 0.4, 1000)
    await session.wait()
    expect(await session.totals()).toEqual(["a 0 3", ...open])
    expect(await session.listed()).toEqual([FIRST_BUILD])
  })

  test("a shorter 'until' closes the buckets in between without listing them", async () => {
    const session = await withHistory()
    await session.passTo(8.5)
    await session.write("a", 5.2, 1)
    await session.run("ALTER MATERIALIZED VIEW k.open_hours WITH fills = {'table': 'hours', 'until': '2h'}")
    await session.wait()
    await session.write("a", 5.3, 1000)
    await session.wait()
    expect([await session.totals(), await session.listed()]).toEqual([["a 0 3", "a 5 11"], [FIRST_BUILD]])
  })

  test("a node that starts with a fast clock lists nothing", async () => {
    let skewMicros = 0
    const session = await withHistory({ ports: (ports, { clock }) => ((clock.skewMicros = skewMicros), ports) })
    skewMicros = 5 * HOUR_MS * 1000
    const { cluster } = session
    cluster.kill(3)
    await cluster.restart(3)
    await cluster.sleep(20_000)
    await session.passTo(8.5)
    expect([await session.totals(), await session.listed()]).toEqual([["a 0 3", "a 5 10"], [FIRST_BUILD]])
  })

  test("a node that returns with stale rows changes no closed bucket, even through repairs", async () => {
    const session = await FillSession.open()
    const { cluster } = session
    await session.fillHours(options)
    await session.write("a", 0.1, 1)
    await cluster.sleep(1000)
    cluster.kill(3)
    await cluster.sleep(15_000)
    await session.write("a", 0.2, 2)
    await session.passTo(7)
    await cluster.restart(3)
    await session.passTo(7.5)
    await operate(cluster, 3, "repair", { keyspace: "k", full: "" })
    await session.run("REPAIR MATERIALIZED VIEW k.open_hours")
    await session.wait()
    await cluster.converged("k", "hours")
    expect(await session.totals()).toEqual(["a 0 3"])
    expect(await session.listed()).toEqual([FIRST_BUILD])
  })

  test.each([-5, 5])("one clock that is wrong by %i hours neither closes nor reopens a bucket", async (hours) => {
    const session = await withHistory()
    for (const node of [1, 2, 3]) {
      const { process } = session.cluster.node(node)
      process.clock.skewMicros = hours * HOUR_MS * 1000
      await session.cluster.sleep(30_000)
      const other = 1 + (node % 3)
      for (const hour of [0.3, 5.3])
        await session.run(
          `UPDATE k.readings SET value = ${node} WHERE device = 'a' AND ts = ${at(hour)}`,
          AT_QUORUM,
          other,
        )
      await session.cluster.sleep(5000)
      process.clock.skewMicros = 0
      await session.cluster.sleep(30_000)
    }
    await session.wait()
    expect(await session.totals()).toEqual(["a 0 3", "a 5 13"])
    expect(await session.listed()).toEqual([FIRST_BUILD])
  })

  test("a new node fills its ranges", async () => {
    const session = await withHistory()
    await session.write("b", 6.4, 5)
    await session.cluster.wait(session.cluster.startNode(4))
    await untilMembers(session.cluster, 4)
    await operate(session.cluster, 1, "decommission")
    await untilMembers(session.cluster, 3)
    session.cluster.kill(1)
    await session.passTo(14)
    expect(await session.totals()).toEqual(["a 0 3", "a 5 10", "b 6 5"])
    expect(await session.listed()).toEqual([FIRST_BUILD])
  })

  test("a bucket that closes during an outage is listed, also in the days", async () => {
    const session = await withHistory()
    const { cluster } = session
    await session.run("CREATE TABLE k.days (device text, day timestamp, total bigint, PRIMARY KEY (device, day))")
    await session.run(
      `CREATE MATERIALIZED VIEW k.open_days AS SELECT device, date_trunc('day', hour) AS day, sum(total)::bigint AS total
         FROM k.hours GROUP BY 1, 2 WITH fills = {'table': 'days'} ${options}`,
    )
    await session.wait("open_days")
    await session.passTo(30.5, 2)
    await session.write("a", 30.1, 20)
    await cluster.sleep(1000)
    for (const node of [2, 3]) cluster.kill(node)
    await session.passTo(37, 2)
    await cluster.wait(Promise.all([cluster.startNode(2), cluster.startNode(3)]))
    await session.passTo(38)
    await session.wait("open_days")
    expect(await session.totals()).toEqual(["a 0 3", "a 5 10"])
    expect(await session.listed()).toEqual([FIRST_BUILD, "30 31 behind"])
    expect(await session.totals("days", "day")).toEqual(["a 0 13"])
    expect((await session.listed("days")).at(-1)).toBe("24 48 behind")
  })

  test("the first build fills the past, and keeps the rows that the table had", async () => {
    const session = await FillSession.open()
    await session.passTo(0.5)
    for (const hour of [-47, -30, -2, -1, 0.1]) await session.write("a", hour, 1)
    for (const hour of [-100, -3, -2, 0])
      await session.run(`INSERT INTO k.hours (device, hour, total) VALUES ('a', ${at(hour)}, 9)`)
    await session.fillHours(options)
    expect(await session.totals()).toEqual(["a -1 1", "a -100 9", "a -2 9", "a -3 9", "a -30 1", "a 0 9"])
    await session.write("a", -1.5, 1)
    await session.write("a", -0.5, 1)
    await session.passTo(1.5)
    expect(await session.totals()).toEqual(["a -1 2", "a -100 9", "a -2 9", "a -3 9", "a -30 1", "a 0 1"])
    expect(await session.listed()).toEqual(["-42 0 unverified"])
  })

  test("a row that expires in its open bucket is subtracted, counted and warned of", async () => {
    const session = await FillSession.open()
    await session.fillHours(options)
    await session.write("a", 0.1, 1)
    expect((await session.write("a", 0.2, 2, "USING TTL 7200")).warnings).toEqual([
      expect.stringMatching(/^A row of k.readings will expire and be removed from table hours/),
    ])
    await session.passTo(1.5)
    expect(await session.totals()).toEqual(["a 0 3"])
    await session.passTo(2.5)
    expect(await session.totals()).toEqual(["a 0 1"])
    expect(await session.statusOf()).toMatchObject({ late_writes: 0, expiring_writes: 1 })
  })

  test.each(["DROP MATERIALIZED VIEW k.open_hours", "ALTER MATERIALIZED VIEW k.open_hours WITH fills = {}"])(
    "after %s the table stays, and a new view lists the hour that it lacks",
    async (text) => {
      const session = await withHistory()
      await session.run(text)
      await session.write("a", 6.1, 7)
      await session.passTo(12.5, 6)
      expect(await session.totals()).toEqual(["a 0 3", "a 5 10"])
      await session.write("a", 7.1, 8)
      await session.fillHours(options)
      await session.passTo(12.6)
      await session.wait()
      expect(await session.totals()).toEqual(["a 0 3", "a 5 10", "a 7 8"])
      expect(await session.listed()).toEqual([FIRST_BUILD, "6 7 behind"])
    },
  )
})
