// Which key of a view is its time bucket, whether the view copies its table's rows, and what users are told of both.
import { expect, test } from "vitest"
import { RELEASE } from "../../coordinator/cluster/release.ts"
import { bucketsOf } from "../../cql/fills/time-buckets.ts"
import type { FillingView } from "../../data/views/fills.ts"
import { RESTORE_CONTROLS } from "../../node/admin/restore-controls.ts"
import { restoreBody } from "../simulated/restore-body.ts"
import { withFillRecords } from "../../node/admin/restored-fills.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { holdRecompilation } from "../simulated/previous-release.ts"
import { FillSession, HOURLY, at } from "./fill-session.ts"

const DAY_MS = 86_400_000
const ZONES = ["UTC", "Asia/Tokyo", "America/New_York", "Asia/Kathmandu", "Australia/Lord_Howe"]

/** The type of a column, its literal for a time, the length of its unit, and an expression that makes it a time. */
const COLUMNS: readonly (readonly [string, (ms: number) => string, number, string])[] = [
  ["timestamp", (ms) => `${ms}`, 1, "t"],
  ["timeuuid", (ms) => `max_timeuuid(${ms})`, 1, "to_timestamp(t)"],
  ["date", (ms) => `'${new Date(ms).toISOString().slice(0, 10)}'`, DAY_MS, "t::timestamptz"],
  ["bigint", (ms) => `${ms}`, 1, "to_timestamp(t / 1000)"],
  ["bigint", (ms) => `${ms}999999`, 1, "to_timestamp(t / 1000000000)"],
  ["int", (ms) => `${ms / 1000}`, 1000, "to_timestamp(t)"],
]

function drawExpression(random: SimulatedRandom, time: string): string {
  const pick = <T>(all: readonly T[]): T => all[random.below(all.length)] as T
  const unit = (): string => pick(["minute", "hour", "hour", "day", "day", "week", "month", "quarter", "year"])
  const length = (): string => pick(["7m", "15m", "1h", "6h", "1d", "7d"])
  const steps = [
    (x: string) => `date_trunc('${unit()}', ${x})`,
    (x: string) => `date_trunc('${unit()}', ${x})`,
    (x: string) => `date_trunc('${unit()}', ${x}, '${pick(ZONES)}')`,
    (x: string) => `date_bin(${length()}, ${x}, '2001-01-01 00:${pick(["00", "00", "05"])}')`,
    (x: string) => `floor(${x}, ${length()})`,
    (x: string) => `(${x})::date::timestamptz`,
    (x: string) => `(${x} ${pick(["+", "-"])} ${length()})`,
    (x: string, shift = pick(["6h", "3mo"])) => `(date_trunc('${unit()}', ${x} - ${shift}) + ${shift})`,
    (x: string, zone = `AT TIME ZONE '${pick(ZONES)}'`) => `(date_trunc('${unit()}', ${x} ${zone}) ${zone})`,
    (x: string, n = pick([300, 3600])) => `to_timestamp(floor(extract(epoch FROM ${x}) / ${n}) * ${n})`,
  ]
  let text = time
  for (let left = 1 + random.below(3); left > 0; left--) text = pick(steps)(text)
  return random.below(4) === 0 ? `(${text})::date` : text
}

/** Creates the view and the table that it asks for. Resolves with its warnings. */
async function fill(session: FillSession, name: string, query: string, options = "'until': '800d'"): Promise<string[]> {
  const text = `CREATE MATERIALIZED VIEW k.${name} AS ${query} WITH fills = {'table': '${name}_rows', ${options}}`
  const refusal = await session.refusal(text)
  const table = /It needs (CREATE TABLE .*)/.exec(refusal)?.[1]
  if (table === undefined) throw new Error(refusal)
  await session.run(table)
  return [...(await session.run(text)).warnings]
}

