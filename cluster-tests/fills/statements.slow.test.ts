// What CREATE and ALTER accept, refuse and warn of, for views that fill tables and for other views of expiring tables.
import { expect, test } from "vitest"
import { securedNode } from "../simulated/secured-node.ts"
import { DAILY, DAYS, FillSession, HOURLY, HOURS, READINGS } from "./fill-session.ts"

const CURE = "WITH fills = {'table': 'name'}"

function view(options: string, query = HOURLY, name = "v"): string {
  return `CREATE MATERIALIZED VIEW k.${name} AS ${query} ${options && `WITH ${options}`}`
}

async function described(session: FillSession, name: string): Promise<string> {
  return String((await session.one(`DESCRIBE MATERIALIZED VIEW k.${name}`))["create_statement"])
}

test("'until' defaults to a day more than the bucket and the level below, within the TTL, and stays fixed", async () => {
  const session = await FillSession.open({ nodes: 1 })
  const fills = async (name: string) => /fills = (\{.*?\})/.exec(await described(session, name))?.[1]
  await session.run(view("fills = {'table': 'hours'}"))
  expect(await fills("v")).toBe("{'table': 'hours', 'until': '25h'}")
  await session.run("CREATE TABLE k.days (device text, day timestamp, total decimal, PRIMARY KEY (device, day))")
  const daily = "SELECT device, date_trunc('day', hour) AS day, sum(total) AS total FROM k.hours GROUP BY 1, 2"
  await session.run(view("fills = {'table': 'days'}", daily, "d"))
  expect(await fills("d")).toBe("{'table': 'days', 'until': '73h'}")

  await session.run("ALTER TABLE k.readings WITH default_time_to_live = 864000")
  await session.run("ALTER MATERIALIZED VIEW k.v WITH fills = {'table': 'hours', 'after': '90m'}")
  expect(await fills("v")).toBe("{'table': 'hours', 'after': '90m', 'until': '25h'}")
  const text = await described(session, "v")
  await session.run("DROP MATERIALIZED VIEW k.v")
  await session.run(text)
  expect(await described(session, "v")).toBe(text)

  await session.run("DROP MATERIALIZED VIEW k.v")
  await session.run("ALTER TABLE k.readings WITH default_time_to_live = 36000")
  await session.run(view("fills = {'table': 'hours'}"))
  expect(await fills("v")).toBe("{'table': 'hours', 'until': '9h'}")
})

test("a view that cannot fill its table is refused with the reason", async () => {
  const session = await FillSession.open({ nodes: 1 })
  await session.run("CREATE TABLE k.kept (device text, ts timestamp, value int, PRIMARY KEY (device, ts))")
  const fill = "fills = {'table': 'hours'}"
  for (const [text, reason] of [
    [view("fills = 'hours'"), "Invalid value for fills"],
    [view("fills = {'table': 'hours', 'when': '1h'}"), "unknown key 'when'"],
    [view("fills = {'table': 'hours', 'until': 'soon'}"), "Invalid value 'soon' for until"],
    [view("fills = {'table': 'hours', 'until': '1h'}"), "'until' is 1h, and must be at least"],
    [view("fills = {'table': 'hours', 'after': '5h', 'until': '5h'}"), "needs a margin above 'after'"],
    [view("fills = {'table': 'hours', 'until': '47h'}"), "default_time_to_live of readings allows at most"],
    [view(fill, HOURLY.replace("'hour'", "'week'")), "use a longer TTL, or shorter buckets"],
    [view(fill, HOURLY.replace("readings", "kept")), "needs 'until' in fills"],
    [view(fill, "SELECT device, sum(value) AS total FROM k.readings GROUP BY 1"), "its key has no time bucket"],
    [view(fill, HOURLY.replace("sum", "max")), "total has the type int in the view, and bigint in the table"],
    [view(fill, HOURLY.replace("AS total", "AS other")), "lacks the column other"],
    [
      view(`${fill} AND CLUSTERING ORDER BY (hour DESC)`, `${HOURLY} PRIMARY KEY (device, hour)`),
      "another primary key",
    ],
    [view(`${fill} AND aggregation = 'totals'`), "it has aggregation = 'totals'"],
    [view(`${fill} AND refresh = 'on_demand'`), "is deferred or refreshed"],
    [view(fill, HOURLY.replace("GROUP", "WHERE ts > now() - interval '1 day' GROUP")), "it reads the clock"],
    [
      view(fill, "SELECT device, date_trunc('hour', hour) AS hour, max(total) AS total FROM k.hours GROUP BY 1, 2"),
      "its own rows derive from that table",
    ],
  ] as const)
    expect(await session.refusal(text), text).toContain(reason)

  await session.run(view("fills = {'table': 'k.hours'}"))
  for (const [text, reason] of [
    [view(fill, HOURLY, "second"), "k.second cannot fill table hours, because v already fills that table"],
    ["ALTER TABLE k.readings WITH default_time_to_live = 90000", "rows could expire in an open bucket"],
    ["ALTER TABLE k.hours WITH default_time_to_live = 90000", "rows could expire in an open bucket"],
    ["ALTER TABLE k.hours DROP total", "could no longer fill table hours"],
    ["ALTER TABLE k.hours RENAME hour TO other", "could no longer fill table hours"],
    ["ALTER TABLE k.hours WITH transactional_mode = 'full'", "that table is transactional"],
    ["DROP TABLE k.hours", "could no longer fill table hours"],
    ["ALTER MATERIALIZED VIEW k.v WITH fills = {'table': 'hours', 'until': '2d'}", "allows at most"],
  ] as const)
    expect(await session.refusal(text), text).toContain(reason)
  await session.run("ALTER TABLE k.hours ADD note text")
  await session.run("DROP KEYSPACE k")
  await session.cluster.sleep(2000)
  expect(session.cluster.node(1).parts.bugs.count).toBe(0)
  expect(session.cluster.node(1).metadata.current().fills).toEqual({})
})

