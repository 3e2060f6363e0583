// Sales of 1,000 products to 2,000 customers, so that the views keep their size. Changes are scattered over the table,
// with equal shares of inserts, updates and deletes.
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { type Change, type Workload, insert, times } from "./workload.ts"

const PRODUCTS = 1000
const CUSTOMERS = 2000
/** The first customers never buy anything, except in the probe. */
const IDLE_CUSTOMERS = 100
const TOTALS = "count(*) AS n, sum(amount) AS revenue"
const WITH_PRODUCTS = "sales s JOIN products p ON s.product = p.id"
const DELETE = "DELETE FROM sales WHERE id = ?"

export class Dashboard implements Workload {
  readonly tables = [
    "sales (id int PRIMARY KEY, product int, customer int, status text, amount int, sold int)",
    "products (id int PRIMARY KEY, name text, category text)",
    "customers (id int PRIMARY KEY, name text)",
  ]
  readonly references = ["sales (product)", "sales (customer)"]
  readonly views = {
    summary: { query: `SELECT product, ${TOTALS} FROM sales GROUP BY product`, probed: "WHERE product = 0" },
    summary_not_null: {
      query: `SELECT product, ${TOTALS} FROM sales WHERE product IS NOT NULL GROUP BY product`,
      probed: "WHERE product = 0",
    },
    status: { query: "SELECT status, count(*) AS n FROM sales GROUP BY status", probed: "" },
    category: { query: `SELECT p.category, ${TOTALS} FROM ${WITH_PRODUCTS} GROUP BY p.category`, probed: "" },
    product: {
      query: `SELECT p.id, p.name, ${TOTALS} FROM ${WITH_PRODUCTS} GROUP BY p.id, p.name`,
      probed: "WHERE id = 0",
    },
    top10: {
      query: `SELECT customer, ${TOTALS} FROM sales GROUP BY customer ORDER BY revenue DESC, customer LIMIT 10`,
      probed: "",
    },
    latest: {
      query: `SELECT customer, id, amount FROM (SELECT customer, id, amount,
        row_number() OVER (PARTITION BY customer ORDER BY sold DESC) AS place FROM sales) ranked WHERE place = 1`,
      probed: "WHERE customer = 0",
    },
    anti: {
      query: "SELECT id, name FROM customers c WHERE NOT EXISTS (SELECT 1 FROM sales s WHERE s.customer = c.id)",
      probed: "WHERE id = 0",
    },
    anti_left: {
      query: "SELECT c.id, c.name FROM customers c LEFT JOIN sales s ON s.customer = c.id WHERE s.id IS NULL",
      probed: "WHERE id = 0",
    },
  }
  readonly probe = [
    insert("sales", { id: -1, product: 0, customer: 0, status: "status 0", amount: 1e9, sold: 0 }),
    { text: DELETE, values: [-1] },
  ] as const
  readonly #random = new SimulatedRandom("dashboard")
  /** The ids of the sales that exist. A new sale takes the place of a deleted one. */
  readonly #ids: number[]
  #nextId: number

  constructor(rows: number) {
    this.#ids = times(rows, (id) => id)
    this.#nextId = rows
  }

  initialRows(): Change[] {
    return [
      ...times(PRODUCTS, (id) => insert("products", { id, name: `product ${id}`, category: `category ${id % 20}` })),
      ...times(CUSTOMERS, (id) => insert("customers", { id, name: `customer ${id}` })),
      ...this.#ids.map((id) => this.#sale(id)),
    ]
  }

  burst(count: number): Change[] {
    const [ids, random] = [this.#ids, this.#random]
    const length = Math.min(Math.ceil((2 * count) / 3), ids.length)
    const stride = Math.floor(ids.length / length)
    return times(length, (index) => {
      const at = index * stride + random.below(stride)
      const id = ids[at] as number
      if (index % 2 === 1) return [{ text: DELETE, values: [id] }, this.#sale((ids[at] = this.#nextId++))]
      const values = [`status ${random.below(5)}`, random.below(10_000), id]
      return [{ text: "UPDATE sales SET status = ?, amount = ? WHERE id = ?", values }]
    }).flat()
  }

  #sale(id: number): Change {
    const random = this.#random
    const [product, customer] = [random.below(PRODUCTS), IDLE_CUSTOMERS + random.below(CUSTOMERS - IDLE_CUSTOMERS)]
    return insert("sales", {
      id,
      product,
      customer,
      status: `status ${random.below(5)}`,
      amount: random.below(10_000),
      sold: id,
    })
  }
}
