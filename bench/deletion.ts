// Measures how much a large deletion stalls other clients. It deletes one large partition of a table that has a view,
// while a second client keeps reading another table, and reports that client's worst latency.
//
//   npm run bench -- deletion [--rows 200000] [--address A] [--port P --pid PID] [--profile DIRECTORY]
//
// With --port it measures a server that is already running, such as Cassandra, and drops its keyspace `bench`.
import { setTimeout as sleep } from "node:timers/promises"
import { parseArgs } from "node:util"
import type { Connection } from "../cli/client/connection.ts"
import { connectTo } from "./cql-connection.ts"
import { cpuTime } from "./process-cpu.ts"
import { printTable } from "./report.ts"
import { createBenchKeyspace, runningServer, startNode } from "./server-process.ts"

const OPTIONS = {
  rows: { type: "string", default: "200000" },
  address: { type: "string", default: "127.0.83.1" },
  port: { type: "string" },
  pid: { type: "string", default: "0" },
  profile: { type: "string" },
} as const
const SCHEMA = [
  "DROP KEYSPACE IF EXISTS bench",
  "CREATE KEYSPACE bench WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
  "CREATE TABLE bench.log (p int, c int, x int, v text, PRIMARY KEY (p, c))",
  "CREATE TABLE bench.other (p int PRIMARY KEY)",
  "CREATE MATERIALIZED VIEW bench.by_x AS SELECT * FROM bench.log WHERE p IS NOT NULL AND c IS NOT NULL AND x IS NOT NULL PRIMARY KEY (x, p, c)",
]
const ROWS_PER_BATCH = 100
const VIEW_PARTITIONS = 1000
/** How long the server settles after loading, and then how long the baseline read latency is measured. */
const QUIET_MS = 2000

export async function benchDeletion(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({ args: [...args], options: OPTIONS })
  const rows = Number(values.rows)
  const server =
    values.port === undefined
      ? await startNode(values.address, values.profile ?? null)
      : runningServer(`${values.address}:${values.port}:${values.pid}`)
  try {
    await createBenchKeyspace(server, SCHEMA)
    const writer = await connectTo(server.address, server.port)
    for (let from = 0; from < rows; from += ROWS_PER_BATCH) {
      const inserts = Array.from(
        { length: ROWS_PER_BATCH },
        (_, index) =>
          `INSERT INTO bench.log (p, c, x, v) VALUES (1, ${from + index}, ${(from + index) % VIEW_PARTITIONS}, 'some value')`,
      )
      await writer.query(`BEGIN UNLOGGED BATCH ${inserts.join("; ")}; APPLY BATCH`)
    }
    await sleep(QUIET_MS)
    const others = new BackgroundReader(await connectTo(server.address, server.port))
    await sleep(QUIET_MS)
    const longestBefore = others.takeMaxLatencyMs()
    const cpuBefore = mainUs(server.pid)
    const begunMs = performance.now()
    const answer = await writer.query("DELETE FROM bench.log WHERE p = 1").then(() => "deleted", String)
    const answeredMs = performance.now()
    while (!(await isEmpty(writer))) await sleep(20)
    const measurement = {
      [answer]: rows,
      "answer after ms": answeredMs - begunMs,
      "view empty after ms": performance.now() - begunMs,
      "longest wait of others ms": others.takeMaxLatencyMs(),
      "before ms": longestBefore,
      "main thread CPU ms": (mainUs(server.pid) - cpuBefore) / 1000,
    }
    await others.stop()
    writer.close()
    console.log(JSON.stringify(measurement))
    printTable([measurement])
  } finally {
    await server.stop()
  }
}

function mainUs(pid: number): number {
  return pid === 0 ? Number.NaN : cpuTime(pid).mainUs
}

/** Whether the view is empty. Checks only the view partition of the last base row, whose update is sent last. */
async function isEmpty(connection: Connection): Promise<boolean> {
  const { rows } = await connection.query(`SELECT p FROM bench.by_x WHERE x = ${VIEW_PARTITIONS - 1} LIMIT 1`)
  return rows.length === 0
}

/** A client that reads one row of an unrelated table in a loop and records the worst latency. */
class BackgroundReader {
  readonly #connection: Connection
  #longestMs = 0
  #isStopped = false
  readonly #ended: Promise<void>

  constructor(connection: Connection) {
    this.#connection = connection
    this.#ended = this.#run()
  }
  takeMaxLatencyMs(): number {
    const longest = this.#longestMs
    this.#longestMs = 0
    return longest
  }
  async stop(): Promise<void> {
    this.#isStopped = true
    await this.#ended
    this.#connection.close()
  }
  async #run(): Promise<void> {
    while (!this.#isStopped) {
      const begunMs = performance.now()
      await this.#connection.query("SELECT p FROM bench.other WHERE p = 1")
      this.#longestMs = Math.max(this.#longestMs, performance.now() - begunMs)
      await sleep(1)
    }
  }
}
