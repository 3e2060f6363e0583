// Belvedere as an engine: node processes that each hold a replica, used at QUORUM with the view scrub paused.
import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { setTimeout as sleep } from "node:timers/promises"
import { isDeepStrictEqual } from "node:util"
import type { Connection } from "../../cli/client/connection.ts"
import type { Prepared, Result, Row } from "../../cli/client/response.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import { encodeInt32 } from "../../data/types/integers.ts"
import { typeName } from "../../data/types/type-name.ts"
import { decodeValue } from "../../data/types/type-operations.ts"
import { pauseScrubs } from "../cluster.ts"
import { connectTo } from "../cql-connection.ts"
import { isRunnable, scheduledUs } from "../process-cpu.ts"
import { median } from "../report.ts"
import { type ServerProcess, startNode } from "../server-process.ts"
import { type Change, type Engine, type View, type Workload, times } from "./workload.ts"

const NETWORK = "127.64.9"
const FIRST = `${NETWORK}.1`
const OPTIONS = `--seeds ${FIRST}:7000 --no-auto-snapshot --read-timeout 60000 --range-timeout 60000 --write-timeout 60000`
const OUTSTANDING = 64
/** Later replicas of a stage compare their rows after a delay, so the quiet period is this long for each node. */
const QUIET_MS = 250
const IDLE_FRACTION_OF_CORE = 0.04

export class Nodes implements Engine {
  readonly #count: number
  readonly #profile: string | null
  readonly #directory = mkdtempSync(join(tmpdir(), "belvedere-bench-"))
  readonly #prepared = new Map<string, Promise<Prepared>>()
  readonly #nodes: ServerProcess[] = []
  #connection: Connection | null = null
  #hasView = false

  constructor(count: number, profile: string | null) {
    this.#count = count
    this.#profile = profile
  }

  async load({ tables }: Workload, rows: readonly Change[]): Promise<void> {
    for (let at = 0; at < this.#count; at++) await this.#start(at, at === 0 ? ["--begin"] : [])
    this.#connection = await connectTo(FIRST, 9042)
    await this.#query(
      `CREATE KEYSPACE bench WITH replication = {'class': 'SimpleStrategy', 'replication_factor': ${this.#count}}`,
    )
    await this.#query("USE bench")
    for (const table of tables) await this.#query(`CREATE TABLE ${table}`)
    await this.change(rows)
  }

