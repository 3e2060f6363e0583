// Measures `import --sstables` beside `import` over CQL, from one node of real Cassandra into one new node.
//
//   npm run bench -- import [--rows 1000000]
//
// Each row is a partition of about 200 bytes. The node's CPU time includes flushing what it received.
import { equal } from "node:assert/strict"
import { execFileSync, spawn } from "node:child_process"
import { randomBytes } from "node:crypto"
import { once } from "node:events"
import { join } from "node:path"
import { parseArgs } from "node:util"
import { BATCH_TYPE, type Connection } from "../cli/client/connection.ts"
import { Cassandra } from "../cluster-tests/oracle/cassandra.ts"
import { LAUNCHER, temporaryDirectory } from "../cluster-tests/processes/launcher.ts"
import { connect } from "../cluster-tests/sstables/answers.ts"
import { askNode } from "../node/admin/admin-client.ts"
import { allCpuUs } from "./cluster.ts"
import { cpuTime, residentMiB } from "./process-cpu.ts"
import { printTable } from "./report.ts"
import { startNode } from "./server-process.ts"

const [SOURCE, TARGET] = ["127.0.93.1", "127.0.93.2"]
const JMX_PORT = 7301
const SAMPLE_INTERVAL_MS = 50
const BATCH_ROWS = 500
/** Large batches on few threads fill Cassandra fastest, because its idle threads spin. */
const SETTINGS = [
  "write_request_timeout: 60s",
  "concurrent_writes: 2",
  "batch_size_warn_threshold: 1MiB",
  "batch_size_fail_threshold: 1MiB",
  `unlogged_batch_across_partitions_warn_threshold: ${BATCH_ROWS}`,
]
const SCHEMA = [
  "CREATE KEYSPACE bench WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
  "CREATE TABLE bench.rows (pk text, ck int, c0 text, c1 text, c2 text, c3 text, c4 text, PRIMARY KEY (pk, ck))",
]

export async function benchImport(args: readonly string[]): Promise<void> {
  const rows = Number(
    parseArgs({ args: [...args], options: { rows: { type: "string", default: "1000000" } } }).values.rows,
  )
  // The first command after a change of the source builds a bundle.
  execFileSync(process.execPath, [LAUNCHER, "import", "--help"])
  const tuning = { settings: SETTINGS, java: [`-Dcassandra.jmx.local.port=${JMX_PORT}`] }
  const cassandra = await Cassandra.startForSpeed(SOURCE, "2G", tuning)
  const directory = temporaryDirectory()
  try {
    const connection = await connect(SOURCE)
    await fill(connection, rows).finally(() => connection.close())
    await cassandra.nodetool(JMX_PORT, ["snapshot", "-t", "bench", "bench"])
    printTable([await measure(rows, ["--sstables", cassandra.dataDirectory, "--snapshot", "bench"])])
    printTable([await measure(rows, ["--from", SOURCE, "--state", join(directory.path, "state.json")])])
  } finally {
    await cassandra.stop()
    directory.remove()
  }
}

async function fill(connection: Connection, rows: number): Promise<void> {
  for (const statement of SCHEMA) await connection.query(statement)
  const prepared = await connection.prepare(
    "INSERT INTO bench.rows (pk, ck, c0, c1, c2, c3, c4) VALUES (?, 1, ?, ?, ?, ?, ?)",
  )
  for (let first = 0; first < rows; first += BATCH_ROWS) {
    const text = Buffer.from(randomBytes(BATCH_ROWS * 100).toString("hex"))
    const batch = Array.from({ length: Math.min(BATCH_ROWS, rows - first) }, (_, row) => {
      const texts = [0, 40, 80, 120, 160].map((at) => text.subarray(200 * row + at, 200 * row + at + 40))
      return { prepared, values: [Buffer.from(String(first + row)), ...texts] }
    })
    await connection.batch(BATCH_TYPE.unlogged, batch, {})
  }
}

async function measure(rows: number, source: readonly string[]): Promise<Record<string, string | number>> {
  const node = await startNode(TARGET, null, ["--begin"])
  const beforeUs = allCpuUs([node])
  const command = spawn(process.execPath, [LAUNCHER, "import", ...source, "--to", TARGET], { stdio: "inherit" })
  let [commandUs, peakMiB] = [0, 0]
  const sampler = setInterval(() => {
    commandUs = cpuTime(command.pid as number).allUs
    peakMiB = Math.max(peakMiB, residentMiB(command.pid as number))
  }, SAMPLE_INTERVAL_MS)
  try {
    const [code] = await once(command, "exit").finally(() => clearInterval(sampler))
    equal(code, 0)
    await askNode({ host: TARGET, port: "7199" }, "flush", [])
    return {
      import: source[0] as string,
      "command CPU us/row": commandUs / rows,
      "node CPU us/row": (allCpuUs([node]) - beforeUs) / rows,
      "command peak MiB": peakMiB,
    }
  } finally {
    await node.stop()
  }
}
