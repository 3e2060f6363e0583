// What REFRESH with a time range writes, leaves alone and lists.
import { describe, expect, test } from "vitest"
import { DEFAULT_SIZES } from "../../data/support/internal-sizes.ts"
import { AT_QUORUM, FillSession, HOURLY, READINGS, at } from "./fill-session.ts"

const ALL = "hour <= current_timestamp()"
const did = (added: number, corrected: number, left_alone: number) => ({ added, corrected, left_alone })

describe.each(["", "AND aggregation = 'entries'"])("with the options '%s'", (options) => {
  /** At 10.5, the hours 0 to 2 have closed, each with the total 3. */
  async function withHistory(statements: readonly string[] = [], using = "", query = HOURLY): Promise<FillSession> {
    const session = await FillSession.open()
    for (const text of statements) await session.run(text)
    await session.fillHours(options, query)
    for (const hour of [0, 1, 2]) for (const value of [1, 2]) await session.write("a", hour + value / 10, value, using)
    await session.passTo(10.5)
    return session
  }
  const HISTORY = ["a 0 3", "a 1 3", "a 2 3"]
  const update = (session: FillSession, hour: number, set: string, using = "") =>
    session.run(`UPDATE k.hours ${using} SET ${set} WHERE device = 'a' AND hour = ${at(hour)}`)

  test("it corrects the buckets of its range, and undoes changes by hand", async () => {
    const session = await withHistory(["ALTER TABLE k.hours ADD note text"])
    for (const hour of [0, 1, 2, 3]) await session.write("a", hour + 0.5, 10)
    await update(session, 1, "total = 99, note = 'seen'")
    await session.run(`DELETE FROM k.hours WHERE device = 'a' AND hour = ${at(2)}`)
    const range = `hour > ${at(0)} AND hour < ${at(3)}`
    expect(await session.refresh(`${range} DRY RUN`)).toEqual(did(1, 1, 0))
    expect(await session.totals()).toEqual(["a 0 3", "a 1 99"])
    expect(await session.refresh(range)).toEqual(did(1, 1, 0))
    expect(await session.totals()).toEqual(["a 0 3", "a 1 13", "a 2 13"])
    expect(await session.rows("SELECT note FROM k.hours")).toContainEqual({ note: "seen" })
    expect(await session.refresh(range)).toEqual(did(0, 0, 0))
    expect(await session.refresh(`hour = ${at(3)}`)).toEqual(did(1, 0, 0))
    expect(await session.refresh(`hour <= ${at(0)}`)).toEqual(did(0, 1, 0))
    await update(session, 0, "total = 5")
    expect((await session.totals())[0]).toBe("a 0 5")
  })

  test("it deletes no row and overwrites no imported one, and their buckets stay listed", async () => {
    const session = await FillSession.open()
    await session.run(`INSERT INTO k.hours (device, hour, total) VALUES ('a', ${at(-20)}, 9)`)
    await session.run(`INSERT INTO k.hours (device, hour, total) VALUES ('a', ${at(-2)}, 1)`)
    await session.write("b", -10, 1)
    await session.fillHours(options)
    for (const hour of [-20, -2]) await session.write("a", hour, 1)
    await session.run("DELETE FROM k.readings WHERE device = 'b'")
    const { warnings } = await session.run(`REFRESH MATERIALIZED VIEW k.open_hours WHERE ${ALL}`)
    expect(warnings).toEqual([expect.stringContaining("left rows alone")])
    expect(await session.refresh(ALL)).toEqual(did(0, 0, 2))
    expect(await session.totals()).toEqual(["a -2 1", "a -20 9", "b -10 1"])
    expect(await session.listed()).toEqual(["-20 -19 unverified", "-10 -9 unverified", "-5 0 unverified"])
  })

  test.each([
    ["have expired", [], "", [], 60],
    ["were truncated", [], "", ["TRUNCATE k.readings"], 11],
    ["had a shorter default TTL", [], "", ["ALTER TABLE k.readings WITH default_time_to_live = 7776000"], 60],
    ["have their own TTL", ["ALTER TABLE k.readings WITH default_time_to_live = 0"], "USING TTL 43200", [], 20],
    ["were in a dropped table", [], "", ["DROP MATERIALIZED VIEW k.open_hours", "DROP TABLE k.readings", READINGS], 11],
  ])("if readings %s, it only adds rows, and lists them", async (_, before, using, after, hour) => {
    const session = await withHistory(before, using)
    for (const text of after) await session.run(text)
    if (after.includes(READINGS)) await session.fillHours(options)
    await session.passTo(hour + 0.5, 6)
    await session.write("a", 0.5, 10, using)
    await session.write("b", 2.5, 10, using)
    expect(await session.refresh(`hour >= ${at(0)} AND hour < ${at(4)}`)).toEqual(did(1, 0, 3))
    expect(await session.totals()).toEqual([...HISTORY, "b 2 10"])
    const listed = await session.listed()
    // Hour 1 has no readings any more. It is listed only if the default TTL or a known loss does not explain that.
    const expected = using === "" ? [/^-\d+ 1 unverified$/, /^2 3 unverified$/] : [/^-\d+ 3 unverified$/]
    expect(listed.slice(0, 2)).toEqual(expected.map((line) => expect.stringMatching(line)))
  })

  test("an open bucket of the first build stays listed, because the view deletes none of its rows", async () => {
    const session = await FillSession.open()
    await session.fillHours(options)
    await session.write("a", -2, 1)
    await session.wait()
    await session.refresh(ALL)
    await session.run("DELETE FROM k.readings WHERE device = 'a'")
    await session.passTo(7)
    expect([await session.totals(), await session.listed()]).toEqual([["a -2 1"], ["-5 0 unverified"]])
    await session.refresh(ALL)
    expect(await session.listed()).toEqual(["-2 -1 unverified"])
  })

  test("without a default TTL, nothing is corrected while new readings have their own", async () => {
    const session = await withHistory(["ALTER TABLE k.readings WITH default_time_to_live = 0"], "USING TTL 43200")
    await session.passTo(20.5, 6)
    await session.write("b", 20.2, 1, "USING TTL 43200")
    await session.write("a", 0.5, 10)
    expect(await session.refresh(`hour = ${at(0)}`)).toEqual(did(0, 0, 1))
  })

  test("it corrects nothing from before an upgrade, because the TTL may have been shorter then", async () => {
    const session = await withHistory()
    const { metadata } = session.cluster.node(1)
    const [[table, { epoch, sources: _, ...record }]] = Object.entries(metadata.current().fills)
    await session.cluster.wait(metadata.propose({ kind: "fill", table: Number(table), expected: epoch, record }))
    await session.write("a", 0.5, 10)
    expect(await session.refresh(`hour = ${at(0)}`)).toEqual(did(0, 0, 1))
  })

  test("readings that never expire are corrected", async () => {
    const session = await withHistory(["ALTER TABLE k.readings WITH default_time_to_live = 0"])
    for (const hour of [-5000, 0.5]) await session.write("a", hour, 10)
    expect(await session.refresh(ALL)).toEqual(did(1, 1, 0))
    expect(await session.listed()).toEqual([expect.stringMatching(/^-\d+ -5000 unverified$/)])
  })

  test("it ends the listing of hours that were behind, and of their day", async () => {
    const session = await withHistory()
    await session.fillDays(options)
    await session.passTo(25.5, 5)
    await session.run("DROP MATERIALIZED VIEW k.open_hours")
    await session.write("a", 23.5, 10)
    await session.passTo(37.5, 6)
    await session.fillHours(options)
    await session.wait("open_days")
    expect([(await session.listed()).at(-1), await session.totals("days", "day")]).toEqual(["23 24 behind", ["a 0 9"]])
    expect((await session.listed("days")).at(-1)).toBe("0 48 behind")
    expect(await session.refresh(`hour >= ${at(23)}`)).toEqual(did(1, 1, 0))
    expect([await session.listed(), await session.listed("days")]).toEqual([
      ["-43 0 unverified"],
      ["-8712 0 unverified"],
    ])
    expect(await session.totals("days", "day")).toEqual(["a 0 19"])
  })

  test("a failing group and a timestamp in the future hold up nothing", async () => {
    const session = await withHistory([], "", HOURLY.replace("sum(value)", "sum(value) * sum(value) / sum(value)"))
    for (const device of ["a", "b"]) await session.write(device, -5, Number(device === "a"))
    await session.write("a", -4, 1)
    expect(await session.refresh(ALL)).toEqual(did(2, 0, 1))
    expect(await session.listed()).toEqual(["-43 -32 unverified", "-5 -4 unverified"])
    await update(session, -40, "total = 7", `USING TIMESTAMP ${1000 * at(1000)}`)
    await session.write("a", 0.5, 10)
    await session.refresh(ALL)
    await update(session, 0, "total = 5")
    expect(await session.totals()).toContain("a 0 5")
  })
})

