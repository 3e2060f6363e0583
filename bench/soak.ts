// A soak test: three writes to one read, as fast as the node accepts them, through many flushes and compactions. It
// exits with code 1 unless throughput holds, memory stays flat, compaction keeps up and no request fails.
//
//   npm run bench -- soak [--periods 10] [--seconds 60] [--keys 20000000] [--memtable-space 64] [--address A]
//     [--filled] [--twin ADDRESS]
//
// --filled writes every key first and lets compaction finish. Without it the table grows during the run, so more and
// more reads find a row and must fetch its block.
//
// --twin is for hosts whose speed varies from minute to minute. A second node, the twin, is prepared in the same way
// and then paused. It runs its first period while the main node runs its last, in alternating time slices, and those
// two periods are compared.
import { setTimeout as sleep } from "node:timers/promises"
import { parseArgs } from "node:util"
import { DEFAULTS } from "../node/settings/config.ts"
import { runLoad } from "./load.ts"
import { SCHEMA, readRow, rowsInOrder, writeRow } from "./node-workloads.ts"
import { residentMiB } from "./process-cpu.ts"
import { median, printTable } from "./report.ts"
import { type ServerProcess, createBenchKeyspace, startNode, whilePaused } from "./server-process.ts"
import { untilIdle } from "./sustained.ts"

const OPTIONS = {
  periods: { type: "string", default: "10" },
  seconds: { type: "string", default: "60" },
  keys: { type: "string", default: "20000000" },
  "memtable-space": { type: "string", default: "64" },
  address: { type: "string", default: "127.64.4.1" },
  filled: { type: "boolean" },
  twin: { type: "string" },
} as const
/** The lowest acceptable throughput in the last period, relative to the first. */
const MIN_THROUGHPUT_RATIO = 0.85
/** The limit on resident memory in the last period relative to the middle one. Caches are still filling before that. */
const MAX_MEMORY_GROWTH = 1.1
const MAX_SSTABLES_BEHIND = 20
const SAMPLE_INTERVAL_MS = 1000
const MAX_SETTLING_MS = 600_000
/**
 * The time slice with --twin: long enough to refill the CPU caches, and short enough that a change in the host's speed
 * affects both nodes alike.
 */
const TIME_SLICE_MS = 500

type Period = Omit<Awaited<ReturnType<typeof runPeriod>>, "p99 ms"> & { readonly "p99 ms": number | null }

export async function benchSoak(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({ args: [...args], options: OPTIONS })
  const [count, keys, seconds] = [Number(values.periods), Number(values.keys), Number(values.seconds)]
  const servers: ServerProcess[] = []
  const periods: Period[] = []
  let twinsFirst: Period | null = null
  try {
    for (const address of values.twin === undefined ? [values.address] : [values.address, values.twin]) {
      servers.push(await startNode(address, null, ["--begin", "--memtable-space", values["memtable-space"]]))
    }
    for (const server of servers) await createBenchKeyspace(server, SCHEMA)
    if (values.filled === true) await Promise.all(servers.map((server) => fill(server, keys)))
    const [server, twin] = servers as [ServerProcess, ServerProcess?]
    const runUpTo = async (last: number): Promise<void> => {
      while (periods.length < last) {
        periods.push(await runPeriod(server, String(periods.length + 1), keys, seconds))
        console.log(JSON.stringify(periods.at(-1)))
      }
    }
    if (twin === undefined) {
      await runUpTo(count)
    } else {
      await whilePaused(twin, () => runUpTo(count - 1))
      const both = Promise.all([
        runPeriod(server, String(count), keys, 2 * seconds),
        runPeriod(twin, "the twin's 1", keys, 2 * seconds),
      ])
      await takeTurns(server, twin, both)
      const [last, first] = (await both).map(correctForPauses) as [Period, Period]
      periods.push(last)
      twinsFirst = first
    }
  } finally {
    await Promise.all(servers.map((server) => server.stop()))
  }
  const all = twinsFirst === null ? periods : [...periods, twinsFirst]
  printTable(all)
  const throughput = periods.at(-1)!["requests/s"] / (twinsFirst ?? periods[0]!)["requests/s"]
  const growth = periods.at(-1)!["resident MiB"] / periods[(periods.length - 1) >> 1]!["resident MiB"]
  const behind = Math.max(...periods.map((period) => period["SSTables behind"]))
  const errors = all.reduce((sum, period) => sum + period.errors, 0)
  const checks = [
    [
      `throughput, last to ${twinsFirst === null ? "" : "the twin's "}first: at least ${MIN_THROUGHPUT_RATIO}`,
      throughput,
      throughput >= MIN_THROUGHPUT_RATIO,
    ],
    [`memory, last to middle: at most ${MAX_MEMORY_GROWTH}`, growth, growth <= MAX_MEMORY_GROWTH],
    [`SSTables behind: at most ${MAX_SSTABLES_BEHIND}`, behind, behind <= MAX_SSTABLES_BEHIND],
    ["errors: none", errors, errors === 0],
  ] as const
  printTable(checks.map(([check, found, holds]) => ({ check, found, holds: holds ? "yes" : "NO" })))
  if (checks.some(([, , holds]) => !holds)) process.exitCode = 1
}

