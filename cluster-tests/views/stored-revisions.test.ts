// Until it is compiled again, a view computes with the rules that are stored with it, whatever the node would choose for a new view.
import { expect, test } from "vitest"
import type { SchemaDescriptor } from "../../data/schema/schema.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { ViewSession } from "../simulated/view-session.ts"
import { holdRecompilation, omitStamps } from "../simulated/previous-release.ts"

const HOUR = "extract(hour FROM to_timestamp(b) AT TIME ZONE 'Asia/Tokyo')::int"

async function create(session: ViewSession, name: string, query: string): Promise<void> {
  await session.run(`CREATE MATERIALIZED VIEW k.${name} AS ${query}`)
  await session.run(`WAIT FOR VIEW k.${name}`)
}

/** Starts a cluster in which the view k.v has an edited descriptor, and k.t has one row. */
async function withEdited(query: string, edit: (field: string, value: unknown) => unknown): Promise<ViewSession> {
  holdRecompilation()
  const original = await ViewSession.start(0, { nodes: 1 }, 1)
  omitStamps(original.cluster)
  await create(original, "v", query)
  const schema = original.cluster.node(1).metadata.current().schemaDescriptor
  const cluster = await SimulatedCluster.start({ seed: 1, nodes: 1, configure: () => ({ hasViewExtensions: true }) })
  await cluster.wait(cluster.startSchema(JSON.parse(JSON.stringify(schema, edit)) as SchemaDescriptor))
  const session = new ViewSession(cluster)
  await session.run("INSERT INTO k.t (p, a, b) VALUES (1, 1, 86400)")
  await session.run("WAIT FOR VIEW k.v")
  return session
}

test.for([
  `SELECT ${HOUR} AS x FROM k.t`,
  `SELECT ${HOUR} AS x FROM k.t WHERE ${HOUR} < 5 GROUP BY 1`,
  `SELECT max(${HOUR}) AS x FROM k.t HAVING max(to_timestamp(b)) = '1970-01-02 02:00 Asia/Tokyo'`,
  `SELECT max(${HOUR}) OVER () AS x FROM k.t`,
  `SELECT ${HOUR.replace("(b)", "(l.b)")} AS x FROM k.t l JOIN k.t r ON l.a = r.p`,
  `SELECT max(${HOUR}) AS x FROM (SELECT b FROM k.t UNION ALL SELECT b FROM k.t) u`,
  `SELECT ${HOUR.replace("to_timestamp(b)", "current_date")} AS x FROM k.t`,
  `SELECT ${HOUR.replace("to_timestamp(b)", "(current_date + max(a))")} AS x FROM k.t`,
])("the stored rules of a zone apply: %s", async (query) => {
  const session = await withEdited(query, (field, value) => (field === "asia/tokyo" ? (7200).toString(36) : value))
  expect(await session.rows("SELECT x FROM k.v")).toEqual([{ x: 2 }])
})

test.for([
  "SELECT p, a AS x FROM k.t WHERE to_timestamp(b) > '20240101'",
  "SELECT p, a AS x FROM k.t WHERE to_timestamp(b) > '20240101' OR a IS NULL",
  "SELECT p, max(a) AS x FROM k.t GROUP BY p HAVING max(to_timestamp(b)) > '20240101'",
])("a view of release 0.4.0 keeps its rows, also for new views on it: %s", async (query) => {
  const session = await withEdited(query, (field, value) => (field === "isRevised" ? undefined : value))
  await create(session, "w", "SELECT p, x FROM k.v WHERE to_timestamp(86400 * x) < '20240101'")
  for (const view of ["v", "w"]) expect(await session.rows(`SELECT x FROM k.${view}`)).toEqual([{ x: 1 }])
})

test("a row is in the view for just the hour that a zone's clock shows", async () => {
  const session = await ViewSession.start(1, { nodes: 1 }, 1)
  const { clock, scheduler } = session.cluster.simulation
  await create(session, "v", "SELECT p FROM k.t WHERE extract(hour FROM now() AT TIME ZONE 'Asia/Kolkata') < 1 + b")
  for (let step = 0; step < 30; step++) {
    scheduler.jump(50 * 60e6)
    await session.run("WAIT FOR VIEW k.v")
    const isFirstHour = (clock.nowMicros() / 3600e6 + 5.5) % 24 < 1
    expect(await session.rows("SELECT p FROM k.v")).toHaveLength(Number(isFirstHour))
  }
})

test("age with one argument counts from today", async () => {
  const session = await ViewSession.start(1, { nodes: 1 }, 1)
  await create(session, "v", "SELECT extract(year FROM age(to_timestamp(b)))::int AS x FROM k.t")
  const year = new Date(session.cluster.simulation.clock.nowMicros() / 1000).getUTCFullYear()
  expect(await session.one("SELECT x FROM k.v")).toEqual({ x: year - 1970 })
})

test("reads select and sort by keys that are intervals or UUIDs", async () => {
  const session = await ViewSession.start(10, { nodes: 1 }, 1)
  await create(session, "v", "SELECT a * interval '12 hours' AS i, min(p) AS p FROM k.t GROUP BY 1")
  expect(await session.rows("SELECT p FROM k.v WHERE i = 1d")).toEqual([{ p: 2 }])
  expect(await session.rows("SELECT p FROM k.v WHERE i > 1d ORDER BY i DESC")).toEqual([{ p: 4 }, { p: 3 }])
  await create(session, "w", "SELECT 0 * p AS g, md5(p::text)::uuid AS u, p FROM k.t PRIMARY KEY (g, u, p)")
  const sorted = await session.rows("SELECT p FROM k.w WHERE u::text > '8' ORDER BY u::text")
  const slice = "g = 0 AND u > 80000000-0000-4000-8000-000000000000"
  expect(await session.rows(`SELECT p FROM k.w WHERE ${slice} ORDER BY u`)).toEqual(sorted)
})

