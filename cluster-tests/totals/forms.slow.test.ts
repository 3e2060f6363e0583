// A view gives clients the same answers with entries and with totals.
import { beforeAll, expect, onTestFinished, test, vi } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { drawSizes } from "../../simulation/cluster/shrunken-sizes.ts"
import { NOTHING_FOUND, ViewSession, valuesOf } from "../simulated/view-session.ts"
import { ComputedReader } from "../../coordinator/views/computed/computed-reader.ts"

/** A query, and reads besides `SELECT * FROM v`. */
const VIEWS: readonly (readonly [string, ...string[]])[] = [
  [
    "SELECT status, count(*) AS n, avg(amount) AS mean FROM sales GROUP BY status",
    "* FROM v WHERE status = 'a'",
    "* FROM v WHERE status IN ('a', 'b', 'z')",
    "* FROM v WHERE status IS NULL",
    "sum(n) FROM v",
    "* FROM v WHERE n > 3 ORDER BY n, status",
  ],
  [
    "SELECT shop, status, sum(price) AS total FROM sales WHERE amount > 2 GROUP BY shop, status",
    "* FROM v WHERE shop = 1 ORDER BY status DESC",
    "* FROM v WHERE shop = 1 AND status IN ('a', 'c')",
    "* FROM v WHERE shop = 2 AND status = 'z'",
    "DISTINCT shop FROM v",
    "* FROM v PER PARTITION LIMIT 1",
    "JSON * FROM v LIMIT 3",
  ],
  [
    "SELECT count(*) AS n, count(*) FILTER (WHERE amount > 4) AS big, stddev(amount) AS spread FROM sales WHERE status IS NULL",
  ],
  ["SELECT count(*) AS n, sum(amount) AS total FROM sales WHERE amount > 1000 OR status = 'z'"],
  ["SELECT price, count(*) AS n FROM sales GROUP BY price HAVING count(*) > 1", "* FROM v WHERE price = 1.5"],
  ["SELECT product, sum(amount) AS spent FROM sales GROUP BY product ORDER BY spent DESC, product LIMIT 3"],
  [
    "SELECT p.category, count(*) AS n, avg(s.amount) AS mean FROM sales s JOIN products p ON s.product = p.id GROUP BY p.category",
  ],
  [
    "SELECT p.id, p.category, count(s.id) AS n FROM products p LEFT JOIN sales s ON s.product = p.id GROUP BY p.id, p.category",
    "* FROM v WHERE id = 2",
  ],
  ["SELECT shop, status, count(*) AS n FROM sales GROUP BY ROLLUP (shop, status)"],
  ["SELECT tag, count(*) AS n FROM sales, UNNEST(tags) AS tag GROUP BY tag"],
  [
    "SELECT shop, sum(10 / amount) AS parts FROM sales GROUP BY shop",
    "* FROM v WHERE shop = 0",
    "* FROM v WHERE shop = 1",
    "shop FROM v",
  ],
  ["SELECT shop, count(*) AS n, sum(10 / nullif(amount, 0)) AS parts FROM sales GROUP BY shop"],
  [
    "SELECT shop, count(*) AS n, sum(10 / amount) AS parts FROM sales GROUP BY shop HAVING sum(amount) > 12",
    "n FROM v",
  ],
  [
    "SELECT shop, count(*) AS n FROM sales WHERE 10 / amount > 1 GROUP BY shop",
    "* FROM v WHERE shop = 1",
    "DISTINCT shop FROM v",
  ],
  ["SELECT 10 / amount AS part, count(*) AS n FROM sales GROUP BY 10 / amount", "* FROM v WHERE part = 2"],
  ["SELECT shop, sum(10 / amount + 1) AS parts FROM sales GROUP BY shop ORDER BY parts DESC, shop LIMIT 2"],
  [
    "SELECT p.category, sum(10 / s.amount) AS parts FROM sales s JOIN products p ON s.product = p.id GROUP BY p.category",
    "* FROM v WHERE category = 'c2'",
  ],
  [
    "SELECT p.id, count(*) AS n, sum(10 / s.amount) AS parts FROM sales s JOIN products p ON s.product = p.id GROUP BY p.id",
    "n FROM v",
    "* FROM v WHERE id = 1",
  ],
  [
    "SELECT tag, 10 / amount AS part, count(*) AS n FROM sales, UNNEST(tags) AS tag GROUP BY tag, 10 / amount",
    "* FROM v WHERE tag = 't1'",
  ],
]