/**
 * Writes every key and waits for compaction. Leftover compaction would slow down the first period and make it too easy
 * a baseline for the last.
 */
async function fill({ target, pid }: ServerProcess, keys: number): Promise<void> {
  await runLoad({ ...target, ...rowsInOrder(keys), connections: 8, outstanding: 64, seconds: 0, warmSeconds: 0 })
  await untilIdle(pid, MAX_SETTLING_MS)
}

/** Pauses the two servers alternately until `until` resolves, so that only one of them runs at a time. */
async function takeTurns(one: ServerProcess, other: ServerProcess, until: Promise<unknown>): Promise<void> {
  for (let turn = 0; ; turn++) {
    if (
      (await whilePaused(turn % 2 === 0 ? one : other, () => Promise.race([until, sleep(TIME_SLICE_MS, null)]))) !==
      null
    )
      return
  }
}

/**
 * Corrects a period in which the server was paused half the time. It doubles the throughput and drops the latency,
 * which only reflects the pauses.
 */
function correctForPauses(period: Period): Period {
  return { ...period, "requests/s": 2 * period["requests/s"], "p99 ms": null }
}

/**
 * Runs one period. Resident memory and compaction backlog are the highest values sampled, and the SSTable count is the
 * median. The client's work per request is nearly constant, so its CPU time is a rough measure of the host's speed.
 */
async function runPeriod(server: ServerProcess, period: string, keys: number, seconds: number) {
  const write = writeRow(keys)
  const statements = { ...write, inTurnWith: [write, write, readRow(keys)] }
  const running = runLoad({ ...server.target, ...statements, connections: 8, outstanding: 64, seconds, warmSeconds: 0 })
  let behind = 0
  let resident = 0
  const files: number[] = []
  do {
    const metric = await tableMetrics(server)
    behind = Math.max(behind, metric("belvedere_table_sstables_behind"))
    files.push(metric("cassandra_table_live_sstables"))
    resident = Math.max(resident, residentMiB(server.pid))
  } while ((await Promise.race([running, sleep(SAMPLE_INTERVAL_MS, null)])) === null)
  const { requestsPerSecond, serverAllUs, clientUs, p99Ms, errors } = await running
  return {
    period,
    "requests/s": requestsPerSecond,
    "all us": serverAllUs,
    "client us": clientUs,
    "p99 ms": p99Ms,
    errors,
    "resident MiB": resident,
    SSTables: median(files),
    "SSTables behind": behind,
  }
}

async function tableMetrics({ address }: ServerProcess): Promise<(name: string) => number> {
  const metrics = await (await fetch(`http://${address}:${DEFAULTS.adminPort}/metrics`)).text()
  return (name) => {
    const found = new RegExp(`^${name}\\{.*"rows".*\\} (\\d+)`, "m").exec(metrics)
    if (found === null) throw new Error(`the node's metrics have no ${name}`)
    return Number(found[1])
  }
}
