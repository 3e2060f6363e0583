// Fills one node with rows of 2,000 bytes that do not compress, and then maintains the table while a client overwrites
// and reads 500 rows a second each. The extra disk space and the memory should not depend on the size.
//
//   npm run bench -- full-node [--gigabytes 20] [--address A]
//
// "Extra GB" is the peak of the table's files above their size before or after the operation, whichever is larger.
import { globSync, statSync } from "node:fs"
import { parseArgs } from "node:util"
import { type LoadResult, runLoad } from "./load.ts"
import { cpuTime, residentMiB, writtenBytes } from "./process-cpu.ts"
import { type Row, printTable } from "./report.ts"
import { type ServerProcess, createBenchKeyspace, nodetool, startNode } from "./server-process.ts"

const OPTIONS = {
  gigabytes: { type: "string", default: "20" },
  address: { type: "string", default: "127.0.93.1" },
} as const
const ROW_BYTES = 2000
const INSERT = "INSERT INTO bench.t (k, v) VALUES (?, ?)"
const MAX_ROUNDS = 10_000

export async function benchFullNode(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({ args: [...args], options: OPTIONS })
  const count = Math.round((Number(values.gigabytes) * 1e9) / ROW_BYTES)
  const node = await startNode(values.address, null, ["--begin", "--compaction-throughput", "0"])
  const cql = (text: string): Promise<void> => createBenchKeyspace(node, [text])
  const fill = { ...node.target, query: INSERT, values: `s${count},r${ROW_BYTES}`, count }
  const operations: Record<string, () => Promise<unknown>> = {
    load: async () => {
      const { errors } = await runLoad({ ...fill, connections: 2, outstanding: 32, seconds: 0, warmSeconds: 0 })
      if (errors > 0) console.error(`${errors} writes of the load failed`)
    },
    "ALTER to leveled": () => cql("ALTER TABLE bench.t WITH compaction = {'class': 'LeveledCompactionStrategy'}"),
    "major compaction": () => nodetool(node.address, "compact", "bench"),
  }
  const rows: Row[] = []
  try {
    await cql("CREATE KEYSPACE bench WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
    await cql("CREATE TABLE bench.t (k text PRIMARY KEY, v text)")
    for (const [operation, work] of Object.entries(operations)) {
      rows.push({ operation, ...(await measure(node, count, work)) })
      console.log(JSON.stringify(rows.at(-1)))
    }
  } finally {
    await node.stop()
  }
  printTable(rows)
}

/** Measures the work and the compactions that follow it. */
async function measure(node: ServerProcess, keys: number, work: () => Promise<unknown>): Promise<Row> {
  const { pid } = node
  const before = { ...filesOf(node), cpuUs: cpuTime(pid).allUs, written: writtenBytes(pid), ms: performance.now() }
  let [peakBytes, peakMiB, isDone] = [0, 0, false]
  const sampling = setInterval(() => {
    peakBytes = Math.max(peakBytes, filesOf(node).bytes)
    peakMiB = Math.max(peakMiB, residentMiB(pid))
  }, 500)
  const results: LoadResult[] = []
  const client = async (): Promise<void> => {
    const inTurnWith = [{ query: "SELECT v FROM bench.t WHERE k = ?", values: `k${keys}` }]
    const load = { ...node.target, query: INSERT, values: `k${keys},r${ROW_BYTES}`, inTurnWith, rate: 1000 }
    while (results.length < MAX_ROUNDS) {
      results.push(await runLoad({ ...load, connections: 1, outstanding: 1024, seconds: 10, warmSeconds: 0 }))
      if (isDone && /pending tasks:? +0/.test(await nodetool(node.address, "compactionstats"))) return
    }
  }
  await Promise.all([work().finally(() => (isDone = true)), client()]).finally(() => clearInterval(sampling))
  const { files, bytes } = filesOf(node)
  return {
    seconds: Math.round((performance.now() - before.ms) / 1000),
    "CPU s": (cpuTime(pid).allUs - before.cpuUs) / 1e6,
    files,
    GB: bytes / 1e9,
    "extra GB": Math.max(0, peakBytes - Math.max(bytes, before.bytes)) / 1e9,
    "written GB": (writtenBytes(pid) - before.written) / 1e9,
    "peak MiB": peakMiB,
    "worst p99 ms": results.reduce((worst, { p99Ms }) => Math.max(worst, p99Ms), 0),
    errors: results.reduce((sum, { errors }) => sum + errors, 0),
  }
}

function filesOf({ directory }: ServerProcess): { files: number; bytes: number } {
  const paths = globSync(`${directory}/**/tables/1000/*.sst*`)
  const bytes = paths.reduce((sum, path) => sum + (statSync(path, { throwIfNoEntry: false })?.size ?? 0), 0)
  return { files: paths.length, bytes }
}