test.each(COLUMNS.map((column, seed) => [...column, seed] as const))(
  "the buckets of generated expressions over a %s are the keys that the view computes",
  async (type, literal, unitMs, time, seed) => {
    const session = await FillSession.open({ nodes: 1 })
    const random = new SimulatedRandom(`buckets ${seed}`)
    await session.run(`CREATE TABLE k.r (d int, t ${type}, PRIMARY KEY (d, t))`)
    // Half of the times lie just before or at a quarter of an hour, in years that the analysis does not sample.
    const times = Array.from({ length: 200 }, (_, d) => {
      const ms =
        Date.UTC(2025, 0) + 900_000 * random.below(400_000) - (d % 2 === 0 ? random.below(2) : random.below(900_000))
      return ms - (ms % unitMs)
    })
    for (const [d, ms] of times.entries()) await session.run(`INSERT INTO k.r (d, t) VALUES (${d}, ${literal(ms)})`)
    const counts = { accepted: 0, refused: 0 }
    for (let count = 0; count < 30; count++) {
      const expression = drawExpression(random, time)
      const query = `SELECT d, ${expression} AS b, count(*) AS n FROM k.r GROUP BY 1, 2`
      const refusal = await fill(session, `v${count}`, query).then(
        () => null,
        (error: Error) => error.message,
      )
      if (refusal !== null) await session.run(`CREATE MATERIALIZED VIEW k.v${count} AS ${query}`)
      await session.wait(`v${count}`)
      const rows = await session.rows(`SELECT d, b::timestamptz AS b FROM k.v${count}`)
      const keys = rows.sort((a, b) => Number(a["d"]) - Number(b["d"])).map(({ b }) => Number(b))
      counts[refusal === null ? "accepted" : "refused"]++
      if (refusal === null) {
        const view = session.cluster.table("k", `v${count}`) as FillingView
        expect(
          times.map((ms) => bucketsOf(view).startOf(ms)),
          expression,
        ).toEqual(keys)
        const lengthMs = 1000 * view.view.fills.bucket.lengthSeconds
        expect(
          times.filter((ms, d) => ms < keys[d]! || ms >= keys[d]! + lengthMs),
          expression,
        ).toEqual([])
      } else expect(refusal, expression).toMatch(/cannot fill a table, because (its key has|b is) no time bucket/)
      await session.run(`DROP MATERIALIZED VIEW k.v${count}`)
    }
    expect(Math.min(counts.accepted, counts.refused)).toBeGreaterThan(4)
  },
)

test("the usual spellings get their buckets, and others are refused with the part that is at fault", async () => {
  const session = await FillSession.open({ nodes: 1 })
  await session.run("CREATE TABLE k.r (d int, t timestamp, joined date, ms bigint, PRIMARY KEY (d, t))")
  let count = 0
  const outcome = async (...keys: string[]): Promise<string> => {
    const [name, columns] = [`v${++count}`, keys.map((key, at) => `${key} AS b${at}`)]
    const query = `SELECT d, ${columns}, count(*) AS n FROM k.r WHERE joined IS NOT NULL GROUP BY 1, 2${keys.length > 1 ? ", 3" : ""}`
    return fill(session, name, query).then(
      async () => {
        const { bucket, bucket_seconds } = await session.statusOf(name)
        return `${bucket} ${Number(bucket_seconds) / 3600}h`
      },
      (error: Error) => error.message.replace(/.*? because /, ""),
    )
  }
  for (const [keys, expected] of [
    [["date_trunc('month', t)::date"], "b0 744h"],
    [["date_trunc('hour', date_trunc('day', t))"], "b0 24h"],
    [["date_trunc('day', t AT TIME ZONE 'Europe/Oslo') AT TIME ZONE 'Europe/Oslo'"], "b0 25h"],
    [["date_trunc('year', t - interval '3 months') + interval '3 months'"], "b0 8784h"],
    [["to_timestamp(ms / 3600000 * 3600)"], "b0 1h"],
    [["joined"], "b0 24h"],
    [["joined", "date_trunc('month', t)"], "b1 744h"],
    [["t::date", "date_trunc('month', joined)"], "b0 24h"],
    [["date_trunc('day', joined)", "date_trunc('day', t)"], "b1 24h"],
    [["date_trunc('hour', t, 'Australia/Lord_Howe')"], "b0 1"],
    [["date_trunc('month', joined, 'Asia/Tokyo')"], "b0 744h"],
    [["floor(t, 1d, '2024-06-01')::date"], "b0 24h"],
    [["date_trunc('day', t, 'Asia/Tokyo')::date", "date_trunc('month', joined)"], "b0 is no time bucket"],
    [["date_trunc('day', t, 'Asia/Tokyo')::date"], "is not the instant at which each bucket starts"],
    [["(t AT TIME ZONE 'Asia/Tokyo')::date"], "write date_trunc('day', time, zone)"],
    [["date_trunc('month', date_trunc('week', t))"], "date_trunc('month', date_trunc('week', t)) is not the instant"],
    [["date_trunc('hour', greatest(t, joined::timestamp))"], "greatest(t, "],
    [["date_trunc('day', joined)", "date_trunc('day', to_timestamp(ms))"], "both b0 and b1 could be its time bucket"],
  ] as const)
    expect.soft(await outcome(...keys), keys.join()).toContain(expected)
})