test.each([
  ["(hour, device)", "hour timestamp", "date_trunc('hour', ts)", ""],
  ["(device, hour)", "hour timestamp", "date_trunc('hour', ts)", "CLUSTERING ORDER BY (hour DESC)"],
  ["(device, kind, hour)", "hour timestamp", "date_bin(1h, ts, '2020-01-01')", ""],
  ["(device, hour)", "hour date", "ts::date", ""],
])("it pages through the key %s with %s", async (key, column, bucket, order) => {
  const sizes = { ...DEFAULT_SIZES, stagePageRows: 3 }
  const session = await FillSession.open({ configure: () => ({ sizes }) })
  const kind = key.includes("kind")
  await session.run("ALTER TABLE k.readings WITH default_time_to_live = 7776000")
  await session.run("DROP TABLE k.hours")
  await session.run(
    `CREATE TABLE k.hours (device text, kind int, ${column}, total bigint, PRIMARY KEY ${key}) ${order && `WITH ${order}`}`,
  )
  await session.run(
    `CREATE MATERIALIZED VIEW k.open_hours AS SELECT device, ${bucket} AS hour, ${kind ? "coalesce(value, 0) AS kind," : ""}
       sum(value) AS total FROM k.readings GROUP BY 1, 2 ${kind ? ", 3" : ""} PRIMARY KEY ${key}
       WITH fills = {'table': 'hours'} ${order && `AND ${order}`}`,
  )
  await session.wait()
  for (const device of "abcde") for (let day = -12; day < -2; day++) await session.write(device, 24 * day, -day)
  const [row] = await session.rows(
    "REFRESH MATERIALIZED VIEW k.open_hours WHERE hour >= '2024-12-22' AND hour < '2024-12-29'",
  )
  expect(row).toMatchObject({ state: "done", progress_percent: 100, checked: 35, added: 35 })
  const totals = (await session.rows("SELECT total FROM k.hours", AT_QUORUM)).map(({ total }) => Number(total))
  expect(totals.toSorted((a, b) => a - b)).toEqual([4, 5, 6, 7, 8, 9, 10].flatMap((total) => Array(5).fill(total)))
})

