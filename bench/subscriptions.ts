// Measures live queries on three nodes at replication factor 3 and QUORUM: the combined CPU time of the nodes while
// the subscriptions are idle and during a steady stream of writes, the same writes without subscriptions, and the time
// from sending a write until a subscriber has it. Each write concerns one subscription. The query `row` reads different
// rows of one partition, and the others read different partitions.
//
//   npm run bench -- subscriptions [--subscriptions 1000] [--seconds 60] [--changes 200] [--heartbeat 5s]
//     [--writes-per-second 20] [--only table,row,view,aggregate] [--coordinators 3] [--address A] [--profile DIRECTORY]
//
// Each subscriber fetches every page from the next node, like a driver with a round-robin policy. With --coordinators 1
// all use one node, as a driver does that prefers the first replica of a partition. The background view scrub is
// paused, because it would check the new rows during the measurement, with or without subscribers.
import { setTimeout as sleep } from "node:timers/promises"
import { parseArgs } from "node:util"
import { Connection } from "../cli/client/connection.ts"
import type { Prepared } from "../cli/client/response.ts"
import { CONSISTENCY } from "../cql/errors.ts"
import { encodeInt32 } from "../data/types/integers.ts"
import { addressAfter } from "../node/local/local-cluster.ts"
import { allCpuUs, pauseScrubs } from "./cluster.ts"
import { median, printTable } from "./report.ts"
import { type ServerProcess, createBenchKeyspace, startNode } from "./server-process.ts"

const OPTIONS = {
  subscriptions: { type: "string", default: "1000" },
  seconds: { type: "string", default: "60" },
  changes: { type: "string", default: "200" },
  "writes-per-second": { type: "string", default: "20" },
  coordinators: { type: "string", default: "3" },
  only: { type: "string" },
  heartbeat: { type: "string" },
  address: { type: "string", default: "127.0.84.1" },
  profile: { type: "string" },
} as const
const SCHEMA = [
  "CREATE KEYSPACE bench WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}",
  "CREATE TABLE bench.scores (player int PRIMARY KEY, game int, points int)",
  "CREATE TABLE bench.board (game int, player int, points int, PRIMARY KEY (game, player))",
  "CREATE MATERIALIZED VIEW bench.by_game AS SELECT * FROM bench.scores WHERE game IS NOT NULL PRIMARY KEY (game, player)",
  "CREATE MATERIALIZED VIEW bench.totals AS SELECT game, sum(points)::int AS points FROM bench.scores WHERE game IS NOT NULL GROUP BY game",
  "WAIT FOR VIEW bench.by_game",
  "WAIT FOR VIEW bench.totals",
]
const SET_SCORE = "INSERT INTO bench.scores (player, game, points) VALUES (:key, :key, :points)"
const QUERIES = {
  table: ["SELECT points FROM bench.scores WHERE player = ?", SET_SCORE],
  row: [
    "SELECT points FROM bench.board WHERE game = 0 AND player = ?",
    "INSERT INTO bench.board (game, player, points) VALUES (0, :key, :points)",
  ],
  view: ["SELECT points, player FROM bench.by_game WHERE game = ?", SET_SCORE],
  aggregate: ["SELECT points FROM bench.totals WHERE game = ?", SET_SCORE],
} as const
const AT_QUORUM = { consistency: CONSISTENCY.quorum, pageSize: 5000 }
const TIMEOUTS = { connectTimeoutMs: 5000, requestTimeoutMs: 70_000 }
/** Long enough for the nodes to forget the previous query's subscriptions, and to compile this one's code. */
const WARM_UP_MS = 30_000
/** Long enough for the cluster to become idle after the last write. */
const SETTLE_MS = 10_000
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
    const percentOfCore = async (work: () => Promise<unknown>): Promise<number> => {
      const [beforeUs, startMs] = [allCpuUs(nodes), performance.now()]
      await work()
      return (100 * (allCpuUs(nodes) - beforeUs)) / ((performance.now() - startMs) * 1000)
    }
    const rows = []
    for (const [name, [query, insert]] of Object.entries(QUERIES)) {
      if (values.only?.split(",").includes(name) === false) continue
      const write = await writerOf(connections[0]!, insert)
      const writeSteadily = async (durationMs: number): Promise<void> => {
        const intervalMs = 1000 / Number(values["writes-per-second"])
        for (let index = 0, startMs = performance.now(); index * intervalMs < durationMs; index++) {
          await write(index % count)
          await sleep(Math.max(0, startMs + (index + 1) * intervalMs - performance.now()))
        }
      }
      for (let key = 0; key < count; key++) await write(key)
      await writeSteadily(WARM_UP_MS)
      const alone = await percentOfCore(() => writeSteadily(periodMs))
      const options = values.heartbeat === undefined ? "" : ` WITH heartbeat = ${values.heartbeat}`
      const [prepared] = await Promise.all(connections.map((each) => each.prepare(`SUBSCRIBE TO (${query})${options}`)))
      const subscribers: Subscriber[] = []
      for (let key = 0; key < count; key++) {
        subscribers.push(new Subscriber(connections.slice(0, Number(values.coordinators)), prepared!, key))
        // Real clients do not start in step, which would let their pages share system calls.
        await sleep(1)
      }
      await writeSteadily(WARM_UP_MS)
      const written = await percentOfCore(() => writeSteadily(periodMs))
      await sleep(SETTLE_MS)
      const idle = await percentOfCore(() => sleep(periodMs))
      const latencies: number[] = []
      for (let change = 0; change < Number(values.changes); change++)
        latencies.push(await subscribers[change % count]!.timeChange(write))
      await Promise.all(subscribers.map((subscriber) => subscriber.stop()))
      const p99 = latencies.toSorted((a, b) => a - b)[Math.floor(latencies.length * 0.99)] ?? null
      const row = {
        query: name,
        "idle % of a core": idle,
        "with writes": written,
        "writes alone": alone,
        "p50 ms": median(latencies),
        "p99 ms": p99,
      }
      console.log(JSON.stringify(row))
      rows.push(row)
    }
    printTable(rows)
  } finally {
    for (const connection of connections) connection.close()
    await Promise.all(nodes.map((node) => node.stop()))
  }
}

/** Returns a function that gives a player new points, and resolves with them. */
async function writerOf(connection: Connection, insert: string): Promise<(key: number) => Promise<number>> {
  const prepared = await connection.prepare(insert)
  const keyMarkers = insert.split(":key").length - 1
  let lastPoints = 0
  return async (key) => {
    const points = ++lastPoints
    await connection.execute(prepared, {
      ...AT_QUORUM,
      values: [...Array(keyMarkers).fill(key), points].map(encodeInt32),
    })
    return points
  }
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

  /** Changes the points, and resolves with the milliseconds until a page has them. */
  async timeChange(write: (key: number) => Promise<number>): Promise<number> {
    const begunMs = performance.now()
    const points = await write(this.#key)
    while (this.#points !== points) {
      if (performance.now() - begunMs > MAX_LATENCY_MS) throw new Error("a change did not arrive")
      await Promise.race([new Promise<void>((resolve) => (this.#onPage = resolve)), this.#ended])
    }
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
      const result = await connection.execute(prepared, { ...AT_QUORUM, values: [encodeInt32(this.#key)], ...position })
      position = { pagingState: result.pagingState }
      for (const [op, points] of result.rows) if (String(op) === "upsert") this.#points = points!.readInt32BE()
      this.#onPage()
    }
  }
}
