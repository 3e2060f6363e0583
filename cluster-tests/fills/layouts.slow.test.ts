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
  ["date_bin", WIDE, by("date_bin(20m, ts, '2020-01-01 00:05') AS b"), "entries"],
  ["floor", WIDE, by("floor(ts, 30m) AS b"), "entries"],
  ["a time zone", WIDE, by("date_trunc('day', ts, 'Asia/Kolkata') AS b"), "entries"],
  ["dates", WIDE, by("ts::date AS b"), "entries"],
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

async function rowsOf(session: FillSession, text: string, pageSize = 1000): Promise<string[]> {
  const rows: string[] = []
  for (let options: ClientOptions = { pageSize }; options.pagingState !== null;) {
    const result = await session.run(text, options)
    rows.push(...valuesOf(result).map((row) => JSON.stringify(row, Object.keys(row).toSorted())))
    options = { pageSize, pagingState: result.pagingState }
  }
  return rows
}

test.each(LAYOUTS.map((layout, seed) => [...layout, seed] as const))("%s", async (_, key, definition, form, seed) => {
  const session = await FillSession.open({
    sizes: drawSizes(seed, seed % 2 === 0 ? "small" : "production", SMALL_SHARDS),
  })
  const random = new SimulatedRandom(`layouts ${seed}`)
  const write = async (count: number): Promise<void> => {
    for (let left = count; left > 0; left--) {
      const [d, s, ts] = [random.below(3), random.below(8), at(random.below(16) / 4)]
      await session.run(
        random.below(8) === 0
          ? `DELETE FROM k.r WHERE d = ${d} AND s = ${s} ${key.includes("ts") ? `AND ts = ${ts}` : ""}`
          : `INSERT INTO k.r (d, s, ts, v) VALUES (${d}, ${s}, ${ts}, ${random.below(100)})`,
      )
    }
  }
  const options = `${definition} ${definition.includes(" WITH ") ? "AND" : "WITH"} semantics = 'sql'`
  const filling = `CREATE MATERIALIZED VIEW k.v AS ${options} AND fills = {'table': 'history', 'until': '3d'}`
  await session.run(`CREATE TABLE k.r (d int, s int, ts timestamp, v int, ${key})`)
  await session.run("INSERT INTO k.t (p, a) VALUES (1, 1000)")
  await session.run(
    /does not exist\. It needs (CREATE TABLE .*)/.exec(await session.refusal(filling))?.[1] ??
      (await session.refusal(filling)),
  )
  await write(20)
  await session.run(filling)
  await session.run(`CREATE MATERIALIZED VIEW k.twin AS ${options}`)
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
  for (const where of form === "entries" ? [] : READS.filter((each) => !(key.includes("s, ts") && / b /.test(each))))
    expect(await rowsOf(session, `SELECT * FROM k.v ${where}`, 1 + random.below(3)), where).toEqual(
      await rowsOf(session, `SELECT * FROM k.twin ${where}`),
    )
  expect(session.cluster.running.map(({ parts }) => parts.bugs.count)).toEqual([0, 0, 0])
})
