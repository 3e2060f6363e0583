// Joins whose comparisons select slices. `(…) IS TRUE` hides a comparison from that analysis, and so gives the same join
// as plain nested loops.
import { expect, test } from "vitest"
import { DEFAULT_SIZES } from "../../data/support/internal-sizes.ts"
import { ViewSession, valuesOf } from "../simulated/view-session.ts"

const NUMBERS = ["-2", "0", "1", "2", "3", "5", "8", "2147483647"]
const DAYS = [1, 2, 3, 4, 5].map((day) => `'2020-01-0${day}'`)

/** The types of the clustering column and of the bounds, their values, and a condition. */
const CASES: readonly (readonly [string, string, readonly string[], string])[] = [
  ["int", "int", NUMBERS, "g.id > m.low"],
  ["int", "int", NUMBERS, "m.low >= g.id"],
  ["bigint", "int", NUMBERS, "g.id BETWEEN m.low AND m.high"],
  ["int", "int", NUMBERS, "(g.id, g.part) > (m.low, m.high)"],
  ["int", "int", NUMBERS, "g.id < coalesce(m.low, 3) AND g.part != m.high"],
  ["int", "int", NUMBERS, "m.low != 0 AND g.id > 4 / m.low"],
  ["double", "double", ["-1", "-0.0", "0.0", "1.5", "NaN"], "g.id >= m.low AND g.id <= m.high"],
  ["decimal", "decimal", ["1", "1.5", "1.50", "2.0"], "g.id >= m.low"],
  ["text", "text", ["''", "'a'", "'ab'", "'é'"], "g.id > m.low"],
  ["timestamp", "date", DAYS, "g.id >= m.low"],
  ["timeuuid", "timeuuid", DAYS.map((day) => `min_timeuuid(${day})`), "g.id > m.low"],
]
const JOINS = ["k.m m LEFT JOIN k.g g", "k.m m JOIN k.g g", "k.g g JOIN k.m m"]

test.for(CASES.map((each, at) => [...each, at] as const))(
  "%s by %s in %j: %s",
  async ([type, bound, values, condition, at]) => {
    const session = await ViewSession.start(0, { sizes: { ...DEFAULT_SIZES, joinCommandRows: at % 3 === 0 ? 7 : 100 } })
    await session.run(`CREATE TABLE k.g (c int, id ${type}, part int, PRIMARY KEY (c, id, part))
    WITH CLUSTERING ORDER BY (id ${at % 2 === 0 ? "ASC" : "DESC"}, part ASC)`)
    await session.run(`CREATE TABLE k.m (c int, who int, low ${bound}, high ${bound}, PRIMARY KEY (c, who))`)
    const inserts = [...values, "null"].flatMap((low, who) => [
      ...[1, 2 + (who % 3)].map(
        (c) => `m (c, who, low, high) VALUES (${c}, ${who}, ${low}, ${values[(who * 2 + 2) % values.length]})`,
      ),
      ...(low === "null" ? [] : [1, 2, 3]).map(
        (part) => `g (c, id, part) VALUES (${part === 3 ? 2 : 1}, ${low}, ${part})`,
      ),
    ])
    await batch(session, inserts)
    await session.run(`UPDATE k.m USING TTL 1 SET low = ${values[1]} WHERE c = 1 AND who = 20`)
    await session.run(`UPDATE k.m SET high = ${values[3]} WHERE c = 1 AND who = 20`)
    await session.cluster.sleep(2000)
    for (const [index, join] of JOINS.entries()) {
      for (const [name, on] of Object.entries({ sliced: condition, plain: `(${condition}) IS TRUE` })) {
        await session.run(`CREATE MATERIALIZED VIEW k.${name}${index} AS
        SELECT m.c, m.who, g.id, g.part FROM ${join} ON g.c = m.c AND ${on}`)
        const plan = JSON.stringify(await session.rows(`EXPLAIN SELECT * FROM k.${name}${index}`))
        expect(plan.includes("only the slices of g")).toBe(name === "sliced")
      }
      await session.run("WAIT FOR ALL VIEWS IN KEYSPACE k")
      const reverse = index < 2 ? "who DESC" : `id ${at % 2 === 0 ? "DESC" : "ASC"}`
      for (const clause of [
        "",
        "WHERE c = 2",
        `WHERE c = 1 ORDER BY ${reverse}`,
        `WHERE c = 1 AND who IN (1, 3) AND id <= ${values[3]}`,
      ]) {
        const expected = await session.rows(`SELECT * FROM k.plain${index} ${clause}`)
        if (clause === "") expect(expected).not.toEqual([])
        for (const size of [5, 1000])
          expect(await paged(session, `SELECT * FROM k.sliced${index} ${clause}`, size), `${join} ${clause}`).toEqual(
            expected,
          )
      }
    }
  },
)

