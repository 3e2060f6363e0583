// Measures what a write costs under each operator of a view, at a size and at ten times that size, on three nodes at
// QUORUM.
//
//   npm run bench -- operators [--only none,join] [--size 1000] [--seconds 1] [--profile DIRECTORY] [--address A]
//
// Every write changes an order in the largest group, which has --size rows (operator-tables.ts). CPU time is the sum over
// the nodes, with the view scrub paused. Each measurement lasts at least --seconds, after a short warm-up.
//
//   burst CPU us   one of 200 writes, with 64 in flight, until WAIT FOR VIEW returns
//   write CPU ms   a single write and WAIT FOR VIEW. Stages batch a burst, so only this shows one that rereads a group.
//   fresh CPU ms   the same, and a read that must show the write. This adds the work that views leave to readers.
//   fresh ms       the time that those three requests take
import { notDeepStrictEqual } from "node:assert"
import { parseArgs } from "node:util"
import { OperatorTables, concurrently } from "./operator-tables.ts"
import { OPERATOR_VIEWS, type OperatorView } from "./operator-views.ts"
import { type Measurement, ReadsBench } from "./reads-bench.ts"
import { printTable } from "./report.ts"

const OPTIONS = {
  only: { type: "string" },
  size: { type: "string", default: "1000" },
  seconds: { type: "string", default: "1" },
  profile: { type: "string" },
  address: { type: "string", default: "127.0.89.1" },
} as const
const BURST_ORDERS = 200
const WARM_SECONDS = 0.1

export async function benchOperators(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({ args: [...args], options: OPTIONS })
  const known = Object.keys(OPERATOR_VIEWS)
  const names = values.only?.split(",") ?? known
  const unknown = names.find((name) => !known.includes(name))
  if (unknown !== undefined) throw new Error(`there is no operator ${unknown}; choose from ${known.join(", ")}`)
  const [small, seconds] = [Number(values.size), Number(values.seconds)]
  if (!Number.isInteger(small) || small < BURST_ORDERS)
    throw new Error(`--size takes a whole number of at least ${BURST_ORDERS}`)
  if (!(seconds >= 0)) throw new Error("--seconds takes a number that is not negative")
  const measured = new Map<string, Measurement>()
  const cpuUs = (what: string): number => measured.get(what)!["CPU us"]!
  const rows: Record<string, string | number | null>[] = []
  const run = async (bench: ReadsBench): Promise<void> => {
    const both = [small, 10 * small].map((size) => new OperatorTables(bench.client, size))
    for (const tables of both) await tables.create()
    // This run only warms up the nodes and the driver.
    await measure(bench, both[1]!, OPERATOR_VIEWS["correlated-scalar"]!)
    for (const name of names) {
      for (const tables of both) {
        await measure(bench, tables, OPERATOR_VIEWS[name]!)
        rows.push({
          operator: name,
          size: tables.size.toLocaleString("en-US"),
          "burst CPU us": cpuUs("burst") / BURST_ORDERS,
          "write CPU ms": cpuUs("write") / 1000,
          "fresh CPU ms": cpuUs("fresh") / 1000,
          "fresh ms": measured.get("fresh")!.ms,
        })
        console.log(JSON.stringify(rows.at(-1)))
      }
    }
  }
  const { address, profile = null } = values
  const report = (measurement: Measurement): void => void measured.set(measurement.what, measurement)
  await ReadsBench.run(
    { nodes: 3, runsOnCassandra: false, run },
    { address, profile, seconds, scale: 1, isCassandra: false, report },
  )
  printTable(rows)
}

/** Creates the view, measures it, and leaves the tables as they were. */
async function measure(
  bench: ReadsBench,
  tables: OperatorTables,
  { query, change, undo, read }: OperatorView,
): Promise<void> {
  const untilCurrent = async (): Promise<void> => {
    if (query !== null) await tables.execute("WAIT FOR VIEW v USING TIMEOUT 9m")
  }
  const repeated = (what: string, work: () => Promise<void>): Promise<void> => bench.repeated(what, work, WARM_SECONDS)
  let isChanged = false as boolean
  const write = async (orders: number): Promise<void> => {
    isChanged = !isChanged
    const update = `UPDATE orders SET ${isChanged ? change : undo} WHERE id = :id`
    await concurrently(orders, (id) => tables.execute(update, { id }))
    await untilCurrent()
  }
  if (query !== null) await tables.execute(`CREATE MATERIALIZED VIEW v AS ${query}`)
  await untilCurrent()
  await bench.pauseScrubs()
  // Writes also update the caches that this read fills.
  await tables.execute(read)

  await repeated("burst", () => write(BURST_ORDERS))
  if (isChanged) await write(BURST_ORDERS)
  await repeated("write", () => write(1))
  let before = await tables.execute(read)
  await repeated("fresh", async () => {
    await write(1)
    const after = await tables.execute(read)
    notDeepStrictEqual(after, before, `the read does not show the write: ${query}`)
    before = after
  })
  if (isChanged) await write(1)
  if (query !== null) await tables.execute("DROP MATERIALIZED VIEW v")
}
