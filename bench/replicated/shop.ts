// Sales of 1,000 products to 2,000 customers. The shop generates rows and changes, and is the model of every view. It
// keeps only numbers, so that millions of rows fit. Every instance of one size generates the same changes.
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { type Change, type Value, insert, times } from "../view-costs/workload.ts"

export const [PRODUCTS, CUSTOMERS, CATEGORIES, STATUSES, MAX_AMOUNT] = [1000, 2000, 20, 5, 10_000]
export const TABLES: readonly string[] = [
  "sales (id int PRIMARY KEY, product int, customer int, status text, amount int, sold int)",
  "products (id int PRIMARY KEY, name text, category text)",
]
const INSERT = "INSERT INTO sales (id, product, customer, status, amount, sold) VALUES (?, ?, ?, ?, ?, ?)"

interface Sale {
  readonly id: number
  readonly product: number
  readonly customer: number
  status: number
  amount: number
}

type Group = [key: Value, count: number, revenue: number]

export interface ShopView {
  readonly query: string
  keyOf(sale: Sale): Value
  /** Returns the leading columns of the view's rows. */
  rowsOf(groups: Group[]): Value[][]
}

export const VIEWS: Readonly<Record<string, ShopView>> = {
  status: {
    query: "SELECT status, count(*) AS n FROM sales GROUP BY status",
    keyOf: ({ status }) => `status ${status}`,
    rowsOf: (groups) => groups.map(([key, count]) => [key, count]),
  },
  top10: {
    query: "SELECT customer, sum(amount) AS spent FROM sales GROUP BY customer ORDER BY spent DESC, customer LIMIT 10",
    keyOf: ({ customer }) => customer,
    rowsOf: (groups) =>
      groups
        .sort((a, b) => b[2] - a[2] || Number(a[0]) - Number(b[0]))
        .slice(0, 10)
        .map(([key, , revenue]) => [key, revenue]),
  },
  summary: {
    query: "SELECT product, count(*) AS n, sum(amount) AS revenue, avg(amount) AS mean FROM sales GROUP BY product",
    keyOf: ({ product }) => product,
    rowsOf: (groups) => groups,
  },
  category: {
    query: `SELECT p.category, count(*) AS n, sum(s.amount) AS revenue
      FROM sales s JOIN products p ON s.product = p.id GROUP BY p.category`,
    keyOf: ({ product }) => `category ${product % CATEGORIES}`,
    rowsOf: (groups) => groups,
  },
}

/** Returns the statement that creates one of VIEWS as `v`. */
export function definitionOf(view: string, form: string): string {
  return `CREATE MATERIALIZED VIEW v AS ${VIEWS[view]?.query}${formClause(form)}`
}

export function formClause(form: string): string {
  return form === "entries" ? "" : ` WITH aggregation = '${form}'`
}

export class Shop {
  readonly #random = new SimulatedRandom("shop")
  readonly #sales: Sale[]
  #nextId = 0

  constructor(rows: number) {
    this.#sales = times(rows, () => this.#newSale())
  }

  *rows(): Generator<Change> {
    for (let id = 0; id < PRODUCTS; id++)
      yield insert("products", { id, name: `product ${id}`, category: `category ${id % CATEGORIES}` })
    for (const sale of this.#sales) yield insertOf(sale)
  }

  /** Yields inserts, updates and deletes in turn, scattered over the table. */
  *changes(count: number): Generator<Change> {
    const [sales, random] = [this.#sales, this.#random]
    for (let index = 0; index < count; index++) {
      const at = random.below(sales.length)
      const sale = sales[at] as Sale
      if (index % 3 === 0) {
        sales.push(this.#newSale())
        yield insertOf(sales.at(-1) as Sale)
      } else if (index % 3 === 1) {
        sale.status = random.below(STATUSES)
        sale.amount = random.below(MAX_AMOUNT)
        const values = [`status ${sale.status}`, sale.amount, sale.id]
        yield { text: "UPDATE sales SET status = ?, amount = ? WHERE id = ?", values }
      } else {
        sales[at] = sales.at(-1) as Sale
        sales.pop()
        yield { text: "DELETE FROM sales WHERE id = ?", values: [sale.id] }
      }
    }
  }

  expected(view: ShopView): Value[][] {
    const groups = new Map<Value, Group>()
    for (const sale of this.#sales) {
      const key = view.keyOf(sale)
      const [, count, revenue] = groups.get(key) ?? [key, 0, 0]
      groups.set(key, [key, count + 1, revenue + sale.amount])
    }
    return view.rowsOf([...groups.values()])
  }

  #newSale(): Sale {
    const random = this.#random
    return {
      id: this.#nextId++,
      product: random.below(PRODUCTS),
      customer: random.below(CUSTOMERS),
      status: random.below(STATUSES),
      amount: random.below(MAX_AMOUNT),
    }
  }
}

function insertOf({ id, product, customer, status, amount }: Sale): Change {
  return { text: INSERT, values: [id, product, customer, `status ${status}`, amount, id] }
}
