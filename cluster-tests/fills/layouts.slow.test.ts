// Fills tables from views of many shapes. Each table is created from the error that gives its definition, and must then have
// the rows that a twin view with entries computes. A view that reads its table must also answer like that twin.
import { expect, test } from "vitest"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { SMALL_SHARDS, drawSizes } from "../../simulation/cluster/shrunken-sizes.ts"
import type { ClientOptions } from "../../simulation/cluster/simulated-client.ts"
import { valuesOf } from "../simulated/view-session.ts"
import { FillSession, at } from "./fill-session.ts"

const HOUR = "date_trunc('hour', ts) AS b"
const [WIDE, DESC] = ["PRIMARY KEY (d, ts, s)", "WITH CLUSTERING ORDER BY (b DESC)"]
const by = (bucket: string, rest = "sum(v) AS x"): string => `SELECT d, ${bucket}, ${rest} FROM k.r GROUP BY 1, 2`

/** The name, the key of k.r, the definition, and the form that the view must get. */
const LAYOUTS: readonly (readonly [string, string, string, "table" | "entries"])[] = [
  ["the table's order", WIDE, by(HOUR, "count(*) AS n, avg(v) AS x, min(v) AS least"), "table"],
  ["a descending table", `${WIDE}) WITH CLUSTERING ORDER BY (ts DESC, s ASC`, by(HOUR), "table"],
  ["a descending view", WIDE, `${by(HOUR)} PRIMARY KEY (d, b) ${DESC}`, "table"],
  [
    "a column before the time",
    "PRIMARY KEY (d, s, ts)",
    `SELECT d, s, ${HOUR}, max(v) AS x FROM k.r GROUP BY 1, 2, 3`,
    "table",
  ],
  ["a condition on groups", WIDE, `${by(HOUR)} HAVING count(*) > 2`, "table"],
  ["a condition on rows", WIDE, by(HOUR).replace("GROUP", "WHERE v > 20 GROUP"), "table"],
  ["a percentile", WIDE, by(HOUR, "percentile_disc(0.5) WITHIN GROUP (ORDER BY v) AS x"), "entries"],
  ["a distinct count", WIDE, by(HOUR, "count(DISTINCT v % 3) AS x"), "entries"],
  ["an array", WIDE, by(HOUR, "array_agg(v ORDER BY ts, s) AS x"), "table"],
  ["date_bin", WIDE, by("date_bin(20m, ts, '2020-01-01 00:05') AS b"), "table"],
  ["floor", WIDE, by("floor(ts, 30m) AS b"), "table"],
  ["a time zone", WIDE, by("date_trunc('day', ts, 'Asia/Kolkata') AS b"), "table"],
  ["dates", WIDE, by("ts::date AS b"), "table"],
  ["a time that can be null", "PRIMARY KEY (d, s)", `${by(HOUR)} PRIMARY KEY (d, b) ${DESC}`, "entries"],
  ["a bucket as the partition key", WIDE, `${by(HOUR)} PRIMARY KEY (b, d)`, "entries"],
  ["all devices", WIDE, `SELECT ${HOUR}, sum(v) AS x FROM k.r GROUP BY 1 PRIMARY KEY (b)`, "entries"],
  [
    "tumbling windows",
    WIDE,
    "SELECT d, window_start AS b, sum(v) AS x FROM TUMBLE(k.r, ts, INTERVAL '1 hour') GROUP BY 1, 2",
    "entries",
  ],
  ["a join", WIDE, `SELECT p, ${HOUR}, sum(v + a) AS x FROM k.r JOIN k.t ON p = d GROUP BY 1, 2`, "entries"],
  ["floor, descending", `${WIDE}) WITH CLUSTERING ORDER BY (ts DESC, s ASC`, by("floor(ts, 1h) AS b"), "table"],
  ["a timeuuid", WIDE, by(HOUR), "table"],
  ["a timeuuid, descending", `${WIDE}) WITH CLUSTERING ORDER BY (ts DESC, s ASC`, by("floor(ts, 1h) AS b"), "table"],
  ["a null for infinity", WIDE, by("to_timestamp(floor(extract(epoch FROM ts) / 300) * 300) AS b"), "entries"],
  ["a step that overflows", WIDE, by("floor(min_timeuuid(ts), 1h) AS b"), "entries"],
  ["a bigint", WIDE, by("date_trunc('hour', to_timestamp(ts / 1000)) AS b"), "table"],
  ["an int", WIDE, by("to_timestamp(ts / 1800 * 1800) AS b"), "table"],
]

