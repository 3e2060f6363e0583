// Updates single orders of a product that has 50,000, on three nodes: under a ranking of products by their sales, and
// under the same ranking with a column joined from the products.
import { deepStrictEqual } from "node:assert"
import { executeAndSettle, fillOrders } from "../popular-product.ts"
import type { ReadsWorkload } from "../reads-bench.ts"

const UPDATES = 30
const RANKINGS = {
  "without the join": "SELECT product, sum(amount) AS total FROM bench.orders GROUP BY product",
  "over the join": `SELECT p.id, p.category, sum(o.amount) AS total
    FROM bench.orders o JOIN bench.products p ON o.product = p.id GROUP BY p.id, p.category`,
}

export const workload: ReadsWorkload = {
  nodes: 3,
  runsOnCassandra: false,
  async run(bench) {
    const orders = await fillOrders(bench)
    let amount = 1
    const update = async (): Promise<void> => {
      await bench.execute(`UPDATE bench.orders SET amount = ${++amount} WHERE id = 'u000000000'`)
      // Waiting for idle nodes as well would cost more CPU time than the update.
      await bench.execute("WAIT FOR VIEW bench.best USING TIMEOUT 9m")
      const totals = (await bench.execute("SELECT total FROM bench.best")).map(({ total }) => Number(total))
      deepStrictEqual(totals, [orders - 1 + amount])
    }
    for (const [name, query] of Object.entries(RANKINGS)) {
      const create = `CREATE MATERIALIZED VIEW bench.best AS ${query} ORDER BY total DESC LIMIT 3`
      await bench.once(`${name}: build`, () => executeAndSettle(bench, create, "best"))
      for (let left = UPDATES; left > 0; left--) await update()
      await bench.times(`${name}: update one order`, UPDATES, update)
      await bench.execute("DROP MATERIALIZED VIEW bench.best")
    }
  },
}
