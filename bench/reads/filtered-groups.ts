// Filters 3,000 products by their revenue in WHERE, over 300,000 sales, beside the same query on a table keyed by product.
import { deepStrictEqual, ok } from "node:assert"
import type { types } from "cassandra-driver"
import type { ReadsWorkload } from "../reads-bench.ts"

const SUMMARY = "SELECT product, count(*) AS sales, sum(amount) AS revenue FROM bench.sales GROUP BY product"

export const workload: ReadsWorkload = {
  nodes: 1,
  runsOnCassandra: false,
  async run(bench) {
    const rows = bench.scaled(300_000)
    await bench.execute("CREATE TABLE bench.sales (id text, product int, amount int, PRIMARY KEY (product, id))")
    await bench.execute(`CREATE MATERIALIZED VIEW bench.sales_summary AS ${SUMMARY}`)
    const query = "INSERT INTO bench.sales (id, product, amount) VALUES (?, ?, ?)"
    await bench.fill({ query, values: `s${rows},i${Math.ceil(rows / 100)},i180` }, rows)
    await bench.settle()
    const ofView = () => bench.execute("SELECT * FROM bench.sales_summary WHERE revenue > 10000")
    const ofTable = () => bench.execute(`${SUMMARY} HAVING revenue > 10000`)
    const first = await bench.once("first read of the view", ofView)
    await bench.repeated("the view", ofView)
    await bench.repeated("the table", ofTable)
    ok(first.length > 0)
    deepStrictEqual(linesOf(first), linesOf(await ofTable()))
  },
}

/** The view's sums are wider than the table's, and its groups have another order. */
function linesOf(rows: readonly types.Row[]): string[] {
  return rows.map((row) => row.values().join()).sort()
}
