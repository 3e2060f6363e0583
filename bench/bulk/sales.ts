// The rows of the table `sales`: a generator of its writes, and the model of its answers. Every instance of one size
// generates the same rows and changes.
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import type { Request } from "../replicated/shop-nodes.ts"
import { CUSTOMERS, MAX_AMOUNT, PRODUCTS, STATUSES } from "../replicated/shop.ts"
import { times } from "../view-costs/workload.ts"
import { type Shape, columnsOf, keyOf, tagsOf } from "./shapes.ts"

export interface Sale {
  readonly id: number
  readonly customer: number
  readonly status: string
  readonly amount: number
}

const STATUS_NAMES = times(STATUSES, (status) => `status ${status}`)

export class Sales {
  readonly shape: Shape
  readonly initialRows: number
  readonly insert: string
  readonly #where: string
  readonly #random = new SimulatedRandom("sales")
  /** Indexed by id. A deleted row is null. */
  readonly #sales: (Sale | null)[] = []

  constructor(shape: Shape, initialRows: number) {
    this.shape = shape
    this.initialRows = initialRows
    const names = [...shape.key, "product", "customer", "status", "amount", "sold", ...(shape.hasTags ? ["tags"] : [])]
    this.insert = `INSERT INTO sales (${names.join(", ")}) VALUES (${names.map(() => "?").join(", ")})`
    this.#where = `WHERE ${shape.key.map((name) => `${name} = ?`).join(" AND ")}`
  }

  get definition(): string {
    return `CREATE TABLE sales ${columnsOf(this.shape, "set<text>")} WITH default_time_to_live = ${this.shape.ttlSeconds}`
  }

  get live(): Sale[] {
    return this.#sales.filter((sale) => sale !== null)
  }

  /** Yields the values of `insert` for the initial rows. */
  *batches(batchRows: number): Generator<Request["values"][]> {
    for (let left = this.initialRows; left > 0; left -= batchRows)
      yield times(Math.min(left, batchRows), () => this.#add())
  }

  /** Yields inserts, updates and deletes in turn, scattered over the table. */
  *changes(count: number): Generator<Request> {
    for (let index = 0; index < count; index++) {
      const sale = this.#anySale()
      const key = keyOf(this.shape, sale.id)
      if (index % 3 === 0) yield { text: this.insert, values: this.#add() }
      else if (index % 3 === 1) {
        const { status, amount } = (this.#sales[sale.id] = this.#draw(sale.id, sale.customer))
        yield { text: `UPDATE sales SET status = ?, amount = ? ${this.#where}`, values: [status, amount, ...key] }
      } else {
        this.#sales[sale.id] = null
        yield { text: `DELETE FROM sales ${this.#where}`, values: key }
      }
    }
  }

  /** Returns a read by key of a live row. */
  pointRead(): Request {
    return { text: `SELECT * FROM sales ${this.#where}`, values: keyOf(this.shape, this.#anySale().id) }
  }

  #add(): Request["values"] {
    const sale = this.#draw(this.#sales.length, this.#random.below(CUSTOMERS))
    this.#sales.push(sale)
    const { id, customer, status, amount } = sale
    const tags = this.shape.hasTags ? [tagsOf(id)] : []
    return [...keyOf(this.shape, id), this.#random.below(PRODUCTS), customer, status, amount, id, ...tags]
  }

  #draw(id: number, customer: number): Sale {
    const status = STATUS_NAMES[this.#random.below(STATUSES)] as string
    return { id, customer, status, amount: this.#random.below(MAX_AMOUNT) }
  }

  #anySale(): Sale {
    for (;;) {
      const sale = this.#sales[this.#random.below(this.#sales.length)]
      if (sale) return sale
    }
  }
}
