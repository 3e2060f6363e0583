// Reads the first ten waiting jobs from a view after 1,000,000 jobs have passed through it, beside a fresh view.
import { deepStrictEqual } from "node:assert"
import { types } from "cassandra-driver"
import type { ReadsWorkload } from "../reads-bench.ts"

const WAITING = 20
/** Cassandra fails a read that meets 100,000 tombstones, so it gets fewer jobs. */
const MAX_CASSANDRA_JOBS = 40_000
const { one, quorum, all } = types.consistencies

export const workload: ReadsWorkload = {
  nodes: 3,
  runsOnCassandra: true,
  async run(bench) {
    const write = (table: string, status: string, count: number): Promise<void> =>
      bench.fill(
        { query: `INSERT INTO bench.${table} (id, status) VALUES (?, '${status}')`, values: `s${count}` },
        count,
      )
    const jobs = Math.min(bench.scaled(1_000_000), bench.isCassandra ? MAX_CASSANDRA_JOBS : Infinity)
    bench.note("finished jobs", jobs)
    for (const [table, done] of Object.entries({ fresh: 0, worked: jobs })) {
      await bench.execute(`CREATE TABLE bench.${table} (id text PRIMARY KEY, status text)`)
      await bench.execute(
        `CREATE MATERIALIZED VIEW bench.${table}_by_status AS SELECT * FROM bench.${table} ` +
          "WHERE status IS NOT NULL AND id IS NOT NULL PRIMARY KEY (status, id)",
      )
      for (const status of done > 0 ? ["new", "done"] : []) {
        await write(table, status, done)
        if (!bench.isCassandra) await bench.nodetool("flush")
      }
    }
    await bench.execute("CREATE TABLE bench.by_status (id text, status text, PRIMARY KEY (status, id))")
    for (const table of ["fresh", "worked", "by_status"]) {
      for (let job = 0; job < WAITING; job++)
        await bench.execute(`INSERT INTO bench.${table} (id, status) VALUES ('waiting ${job}', 'new')`)
    }
    await bench.settle()
    const head = (table: string): string => `SELECT id FROM bench.${table} WHERE status = 'new' LIMIT 10`
    const expected = await bench.execute(head("by_status"))
    deepStrictEqual(await bench.once("first read", () => bench.execute(head("worked_by_status"), all)), expected)
    const tables = { by_status: "table", fresh_by_status: "fresh view", worked_by_status: "worked view" }
    for (const [level, consistency] of Object.entries({ ONE: one, QUORUM: quorum })) {
      for (const [table, what] of Object.entries(tables)) {
        const name = `${what} at ${level}`
        // Concurrent reads over that many tombstones would time out.
        if (bench.isCassandra && what === "worked view")
          await bench.repeated(name, () => bench.execute(head(table), consistency))
        else await bench.concurrent(name, { query: head(table), values: "" }, consistency)
        deepStrictEqual(await bench.execute(head(table), consistency), expected)
      }
    }
  },
}
