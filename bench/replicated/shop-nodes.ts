// The node processes of ../replicated.ts, ../rollups.ts and ../bulk.ts. Nodes 1 and 2 coordinate the writes, so that
// node 3 can be stopped.
import { existsSync } from "node:fs"
import { join } from "node:path"
import { setTimeout as sleep } from "node:timers/promises"
import { BATCH_TYPE, type Connection } from "../../cli/client/connection.ts"
import type { Prepared, Result } from "../../cli/client/response.ts"
import { CONSISTENCY, type Consistency } from "../../cql/errors.ts"
import { encodeInt32 } from "../../data/types/integers.ts"
import { decodeValue } from "../../data/types/type-operations.ts"
import { pauseScrubs } from "../cluster.ts"
import { connectTo } from "../cql-connection.ts"
import { residentMiB, scheduledUs } from "../process-cpu.ts"
import { type ServerProcess, startNode } from "../server-process.ts"
import { type Change, type Rows, times } from "../view-costs/workload.ts"
import { type Shop, TABLES } from "./shop.ts"

const NETWORK = "127.64.10"
const OPTIONS = `--seeds ${NETWORK}.1:7000 --testing --no-auto-snapshot --read-timeout 60000 --range-timeout 60000 --write-timeout 60000`
const PAGE_ROWS = 5000
/** Longer than the delays after which nodes begin background work. */
const QUIET_MS = 1500
const IDLE_FRACTION_OF_CORE = 0.04
/** The profiler keeps sampling an idle node. */
const PROFILED_IDLE_FRACTION_OF_CORE = 0.12

/** The totals of all running nodes. */
export interface Usage {
  readonly cpuUs: number
  readonly rows: number
}

export interface Request {
  readonly text: string
  readonly values: readonly (Change["values"][number] | Buffer)[]
}

export interface Layout {
  readonly count: number
  /** The root of another version to run, or null for this one. */
  readonly checkout: string | null
}

interface Member {
  readonly server: ServerProcess
  readonly connection: Connection
  readonly prepared: Map<string, Promise<Prepared>>
}

export class ShopNodes {
  readonly #directory: string
  readonly #profile: string | null
  readonly #checkout: string | null
  readonly #members = new Map<number, Member>()
  #lastMicros = 0
  #advancedMs = 0

