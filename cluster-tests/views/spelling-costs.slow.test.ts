// The spellings of "the sales that have no payment". Each costs as much as its result, however many sales have passed
// through it, or else CREATE names a cure that does.
import { expect, test } from "vitest"
import { DEFAULT_SIZES } from "../../data/support/internal-sizes.ts"
import { ViewSession } from "../simulated/view-session.ts"

const SALES = 150
const MAX_ROWS_READ = 60
const SELECT = "SELECT s.id FROM k.sales s"

/** Each query, and the primary keys of the payments with which it needs no cure. */
const SPELLINGS: Readonly<Record<string, readonly string[]>> = {
  [`${SELECT} WHERE NOT EXISTS (SELECT 1 FROM k.paid p WHERE p.sale = s.id)`]: ["id"],
  [`${SELECT} WHERE s.id NOT IN (SELECT sale FROM k.paid)`]: ["id"],
  [`${SELECT} WHERE s.id <> ALL (SELECT sale FROM k.paid WHERE sale IS NOT NULL)`]: ["id"],
  [`${SELECT} WHERE (SELECT count(*) FROM k.paid p WHERE p.sale = s.id) = 0`]: ["id", "sale"],
  [`${SELECT} WHERE (SELECT max(sale) FROM k.paid p WHERE p.sale = s.id) IS NULL`]: ["id", "sale"],
  [`${SELECT} LEFT JOIN (SELECT DISTINCT sale FROM k.paid) p ON p.sale = s.id WHERE p.sale IS NULL`]: ["id", "sale"],
  [`${SELECT} LEFT JOIN k.paid p ON p.sale = s.id WHERE p.sale IS NULL`]: [],
  [`${SELECT} LEFT JOIN k.paid p ON p.sale = s.id GROUP BY s.id HAVING count(p.sale) = 0`]: [],
  [`${SELECT} EXCEPT SELECT sale FROM k.paid`]: [],
}
const CASES = Object.keys(SPELLINGS).flatMap((query) => ["id", "sale"].map((key) => [query, key] as const))

test.for(CASES)("%s, with payments keyed by %s", async ([query, key]) => {
  const session = await ViewSession.start(0, { nodes: 1, sizes: DEFAULT_SIZES, warned: () => undefined }, 1)
  await session.run("CREATE TABLE k.sales (id int PRIMARY KEY)")
  await session.run(`CREATE TABLE k.paid (id int, sale int, PRIMARY KEY (${key}))`)
  const { warnings } = await session.run(`CREATE MATERIALIZED VIEW k.v AS ${query}`)
  const needsCure = warnings.some((text) => text.includes("selects * from this one"))
  expect(needsCure).toBe(!SPELLINGS[query]!.includes(key))
  const { create_statement: described } = await session.one("DESCRIBE MATERIALIZED VIEW k.v")
  for (const text of ["DROP MATERIALIZED VIEW k.v", described as string]) await session.run(text)
  if (needsCure) await session.run("CREATE MATERIALIZED VIEW k.cured AS SELECT * FROM k.v")

  const insert = async (rows: readonly string[]): Promise<void> => {
    await session.run(`BEGIN UNLOGGED BATCH ${rows.map((row) => `INSERT INTO k.${row};`).join(" ")} APPLY BATCH`)
    await session.run("WAIT FOR ALL VIEWS IN KEYSPACE k")
    await session.cluster.sleep(2000)
  }
  const read = (): Promise<unknown> => session.rows(`SELECT id FROM k.${needsCure ? "cured" : "v"} ORDER BY id`)
  const ids = [...Array.from({ length: SALES }).keys()]
  await insert(ids.map((id) => `sales (id) VALUES (${id})`))
  await insert(ids.slice(3).map((id) => `paid (id, sale) VALUES (${id}, ${id})`))
  // The first reads find the ranges of deleted rows.
  for (let round = 0; round < 2; round++) await read()
  const { store } = session.cluster.node(1)
  const before = store.rowsMerged()
  expect(await read()).toEqual([{ id: 0 }, { id: 1 }, { id: 2 }])
  await insert(["paid (id, sale) VALUES (2, 2)"])
  expect(store.rowsMerged() - before).toBeLessThan(MAX_ROWS_READ)
  expect(await read()).toEqual([{ id: 0 }, { id: 1 }])
})
