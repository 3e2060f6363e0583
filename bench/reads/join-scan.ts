// Scans a view that joins 3,000 orders with their customers, each in a partition of its own.
import { deepStrictEqual, strictEqual } from "node:assert"
import { concurrent, types } from "cassandra-driver"
import type { ReadsWorkload } from "../reads-bench.ts"

export const workload: ReadsWorkload = {
  nodes: 3,
  runsOnCassandra: false,
  async run(bench) {
    const rows = bench.scaled(3000)
    await bench.execute("CREATE TABLE bench.customers (id text PRIMARY KEY, name text)")
    await bench.execute("CREATE TABLE bench.orders (id int PRIMARY KEY, customer text)")
    await bench.execute("CREATE TABLE bench.copied (customer text, id int, name text, PRIMARY KEY (customer, id))")
    await bench.execute(
      `CREATE MATERIALIZED VIEW bench.joined AS SELECT o.customer, o.id, c.name
       FROM bench.orders o JOIN bench.customers c ON o.customer = c.id
       WHERE o.customer IS NOT NULL PRIMARY KEY (customer, id)`,
    )
    const inserts = {
      "customers (id, name) VALUES (?, ?)": (id: number) => [`c${id}`, `name ${id}`],
      "orders (id, customer) VALUES (?, ?)": (id: number) => [id, `c${id}`],
      "copied (customer, id, name) VALUES (?, ?, ?)": (id: number) => [`c${id}`, id, `name ${id}`],
    }
    for (const [into, valuesOf] of Object.entries(inserts)) {
      const values = Array.from({ length: rows }, (_, id) => valuesOf(id))
      await concurrent.executeConcurrent(bench.client, `INSERT INTO bench.${into}`, values)
    }
    await bench.execute("WAIT FOR VIEW bench.joined")
    await bench.settle()
    const scan = (table: string, consistency: number): Promise<types.Row[]> =>
      bench.execute(`SELECT customer, id, name FROM bench.${table}`, consistency)
    for (const level of ["one", "quorum"] as const) {
      const consistency = types.consistencies[level]
      const joined = await scan("joined", consistency)
      strictEqual(joined.length, rows)
      deepStrictEqual(joined, await scan("copied", consistency))
      await bench.repeated(`the view at ${level.toUpperCase()}`, () => scan("joined", consistency))
      await bench.repeated(`a table with the same rows at ${level.toUpperCase()}`, () => scan("copied", consistency))
    }
  },
}
