// Drivers see a view's key as it was declared, although it can hold nulls. A table with that key is the reference.
import { expect, test } from "vitest"
import { ViewSession } from "../simulated/view-session.ts"

/** The last two look like the stored form of a null. */
const VALUES = ["0x01", "0x0203", "0x", "null", "0xff6e756c", "0xff6e756c01ffffffff"]

async function start(key: string): Promise<ViewSession> {
  const session = await ViewSession.start(0, {}, 1)
  for (const text of [
    "CREATE TABLE k.s (id int PRIMARY KEY, g blob, h int)",
    `CREATE TABLE k.twin (id int, g blob, h int, PRIMARY KEY (${key}))`,
    `CREATE MATERIALIZED VIEW k.v AS SELECT id, g, h FROM k.s PRIMARY KEY (${key})`,
    ...VALUES.map((g, id) => `INSERT INTO k.s (id, g, h) VALUES (${id}, ${g}, 5)`),
    "INSERT INTO k.twin (id, g, h) VALUES (0, 0x01, 5)",
    "WAIT FOR VIEW k.v",
  ])
    await session.run(text)
  return session
}

test.for([
  ["g", "h, id", "0x01"],
  ["h, g", "id", "5, 0x01"],
])("the partition key (%s) has a table's metadata, routing and tokens", async ([partition, clustering, values]) => {
  const session = await start(`(${partition}), ${clustering}`)
  const seen = async (name: string): Promise<unknown[]> => {
    const { prepared } = await session.cluster.wait(
      session.cluster.client(1).prepare(`SELECT * FROM k.${name} WHERE g = ? AND h = ?`),
    )
    return [
      prepared!.partitionKeyIndexes,
      await session.rows(
        `SELECT column_name, kind, position, type, clustering_order FROM system_schema.columns WHERE keyspace_name = 'k' AND table_name = '${name}'`,
      ),
      await session.rows(`SELECT id, token(${partition}) FROM k.${name} WHERE token(${partition}) = token(${values})`),
      await session.rows(`SELECT g, h, count(*) FROM k.${name} WHERE g = 0x01 AND h = 5 GROUP BY ${partition}`),
    ]
  }
  expect(await seen("v")).toEqual(await seen("twin"))
  const halves = [
    ...(await session.rows(`SELECT id FROM k.v WHERE token(${partition}) <= 0`)),
    ...(await session.rows(`SELECT id FROM k.v WHERE token(${partition}) > 0`)),
  ]
  expect(halves).toEqual(await session.rows("SELECT id FROM k.v"))
  expect(halves).toHaveLength(VALUES.length)
})

test("every value has a partition of its own, which a statement can still name by its wrapper", async () => {
  const session = await start("g, id")
  for (const [id, g] of VALUES.entries()) {
    const row = { id, key: [g === "null", g === "null" ? null : Buffer.from(g.slice(2), "hex")] }
    const wrapper = `(${g === "null"}, ${g})`
    for (const where of [
      g === "null" ? "g IS NULL" : `g = ${g}`,
      `"g$key" = ${wrapper}`,
      `token("g$key") = token(${wrapper})`,
    ])
      expect(await session.rows(`SELECT id, "g$key" AS key FROM k.v WHERE ${where}`)).toEqual([row])
  }
})

test("a list of keys in one marker, as mappers send it, selects partitions", async () => {
  const session = await start("g, id")
  const query = "SELECT id FROM k.v WHERE g IN ?"
  const values = [Buffer.from("00000002" + "000000020203" + "0000000101", "hex")]
  const { prepared } = await session.cluster.wait(session.cluster.client(1).prepare(query))
  expect(prepared!.bindVariables).toMatchObject([{ name: "in(g)", type: { element: { name: "blob" } } }])
  expect(await session.rows(query, { values })).toEqual([{ id: 0 }, { id: 1 }])
  expect(JSON.stringify(await session.rows(`EXPLAIN ${query}`, { values }))).toContain("view key: 2 partitions")
})
