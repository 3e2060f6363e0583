// Changes the price of a product that has 50,000 orders, under a join of three tables on two keys, on three nodes. The
// change affects every row of the view, so it is shown beside the build.
import { deepStrictEqual } from "node:assert"
import { executeAndSettle, fillOrders } from "../popular-product.ts"
import type { ReadsWorkload } from "../reads-bench.ts"

const CHANGES = 2
const THIRD_TABLES = {
  customers: ["c.name", "o.customer = c.id"],
  categories: ["c.title", "p.category = c.id"],
}

export const workload: ReadsWorkload = {
  nodes: 3,
  runsOnCassandra: false,
  async run(bench) {
    const orders = await fillOrders(bench)
    let price = 0
    for (const [table, [column, condition]] of Object.entries(THIRD_TABLES)) {
      const create = `CREATE MATERIALIZED VIEW bench.lines AS SELECT o.id, o.amount, p.price, ${column}
        FROM bench.orders o JOIN bench.products p ON o.product = p.id JOIN bench.${table} c ON ${condition}`
      await bench.once(`with ${table}: build`, () => executeAndSettle(bench, create, "lines"))
      await bench.times(`with ${table}: change the product`, CHANGES, () =>
        executeAndSettle(bench, `UPDATE bench.products SET price = ${++price} WHERE id = 0`, "lines"),
      )
      const prices = (await bench.execute("SELECT price FROM bench.lines")).map((row) => row["price"])
      deepStrictEqual(prices, Array(orders).fill(price))
      await bench.execute("DROP MATERIALIZED VIEW bench.lines")
    }
  },
}
