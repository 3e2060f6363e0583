// Moves a product to another category under a view of revenue by category, on three nodes. One product has 100 sales,
// and the other 100,000. Each change is timed until WAIT FOR VIEW returns and a read at QUORUM shows the new totals.
import { deepStrictEqual } from "node:assert"
import type { ReadsWorkload } from "../reads-bench.ts"

const WAIT = "WAIT FOR VIEW bench.revenue USING TIMEOUT 9m"
const AMOUNT = 3

export const workload: ReadsWorkload = {
  nodes: 3,
  runsOnCassandra: false,
  async run(bench) {
    await bench.execute("CREATE TABLE bench.products (id int PRIMARY KEY, category int)")
    await bench.execute("CREATE TABLE bench.sales (id text, shop int, product int, amount int, PRIMARY KEY (id, shop))")
    await bench.execute(`CREATE MATERIALIZED VIEW bench.revenue AS SELECT p.category, sum(s.amount) AS total
      FROM bench.sales s JOIN bench.products p ON p.id = s.product GROUP BY p.category`)
    await bench.execute(WAIT)
    for (const [product, sales] of [100, bench.scaled(100_000)].entries()) {
      const query = `INSERT INTO bench.sales (id, shop, product, amount) VALUES (?, ${product}, ${product}, ${AMOUNT})`
      let [from, to] = [2 * product, 2 * product + 1]
      await bench.execute(`INSERT INTO bench.products (id, category) VALUES (${product}, ${from})`)
      await bench.fill({ query, values: `s${sales}` }, sales)
      await bench.execute(WAIT)
      await bench.settle()
      const move = async (): Promise<void> => {
        await bench.execute(`UPDATE bench.products SET category = ${to} WHERE id = ${product}`)
        await bench.execute(WAIT)
        const rows = await bench.execute(`SELECT category, total FROM bench.revenue WHERE category IN (${from}, ${to})`)
        deepStrictEqual(
          rows.map((row) => row.values().map(Number)),
          [[to, sales * AMOUNT]],
        )
        ;[from, to] = [to, from]
      }
      await bench.once(`${sales} sales: first change of category`, move)
      await bench.repeated(`${sales} sales: change of category`, move)
    }
  },
}
