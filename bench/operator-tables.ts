// The tables of operators.ts. Customer 0 has `size` orders, and a fifth as many other customers have one each, so both
// the largest group and the number of groups grow with the size. No order has a coupon.
import { type Client, types } from "cassandra-driver"

/** A customer without orders. */
export const IDLE_CUSTOMER = -1
/** Greater than every order's amount. */
export const ABOVE_ALL = 100_000_000

const TABLES: readonly string[] = [
  "CREATE TABLE customers (id int PRIMARY KEY, name text)",
  "CREATE TABLE orders (id int PRIMARY KEY, customer int, amount int, coupon text, at timestamp, tags set<text>)",
]

const IN_FLIGHT = 64

/** The tables of one size. Statements call them `orders` and `customers`, and their view `v`. */
export class OperatorTables {
  readonly size: number
  readonly #client: Client

  constructor(client: Client, size: number) {
    this.#client = client
    this.size = size
  }

  async create(): Promise<void> {
    const { size } = this
    const others = Math.ceil(size / 5)
    const customer = "INSERT INTO customers (id, name) VALUES (:id, 'Ada')"
    const order = `INSERT INTO orders (id, customer, amount, at, tags)
      VALUES (:id, :customer, :id, current_timestamp(), {'gift', 'sale'})`
    for (const text of TABLES) await this.execute(text)
    await concurrently(others + 2, (index) => this.execute(customer, { id: IDLE_CUSTOMER + index }))
    await concurrently(size + others, (id) => this.execute(order, { id, customer: Math.max(0, id - size + 1) }))
  }

  /** Runs a statement at QUORUM, and returns its first page. Reads and writes are prepared. */
  async execute(text: string, values?: Readonly<Record<string, number>>): Promise<types.Row[]> {
    const query = text.replaceAll(/\b(orders|customers|v)\b/g, `bench.$1_${this.size}`)
    const options = { prepare: /^(SELECT|INSERT|UPDATE)/.test(text), consistency: types.consistencies.quorum }
    return (await this.#client.execute(query, values, options)).rows
  }
}

/** Calls `send` with each index below `count`. */
export async function concurrently(count: number, send: (index: number) => Promise<unknown>): Promise<void> {
  let next = 0
  const work = async (): Promise<void> => {
    while (next < count) await send(next++)
  }
  await Promise.all(Array.from({ length: IN_FLIGHT }, work))
}
