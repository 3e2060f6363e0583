// Three writes to one read, as fast as a node takes them, through many flushes and compactions. Ends with code 1 unless throughput
// holds, memory stays flat, compaction keeps up and no request fails.
//
//   npm run bench -- soak [--periods 10] [--seconds 60] [--keys 20000000] [--memtable-space 64] [--address A] [--filled]
//
// --filled writes every key first, and lets compaction finish. Without it the table grows, and ever more reads find a row and must fetch its block.
import { setTimeout as sleep } from "node:timers/promises"
import { parseArgs } from "node:util"
import { DEFAULTS } from "../node/settings/config.ts"
import { runLoad } from "./load.ts"
import { SCHEMA, readRow, rowsInOrder, writeRow } from "./node-workloads.ts"
import { residentMiB } from "./process-cpu.ts"
import { printTable } from "./report.ts"
import { type ServerProcess, createBenchKeyspace, startNode } from "./server-process.ts"
import { untilIdle } from "./sustained.ts"

const OPTIONS = {
  periods: { type: "string", default: "10" }, seconds: { type: "string", default: "60" }, keys: { type: "string", default: "20000000" },
  "memtable-space": { type: "string", default: "64" }, address: { type: "string", default: "127.64.4.1" }, filled: { type: "boolean" },
} as const
const LEAST_THROUGHPUT = 0.85
/** Of the last period against the one in the middle: until then caches fill. */
const MOST_GROWTH = 1.1
const MOST_BEHIND = 20
const LOOK_EVERY_MS = 1000
const LONGEST_SETTLING_MS = 600_000

export async function benchSoak(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({ args: [...args], options: OPTIONS })
  const server = await startNode(values.address, null, ["--begin", "--memtable-space", values["memtable-space"]])
  const periods: Awaited<ReturnType<typeof runPeriod>>[] = []
  try {
    await createBenchKeyspace(server, SCHEMA)
    if (values.filled === true) await fill(server, Number(values.keys))
    while (periods.length < Number(values.periods)) {
      periods.push(await runPeriod(server, periods.length + 1, Number(values.keys), Number(values.seconds)))
      console.log(JSON.stringify(periods.at(-1)))
    }
  } finally {
    await server.stop()
  }
  printTable(periods)
  const throughput = periods.at(-1)!["requests/s"] / periods[0]!["requests/s"]
  const growth = periods.at(-1)!["resident MiB"] / periods[(periods.length - 1) >> 1]!["resident MiB"]
  const behind = Math.max(...periods.map((period) => period["SSTables behind"]))
  const errors = periods.reduce((sum, period) => sum + period.errors, 0)
  const checks = [
    [`throughput, last to first: at least ${LEAST_THROUGHPUT}`, throughput, throughput >= LEAST_THROUGHPUT],
    [`memory, last to middle: at most ${MOST_GROWTH}`, growth, growth <= MOST_GROWTH],
    [`SSTables behind: at most ${MOST_BEHIND}`, behind, behind <= MOST_BEHIND],
    ["errors: none", errors, errors === 0],
  ] as const
  printTable(checks.map(([check, found, holds]) => ({ check, found, holds: holds ? "yes" : "NO" })))
  if (checks.some(([, , holds]) => !holds)) process.exitCode = 1
}

/** A first period that compacted what the filling has left would be slow, and an easy measure for the last. */
async function fill({ target, pid }: ServerProcess, keys: number): Promise<void> {
  await runLoad({ ...target, ...rowsInOrder(keys), connections: 8, outstanding: 64, seconds: 0, warmSeconds: 0 })
  await untilIdle(pid, LONGEST_SETTLING_MS)
}

/** Memory and backlog are the highest that were seen. The client's work hardly changes: its CPU time shows roughly how fast the host was. */
async function runPeriod(server: ServerProcess, period: number, keys: number, seconds: number) {
  const write = writeRow(keys)
  const statements = { ...write, inTurnWith: [write, write, readRow(keys)] }
  const running = runLoad({ ...server.target, ...statements, connections: 8, outstanding: 64, seconds, warmSeconds: 0 })
  let behind = 0
  let resident = 0
  do {
    behind = Math.max(behind, await sstablesBehind(server))
    resident = Math.max(resident, residentMiB(server.pid))
  } while ((await Promise.race([running, sleep(LOOK_EVERY_MS, null)])) === null)
  const { requestsPerSecond, serverAllUs, clientUs, p99Ms, errors } = await running
  return {
    period: String(period), "requests/s": requestsPerSecond, "all us": serverAllUs, "client us": clientUs, "p99 ms": p99Ms, errors,
    "resident MiB": resident, "SSTables behind": behind,
  }
}

async function sstablesBehind({ address }: ServerProcess): Promise<number> {
  const metrics = await (await fetch(`http://${address}:${DEFAULTS.adminPort}/metrics`)).text()
  const found = /^belvedere_table_sstables_behind\{.*"rows".*\} (\d+)/m.exec(metrics)
  if (found === null) throw new Error("the node's metrics do not say how far compaction is behind")
  return Number(found[1])
}
