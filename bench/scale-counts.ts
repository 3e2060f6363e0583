// The parts of the scale benchmark (scale.ts) in which one node has very many views, connections or rows in a partition.
import { setTimeout as sleep } from "node:timers/promises"
import type { Connection } from "../cli/client/connection.ts"
import { pauseScrubs } from "./cluster.ts"
import { connectTo } from "./cql-connection.ts"
import { type Statement, runLoad } from "./load.ts"
import { OperationMeter } from "./operation-meter.ts"
import { type ServerProcess, nodetool, startNode } from "./server-process.ts"

const ADDRESS = "127.64.5.1"
const TABLES_PER_VIEW = 10 / 3
const STATEMENTS = 50
const REQUESTS = 20_000
const IDLE_SECONDS = 10
const SCHEMA_CHANGES = {
  "CREATE TABLE": (name: string) => `CREATE TABLE ${name} (k text PRIMARY KEY, v text)`,
  "CREATE VIEW": (name: string) =>
    `CREATE MATERIALIZED VIEW v_${name} AS SELECT * FROM ${name} WHERE v IS NOT NULL AND k IS NOT NULL PRIMARY KEY (v, k)`,
  "ALTER TABLE": (name: string) => `ALTER TABLE ${name} ADD w int`,
  TRUNCATE: (name: string) => `TRUNCATE ${name}`,
  "DROP VIEW": (name: string) => `DROP MATERIALIZED VIEW v_${name}`,
  "DROP TABLE": (name: string) => `DROP TABLE ${name}`,
} as const

interface Rig {
  readonly server: ServerProcess
  readonly connection: Connection
  readonly measure: (operation: string, units: number, work: () => Promise<unknown>) => Promise<void>
  /** Measures `count` executions of a prepared statement. */
  readonly load: (operation: string, statement: Statement, count?: number) => Promise<void>
}

/** Measures schema changes, writes and idle time beside a tenth of the views and their tables, and beside all of them. */
export function manyViews(count: number): Promise<void> {
  return withRig(async ({ connection, measure, load }) => {
    let [tables, views] = [0, 0]
    for (const size of [Math.ceil(count / 10), count]) {
      while (tables < Math.round(size * TABLES_PER_VIEW))
        await connection.query(SCHEMA_CHANGES["CREATE TABLE"](`t${tables++}`))
      while (views < size) await connection.query(SCHEMA_CHANGES["CREATE VIEW"](`t${views++}`))
      const beside = `${tables} tables, ${views} views`
      await measure(`${beside}: idle second`, IDLE_SECONDS, () => sleep(1000 * IDLE_SECONDS))
      for (const [name, textOf] of Object.entries(SCHEMA_CHANGES))
        await measure(`${beside}: ${name}`, STATEMENTS, async () => {
          for (let index = 0; index < STATEMENTS; index++) await connection.query(textOf(`extra${index}`))
        })
      await load(`${beside}: write`, {
        query: "INSERT INTO bench.t0 (k, v) VALUES (?, ?)",
        values: `s${REQUESTS},k1000`,
      })
      await connection.query("TRUNCATE t0")
    }
  })
}

/** Measures reads that take turns over a tenth of the connections, and over all of them. */
export function manyConnections(count: number): Promise<void> {
  return withRig(async ({ server, connection, measure }) => {
    await connection.query(SCHEMA_CHANGES["CREATE TABLE"]("t"))
    await connection.query("INSERT INTO t (k, v) VALUES ('a', 'b')")
    const read = await connection.prepare("SELECT * FROM bench.t WHERE k = 'a'")
    const open: Connection[] = []
    for (const size of [Math.ceil(count / 10), count]) {
      await measure(`${size} connections: connect`, size - open.length, async () => {
        while (open.length < size) open.push(await connectTo(server.address, server.port))
      })
      await measure(`${size} connections: idle second`, IDLE_SECONDS, () => sleep(1000 * IDLE_SECONDS))
      const rounds = Math.ceil(REQUESTS / size)
      await measure(`${size} connections: read`, rounds * size, async () => {
        for (let round = 0; round < rounds; round++) await Promise.all(open.map((each) => each.execute(read)))
      })
    }
    for (const each of open) each.close()
  })
}

/** Measures one partition of small rows, from its first write to its deletion under a view. */
export function longPartition(rows: number): Promise<void> {
  return withRig(async ({ server: { address }, connection, measure, load }) => {
    const withView = async (text: string): Promise<void> => {
      await connection.query(text)
      await connection.query("WAIT FOR VIEW v USING TIMEOUT 1h")
      await pauseScrubs(address)
    }
    await connection.query("CREATE TABLE t (p int, c text, v text, PRIMARY KEY (p, c))")
    await load("write", { query: "INSERT INTO bench.t (p, c, v) VALUES (0, ?, ?)", values: `s${rows},k${rows}` }, rows)
    await measure("flush and compact", rows, async () => {
      await nodetool(address, "flush")
      await nodetool(address, "compact", "bench", "t")
    })
    const selections = { "one row": "c = ?", "10 rows backwards": "c <= ? ORDER BY c DESC LIMIT 10" }
    for (const [name, rest] of Object.entries(selections))
      await load(`read ${name}`, { query: `SELECT * FROM bench.t WHERE p = 0 AND ${rest}`, values: `k${rows}` })
    await measure("read all pages", rows, async () => {
      const text = "SELECT * FROM t WHERE p = 0"
      let { pagingState } = await connection.query(text, { pageSize: 5000 })
      while (pagingState !== null) ({ pagingState } = await connection.query(text, { pageSize: 5000, pagingState }))
    })
    await measure("build a view", rows, () =>
      withView("CREATE MATERIALIZED VIEW v AS SELECT * FROM t WHERE v IS NOT NULL PRIMARY KEY (v, p, c)"),
    )
    await nodetool(address, "settimeout", "write", "3600000")
    await measure("delete the partition", rows, () => withView("DELETE FROM t WHERE p = 0"))
  })
}

async function withRig(work: (rig: Rig) => Promise<void>): Promise<void> {
  const server = await startNode(ADDRESS, null, ["--begin", "--compaction-throughput", "0"])
  const meter = new OperationMeter()
  const measure: Rig["measure"] = (operation, units, run) => meter.measure(operation, [server], units, run)
  const load: Rig["load"] = (operation, statement, count = REQUESTS) =>
    measure(operation, count, async () => {
      const shape = { connections: 1, outstanding: 64, seconds: 0, warmSeconds: 0 }
      const { errors } = await runLoad({ ...server.target, ...statement, ...shape, count })
      if (errors > 0) console.error(`warning: ${errors} of ${count} requests failed`)
    })
  try {
    const connection = await connectTo(server.address, server.port)
    await connection.query(
      "CREATE KEYSPACE bench WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
    )
    await connection.query("USE bench")
    await work({ server, connection, measure, load })
    connection.close()
  } finally {
    await server.stop()
    meter.print()
  }
}