  /** Runs `work` with three nodes by default. They form a new cluster unless the directory exists. */
  static async use(
    directory: string,
    profile: string | null,
    work: (nodes: ShopNodes) => Promise<void>,
    { count, checkout }: Layout = { count: 3, checkout: null },
  ): Promise<void> {
    const nodes = new ShopNodes(directory, profile, checkout)
    try {
      const isNew = !existsSync(directory)
      if (isNew) await nodes.start(1, ["--begin"])
      const starts = times(count, (index) => index + 1)
        .slice(isNew ? 1 : 0)
        .map((node) => nodes.start(node))
      await Promise.allSettled(starts)
      await Promise.all(starts)
      await work(nodes)
    } finally {
      await Promise.all([...nodes.#members.keys()].map((node) => nodes.stop(node)))
    }
  }

  private constructor(directory: string, profile: string | null, checkout: string | null) {
    this.#directory = directory
    this.#profile = profile
    this.#checkout = checkout
  }

  async start(node: number, more: readonly string[] = []): Promise<void> {
    const address = `${NETWORK}.${node}`
    const server = await startNode(
      address,
      this.#profile,
      [...OPTIONS.split(" "), ...more],
      join(this.#directory, address),
      this.#checkout,
    )
    const connection = await connectTo(address, server.port)
    this.#members.set(node, { server, connection, prepared: new Map() })
    if (more.includes("--begin"))
      await connection.query(
        "CREATE KEYSPACE bench WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}",
      )
    await connection.query("USE bench")
  }

  async stop(node: number, isCrash = false): Promise<void> {
    const { server, connection } = this.#member(node)
    this.#members.delete(node)
    connection.close()
    if (isCrash) process.kill(server.pid, "SIGKILL")
    await server.stop()
  }

  async load(shop: Shop): Promise<void> {
    for (const table of TABLES) await this.query(`CREATE TABLE ${table}`)
    await this.write(shop.rows(), 2048)
    await this.flush()
    await this.untilIdle()
  }

  /** Sends the changes in batches. With a period, one batch is due that often. */
  async write(changes: Iterable<Request>, batchSize: number, periodMs = 0): Promise<void> {
    const batch: Promise<unknown>[] = []
    let dueMs = performance.now()
    for (const change of changes) {
      if (batch.push(this.send(change, 1 + (batch.length % 2))) < batchSize) continue
      await Promise.all(batch.splice(0))
      dueMs += periodMs
      const earlyMs = dueMs - performance.now()
      if (earlyMs > 0) await sleep(earlyMs)
    }
    await Promise.all(batch)
  }

  /** Executes one statement with each list of values, as an unlogged batch. */
  async writeBatch(text: string, rows: readonly Request["values"][], node: number): Promise<void> {
    const timestamp = this.#nextTimestamp()
    const prepared = await this.#prepare(text, node)
    const statements = rows.map((values) => ({ prepared, values: values.map(encode) }))
    const options = { consistency: CONSISTENCY.quorum, timestamp }
    await this.#member(node).connection.batch(BATCH_TYPE.unlogged, statements, options)
  }

  async query(text: string, node = 1): Promise<Rows> {
    return decodeRows(await this.#member(node).connection.query(text, { consistency: CONSISTENCY.quorum }))
  }

  /** Reads all pages through node 1, with the page size that drivers default to. */
  async queryPages(text: string, consistency: Consistency): Promise<Rows> {
    const pages: Rows[] = []
    let pagingState: Buffer | null = null
    do {
      const options = { consistency, pageSize: PAGE_ROWS, ...(pagingState !== null && { pagingState }) }
      const result: Result = await this.#member(1).connection.query(text, options)
      pages.push(decodeRows(result))
      pagingState = result.pagingState
    } while (pagingState !== null)
    return pages.flat()
  }

  /** Runs an operation of a node's admin port, and returns its response. */
  async operate(operation: string, node: number): Promise<unknown> {
    return JSON.parse(await ask(this.#member(node).server, `operations/${operation}`, "POST"))
  }

  async flush(): Promise<void> {
    await this.#askAll("operations/flush?keyspace=bench", "POST")
  }

  /** Sets the wall clocks of all nodes forward. */
  async advanceTo(timeMs: number): Promise<void> {
    this.#advancedMs = Math.max(this.#advancedMs, timeMs - Date.now())
    await this.#askAll("faults", "PUT", JSON.stringify({ clock: { wallMs: this.#advancedMs } }))
  }

  pauseScrubs(): Promise<void> {
    return pauseScrubs(this.#member(1).server.address)
  }

  /** Returns the sum of a metric over the nodes. */
  async metric(name: string): Promise<number> {
    const samples = (await this.#askAll("metrics", "GET")).join("").matchAll(new RegExp(`^${name}\\b.* (\\S+)$`, "gm"))
    return [...samples].reduce((sum, [, value]) => sum + Number(value), 0)
  }

  /** Measures `work`, during which no node may stop. If it returns a CPU time, the measurement ends there. */
  async usageOf(work: () => Promise<number | void>): Promise<Usage> {
    const rows = (): Promise<number> => this.metric("belvedere_rows_merged_total")
    const rowsBefore = await rows()
    const beforeUs = await this.#cpuUs()
    const cpuUs = ((await work()) ?? (await this.#cpuUs())) - beforeUs
    return { cpuUs, rows: (await rows()) - rowsBefore }
  }

  /** Returns the nodes' CPU time at the start of the first quiet period without hints. */
  async untilIdle(): Promise<number> {
    const idleFraction = this.#profile === null ? IDLE_FRACTION_OF_CORE : PROFILED_IDLE_FRACTION_OF_CORE
    for (let left = 2400; left > 0; left--) {
      const beforeUs = await this.#cpuUs()
      await sleep(QUIET_MS)
      const fraction = ((await this.#cpuUs()) - beforeUs) / (1000 * QUIET_MS * this.#members.size)
      if (fraction < idleFraction && (await this.metric("cassandra_storage_hints_bytes")) === 0) return beforeUs
    }
    throw new Error("the nodes did not become idle")
  }

  get numbers(): number[] {
    return [...this.#members.keys()]
  }

  get largestMiB(): number {
    return [...this.#members.values()].reduce((most, { server }) => Math.max(most, residentMiB(server.pid)), 0)
  }

  async #cpuUs(): Promise<number> {
    // The kernel adds a thread's latest time when it stops running.
    await sleep(1)
    return [...this.#members.values()].reduce((sum, { server }) => sum + scheduledUs(server.pid), 0)
  }

  async send({ text, values }: Request, node: number, consistency: Consistency = CONSISTENCY.quorum): Promise<unknown> {
    const timestamp = this.#nextTimestamp()
    const { connection } = this.#member(node)
    return connection.execute(await this.#prepare(text, node), { values: values.map(encode), consistency, timestamp })
  }

  /** Timestamps increase, because concurrent requests may change a row twice, through different coordinators. */
  #nextTimestamp(): [high: number, low: number] {
    const micros = (this.#lastMicros = Math.max(this.#lastMicros + 1, 1000 * (Date.now() + this.#advancedMs)))
    return [Math.floor(micros / 2 ** 32), micros % 2 ** 32]
  }

  #prepare(text: string, node: number): Promise<Prepared> {
    const { connection, prepared } = this.#member(node)
    const statement = prepared.get(text) ?? connection.prepare(text)
    prepared.set(text, statement)
    return statement
  }

  #askAll(path: string, method: string, body?: string): Promise<string[]> {
    return Promise.all([...this.#members.values()].map(({ server }) => ask(server, path, method, body)))
  }

  #member(node: number): Member {
    return this.#members.get(node) as Member
  }
}

async function ask({ address }: ServerProcess, path: string, method: string, body?: string): Promise<string> {
  const response = await fetch(`http://${address}:7199/${path}`, {
    method,
    ...(body !== undefined && { body }),
    headers: { connection: "close" },
  })
  if (!response.ok) throw new Error(`${path}: ${await response.text()}`)
  return response.text()
}

function encode(value: Request["values"][number]): Buffer {
  return typeof value === "number" ? encodeInt32(value) : Buffer.from(value)
}

function decodeRows({ rows, columns }: Result): Rows {
  return rows.map((row) => columns.map(({ type }, at) => row[at] && decodeValue(type, row[at])))
}