test("CREATE warns of a copy only if another key avoids it, and EXPLAIN and the status give every reason", async () => {
  const session = await FillSession.open({ nodes: 1 })
  await session.run("CREATE TABLE k.r (device text, day date, ts timestamp, v int, PRIMARY KEY ((device, day), ts))")
  const hourly = (keys: string): string =>
    `SELECT ${keys} date_trunc('hour', ts) AS hour, sum(v) AS total FROM k.r GROUP BY ${keys} hour`
  expect(await fill(session, "usual", hourly("device,"))).toEqual([
    "Materialized view usual stores a copy of every row, because its key does not follow that of r. To store nothing, if day " +
      "follows from the time, group by it too, and give the view and its table the PRIMARY KEY ((device, day), hour)",
  ])
  const cured = `${hourly("device, day,")} PRIMARY KEY ((device, day), hour)`
  expect(await fill(session, "cured", cured, "'until': '6h'")).toEqual([])
  expect(await fill(session, "fleet", `${hourly("")} PRIMARY KEY (hour)`)).toEqual([])
  expect(await session.statusOf("cured")).toMatchObject({ aggregation: "table", bucket: "hour", copy_reason: null })
  expect(Number((await session.statusOf("cured"))["until_seconds"])).toBe(6 * 3600)
  expect((await session.statusOf("fleet"))["copy_reason"]).toBe("its key does not follow that of r")
  const explained = async (options: string): Promise<string> => {
    const text = `EXPLAIN CREATE MATERIALIZED VIEW k.v AS ${HOURLY} WITH fills = {'table': 'hours'${options}}`
    return (await session.rows(text)).map(({ detail }) => detail).join("\n")
  }
  expect(await explained("")).toContain(
    "The bucket is hour. It lasts up to 1h, and closes at the age of 25h. The view stores nothing",
  )
  expect(await explained(", 'after': '1m'")).toContain("a copy of every row, because 'after' is less than")
})

const BINNED = HOURLY.replace("date_trunc('hour', ts)", "date_bin(1h, ts, '2020-01-01')")

test.each([
  ["CREATE INDEX ON k.open_hours (total)", "SELECT total FROM k.open_hours WHERE total = 5"],
  [
    "CREATE MATERIALIZED VIEW k.above AS SELECT sum(total)::int AS total FROM k.open_hours",
    "SELECT total FROM k.above",
  ],
  ["ALTER MATERIALIZED VIEW k.open_hours WITH fills = {'table': 'hours', 'after': '0s'}", "SELECT total FROM k.hours"],
  ["ALTER MATERIALIZED VIEW k.open_hours WITH query_rewrite = true", "SELECT total FROM k.open_hours"],
  ["ALTER TABLE k.readings WITH transactional_mode = 'full'", "SELECT total FROM k.open_hours"],
])("%s gives entries to a view that reads its table", async (text, read) => {
  const session = await FillSession.open()
  await session.fillHours("", BINNED)
  await session.write("a", 0, 2)
  expect((await session.statusOf())["aggregation"]).toBe("table")
  expect((await session.run(text)).warnings[0]).toContain("k.open_hours now stores a copy of every row, because")
  await session.write("a", 0.001, 3)
  await session.run("WAIT FOR ALL VIEWS IN KEYSPACE k")
  expect((await session.statusOf())["aggregation"]).toBe("entries")
  expect((await session.rows(read)).map(({ total }) => Number(total))).toEqual([5])
  // The script may run again, although the view now has what needs its entries.
  await session.fillHours("", BINNED.replace("GROUP", "WHERE value > 0 GROUP"))
  await session.passTo(1.1)
  await session.wait()
  expect(await session.totals()).toEqual(["a 0 5"])
})