/** The type of the time and its literals, by the beginning of the layout's name. */
const TIMES: readonly (readonly [string, string, (ms: number) => string])[] = [
  ["a timeuuid", "timeuuid", (ms) => `${ms % 3_600_000 === 0 ? "min" : "max"}_timeuuid(${ms})`],
  ["a bigint", "bigint", (ms) => `${ms}`],
  ["an int", "int", (ms) => `${ms / 1000}`],
  ["", "timestamp", (ms) => `${ms}`],
]

const READS = [
  "",
  "WHERE d = 1",
  `WHERE d = 1 AND b = ${at(1)}`,
  `WHERE d IN (0, 2) AND b > ${at(0)} AND b <= ${at(2)}`,
  `WHERE d = 2 AND b >= ${at(0.5)} AND b < ${at(3)} ORDER BY b DESC`,
  "WHERE d = 0 AND b > '-infinity' AND b < 'infinity' ORDER BY b ASC LIMIT 2",
  "PER PARTITION LIMIT 1",
]

const DATE_READS = [
  "",
  "WHERE d = 1 AND b > '2000-01-01'",
  "WHERE d = 2 AND b <= '2000-01-01'",
  "WHERE d = 2 ORDER BY b DESC",
]

async function rowsOf(session: FillSession, text: string, pageSize = 1000): Promise<string[]> {
  const rows: string[] = []
  for (let options: ClientOptions = { pageSize }; options.pagingState !== null;) {
    const result = await session.run(text, options)
    rows.push(...valuesOf(result).map((row) => JSON.stringify(row, Object.keys(row).toSorted())))
    options = { pageSize, pagingState: result.pagingState }
  }
  return rows
}

test.each(LAYOUTS.map((layout, seed) => [...layout, seed] as const))(
  "%s",
  async (name, key, definition, form, seed) => {
    const [, type, literal] = TIMES.find(([prefix]) => name.startsWith(prefix))!
    const session = await FillSession.open({
      sizes: drawSizes(seed, seed % 2 === 0 ? "small" : "production", SMALL_SHARDS),
    })
    const random = new SimulatedRandom(`layouts ${seed}`)
    const write = async (count: number): Promise<void> => {
      for (let left = count; left > 0; left--) {
        const [d, s, ts] = [random.below(3), random.below(8), literal(at(random.below(16) / 4))]
        await session.run(
          random.below(8) === 0
            ? `DELETE FROM k.r WHERE d = ${d} AND s = ${s} ${key.includes("ts") ? `AND ts = ${ts}` : ""}`
            : `INSERT INTO k.r (d, s, ts, v) VALUES (${d}, ${s}, ${ts}, ${random.below(100)})`,
        )
      }
    }
    const fills = `${definition.includes(" WITH ") ? "AND" : "WITH"} fills = {'table': 'history', 'until': '3d'}`
    const filling = `CREATE MATERIALIZED VIEW k.v AS ${definition} ${fills}`
    await session.run(`CREATE TABLE k.r (d int, s int, ts ${type}, v int, ${key})`)
    await session.run("INSERT INTO k.t (p, a) VALUES (1, 1000)")
    await session.run(
      /does not exist\. It needs (CREATE TABLE .*)/.exec(await session.refusal(filling))?.[1] ??
        (await session.refusal(filling)),
    )
    await write(20)
    await session.run(filling)
    await session.run(`CREATE MATERIALIZED VIEW k.twin AS ${definition}`)
    await session.wait("v")
    for (const hours of [25, 26]) {
      await write(30)
      await session.passTo(hours, 25)
    }
    await session.run("DELETE FROM k.r WHERE d = 0")
    await write(10)
    for (const view of ["v", "twin"]) await session.wait(view)
    const expected = (await rowsOf(session, "SELECT * FROM k.twin")).toSorted()
    expect(expected.length).toBeGreaterThan(0)
    expect((await rowsOf(session, "SELECT * FROM k.history")).toSorted()).toEqual(expected)
    expect((await session.status())["aggregation"]).toBe(form)
    const reads = name === "dates" ? DATE_READS : READS.filter((each) => !(key.includes("s, ts") && / b /.test(each)))
    for (const where of form === "entries" ? [] : reads)
      expect(await rowsOf(session, `SELECT * FROM k.v ${where}`, 1 + random.below(3)), where).toEqual(
        await rowsOf(session, `SELECT * FROM k.twin ${where}`),
      )
    expect(session.cluster.running.map(({ parts }) => parts.bugs.count)).toEqual([0, 0, 0])
  },
)