test("CREATE warns of two conversions of a column whose kind is not stated", async () => {
  const session = await ViewSession.start(0, { nodes: 1 }, 1)
  await session.run("CREATE TABLE k.u (p int PRIMARY KEY, at timestamp)")
  for (const [at, time] of ["at", "at::timestamp", "at::timestamptz"].entries()) {
    const query = `SELECT (${time} AT TIME ZONE 'UTC' AT TIME ZONE 'Asia/Tokyo')::date AS day, count(*) FROM k.u GROUP BY 1`
    const { warnings } = await session.run(`CREATE MATERIALIZED VIEW k.v${at} AS ${query}`)
    expect(warnings.some((text) => text.includes("twice"))).toBe(time === "at")
  }
})

test("elements that can be null and sort keys inherit masks", async () => {
  const session = await ViewSession.start(0, { nodes: 1 }, 1)
  await session.run("CREATE TABLE k.u (p int PRIMARY KEY, s text MASKED WITH DEFAULT, u uuid MASKED WITH DEFAULT)")
  await create(session, "v", "SELECT x FROM k.u, unnest(string_to_array(s, ',')) AS x")
  await create(session, "w", "SELECT u FROM k.u WHERE u IS NOT NULL ORDER BY u LIMIT 1")
  for (const view of ["v", "w"]) {
    const { columns } = session.cluster.table("k", view)
    expect(columns.filter(({ name, mask }) => mask === undefined && !["p", "scope"].includes(name))).toEqual([])
  }
})

test("a definition or a read with too many zones is refused", async () => {
  const session = await ViewSession.start(0, { nodes: 1 }, 1)
  const zones = Intl.supportedValuesOf("timeZone").slice(0, 17)
  const list = zones.map((zone, at) => `to_timestamp(b) AT TIME ZONE '${zone}' AS t${at}`).join()
  await expect(create(session, "v", `SELECT ${list} FROM k.t`)).rejects.toThrow("at most 16 time zones")
  await create(session, "v", "SELECT b FROM k.t")
  await expect(session.run(`SELECT ${list} FROM k.v`)).rejects.toThrow("at most 16 time zones")
})

test("a stored cast to an interval keeps its reading of minutes and seconds", async () => {
  const query = "SELECT (a || ':30.5')::interval::text AS x FROM k.t"
  const session = await withEdited(query, (field, value) => (field === "isRevised" ? undefined : value))
  expect(await session.rows("SELECT x FROM k.v")).toEqual([{ x: "01:30:00.5" }])
})

test("a read may still give a timestamp as a count that cannot be a date", async () => {
  const session = await ViewSession.start(1, { nodes: 1 }, 1)
  await create(session, "v", "SELECT p, to_timestamp(b + 1) AS at FROM k.t")
  for (const count of ["0", "-1"]) expect(await session.rows(`SELECT p FROM k.v WHERE at > '${count}'`)).toHaveLength(1)
})

test("a view of release 0.5.0 tells the zeros in arrays apart, also for new views on it", async () => {
  const [zero, negative] = ["ARRAY[a::float8 * 0]", "ARRAY[(-a)::float8 * 0]"]
  const query = `SELECT p, a, ${negative} AS z, ${zero} = ${negative} AS x FROM k.t WHERE ${zero} > ${negative}`
  const session = await withEdited(query, (field, value) => (field === "equatesZeros" ? undefined : value))
  await create(session, "w", `SELECT p, x, z FROM k.v WHERE z = ${zero} AND z = [0.0]`)
  for (const rest of ["v", "w", "w WHERE z = [0.0]"])
    expect(await session.rows(`SELECT x FROM k.${rest}`)).toEqual([{ x: false }])
})

test.for([
  "SELECT p, lower(chr(200 + a)) AS x FROM k.t",
  "SELECT p, lower(chr(200 + a)) AS x FROM k.t PRIMARY KEY (x, p)",
  "SELECT p, max(lower(chr(200 + a))) AS x FROM k.t GROUP BY p",
  "SELECT p, chr(200 + a) AS x FROM k.t WHERE chr(200 + a) NOT ILIKE 'é'",
  "SELECT p, chr(200 + a) AS x FROM k.t WHERE initcap(chr(232 + a)) = 'é'",
])("in a view of release 0.8.0 only ASCII letters have a case, also for new views on it: %s", async (query) => {
  const session = await withEdited(query, (field, value) => (field === "hasFullRanges" ? undefined : value))
  await create(session, "w", "SELECT p, x, lower(x) AS y FROM k.v WHERE lower(x) = 'é'")
  expect(await session.rows("SELECT x FROM k.v")).toEqual([{ x: "É" }])
  expect(await session.rows("SELECT x, y FROM k.w")).toEqual([{ x: "É", y: "é" }])
})

test("in a view of release 0.8.0, floor() fails before 1970", async () => {
  const query = "SELECT p, floor(to_timestamp(-b), 1y) AS x FROM k.t"
  const session = await withEdited(query, (field, value) => (field === "hasFullRanges" ? undefined : value))
  await expect(session.rows("SELECT x FROM k.v")).rejects.toThrow("data_exception")
})
