// Counts 100,000 rows whose TTLs are scattered over 200 seconds, once a second.
import { ok } from "node:assert"
import { setTimeout as sleep } from "node:timers/promises"
import type { ReadsWorkload } from "../reads-bench.ts"

const READS = 10

export const workload: ReadsWorkload = {
  nodes: 1,
  runsOnCassandra: false,
  async run(bench) {
    const rows = bench.scaled(100_000)
    await bench.execute("CREATE TABLE bench.leases (id text PRIMARY KEY, owner int)")
    await bench.execute("CREATE MATERIALIZED VIEW bench.active AS SELECT count(*) FROM bench.leases")
    const query = "INSERT INTO bench.leases (id, owner) VALUES (?, ?) USING TTL ?"
    await bench.fill({ query, values: `s${rows},i1000,i200` }, rows)
    await bench.settle()
    const count = async (text: string): Promise<number> => Number((await bench.execute(text))[0]?.get(0))
    const fromView = () => count("SELECT count FROM bench.active")
    const fromTable = () => count("SELECT count(owner) FROM bench.leases")
    const first = await bench.once("first count", fromView)
    let last = first
    await bench.once(`${READS} counts, a second apart`, async () => {
      for (let read = 0; read < READS; read++) last = await sleep(1000).then(fromView)
    })
    bench.note("rows that expired meanwhile", first - last)
    const scanned = await fromTable()
    ok(last >= scanned && scanned >= (await fromView()), "the table's count lies between two counts of the view")
    await bench.repeated("one count over the table", fromTable)
  },
}
