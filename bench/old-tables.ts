// Measures what a table's past costs on one node: expired windows under a busy view, the newest rows of many windows, and
// the first rows after a large deletion.
//
//   npm run bench -- old-tables [--windows 365] [--deleted 10000000] [--cassandra] [--address A]
//
// --cassandra repeats it on Cassandra, and needs what cluster-tests/oracle/cassandra.ts needs.
import { setTimeout as sleep } from "node:timers/promises"
import { parseArgs } from "node:util"
import { DEFAULTS } from "../node/settings/config.ts"
import { CassandraCluster } from "./cassandra-cluster.ts"
import { connectTo } from "./cql-connection.ts"
import { runLoad } from "./load.ts"
import { printTable } from "./report.ts"
import { type ServerProcess, nodetool, startNode } from "./server-process.ts"
import { untilIdle } from "./sustained.ts"

const OPTIONS = {
  windows: { type: "string", default: "365" },
  deleted: { type: "string", default: "10000000" },
  cassandra: { type: "boolean" },
  address: { type: "string", default: "127.0.94.1" },
} as const
const DAY_MICROS = 86_400e6
const FLUSH_PERIOD_MS = 100
const SERIES = `(k int, at int, v text, PRIMARY KEY (k, at)) WITH CLUSTERING ORDER BY (at DESC)
  AND compaction = {'class': 'TimeWindowCompactionStrategy', 'expired_sstable_check_frequency_seconds': 1}`

interface Database {
  readonly server: ServerProcess
  readonly nodetool: (...args: string[]) => Promise<string>
  /** Flushes a table that has FLUSH_PERIOD_MS. Starting nodetool for each window would take too long. */
  readonly endWindow: () => Promise<unknown>
}

type Results = Record<string, number>

export async function benchOldTables(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({ args: [...args], options: OPTIONS })
  const { address } = values
  const run = (database: Database): Promise<Results> =>
    measure(database, Number(values.windows), Number(values.deleted)).finally(() => database.server.stop())
  const flushUrl = `http://${address}:${DEFAULTS.adminPort}/operations/flush?keyspace=bench`
  const ours = await run({
    server: await startNode(address, null),
    nodetool: (...words) => nodetool(address, ...words),
    endWindow: async () => (await fetch(flushUrl, { method: "POST" })).text(),
  })
  const cluster = new CassandraCluster(address, "4G")
  const theirs =
    values.cassandra === true
      ? await run({
          server: await cluster.add(),
          nodetool: (...words) => cluster.nodetool(0, ...words),
          endWindow: () => sleep(3 * FLUSH_PERIOD_MS),
        })
      : {}
  printTable(Object.entries(ours).map(([name, value]) => ({ name, Belvedere: value, Cassandra: theirs[name] ?? null })))
}

async function measure(database: Database, windows: number, deleted: number): Promise<Results> {
  const { server } = database
  const connection = await connectTo(server.address, server.port)
  const load = { ...server.target, connections: 2, outstanding: 16, seconds: 0, warmSeconds: 0 }
  const flush = (): Promise<string> => database.nodetool("flush", "bench")
  const statistic = async (table: string, name: string): Promise<number> =>
    Number.parseInt((await database.nodetool("tablestats", `bench.${table}`)).split(`${name}:`)[1] ?? "")
  const readUs = async (table: string): Promise<number> => {
    await untilIdle(server.pid)
    const query = `SELECT * FROM bench.${table} WHERE k = ? LIMIT 10`
    const { serverAllUs, errors } = await runLoad({ ...load, query, values: "i1", seconds: 5, warmSeconds: 15 })
    if (errors > 0) throw new Error(`${errors} reads of ${table} failed`)
    return serverAllUs as number
  }
  const results: Results = {}
  await connection.query(
    "CREATE KEYSPACE bench WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
  )

  await connection.query(`CREATE TABLE bench.expiring ${SERIES} AND gc_grace_seconds = 5`)
  await connection.query(`CREATE MATERIALIZED VIEW bench.by_time AS SELECT k, at FROM bench.expiring
    WHERE k IS NOT NULL AND at IS NOT NULL PRIMARY KEY (at, k)`)
  const insert = "INSERT INTO bench.expiring (k, at, v) VALUES (?, ?, ?)"
  await runLoad({
    ...load,
    query: `${insert} USING TTL 30 AND TIMESTAMP 1`,
    values: "i200,i1000000,r2000",
    count: 10_000,
  })
  await flush()
  const expiredBytes = await statistic("expiring", "Space used (live)")
  const writing = runLoad({ ...load, query: insert, values: "i200,i1,b1", rate: 500, seconds: 70 })
  // Both databases look for expired files after a flush.
  await sleep(45_000).then(flush)
  await sleep(10_000)
  results["Expired data left under writes, %"] =
    (100 * (await statistic("expiring", "Space used (live)"))) / expiredBytes
  await writing

  await connection.query(`CREATE TABLE bench.series ${SERIES} AND memtable_flush_period_in_ms = ${FLUSH_PERIOD_MS}`)
  for (let day = 1; day <= windows; day++) {
    const row = (at: number): string => `INSERT INTO bench.series (k, at, v) VALUES (0, ${100 * day + at}, 'value');`
    const rows = Array.from({ length: 100 }, (_, at) => row(at)).join("")
    await connection.query(`BEGIN UNLOGGED BATCH USING TIMESTAMP ${day * DAY_MICROS} ${rows} APPLY BATCH`)
    await database.endWindow()
    if (day === 1 || day === windows) results[`Newest ten rows of ${day} windows, CPU us`] = await readUs("series")
  }
  results["Files of those windows"] = await statistic("series", "SSTable count")

  await connection.query(`CREATE TABLE bench.history (k int, at text, PRIMARY KEY (k, at))
    WITH compaction = {'class': 'SizeTieredCompactionStrategy', 'enabled': false}`)
  const history = { ...load, outstanding: 128, query: "INSERT INTO bench.history (k, at) VALUES (0, ?)" }
  await runLoad({ ...history, values: `s${deleted}`, count: deleted })
  await flush()
  await connection.query("DELETE FROM bench.history WHERE k = 0")
  await runLoad({ ...history, values: "s1", count: 1 })
  await flush()
  results[`LIMIT 10 after deleting ${deleted} rows, CPU us`] = await readUs("history")
  connection.close()
  console.log(JSON.stringify(results))
  return results
}