test("a bucket must stay open until the last one beneath it has ended", async () => {
  const session = await FillSession.open({ nodes: 1 })
  await session.fillHours()
  await session.run("CREATE TABLE k.days (device text, day timestamp, total bigint, PRIMARY KEY (device, day))")
  const daysIn = (zone: string): string =>
    view(
      "fills = {'table': 'days', 'until': '1455m'}",
      `SELECT device, date_trunc('day', hour, '${zone}') AS day, max(total) AS total FROM k.hours GROUP BY 1, 2`,
    )
  expect(await session.refusal(daysIn("Asia/Kolkata"))).toContain("must be at least 90030s")
  expect(await session.refusal(daysIn("Europe/Paris").replace("1455m", "1515m"))).toBe("accepted")
})

test("DESCRIBE KEYSPACE prints a filling view after its table, and after the view that gives it its bucket", async () => {
  const session = await FillSession.open({ nodes: 1 })
  await session.fillHours()
  await session.run("CREATE TABLE k.fleet (hour timestamp PRIMARY KEY, total bigint)")
  await session.run(view("fills = {'table': 'fleet'}", "SELECT hour, max(total) AS total FROM k.hours GROUP BY 1", "a"))
  await session.run(HOURS.replace("k.hours", "k.z"))
  await session.run(view("fills = {'table': 'z'}"))
  const statements = async () =>
    (await session.rows("DESCRIBE KEYSPACE k")).map((row) => String(row["create_statement"]))
  const before = await statements()
  await session.run("DROP KEYSPACE k")
  for (const text of before) await session.run(text)
  expect(await statements()).toEqual(before)
})

test("each of the usual attempts to keep history names the option", async () => {
  const session = await FillSession.open({ nodes: 1 })
  await session.run("CREATE TABLE k.counts (device text, hour timestamp, total counter, PRIMARY KEY (device, hour))")
  for (const text of [
    view("default_time_to_live = 31536000"),
    view("retention = '1y'"),
    `CREATE MATERIALIZED VIEW k.v TO k.hours AS ${HOURLY}`,
    `INSERT INTO k.hours ${HOURLY}`,
    `INSERT INTO k.hours (device, hour, total) ${HOURLY}`,
    view("", "SELECT device, sum(total) AS total FROM k.counts GROUP BY 1"),
  ])
    expect(await session.refusal(text), text).toContain(CURE)
})

test("CREATE warns of an aggregate over an expiring table, unless its window lies within the TTL", async () => {
  const session = await FillSession.open({ nodes: 1 })
  const since = (time: string) => `SELECT device, sum(value) AS total FROM k.readings WHERE ts > ${time} GROUP BY 1`
  for (const [text, isWarned] of [
    [view(""), true],
    [view("", "SELECT count(*) AS n FROM k.readings"), true],
    [view("", since("now() - interval '3 days'")), true],
    [view("", since("date_trunc('month', now())")), true],
    [view("", since("now() - interval '1 day'")), false],
    [view("", since("date_trunc('day', now())")), false],
    [view("", "SELECT a, count(*) AS n FROM k.t GROUP BY a"), false],
    [view("", "SELECT * FROM k.readings WHERE value > 5"), false],
    [view("fills = {'table': 'hours'}"), false],
  ] as const) {
    const { warnings } = await session.run(text)
    expect(warnings.join().includes(CURE), text).toBe(isWarned)
    await session.run("DROP MATERIALIZED VIEW k.v")
  }
})

