// Measures what it costs to read views and indexes, beside the equivalent query on the table.
//
//   npm run bench -- reads [--only top-groups,queue-head] [--scales 1,10] [--cassandra] [--seconds 2]
//     [--profile DIRECTORY] [--address A]
//
// Each workload is a file in reads/ that exports `workload`, and runs on a new cluster once for each scale, which
// multiplies its size. --cassandra also runs the workloads that Cassandra supports on one Cassandra node; it has the
// same prerequisites as cluster-tests/oracle/cassandra.ts. --seconds is the duration of each repeated measurement.
import { readdirSync } from "node:fs"
import { parseArgs } from "node:util"
import { type Measurement, ReadsBench, type ReadsWorkload } from "./reads-bench.ts"
import { printTable } from "./report.ts"

const OPTIONS = {
  only: { type: "string" },
  scales: { type: "string", default: "1,10" },
  cassandra: { type: "boolean", default: false },
  seconds: { type: "string", default: "2" },
  profile: { type: "string" },
  address: { type: "string", default: "127.0.89.1" },
} as const

export async function benchReads(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({ args: [...args], options: OPTIONS })
  const known = readdirSync(new URL("reads", import.meta.url)).map((file) => file.replace(/\.ts$/, ""))
  const names = values.only?.split(",") ?? known
  const unknown = names.find((name) => !known.includes(name))
  if (unknown !== undefined) throw new Error(`there is no workload ${unknown}; choose from ${known.join(", ")}`)
  const scales = values.scales.split(",").map(Number)
  if (!scales.every((scale) => scale > 0)) throw new Error("--scales takes positive numbers, separated by commas")
  const rows: Record<string, string | number | null>[] = []
  for (const name of names) {
    const { workload } = (await import(`./reads/${name}.ts`)) as { workload: ReadsWorkload }
    for (const scale of scales) {
      for (const isCassandra of values.cassandra && workload.runsOnCassandra ? [false, true] : [false]) {
        const report = (measurement: Measurement): void => {
          rows.push({ workload: name, scale, server: isCassandra ? "Cassandra" : "Belvedere", ...measurement })
          console.log(JSON.stringify(rows.at(-1)))
        }
        const { address, profile = null } = values
        await ReadsBench.run(workload, {
          address,
          profile,
          seconds: Number(values.seconds),
          scale,
          isCassandra,
          report,
        })
      }
    }
  }
  printTable(rows)
}
