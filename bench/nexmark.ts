// Measures each view of examples/nexmark alone, on three nodes at QUORUM, beside the tables without a view.
//
//   npm run bench -- nexmark [--only none,q3,q19] [--events 50000] [--seconds 1] [--profile DIRECTORY] [--address A]
//
// Events are single inserts through cassandra-driver, and are timed until WAIT FOR VIEW returns. All events count, even
// those of tables that the view does not read. Views do much of their work on read, so the benchmark also scans each
// view twice, and reads its partitions in turn for --seconds. CPU time is the sum over the nodes, without the driver.
import { ok } from "node:assert"
import { parseArgs } from "node:util"
import { types } from "cassandra-driver"
import { SCHEMA, VIEWS } from "../cluster-tests/nexmark/scripts.ts"
import { type Event, events, insert, labels } from "../examples/nexmark/events.mjs"
import { type Measurement, ReadsBench } from "./reads-bench.ts"
import { printTable } from "./report.ts"

const OPTIONS = {
  only: { type: "string" },
  events: { type: "string", default: "50000" },
  seconds: { type: "string", default: "1" },
  profile: { type: "string" },
  address: { type: "string", default: "127.0.89.1" },
} as const
const NO_VIEW = "none"

export async function benchNexmark(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({ args: [...args], options: OPTIONS })
  const known = [NO_VIEW, ...VIEWS.keys()]
  const names = values.only?.split(",") ?? known
  const unknown = names.find((name) => !known.includes(name))
  if (unknown !== undefined) throw new Error(`there is no query ${unknown}; choose from ${known.join(", ")}`)
  const [count, seconds] = [Number(values.events), Number(values.seconds)]
  if (!Number.isInteger(count) || count < 500) throw new Error("--events takes a whole number of at least 500")
  if (!(seconds >= 0)) throw new Error("--seconds takes a number that is not negative")
  const stream = [...events(count)]
  const measured = new Map<string, Measurement>()
  const rows: Record<string, string | number | null>[] = []
  const run = async (bench: ReadsBench): Promise<void> => {
    // This run only warms up the nodes and the driver.
    await measure(bench, "q0", stream)
    for (const name of names) {
      measured.clear()
      await measure(bench, name, stream)
      const writes = measured.get("writes")!
      rows.push({
        query: name,
        "events/s": (count * 1000) / writes.ms!,
        "CPU us/event": writes["CPU us"]! / count,
        rows: measured.get("rows")?.value?.toLocaleString("en-US") ?? null,
        "first scan ms": measured.get("first scan")?.ms ?? null,
        "second scan ms": measured.get("second scan")?.ms ?? null,
        "partition ms": measured.get("partition")?.ms ?? null,
      })
      console.log(JSON.stringify(rows.at(-1)))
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

async function measure(bench: ReadsBench, name: string, stream: readonly Event[]): Promise<void> {
  const view = VIEWS.get(name)
  const untilCurrent = async (): Promise<void> => {
    if (view !== undefined) await bench.execute(`WAIT FOR VIEW nexmark.${name} USING TIMEOUT 9m`)
  }
  for (const text of SCHEMA.concat(view ?? [])) await bench.execute(text)
  await insert(bench.client, labels(stream.length))
  await untilCurrent()
  await bench.once("writes", () => insert(bench.client, stream.values()).then(untilCurrent))
  if (view !== undefined) await measureReads(bench, name)
  await bench.execute("DROP KEYSPACE nexmark")
}

async function measureReads(bench: ReadsBench, name: string): Promise<void> {
  const select = `SELECT * FROM nexmark.${name}`
  await bench.once("first scan", () => bench.execute(select))
  const rows = await bench.once("second scan", () => bench.execute(select))
  ok(rows.length > 0, `${name} is empty`)
  bench.note("rows", rows.length)
  const columns = await bench.execute(
    `SELECT * FROM system_schema.columns WHERE keyspace_name = 'nexmark' AND table_name = '${name}'`,
  )
  const partitionKeys = columns.filter(({ kind }) => kind === "partition_key").map((row): string => row["column_name"])
  const query = `${select} WHERE ${partitionKeys.map((column) => `"${column}" = ?`).join(" AND ")}`
  const rowKeys = rows.map((row) => partitionKeys.map((column): unknown => row[column]))
  const keys = [...new Map(rowKeys.map((key) => [JSON.stringify(key), key])).values()]
  const options = { prepare: true, consistency: types.consistencies.quorum, fetchSize: rows.length + 1 }
  let next = 0
  await bench.repeated("partition", () => bench.client.execute(query, keys[next++ % keys.length], options))
}
