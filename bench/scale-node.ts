// The parts of the scale benchmark (scale.ts) that use the native protocol: one node with a very large number of
// tables, and one node with a very large partition.
import { connectTo } from "./cql-connection.ts"
import { type Statement, runLoad } from "./load.ts"
import { cpuTime, residentMiB } from "./process-cpu.ts"
import { printTable } from "./report.ts"
import { type ServerProcess, createBenchKeyspace, nodetool, startNode } from "./server-process.ts"
import { inDirectory } from "./storage-measure.ts"

const ADDRESS = "127.64.5.1"
const KEYSPACE = "CREATE KEYSPACE bench WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}"
const REPORTS = 10
const ROW_BYTES = 4000
const READ_SECONDS = 5

/** Creates `count` tables in one keyspace, one at a time, and then measures a restart of the node. */
export async function largeSchema(count: number): Promise<void> {
  await inDirectory(async (directory) => {
    await withNode(directory, [], (server) => createTables(server, count))
    const startedMs = performance.now()
    await withNode(directory, [], async ({ pid }) =>
      printTable([{ "restart, s": (performance.now() - startedMs) / 1000, "resident MiB": residentMiB(pid) }]),
    )
  })
}

async function createTables({ address, port, pid }: ServerProcess, count: number): Promise<void> {
  const connection = await connectTo(address, port)
  await connection.query(KEYSPACE)
  const measurements = []
  for (let made = 0; made < count;) {
    const some = Math.min(Math.ceil(count / REPORTS), count - made)
    const beforeUs = cpuTime(pid).allUs
    for (let left = some; left > 0; left--)
      await connection.query(`CREATE TABLE bench.t${++made} (k int PRIMARY KEY, v text)`)
    measurements.push({
      tables: made,
      "CPU ms for one more": (cpuTime(pid).allUs - beforeUs) / some / 1000,
      "resident MiB": residentMiB(pid),
    })
    console.log(JSON.stringify(measurements.at(-1)))
  }
  connection.close()
  printTable(measurements)
}

/** Writes one partition of `bytes` bytes, compacts it into one SSTable, and reads from random positions in it. */
export async function widePartition(bytes: number): Promise<void> {
  const rows = Math.ceil(bytes / ROW_BYTES)
  await inDirectory((directory) =>
    withNode(directory, ["--compaction-throughput", "0"], async (server) => {
      const { target, address, pid } = server
      await createBenchKeyspace(server, [
        KEYSPACE,
        "CREATE TABLE bench.wide (pk int, ck text, v text, PRIMARY KEY (pk, ck))",
      ])
      const measurements: Record<string, string | number>[] = []
      const measure = async (what: string, statement: Statement, count?: number): Promise<void> => {
        const length =
          count === undefined ? { seconds: READ_SECONDS, warmSeconds: 1 } : { count, seconds: 0, warmSeconds: 0 }
        const { serverAllUs, p99Ms, errors } = await runLoad({
          ...target,
          ...statement,
          ...length,
          connections: 1,
          outstanding: count === undefined ? 1 : 64,
        })
        measurements.push({
          what,
          "CPU us": serverAllUs ?? Number.NaN,
          "p99 ms": p99Ms,
          errors,
          "resident MiB": residentMiB(pid),
        })
        console.log(JSON.stringify(measurements.at(-1)))
      }
      await measure(
        "write",
        { query: "INSERT INTO bench.wide (pk, ck, v) VALUES (0, ?, ?)", values: `s${rows},b${ROW_BYTES}` },
        rows,
      )
      await nodetool(address, "flush")
      await nodetool(address, "compact", "bench", "wide")
      const selections = {
        "one row": "ck = ?",
        "100 rows": "ck >= ? LIMIT 100",
        "100 rows backwards": "ck <= ? ORDER BY ck DESC LIMIT 100",
      }
      for (const [what, rest] of Object.entries(selections))
        await measure(what, { query: `SELECT * FROM bench.wide WHERE pk = 0 AND ${rest}`, values: `k${rows}` })
      printTable(measurements)
    }),
  )
}

async function withNode(
  directory: string,
  more: readonly string[],
  work: (server: ServerProcess) => Promise<void>,
): Promise<void> {
  const server = await startNode(ADDRESS, null, ["--begin", ...more], directory)
  try {
    await work(server)
  } finally {
    await server.stop()
  }
}
