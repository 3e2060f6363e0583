// Measures live queries on three nodes at replication factor 3 and QUORUM: the combined CPU time of the nodes while
// subscriptions to different partitions are idle, and the time from sending a write until a subscriber has it.
//
//   npm run bench -- subscriptions [--subscriptions 1000] [--seconds 60] [--changes 200] [--heartbeat 5s]
//     [--only table,view,aggregate] [--address A] [--profile DIRECTORY]
//
// Like a driver, each subscriber fetches every page from the next node. The background view scrub is paused, because
// it would check the new rows during the measurement, with or without subscribers.
import { setTimeout as sleep } from "node:timers/promises"
import { parseArgs } from "node:util"
import { Connection } from "../cli/client/connection.ts"
import type { Prepared, Result } from "../cli/client/response.ts"
import type { JobStatus } from "../coordinator/views/jobs/job-status.ts"
import { CONSISTENCY } from "../cql/errors.ts"
import { DEFAULTS } from "../node/settings/config.ts"
import { addressAfter, allCpuUs } from "./cluster.ts"
import { int32 } from "./cql-connection.ts"
import { median, printTable } from "./report.ts"
import { type ServerProcess, createBenchKeyspace, startNode } from "./server-process.ts"

const OPTIONS = {
  subscriptions: { type: "string", default: "1000" },
  seconds: { type: "string", default: "60" },
  changes: { type: "string", default: "200" },
  only: { type: "string" },
  heartbeat: { type: "string" },
  address: { type: "string", default: "127.0.84.1" },
  profile: { type: "string" },
} as const
const SCHEMA = [
  "CREATE KEYSPACE bench WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}",
  "CREATE TABLE bench.scores (player int PRIMARY KEY, game int, points int)",
  "CREATE MATERIALIZED VIEW bench.by_game AS SELECT * FROM bench.scores PRIMARY KEY (game, player)",
  "CREATE MATERIALIZED VIEW bench.totals AS SELECT game, sum(points) AS points FROM bench.scores GROUP BY game",
  "WAIT FOR VIEW bench.by_game",
  "WAIT FOR VIEW bench.totals",
]
const QUERIES = {
  table: "SELECT points FROM bench.scores WHERE player = ?",
  view: "SELECT points, player FROM bench.by_game WHERE game = ?",
  aggregate: "SELECT points FROM bench.totals WHERE game = ?",
}
const AT_QUORUM = { consistency: CONSISTENCY.quorum, pageSize: 5000 }
const TIMEOUTS = { connectTimeoutMs: 5000, requestTimeoutMs: 70_000 }
/** Long enough for the nodes to forget the previous query's subscriptions. */
const WARM_UP_MS = 30_000
const MAX_LATENCY_MS = 10_000

export async function benchSubscriptions(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({ args: [...args], options: OPTIONS })
  const [count, periodMs] = [Number(values.subscriptions), Number(values.seconds) * 1000]
  const nodes: ServerProcess[] = []
  const connections: Connection[] = []
  try {
    for (let index = 0; index < 3; index++) {
      const flags = [...(index === 0 ? ["--begin"] : []), "--seeds", `${values.address}:7000`]
      const node = await startNode(addressAfter(values.address, index), values.profile ?? null, flags)
      nodes.push(node)
      connections.push(await Connection.open({ host: node.address, port: node.port, ...TIMEOUTS }))
    }
    await createBenchKeyspace(nodes[0]!, SCHEMA)
    await pauseScrubs(values.address)
    for (let key = 0; key < count; key++) await write(connections[0]!, key, 0)
    const rows = []
    for (const [name, query] of Object.entries(QUERIES)) {
      if (values.only?.split(",").includes(name) === false) continue
      const options = values.heartbeat === undefined ? "" : ` WITH heartbeat = ${values.heartbeat}`
      const [prepared] = await Promise.all(connections.map((each) => each.prepare(`SUBSCRIBE TO (${query})${options}`)))
      const subscribers: Subscriber[] = []
      for (let key = 0; key < count; key++) {
        subscribers.push(new Subscriber(connections, prepared!, key))
        // Real clients do not start in step, which would let their pages share system calls.
        await sleep(1)
      }
      await sleep(WARM_UP_MS)
      const beforeUs = allCpuUs(nodes)
      await sleep(periodMs)
      const idle = (100 * (allCpuUs(nodes) - beforeUs)) / (periodMs * 1000)
      const latencies: number[] = []
      for (let change = 0; change < Number(values.changes); change++)
        latencies.push(await subscribers[change % count]!.timeChange())
      await Promise.all(subscribers.map((subscriber) => subscriber.stop()))
      const p99 = latencies.toSorted((a, b) => a - b)[Math.floor(latencies.length * 0.99)] ?? null
      const row = { query: name, "idle % of a core": idle, "p50 ms": median(latencies), "p99 ms": p99 }
      console.log(JSON.stringify(row))
      rows.push(row)
    }
    printTable(rows)
  } finally {
    for (const connection of connections) connection.close()
    await Promise.all(nodes.map((node) => node.stop()))
  }
}

async function pauseScrubs(address: string): Promise<void> {
  const operate = async (path: string): Promise<unknown> => {
    const response = await fetch(`http://${address}:${DEFAULTS.adminPort}/operations/${path}`, { method: "POST" })
    if (!response.ok) throw new Error(`${path}: ${await response.text()}`)
    return response.json()
  }
  const { rows } = (await operate("viewjobs")) as { rows: JobStatus[] }
  for (const job of rows) if (job.kind === "scrub") await operate(`viewpause?job=${job.job_id}`)
}

function write(connection: Connection, key: number, points: number): Promise<Result> {
  const values = [key, key, points].map((value) => int32(value))
  return connection.query("INSERT INTO bench.scores (player, game, points) VALUES (?, ?, ?)", { ...AT_QUORUM, values })
}

/** Follows the points of one player. */
class Subscriber {
  readonly #connections: readonly Connection[]
  readonly #key: number
  readonly #ended: Promise<void>
  #points = 0
  #onPage = (): void => undefined
  #isStopped = false

  constructor(connections: readonly Connection[], prepared: Prepared, key: number) {
    this.#connections = connections
    this.#key = key
    this.#ended = this.#run(prepared)
    // `timeChange` and `stop` report a failure.
    this.#ended.catch(() => undefined)
  }

  /** Adds a point, and resolves with the milliseconds until a page has it. */
  async timeChange(): Promise<number> {
    const points = this.#points + 1
    const begunMs = performance.now()
    const arrived = new Promise<void>((resolve, reject) => {
      this.#onPage = () => {
        if (this.#points === points) resolve()
        else if (performance.now() - begunMs > MAX_LATENCY_MS) reject(new Error("a change did not arrive"))
      }
    })
    await Promise.all([write(this.#connections[0]!, this.#key, points), Promise.race([arrived, this.#ended])])
    return performance.now() - begunMs
  }

  stop(): Promise<void> {
    this.#isStopped = true
    return this.#ended
  }

  async #run(prepared: Prepared): Promise<void> {
    let position = {}
    for (let page = this.#key; !this.#isStopped; page++) {
      const connection = this.#connections[page % this.#connections.length]!
      const result = await connection.execute(prepared, { ...AT_QUORUM, values: [int32(this.#key)], ...position })
      position = { pagingState: result.pagingState }
      for (const [op, points] of result.rows) if (String(op) === "upsert") this.#points = points!.readInt32BE()
      this.#onPage()
    }
  }
}