  async createView(query: string): Promise<number> {
    const beforeUs = this.#cpuUs()
    await this.#query(`CREATE MATERIALIZED VIEW v AS ${query}`)
    this.#hasView = true
    await pauseScrubs(FIRST)
    return (await this.#settle()) - beforeUs
  }

  async dropView(): Promise<void> {
    await this.#query("DROP MATERIALIZED VIEW IF EXISTS v")
    this.#hasView = false
    this.#prepared.clear()
    await this.#settle()
  }

  async change(changes: readonly Change[]): Promise<number> {
    const beforeUs = this.#cpuUs()
    await inBatches(changes, (change) => this.#write(change))
    return (await this.#settle()) - beforeUs
  }

  async read(table = "v"): ReturnType<Engine["read"]> {
    const beforeUs = this.#cpuUs()
    const { rows, columns } = await this.#execute(`SELECT * FROM ${table}`)
    // The kernel adds a thread's latest time when it stops running.
    await sleep(1)
    const cpuUs = this.#cpuUs() - beforeUs
    return { cpuUs, rows: rows.map((row) => columns.map(({ type }, at) => row[at] && decodeValue(type, row[at]))) }
  }

  /** Runs `work` while the table `copied` has the view's rows. REQUIRES: the view's first column is unique. */
  async withCopy<T>(work: () => Promise<T>): Promise<T> {
    const { rows, columns } = await this.#execute("SELECT * FROM v")
    const names = columns.map(({ name }) => name)
    await this.#query(
      `CREATE TABLE copied (${columns.map(({ name, type }) => `${name} ${typeName(type)}`)}, PRIMARY KEY (${names[0]}))`,
    )
    await inBatches(rows, (row) => this.#execute(`INSERT INTO copied (${names}) VALUES (${names.map(() => "?")})`, row))
    await this.#settle()
    const result = await work()
    await this.#query("DROP TABLE copied")
    return result
  }

  async stages(query: string): Promise<number> {
    const { rows } = await this.#query(`EXPLAIN CREATE MATERIALIZED VIEW explained AS ${query}`)
    return rows.filter(([item, target]) => String(item) === "stored" && String(target).includes("$result")).length
  }

  /** Returns the median elapsed time from a write to an idle cluster until a polling reader sees it. */
  async delayMs({ probe }: Workload, { probed }: View): Promise<number> {
    const shown = async (): Promise<unknown> => (await this.#execute(`SELECT * FROM v ${probed}`)).rows
    const delaysMs: number[] = []
    for (const change of [...probe, ...probe]) {
      const [before, startMs] = [await shown(), performance.now()]
      await this.#write(change)
      while (isDeepStrictEqual(await shown(), before)) {
        if (performance.now() - startMs > 30_000) throw new Error("the view did not show the probe")
        await sleep(1)
      }
      delaysMs.push(performance.now() - startMs)
      await this.#query("WAIT FOR VIEW v")
      await sleep(QUIET_MS)
    }
    return median(delaysMs)
  }

  /** Stops all nodes cleanly, and returns their CPU time from the next start until they are idle. */
  async restart(): Promise<number> {
    await this.#stopNodes()
    await Promise.all(times(this.#count, (at) => this.#start(at, [])))
    this.#connection = await connectTo(FIRST, 9042)
    await this.#query("USE bench")
    await this.#untilIdle()
    return this.#settle()
  }

  async stop(): Promise<void> {
    await this.#stopNodes()
    rmSync(this.#directory, { recursive: true })
  }

  async #start(at: number, more: readonly string[]): Promise<void> {
    const address = `${NETWORK}.${at + 1}`
    this.#nodes.push(
      await startNode(address, this.#profile, [...OPTIONS.split(" "), ...more], join(this.#directory, address)),
    )
  }

  async #stopNodes(): Promise<void> {
    this.#connection?.close()
    await Promise.all(this.#nodes.splice(0).map((node) => node.stop()))
  }

  async #settle(): Promise<number> {
    if (this.#hasView) await this.#query("WAIT FOR VIEW v USING TIMEOUT 600s")
    return this.#untilIdle()
  }

  /** Returns the nodes' CPU time at the start of the first quiet period. */
  async #untilIdle(): Promise<number> {
    const quietMs = QUIET_MS * this.#count
    for (let left = 1000; left > 0; left--) {
      const beforeUs = this.#cpuUs()
      await sleep(quietMs)
      const fraction = (this.#cpuUs() - beforeUs) / (1000 * quietMs * this.#count)
      if (fraction < IDLE_FRACTION_OF_CORE && !this.#nodes.some(({ pid }) => isRunnable(pid))) return beforeUs
    }
    throw new Error("the nodes did not become idle")
  }

  #cpuUs(): number {
    return this.#nodes.reduce((sum, { pid }) => sum + scheduledUs(pid), 0)
  }

  #write({ text, values }: Change): Promise<Result> {
    return this.#execute(
      text,
      values.map((value) => (typeof value === "number" ? encodeInt32(value) : Buffer.from(value))),
    )
  }

  async #execute(text: string, values: Row = []): Promise<Result> {
    const connection = this.#connection as Connection
    const prepared = this.#prepared.get(text) ?? connection.prepare(text)
    this.#prepared.set(text, prepared)
    return connection.execute(await prepared, { values, consistency: CONSISTENCY.quorum })
  }

  #query(text: string): Promise<Result> {
    return (this.#connection as Connection).query(text)
  }
}

async function inBatches<T>(items: readonly T[], send: (item: T) => Promise<unknown>): Promise<void> {
  for (let at = 0; at < items.length; at += OUTSTANDING) await Promise.all(items.slice(at, at + OUTSTANDING).map(send))
}
