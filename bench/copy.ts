// Loads one CSV file with the COPY FROM of the real cqlsh and of the built-in shell, each into an empty table of one
// node. Times are medians for the whole command, including its start. The client's CPU time includes its child
// processes.
//
//   npm run bench -- copy [--rows 500000] [--runs 3]
import { execFile } from "node:child_process"
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { fileURLToPath } from "node:url"
import { parseArgs, promisify } from "node:util"
import { Connection } from "../cli/client/connection.ts"
import { CQLSH_ENVIRONMENT, cqlshOf } from "../cluster-tests/clients/cqlsh.ts"
import { installPython } from "../cluster-tests/clients/python.ts"
import { cpuTime } from "./process-cpu.ts"
import { median, printTable } from "./report.ts"
import { startNode } from "./server-process.ts"

const ADDRESS = "127.0.85.1"
const ROOT = fileURLToPath(new URL("..", import.meta.url))
const TOOLS: Readonly<Record<string, readonly string[]>> = {
  cqlsh: cqlshOf(join(ROOT, CQLSH_ENVIRONMENT)),
  "built-in": [process.execPath, join(ROOT, "node/launch.mjs"), "shell"],
}
const COLUMNS = "id bigint PRIMARY KEY, customer uuid, name text, quantity int, price double, placed timestamp"
const TICKS_PER_SECOND = 100

export async function benchCopy(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({
    args: [...args],
    options: { rows: { type: "string", default: "500000" }, runs: { type: "string", default: "3" } },
  })
  const rows = Number(values.rows)
  await installPython()
  const directory = mkdtempSync(join(tmpdir(), "belvedere-bench-"))
  writeFileSync(join(directory, "orders.csv"), Array.from({ length: rows }, (_, id) => orderLine(id)).join(""))
  const node = await startNode(ADDRESS, null)
  const timeouts = { connectTimeoutMs: 60_000, requestTimeoutMs: 60_000 }
  const connection = await Connection.open({ host: ADDRESS, port: node.port, ...timeouts })
  const samples: { tool: string; wall: number; client: number; server: number }[] = []
  try {
    await connection.query("CREATE KEYSPACE b WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
    for (let run = 0; run < Number(values.runs); run++)
      for (const [tool, [command, ...first]] of Object.entries(TOOLS)) {
        await connection.query(`CREATE TABLE b.orders (${COLUMNS})`)
        const copy = "COPY b.orders (id, customer, name, quantity, price, placed) FROM 'orders.csv'"
        const [startMs, clientBefore, serverBefore] = [performance.now(), childSeconds(), cpuTime(node.pid).allUs]
        await promisify(execFile)(command!, [...first, "-e", copy, ADDRESS], { cwd: directory })
        samples.push({
          tool,
          wall: (performance.now() - startMs) / 1000,
          client: childSeconds() - clientBefore,
          server: (cpuTime(node.pid).allUs - serverBefore) / 1e6,
        })
        const stored = Number((await connection.query("SELECT count(*) FROM b.orders")).rows[0]![0]!.readBigInt64BE())
        if (stored !== rows) throw new Error(`${tool} stored ${stored} of ${rows} rows`)
        await connection.query("DROP TABLE b.orders")
      }
  } finally {
    connection.close()
    await node.stop()
    rmSync(directory, { recursive: true, force: true })
  }
  const of = (tool: string, measure: "wall" | "client" | "server"): number =>
    median(samples.filter((sample) => sample.tool === tool).map((sample) => sample[measure]))
  printTable(
    Object.keys(TOOLS).map((tool) => ({
      tool,
      "rows/s": Math.round(rows / of(tool, "wall")),
      "wall s": of(tool, "wall").toFixed(2),
      "client CPU s": of(tool, "client").toFixed(2),
      "node CPU s": of(tool, "server").toFixed(2),
      "speed-up": (of("cqlsh", "wall") / of(tool, "wall")).toFixed(1),
    })),
  )
}

function orderLine(id: number): string {
  const customer = `5a1c395e-b41f-41e5-9d22-${(id % 50_000).toString(16).padStart(12, "0")}`
  const placed = new Date(1_700_000_000_000 + id * 1250).toISOString().replace("T", " ").replace("Z", "+0000")
  return `${id},${customer},"Item ${id % 977}, size ${id % 12}",${id % 40},${(id % 9973) / 100},${placed}\n`
}

/** The CPU time of the child processes that have ended: the fields cutime and cstime of proc(5). */
function childSeconds(): number {
  const fields = readFileSync("/proc/self/stat", "utf8").split(") ").at(-1)!.split(" ")
  return (Number(fields[13]) + Number(fields[14])) / TICKS_PER_SECOND
}