test.for([
  ...JOINS.map(
    (join) => `SELECT m.who, m.c, count(g.id) AS n FROM ${join} ON g.c = m.c AND g.id > m.seen GROUP BY 1, 2`,
  ),
  "SELECT who, c, (SELECT count(*) FROM k.g g WHERE g.c = m.c AND g.id > m.seen) AS n FROM k.m m",
])("unread counts do not reread the history: %s", async (query) => {
  const session = await ViewSession.start(0, { nodes: 1, sizes: DEFAULT_SIZES }, 1)
  await session.run("CREATE TABLE k.g (c int, id int, PRIMARY KEY (c, id))")
  await session.run("CREATE TABLE k.m (who int, c int, seen int, PRIMARY KEY (who, c))")
  await batch(
    session,
    Array.from({ length: 500 }, (_, id) => `g (c, id) VALUES (1, ${id})`),
  )
  await batch(
    session,
    [1, 2, 3].map((who) => `m (who, c, seen) VALUES (${who}, 1, 497)`),
  )
  await session.run(`CREATE MATERIALIZED VIEW k.unread AS ${query}`)
  await session.run("CREATE MATERIALIZED VIEW k.v AS SELECT who, sum(n)::int AS n FROM k.unread GROUP BY 1")
  await session.run("WAIT FOR ALL VIEWS IN KEYSPACE k")
  const { store } = session.cluster.node(1)
  for (const [write, n] of [
    ["g (c, id) VALUES (1, 500)", 3],
    ["m (who, c, seen) VALUES (1, 1, 499)", 1],
  ] as const) {
    const before = store.rowsMerged()
    await batch(session, [write])
    await session.run("WAIT FOR ALL VIEWS IN KEYSPACE k")
    expect(await session.one("SELECT n FROM k.v WHERE who = 1")).toEqual({ n })
    expect(store.rowsMerged() - before, write).toBeLessThan(200)
  }
})

test("a bound with a bind marker has the value of each request", async () => {
  const session = await ViewSession.start(10)
  const text = "PREVIEW SELECT count(y.p)::int AS n FROM k.t x LEFT JOIN k.t y ON y.a = x.a AND y.p >= x.b + ?::int"
  for (const [offset, n] of [
    [5, 5],
    [0, 15],
    [6, 0],
  ] as const)
    expect(await session.rows(text, { values: [Buffer.of(0, 0, 0, offset)] })).toEqual([{ n }])
})

async function batch(session: ViewSession, inserts: readonly string[]): Promise<void> {
  await session.run(`BEGIN UNLOGGED BATCH ${inserts.map((each) => `INSERT INTO k.${each};`).join(" ")} APPLY BATCH`)
}

async function paged(session: ViewSession, text: string, pageSize: number): Promise<unknown[]> {
  const pages = [await session.run(text, { pageSize })]
  for (const { pagingState } of pages)
    if (pagingState !== null) pages.push(await session.run(text, { pageSize, pagingState }))
  return pages.flatMap(valuesOf)
}