const EXTREMES = [-(2n ** 63n), -(2n ** 62n), -5000n, 0n, 2n ** 62n, 2n ** 63n - 2n, 2n ** 63n - 1n]

test.each([
  "date_trunc('hour', ts)",
  "date_trunc('day', ts, 'Europe/Oslo')",
  "date_bin(20m, ts, '2020-01-01 00:05')",
  "floor(ts, 30m)",
  "ts::date",
  "date_trunc('day', ts - 6h) + 6h",
])("%s follows its table beside absurd times, and answers like a view with entries", async (bucket) => {
  const session = await FillSession.open({ nodes: 1 })
  const definition = by(`${bucket} AS b`)
  const filling = `CREATE MATERIALIZED VIEW k.v AS ${definition} WITH fills = {'table': 'history', 'until': '3d'}`
  await session.run(
    "CREATE TABLE k.r (d int, ts timestamp, v int, PRIMARY KEY (d, ts)) WITH default_time_to_live = 2592000",
  )
  await session.run(/It needs (CREATE TABLE .*)/.exec(await session.refusal(filling))![1]!)
  for (const [d, ts] of EXTREMES.entries())
    for (const time of [ts, at(7)]) await session.run(`INSERT INTO k.r (d, ts, v) VALUES (${d}, ${time}, 1)`)
  await session.run(filling)
  await session.run(`CREATE MATERIALIZED VIEW k.twin AS ${definition}`)
  for (const [d, ts] of EXTREMES.entries())
    for (const time of [ts, at(7)]) await session.run(`INSERT INTO k.r (d, ts, v) VALUES (${d}, ${time}, 2)`)
  await session.passTo(31, 31)
  for (const view of ["v", "twin"]) await session.wait(view)
  expect((await session.status())["aggregation"]).toBe("table")
  expect((await session.rows("SELECT x FROM k.history")).map(({ x }) => Number(x))).toEqual(EXTREMES.map(() => 2))
  const answer = (view: string, where: string): Promise<unknown> =>
    rowsOf(session, `SELECT b::text AS t, x FROM k.${view} WHERE ${where}`, 1).catch((error: Error) =>
      error.message.replace(`k.${view}`, "the view"),
    )
  for (const d of EXTREMES.keys())
    for (const bound of ["", "AND b > '2000-01-01' AND b < '2100-01-01'", "AND b > '2000-01-01'", "ORDER BY b DESC"])
      expect
        .soft(await answer("v", `d = ${d} ${bound}`), `${d} ${bound}`)
        .toEqual(await answer("twin", `d = ${d} ${bound}`))
})