test("CREATE and view_status advise against totals of an expiring table", async () => {
  const session = await FillSession.open({ nodes: 1 })
  const { warnings } = await session.run(view("aggregation = 'totals'"))
  const advice = "The rows of readings expire, so the totals of v need frequent recounts"
  expect(warnings.filter((text) => text.startsWith(advice))).toHaveLength(1)
  expect((await session.status())["advice"]).toContain(advice)
})

test("setting fills, recomputing a range, or replacing that view or one beneath it, needs each permission", async () => {
  const node = await securedNode({}, { hasViewExtensions: true })
  const inKs = (text: string): string => text.replaceAll(" k.", " ks.")
  const minutes = inKs(view("", HOURLY.replaceAll("hour", "minute"), "minutes"))
  const hourly = "SELECT device, date_trunc('hour', minute) AS hour, max(total) AS total FROM ks.minutes GROUP BY 1, 2"
  const filling = inKs(view("fills = {'table': 'hours'}", hourly))
  const needs = [
    "SELECT ON ks.readings",
    "UNMASK ON ks.readings",
    "AUTHORIZE ON ks.readings",
    "ALTER ON ks.hours",
    "MODIFY ON ks.hours",
  ]
  await node.prepareWith(inKs(READINGS), inKs(HOURS), minutes, "GRANT ALTER ON ks.readings TO u")
  await node.prepareWith(...needs.map((need) => `GRANT ${need} TO u`))
  for (const text of [
    filling,
    filling.replace("CREATE", "CREATE OR REPLACE").replace("max", "min"),
    minutes.replace("CREATE", "CREATE OR REPLACE").replace("sum(value)", "sum(value + 1)"),
    "ALTER MATERIALIZED VIEW ks.v WITH fills = {'table': 'hours', 'until': '3h'}",
    "REFRESH MATERIALIZED VIEW ks.v WHERE hour < '2025-01-01'",
  ]) {
    for (const need of needs) {
      await node.prepareWith(`REVOKE ${need} FROM u`)
      await node.cluster.sleep(3000)
      await expect(node.ask("u", text), `${text} without ${need}`).rejects.toThrow(
        `has no ${need.split(" ")[0]} permission`,
      )
      await node.prepareWith(`GRANT ${need} TO u`)
    }
    await node.cluster.sleep(3000)
    await node.ask("u", text)
    await node.prepareWith("WAIT FOR VIEW ks.minutes", "WAIT FOR VIEW ks.v")
  }
})

test("recomputing a range needs the permissions for the levels above too", async () => {
  const node = await securedNode({}, { hasViewExtensions: true })
  const days = `CREATE MATERIALIZED VIEW k.open_days AS ${DAILY} WITH fills = {'table': 'days'}`
  const schema = [READINGS, HOURS, DAYS, view("fills = {'table': 'hours'}"), days]
  await node.prepareWith(...schema.map((text) => text.replaceAll(" k.", " ks.")))
  await node.prepareWith("GRANT ALL ON ks.readings TO u", "GRANT ALL ON ks.hours TO u")
  await expect(node.ask("u", "REFRESH MATERIALIZED VIEW ks.v WHERE hour < '2025-01-01'")).rejects.toThrow(
    "has no ALTER permission on <table ks.days>",
  )
})

test("a replacement must repeat fills, or end the filling on purpose", async () => {
  const session = await FillSession.open({ nodes: 1 })
  await session.fillHours()
  const replace = `CREATE OR REPLACE MATERIALIZED VIEW k.open_hours AS ${HOURLY}`
  expect(await session.refusal(replace)).toBe(
    "Cannot replace materialized view open_hours, because table hours would get no more history: " +
      "repeat fills = {'table': 'hours', 'until': '6h'}, or write fills = {} to stop filling",
  )
  await session.run(`${replace} WITH fills = {}`)
  await session.wait()
  expect(await described(session, "open_hours")).not.toContain("fills")
})
