// For every type whose equal values can have different bytes, a join or a lookup finds all encodings of a value, or else
// the view's definition is refused.
import { expect, test } from "vitest"
import { ViewSession } from "../simulated/view-session.ts"

/** A type, and two encodings of one value. */
const TYPES = [
  ["decimal", "1.5", "1.50"],
  ["double", "0.0", "-0.0"],
  ["varint", "1", "blobAsVarint(0x0001)"],
  ["boolean", "true", "blobAsBoolean(0x02)"],
  ["frozen<tuple<int, int>>", "(1, null)", "(1)"],
  ["frozen<list<varint>>", "[1]", "[blobAsVarint(0x0001)]"],
  ["frozen<price>", "{amount: 1.5}", "{amount: 1.50}"],
] as const

const JOIN = "FROM k.items i JOIN k.rates r ON i.x = r.x"

/** The table rates has both encodings as partitions, and items has both in a regular column. */
async function start(type: string, values: readonly string[]): Promise<ViewSession> {
  const session = await ViewSession.start(0, { nodes: 1 }, 1)
  await session.run("CREATE TYPE k.price (amount decimal)")
  await session.run(`CREATE TABLE k.rates (x ${type} PRIMARY KEY, n int, g int)`)
  await session.run(`CREATE TABLE k.items (id int PRIMARY KEY, x ${type})`)
  for (const [at, value] of values.entries()) {
    await session.run(`INSERT INTO k.rates (x, n, g) VALUES (${value}, ${at}, 0)`)
    await session.run(`INSERT INTO k.items (id, x) VALUES (${at}, ${value})`)
  }
  return session
}

async function create(session: ViewSession, name: string, query: string): Promise<void> {
  await session.run(`CREATE MATERIALIZED VIEW k.${name} AS ${query}`)
  await session.run(`WAIT FOR VIEW k.${name}`)
}

test.each(TYPES)("a join with a partition key of %s matches by value", async (type, ...values) => {
  const session = await start(type, values)
  await create(session, "pairs", `SELECT i.id, r.n ${JOIN}`)
  await create(session, "counts", `SELECT r.n, count(*) AS items ${JOIN} GROUP BY r.n`)
  const pairs = (await session.rows("SELECT id, n FROM k.pairs")).map(({ id, n }) => `${id} ${n}`)
  expect.soft(pairs.toSorted()).toEqual(["0 0", "0 1", "1 0", "1 1"])
  expect.soft(await session.rows("SELECT items FROM k.counts")).toEqual([{ items: 2 }, { items: 2 }])
})

test.each(TYPES)("a written key must hold the matches of all encodings of %s", async (type, ...values) => {
  const session = await start(type, values)
  await expect(create(session, "v", `SELECT i.x, i.id, r.n ${JOIN} PRIMARY KEY (x, id)`)).rejects.toThrow(
    "must have the primary keys of both tables, because equal values of r.x",
  )
  await create(session, "v", `SELECT i.x, i.id, r.x AS rx ${JOIN} PRIMARY KEY (x, id, rx)`)
  for (const value of values) expect(await session.rows(`SELECT id FROM k.v WHERE x = ${value}`)).toHaveLength(4)
})

test.each(TYPES)("equal partition keys of %s do not determine the other terms of a group", async (type, ...values) => {
  const session = await start(type, values)
  await create(session, "v", "SELECT x, n, count(*) AS total FROM k.rates GROUP BY x, n")
  expect(await session.rows("SELECT total FROM k.v")).toEqual([{ total: 1 }, { total: 1 }])
})

// No driver writes the second encoding of a boolean, so a lookup does not pay for it.
test.each(TYPES.filter(([type]) => type !== "boolean"))(
  "a lookup by %s finds both encodings",
  async (type, ...values) => {
    const session = await start(type, values)
    const views = [
      ["SELECT x, id, id + 1 AS n FROM k.items PRIMARY KEY (x, id)", ""],
      ["SELECT x, id, id + 1 AS n FROM k.items WHERE x IS NOT NULL PRIMARY KEY (x, id)", ""],
      ["SELECT x, n + 1 AS n FROM k.rates", ""],
      ["SELECT x, n + 1 AS n FROM k.rates PRIMARY KEY (x)", ""],
      ["SELECT x, g, n + 1 AS n FROM k.rates PRIMARY KEY (g, x)", "g = 0 AND"],
      ["SELECT x, n, count(*) AS total FROM k.rates GROUP BY x, n", ""],
      [`SELECT r.x, r.n ${JOIN} WHERE i.id = 0`, ""],
      ["SELECT x, n + 1 AS n FROM k.rates PRIMARY KEY ((x, n))", "n IN (1, 2) AND"],
      ["SELECT x, n FROM k.v0", ""],
      ["SELECT x, n + 1 AS n FROM k.v2", ""],
      ["SELECT x, n, count(*) FROM k.v2 GROUP BY x, n", ""],
      ["SELECT x, n, row_number() OVER (PARTITION BY g ORDER BY n) AS r FROM k.rates", ""],
    ]
    for (const [at, [query = "", prefix]] of views.entries()) {
      await create(session, `v${at}`, query)
      for (const value of values)
        expect
          .soft(
            await session.rows(`SELECT n FROM k.v${at} WHERE ${prefix} x = ${value} ALLOW FILTERING`),
            `${query}: ${value}`,
          )
          .toHaveLength(2)
    }
  },
)
