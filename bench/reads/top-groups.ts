// Ranks the groups of an aggregate view over 300,000 rows by their sums, with 10 and with 1,000 rows in a group.
import { deepStrictEqual } from "node:assert"
import type { ReadsWorkload } from "../reads-bench.ts"

export const workload: ReadsWorkload = {
  nodes: 1,
  runsOnCassandra: false,
  async run(bench) {
    const rows = bench.scaled(300_000)
    for (const size of [10, 1000]) {
      const [table, view] = [`bench.sales${size}`, `bench.totals${size}`]
      await bench.execute(`CREATE TABLE ${table} (id text PRIMARY KEY, product int, amount int)`)
      await bench.execute(
        `CREATE MATERIALIZED VIEW ${view} AS SELECT product, count(*), sum(amount) AS total FROM ${table} GROUP BY product`,
      )
      const query = `INSERT INTO ${table} (id, product, amount) VALUES (?, ?, ?)`
      const values = `${rows},i${Math.ceil(rows / size)},i1000`
      await bench.fill({ query, values: `s${values}` }, rows)
      await bench.settle()
      const top = () => bench.execute(`SELECT product, total FROM ${view} ORDER BY total DESC LIMIT 10`)
      await bench.once(`${size} rows a group: first top 10`, top)
      await bench.repeated(`${size} rows a group: top 10`, top)
      await bench.fill({ query, values: `k${values}` }, 1000)
      // A large group builds its spans when it is first recounted.
      await bench.once(`${size} rows a group: top 10 after 1,000 writes`, top)
      await bench.fill({ query, values: `k${values}` }, 1000)
      const ranked = await bench.once(`${size} rows a group: top 10 after 1,000 more`, top)
      await bench.repeated(`${size} rows a group: sum over the table`, () =>
        bench.execute(`SELECT count(*), sum(amount) FROM ${table}`),
      )
      const totals = new Map<number, number>()
      for (const { product, amount } of await bench.execute(`SELECT product, amount FROM ${table}`))
        totals.set(product, (totals.get(product) ?? 0) + amount)
      deepStrictEqual(
        ranked.map(({ total }) => Number(total)),
        [...totals.values()].sort((a, b) => b - a).slice(0, 10),
      )
    }
  },
}