let session: ViewSession

beforeAll(async () => {
  session = await ViewSession.start(0, { nodes: 4, sizes: drawSizes(1, "mixed") })
  await session.run(
    "CREATE TABLE k.sales (shop int, id int, product int, status text, amount int, price decimal, tags set<text>, PRIMARY KEY (shop, id))",
  )
  await session.run("CREATE TABLE k.products (id int PRIMARY KEY, category text)")
  for (let id = 0; id < 7; id++) await session.run(`INSERT INTO k.products (id, category) VALUES (${id}, 'c${id % 3}')`)
})

async function insert(from: number, to: number, clause = ""): Promise<void> {
  const inserts = Array.from({ length: to - from }, (_, at) => {
    const id = from + at
    const values = [
      id % 5,
      id,
      id % 6,
      ["'a'", "'b'", "'c'", "null"][id % 4],
      id % 10,
      `${id % 3}.50`,
      `{'t${id % 2}', 't${id % 5}'}`,
    ]
    return session.send(
      `INSERT INTO k.sales (shop, id, product, status, amount, price, tags) VALUES (${values.join()}) ${clause}`,
    )
  })
  await session.cluster.wait(Promise.all(inserts))
}

async function answer(read: string, view: string): Promise<unknown> {
  const rows = []
  try {
    for (let pagingState = null; ;) {
      const page = await session.run(`SELECT ${read.replace("FROM v", `FROM k.${view}`)}`, {
        consistency: CONSISTENCY.quorum,
        pageSize: 3,
        pagingState,
      })
      rows.push(...valuesOf(page))
      if ((pagingState = page.pagingState) === null)
        return [page.metadata!.columns.map(({ name, type }) => [name, type]), rows]
    }
  } catch (error) {
    expect(String(error)).toMatch(/division by zero/)
    // Totals do not know which row has failed.
    return String(error).replace(/ k\.with_\w+(, for the row with .*?(?=\. To get))?/, "")
  }
}

test.each(VIEWS)("%s", async (query, ...reads) => {
  const scans = vi.spyOn(ComputedReader.prototype, "read")
  onTestFinished(() => scans.mockRestore())
  const compare = async (): Promise<void> => {
    for (const form of ["entries", "totals"]) await session.run(`WAIT FOR VIEW k.with_${form}`)
    for (const read of ["* FROM v", ...reads]) {
      const [expected, before] = [await answer(read, "with_entries"), scans.mock.calls.length]
      expect(await answer(read, "with_totals"), read).toEqual(expected)
      expect(scans.mock.calls.slice(before).filter(([{ table }]) => table.name === "sales").length, read).toBe(0)
    }
  }
  for (const form of ["entries", "totals"]) await session.run(`DROP MATERIALIZED VIEW IF EXISTS k.with_${form}`)
  await session.run("TRUNCATE k.sales")
  await insert(0, 20)
  for (const form of ["entries", "totals"])
    await session.run(`CREATE MATERIALIZED VIEW k.with_${form} AS ${query} WITH aggregation = '${form}'`)
  await compare()
  await insert(20, 30)
  await insert(30, 36, "USING TTL 1")
  await session.run("UPDATE k.sales USING TTL 1 SET status = 'a', tags = tags + {'x'} WHERE shop = 1 AND id = 6")
  await session.run("DELETE FROM k.sales WHERE shop = 0")
  await session.run("DELETE FROM k.sales WHERE shop = 2 AND id < 13")
  await session.run("DELETE amount, product FROM k.sales WHERE shop = 3 AND id = 8")
  await session.cluster.sleep(2000)
  await compare()
  const examined = (): number[] =>
    session.cluster.running.map(({ store }) => store.rowsMerged!(session.cluster.table("k", "sales").id))
  await session.run("DROP MATERIALIZED VIEW k.with_entries")
  const before = examined()
  for (const read of ["* FROM v", ...reads]) await answer(read, "with_totals")
  expect(examined()).toEqual(before)
  expect(await session.one("REPAIR MATERIALIZED VIEW k.with_totals")).toMatchObject(NOTHING_FOUND)
})
