// Reads about five rows of 100,000 through a storage-attached index.
import type { ReadsWorkload } from "../reads-bench.ts"

export const workload: ReadsWorkload = {
  nodes: 1,
  runsOnCassandra: true,
  async run(bench) {
    const rows = bench.scaled(100_000)
    const owners = `i${Math.ceil(rows / 5)}`
    await bench.execute("CREATE TABLE bench.items (id text PRIMARY KEY, owner int, name text)")
    await bench.execute("CREATE INDEX ON bench.items (owner) USING 'sai'")
    await bench.execute("CREATE TABLE bench.by_owner (id text, owner int, name text, PRIMARY KEY (owner, id))")
    const tables = { items: "through the index", by_owner: "from a table with that partition key" }
    for (const [table, what] of Object.entries(tables)) {
      const query = `INSERT INTO bench.${table} (id, owner, name) VALUES (?, ?, ?)`
      await bench.fill({ query, values: `s${rows},${owners},b34` }, rows)
      await bench.settle()
      await bench.concurrent(what, { query: `SELECT * FROM bench.${table} WHERE owner = ?`, values: owners })
    }
  },
}
