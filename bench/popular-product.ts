// The data of the workloads on joins with a skewed key: one product with 50,000 orders, from 1,000 customers.
import type { ReadsBench } from "./reads-bench.ts"

export const CUSTOMERS = 1000

/** Creates and fills the tables, and returns the number of orders. Each is for product 0, and has the amount 1. */
export async function fillOrders(bench: ReadsBench): Promise<number> {
  const orders = bench.scaled(50_000)
  await bench.execute("CREATE TABLE bench.categories (id int PRIMARY KEY, title text)")
  await bench.execute("CREATE TABLE bench.products (id int PRIMARY KEY, category int, price int)")
  await bench.execute("CREATE TABLE bench.customers (id text PRIMARY KEY, name text)")
  await bench.execute("CREATE TABLE bench.orders (id text PRIMARY KEY, product int, customer text, amount int)")
  await bench.execute("INSERT INTO bench.categories (id, title) VALUES (0, 'tools')")
  await bench.execute("INSERT INTO bench.products (id, category, price) VALUES (0, 0, 0)")
  await bench.fill(
    { query: "INSERT INTO bench.customers (id, name) VALUES (?, ?)", values: `s${CUSTOMERS},b12` },
    CUSTOMERS,
  )
  const query = "INSERT INTO bench.orders (id, product, customer, amount) VALUES (?, 0, ?, 1)"
  await bench.fill({ query, values: `s${orders},k${CUSTOMERS}` }, orders)
  await bench.settle()
  return orders
}

/** Runs the statement, and waits until the view has its effect and all replicas have finished their work. */
export async function executeAndSettle(bench: ReadsBench, statement: string, view: string): Promise<void> {
  await bench.execute(statement)
  await bench.execute(`WAIT FOR VIEW bench.${view} USING TIMEOUT 9m`)
  await bench.pauseScrubs()
  await bench.settle()
}
