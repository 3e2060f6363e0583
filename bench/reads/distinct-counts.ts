// Reads four distinct counts over two arguments, for one group of 100,000 rows and for a scan of 1,000 groups, beside
// count(*) of the same views.
import { strictEqual } from "node:assert"
import type { ReadsWorkload } from "../reads-bench.ts"

const COUNTS = `count(*) AS bids, count(DISTINCT id) AS ids, count(DISTINCT bidder) AS bidders,
  count(DISTINCT id) FILTER (WHERE auction < 500) AS low_ids, count(DISTINCT bidder) FILTER (WHERE auction < 500) AS low_bidders`

export const workload: ReadsWorkload = {
  nodes: 3,
  runsOnCassandra: false,
  async run(bench) {
    const rows = bench.scaled(100_000)
    await bench.execute("CREATE TABLE bench.bids (id text PRIMARY KEY, day int, auction int, bidder int)")
    for (const key of ["day", "auction"]) {
      await bench.execute(
        `CREATE MATERIALIZED VIEW bench.by_${key} AS SELECT ${COUNTS} FROM bench.bids GROUP BY ${key}`,
      )
      await bench.execute(`WAIT FOR VIEW bench.by_${key}`)
    }
    const insert = "INSERT INTO bench.bids (id, day, auction, bidder) VALUES"
    await bench.fill({ query: `${insert} (?, 1, ?, ?)`, values: `s${rows},i1000,i${rows}` }, rows)
    await bench.settle()
    const group = "FROM bench.by_day WHERE day = 1"
    const [first] = await bench.once("one group, first read", () => bench.execute(`SELECT * ${group}`))
    strictEqual(Number(first?.get("ids")), rows)
    for (const [what, from] of Object.entries({ "one group": group, "1,000 groups": "FROM bench.by_auction" })) {
      await bench.repeated(`${what}: distinct counts`, () => bench.execute(`SELECT * ${from}`))
      await bench.repeated(`${what}: count(*)`, () => bench.execute(`SELECT bids ${from}`))
    }
    let added = 0
    await bench.repeated("one group: a write and then distinct counts", async () => {
      await bench.execute(`${insert} ('new ${++added}', 1, 0, ${(added * 7919) % rows})`)
      await bench.execute(`SELECT * ${group}`)
    })
  },
}
