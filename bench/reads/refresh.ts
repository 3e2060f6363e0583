// Refreshes an on-demand view after all of its 3,000 rows have changed, beside a new build of the same view.
import { deepStrictEqual } from "node:assert"
import type { ReadsWorkload } from "../reads-bench.ts"

const DEFINITION =
  "AS SELECT * FROM bench.items WHERE owner IS NOT NULL PRIMARY KEY (owner, id) WITH refresh = 'on_demand'"
const REFRESH = "REFRESH MATERIALIZED VIEW bench.by_owner"

export const workload: ReadsWorkload = {
  nodes: 3,
  runsOnCassandra: false,
  async run(bench) {
    const rows = bench.scaled(3000)
    const build = async (view: string): Promise<void> => {
      await bench.execute(`CREATE MATERIALIZED VIEW bench.${view} ${DEFINITION}`)
      await bench.execute(`WAIT FOR VIEW bench.${view}`)
    }
    const contents = async (table: string): Promise<string[]> =>
      (await bench.execute(`SELECT id, owner, price FROM bench.${table}`)).map((row) => row.values().join()).sort()
    await bench.execute("CREATE TABLE bench.items (id text PRIMARY KEY, owner int, price int)")
    const insert = "INSERT INTO bench.items (id, owner, price) VALUES (?, ?, ?)"
    await bench.fill({ query: insert, values: `s${rows},i300,i1000` }, rows)
    await build("by_owner")
    await bench.execute(REFRESH)
    for (const round of ["first", "second"]) {
      for (const [column, what] of Object.entries({ price: "values", owner: "view keys" })) {
        await bench.fill({ query: `UPDATE bench.items SET ${column} = ? WHERE id = ?`, values: `i299,s${rows}` }, rows)
        await bench.settle()
        await bench.once(`${round} refresh of changed ${what}`, () => bench.execute(REFRESH))
        deepStrictEqual(await contents("by_owner"), await contents("items"))
      }
      await bench.settle()
      await bench.once(`${round} new build`, () => build("rebuilt"))
      await bench.execute("DROP MATERIALIZED VIEW bench.rebuilt")
    }
  },
}
