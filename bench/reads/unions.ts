// Reads a union of two tables with 50,000 rows each, beside a plain view of one of them.
import { strictEqual } from "node:assert"
import type { ReadsWorkload } from "../reads-bench.ts"

const branch = (table: string): string =>
  `SELECT owner, at, '${table}' AS kind, id FROM bench.${table} WHERE owner IS NOT NULL AND at IS NOT NULL`
const TABLES = ["posts", "photos"]
const VIEWS = { plain: ["posts"], merged: TABLES }

export const workload: ReadsWorkload = {
  nodes: 3,
  runsOnCassandra: false,
  async run(bench) {
    const rows = bench.scaled(50_000)
    for (const table of TABLES)
      await bench.execute(`CREATE TABLE bench.${table} (id text PRIMARY KEY, owner int, at int)`)
    for (const [view, tables] of Object.entries(VIEWS)) {
      await bench.execute(
        `CREATE MATERIALIZED VIEW bench.${view} AS ${tables.map(branch).join(" UNION ALL ")} PRIMARY KEY (owner, at, kind, id)`,
      )
      await bench.execute(`WAIT FOR VIEW bench.${view}`)
    }
    for (const table of TABLES)
      await bench.fill(
        { query: `INSERT INTO bench.${table} (id, owner, at) VALUES (?, ?, ?)`, values: `s${rows},i100,i${rows}` },
        rows,
      )
    await bench.settle()
    for (const [view, tables] of Object.entries(VIEWS)) {
      await bench.repeated(`${view}: 20 rows of a partition`, () =>
        bench.execute(`SELECT * FROM bench.${view} WHERE owner = 1 LIMIT 20`),
      )
      const [total] = await bench.once(`${view}: count all rows`, () =>
        bench.execute(`SELECT count(*) AS n FROM bench.${view}`),
      )
      strictEqual(Number(total?.get("n")), rows * tables.length)
    }
  },
}
