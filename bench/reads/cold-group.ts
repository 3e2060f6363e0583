// Reads a group of 1,000,000 rows for the first time after a restart, while single rows are read alongside.
import { strictEqual } from "node:assert"
import { setTimeout as sleep } from "node:timers/promises"
import type { ReadsWorkload } from "../reads-bench.ts"

export const workload: ReadsWorkload = {
  nodes: 1,
  runsOnCassandra: false,
  async run(bench) {
    const rows = bench.scaled(1_000_000)
    await bench.execute("CREATE TABLE bench.sales (id text PRIMARY KEY, shop int, amount int)")
    await bench.execute(
      "CREATE MATERIALIZED VIEW bench.totals AS SELECT shop, count(*), sum(amount) FROM bench.sales GROUP BY shop",
    )
    await bench.fill(
      { query: "INSERT INTO bench.sales (id, shop, amount) VALUES (?, ?, ?)", values: `s${rows},i1,i100` },
      rows,
    )
    await bench.nodetool("flush")
    await bench.restart(0)
    await bench.settle()
    const readGroup = () => bench.execute("SELECT count, sum FROM bench.totals WHERE shop = 0")
    const readRow = () => bench.execute("SELECT * FROM bench.sales WHERE id = 'u000000000'")
    await readRow()
    const first = bench.once("first read of the group", readGroup)
    const waitsMs: number[] = []
    do {
      const startMs = performance.now()
      await readRow()
      waitsMs.push(performance.now() - startMs)
    } while ((await Promise.race([first, sleep(10, null)])) === null)
    waitsMs.sort((a, b) => a - b)
    bench.note("median read of a row meanwhile, ms", waitsMs[waitsMs.length >> 1] as number)
    bench.note("slowest read of a row meanwhile, ms", waitsMs.at(-1) as number)
    await bench.repeated("later reads of the group", readGroup)
    const scanned = await bench.once("sum over the table", () =>
      bench.execute("SELECT count(*), sum(amount) FROM bench.sales"),
    )
    strictEqual((await first)[0]?.values().join(), scanned[0]?.values().join())
  },
}
