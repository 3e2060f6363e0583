// Reads five rows of 100,000 through a storage-attached index.
import { deepStrictEqual } from "node:assert"
import { concurrent } from "cassandra-driver"
import type { ReadsWorkload } from "../reads-bench.ts"

export const workload: ReadsWorkload = {
  nodes: 1,
  runsOnCassandra: true,
  async run(bench) {
    const rows = bench.scaled(100_000)
    const owners = Math.ceil(rows / 5)
    await bench.execute("CREATE TABLE bench.items (id text PRIMARY KEY, owner int, name text)")
    await bench.execute("CREATE INDEX ON bench.items (owner) USING 'sai'")
    await bench.execute("CREATE TABLE bench.by_owner (id text, owner int, name text, PRIMARY KEY (owner, id))")
    const tables = { items: "through the index", by_owner: "from a table with that partition key" }
    const values = Array.from({ length: rows }, (_, id) => [`item ${id}`, id % owners, `name ${id}`.padEnd(34)])
    for (const [table, what] of Object.entries(tables)) {
      const insert = `INSERT INTO bench.${table} (id, owner, name) VALUES (?, ?, ?)`
      await concurrent.executeConcurrent(bench.client, insert, values)
      await bench.settle()
      await bench.concurrent(what, { query: `SELECT * FROM bench.${table} WHERE owner = ?`, values: `i${owners}` })
    }
    for (let owner = 0; owner < owners; owner += Math.ceil(owners / 100)) {
      const read = async (table: string): Promise<string[]> => {
        const found = await bench.execute(`SELECT id, name FROM bench.${table} WHERE owner = ${owner}`)
        return found.map((row) => row.values().join()).sort()
      }
      deepStrictEqual(await read("items"), await read("by_owner"))
    }
    if (bench.isCassandra) return
    await bench.nodetool("flush")
    await bench.settle()
    const query = "SELECT * FROM bench.items WHERE owner = ?"
    await bench.concurrent("through the index, after a flush", { query, values: `i${owners}` })
  },
}