test.each([
  ["k.plain WHERE hour < 0", "k.plain fills none"],
  ["k.open_hours WHERE device = 'a'", "WHERE must give a range of hour"],
  ["k.open_hours WHERE hour IN (0, 1)", "WHERE must give a range of hour"],
  ["k.open_hours WHERE hour != 0", "WHERE must give a range of hour"],
  ["k.open_hours WHERE hour > 'soon'", "soon"],
  ["k.open_hours WHERE hour > null", "Invalid null value in condition for column hour"],
  ["k.open_hours WHERE hour > 5 AND hour < 3", "The range of hour is empty"],
  ["k.open_hours COMPLETE WHERE hour > 5", "cannot have CONCURRENTLY, COMPLETE or CONCURRENCY"],
  ["CONCURRENTLY k.open_hours WHERE hour > 5", "cannot have CONCURRENTLY, COMPLETE or CONCURRENCY"],
  ["k.open_hours WHERE hour > 5 USING CONCURRENCY 2", "cannot have CONCURRENTLY, COMPLETE or CONCURRENCY"],
  ["k.open_hours WHERE hour > 9223372036854775807", "The range of hour is empty"],
  ["k.open_hours WHERE hour >= -9223372036854775808 AND hour <= 9223372036854775807", "accepted"],
  ["k.open_hours WHERE hour >= '9000-01-01'", "accepted"],
  ["k.open_hours WHERE hour >= current_timestamp() - 30d", "accepted"],
])("REFRESH MATERIALIZED VIEW %s: %s", async (rest, message) => {
  const session = await FillSession.open({ nodes: 1 })
  await session.fillHours()
  await session.fillDays()
  await session.run(`CREATE MATERIALIZED VIEW k.plain AS ${HOURLY}`)
  expect(await session.refusal(`REFRESH MATERIALIZED VIEW ${rest}`)).toContain(message)
})
