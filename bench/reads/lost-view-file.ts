// Restarts a node without the SSTables of a view of 3,000 rows, and reads at ONE until the view has been repaired.
import { strictEqual } from "node:assert"
import { readdirSync, rmSync } from "node:fs"
import { join } from "node:path"
import { setTimeout as sleep } from "node:timers/promises"
import { types } from "cassandra-driver"
import type { ReadsWorkload } from "../reads-bench.ts"

const POLL_MS = 500
const MAX_POLLS = 1200

export const workload: ReadsWorkload = {
  nodes: 3,
  nodeArguments: ["--disk-failure-policy", "best_effort"],
  runsOnCassandra: false,
  async run(bench) {
    const rows = bench.scaled(3000)
    const count = async (table: string): Promise<number> =>
      Number((await bench.execute(`SELECT count(*) FROM bench.${table}`, types.consistencies.one))[0]!["count"])
    const isRepaired = async (): Promise<boolean> =>
      (await bench.execute("SELECT * FROM system_views.view_status"))[0]!["staleness_bound_ms"] !== null
    await bench.execute("CREATE TABLE bench.items (id text PRIMARY KEY, owner int, name text)")
    await bench.execute(
      "CREATE MATERIALIZED VIEW bench.by_owner AS SELECT * FROM bench.items WHERE owner IS NOT NULL PRIMARY KEY (owner, id)",
    )
    const query = "INSERT INTO bench.items (id, owner, name) VALUES (?, ?, ?)"
    await bench.fill({ query, values: `s${rows},i300,b34` }, rows)
    await bench.nodetool("flush")
    // A restart sends the view updates in the commit log again, which would restore a part of the view.
    await bench.restart(2)
    await bench.settle()
    await bench.restart(2, removeNewestTable)
    let shortReads = 0
    await bench.once("until the view is repaired", async () => {
      for (let polls = 0; !(await isRepaired()); polls++) {
        if (polls === MAX_POLLS) throw new Error("the view was not repaired")
        // The driver takes the coordinators in turn.
        for (const _ of bench.nodes) if ((await count("by_owner")) !== rows) shortReads++
        await sleep(POLL_MS)
      }
    })
    bench.note("reads that lacked rows", shortReads)
    for (const [table, what] of Object.entries({ by_owner: "count of the repaired view", items: "count of the table" }))
      await bench.repeated(what, async () => strictEqual(await count(table), rows))
  },
}

/** Deletes the SSTables of the table with the highest id. */
function removeNewestTable(directory: string): void {
  const tables = join(directory, "data", "tables")
  const newest = readdirSync(tables).reduce((a, b) => (Number(b) > Number(a) ? b : a), "0")
  for (const file of readdirSync(join(tables, newest))) rmSync(join(tables, newest, file))
}