test("a view of 0.7.0 that took a day for a month warns, and what it has closed stays listed after its rebuild", async () => {
  const recompile = holdRecompilation()
  const session = await FillSession.open()
  const { metadata } = session.cluster.node(1)
  await session.run("ALTER TABLE k.readings WITH default_time_to_live = 0")
  const monthly =
    "SELECT device, date_trunc('month', ts)::date AS month, sum(value) AS total FROM k.readings GROUP BY 1, 2"
  await fill(session, "v", monthly, "'until': '40d'")
  await session.wait("v")
  // Store what that release made of the definition, with its default `until`.
  const { schemaDescriptor, schemaEpoch } = metadata.current()
  const stored = JSON.stringify(schemaDescriptor)
    .replace(`"start":{"text":"date_trunc('month', s0)"`, `"start":{"text":"date_trunc('day', s0)"`)
    .replace('"lengthSeconds":2678400', '"lengthSeconds":86400')
    .replace('"untilSeconds":3456000', '"untilSeconds":172800')
    .replaceAll(`"featureLevel":${RELEASE}`, '"featureLevel":11')
  await session.cluster.wait(metadata.propose({ kind: "schema", expected: schemaEpoch, schema: JSON.parse(stored) }))
  const warning = "k.v closes a bucket after 2d, but rows get its key for 31d, so table v_rows is incomplete"
  expect((await session.write("a", 1, 1)).warnings).toEqual([expect.stringContaining(warning)])
  expect((await session.write("a", 2, 1)).warnings).toEqual([])
  expect((await session.statusOf("v"))["advice"]).toContain(warning)
  await session.passTo(100, 10)
  await session.write("a", 99, 1)
  const isJanuaryListed = async (): Promise<boolean> =>
    (await session.listed("v_rows"))
      .map((line) => line.split(" "))
      .some(([from, to]) => Number(from) <= 0 && Number(to) > 0)
  expect(await isJanuaryListed()).toBe(true)

  // That release has listed nothing in its backups.
  const backup = JSON.stringify(
    withFillRecords(metadata.current().schemaDescriptor, metadata.current()),
    (name, value) => (name === "filled" ? { ...value, listed: [] } : value),
  )
  const target = await SimulatedCluster.start({ seed: 1, nodes: 3, configure: () => ({ hasViewExtensions: true }) })
  const body = restoreBody({ schema: JSON.parse(backup), roles: metadata.current().roles })
  await target.wait(
    Promise.resolve(RESTORE_CONTROLS["restoretables"]!(target.node(1).parts, new URLSearchParams(), body)),
  )
  const { listed } = target.node(1).metadata.current().fills[target.table("k", "v_rows").id]!
  expect(listed.filter(({ fromMs, toMs }) => fromMs <= at(0) && toMs > at(0))).toMatchObject([{ cause: "behind" }])

  recompile()
  await session.wait("v")
  expect(session.cluster.table("k", "v").view?.fills?.untilSeconds).toBe(32 * 86_400)
  expect(await session.statusOf("v")).toMatchObject({ advice: null })
  expect(await isJanuaryListed()).toBe(true)
  await session.passTo(24 * 33, 100)
  await session.run("DELETE FROM k.v_rows WHERE device = 'a' AND month = '2025-01-01'")
  await session.run("REFRESH MATERIALIZED VIEW k.v WHERE month >= '2025-01-01' AND month < '2025-02-01'")
  expect((await session.rows("SELECT total FROM k.v_rows")).map(({ total }) => Number(total))).toEqual([3])
})

test("an index can follow a replacement at once", async () => {
  const session = await FillSession.open()
  await session.fillHours("", BINNED)
  await session.write("a", 0, 2)
  const filtered = BINNED.replace("GROUP", "WHERE value > 0 GROUP")
  await session.run(
    `CREATE OR REPLACE MATERIALIZED VIEW k.open_hours AS ${filtered} WITH fills = {'table': 'hours', 'until': '6h'}`,
  )
  await session.run("CREATE INDEX ON k.open_hours (total)")
  await session.write("a", 0.001, -1)
  await session.passTo(1.1)
  await session.wait()
  expect(await session.rows("SELECT device FROM k.open_hours WHERE total = 2")).toEqual([{ device: "a" }])
  expect(await session.totals()).toEqual(["a 0 2"])
})

test("the day of an event in the table's key is the bucket beside the month of a cohort", async () => {
  const session = await FillSession.open({ nodes: 1 })
  await session.run("CREATE TABLE k.r (d int, day date, id int, joined timestamp, PRIMARY KEY (d, day, id))")
  const cohorts =
    "SELECT d, day, date_trunc('month', joined) AS cohort, count(*) AS n FROM k.r WHERE joined IS NOT NULL GROUP BY 1, 2, 3"
  await fill(session, "v", cohorts)
  expect((await session.statusOf("v"))["bucket"]).toBe("day")
})
