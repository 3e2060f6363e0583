// The steps of ../bulk.ts on a running cluster. Each step drops what it has built.
import { deepStrictEqual } from "node:assert"
import { setTimeout as sleep } from "node:timers/promises"
import { CONSISTENCY, type Consistency } from "../../cql/errors.ts"
import { LatencyHistogram } from "../latencies.ts"
import type { ShopNodes } from "../replicated/shop-nodes.ts"
import { CUSTOMERS } from "../replicated/shop.ts"
import type { Row } from "../report.ts"
import { type Rows, times } from "../view-costs/workload.ts"
import type { Sales } from "./sales.ts"
import { AGGREGATES, type Aggregate, QUERIES, type Query, type Step } from "./steps.ts"

export interface Cost {
  readonly cpuUs: number
  /** The elapsed time of the operation, without the flush and the compactions that follow it. */
  readonly seconds: number
}

/** The most partitions that an unlogged batch can have without a warning. */
const BATCH_PARTITIONS = 10
const MAX_BATCH_ROWS = 50
const BATCHES_IN_FLIGHT = 256
const CHANGES_IN_FLIGHT = 2048
const POLL_MS = 300
const CHECKED_CUSTOMERS = 20
const READS_PER_SECOND = 500
const IDLE_MS = 4000
/** The least time for which reads beside builds are sampled. Over a shorter one, a single pause would decide the p99. */
const SAMPLED_MS = 20_000

export class BulkRun {
  readonly #nodes: ShopNodes
  readonly #sales: Sales
  #hasUnflushedChanges = false

  constructor(nodes: ShopNodes, sales: Sales) {
    this.#nodes = nodes
    this.#sales = sales
  }

  async load(): Promise<void> {
    const [nodes, sales] = [this.#nodes, this.#sales]
    await nodes.query(sales.definition)
    const batches = sales.batches(Math.min(MAX_BATCH_ROWS, BATCH_PARTITIONS * sales.shape.partitionRows))
    // One node coordinates the load, so that it reaches the replicas in few, large messages.
    const writeBatches = async (): Promise<void> => {
      for (const batch of batches) await nodes.writeBatch(sales.insert, batch, 1)
    }
    await Promise.all(times(BATCHES_IN_FLIGHT, writeBatches))
    await nodes.flush()
    await nodes.write(sales.changes(sales.initialRows / 20), CHANGES_IN_FLIGHT)
    await this.#settle()
  }

  async measure(step: Exclude<Step, "reads">): Promise<Cost> {
    const [query, aggregate] = [QUERIES[step], AGGREGATES[step]]
    if (query !== undefined) return this.#query(query, step === "count-one" ? CONSISTENCY.one : CONSISTENCY.quorum)
    await this.#settle()
    if (aggregate !== undefined) return this.#aggregate(aggregate)
    if (step === "view") return this.#view()
    if (step === "index") return this.#index()
    return cheaperOfTwo(() => this.#costUntilIdle(() => this.#repair()))
  }

  /** A build that takes less than SAMPLED_MS is repeated. */
  async readLatencies(): Promise<Row[]> {
    await this.#settle()
    const [warmUp, idle, building] = [new LatencyHistogram(), new LatencyHistogram(), new LatencyHistogram()]
    for (const latencies of [warmUp, idle]) await this.#readDuring(latencies, () => sleep(IDLE_MS))
    for (let sampledMs = 0; sampledMs < SAMPLED_MS;) {
      sampledMs += await this.#readDuring(building, () => this.#buildView(this.#viewByCustomer()))
      await this.#checkByCustomer("v")
      await this.#nodes.query("DROP MATERIALIZED VIEW v")
    }
    return Object.entries({ nothing: idle, "a view build": building }).map(([name, latencies]) => ({
      "reads beside": name,
      "p50 ms": latencies.quantile(0.5),
      "p99 ms": latencies.quantile(0.99),
      "longest ms": latencies.maximumMs,
    }))
  }

  async #query({ text, expected }: Query, consistency: Consistency): Promise<Cost> {
    const [nodes, sales] = [this.#nodes, this.#sales]
    if (!this.#hasUnflushedChanges) {
      await nodes.write(sales.changes(sales.initialRows / 100), CHANGES_IN_FLIGHT)
      await nodes.untilIdle()
      this.#hasUnflushedChanges = true
    }
    const statement = text.includes("WHERE") ? `${text} ALLOW FILTERING` : text
    return cheaperOfTwo(async () => {
      let answer: Rows = []
      const cost = await this.#cost(async () => void (answer = await nodes.queryPages(statement, consistency)))
      checkRows(answer, expected(sales.live))
      return cost
    })
  }

  async #aggregate({ text, form, expected }: Aggregate): Promise<Cost> {
    let answer: Rows = []
    const cost = await this.#costUntilIdle(async () => {
      await this.#buildView(`${text} WITH aggregation = '${form}'`)
      answer = await this.#nodes.query("SELECT * FROM v")
    })
    checkRows(answer, expected(this.#sales.live))
    await this.#nodes.query("DROP MATERIALIZED VIEW v")
    return cost
  }

  async #view(): Promise<Cost> {
    const cost = await this.#costUntilIdle(() => this.#buildView(this.#viewByCustomer()))
    await this.#checkByCustomer("v")
    await this.#nodes.query("DROP MATERIALIZED VIEW v")
    return cost
  }

  async #index(): Promise<Cost> {
    const nodes = this.#nodes
    const cost = await this.#costUntilIdle(async () => {
      await nodes.query("CREATE INDEX i ON sales (customer)")
      for (const node of nodes.numbers)
        while ((await nodes.query('SELECT * FROM system."IndexInfo"', node)).length === 0) await sleep(POLL_MS)
    })
    await this.#checkByCustomer("sales")
    await nodes.query("DROP INDEX i")
    return cost
  }

  /** In a cluster of three, one node has every range. In a larger one, each node repairs its primary ranges. */
  async #repair(): Promise<void> {
    const nodes = this.#nodes
    const isSmall = nodes.numbers.length === 3
    for (const node of isSmall ? [1] : nodes.numbers) {
      const operation = `repair?keyspace=bench&full=true${isSmall ? "" : "&primary-range=true"}`
      const { command } = (await nodes.operate(operation, node)) as { command: number }
      for (let state = "running"; state !== "completed";) {
        await sleep(POLL_MS)
        const progress = await nodes.operate(`repairprogress?command=${command}&from=0`, node)
        state = (progress as { state: string }).state
        if (state === "failed") throw new Error(`the repair failed: ${JSON.stringify(progress)}`)
      }
    }
  }

  #viewByCustomer(): string {
    const key = ["customer", ...this.#sales.shape.key]
    const restrictions = key.map((name) => `${name} IS NOT NULL`).join(" AND ")
    return `SELECT * FROM sales WHERE ${restrictions} PRIMARY KEY (${key.join(", ")})`
  }

  async #buildView(definition: string): Promise<void> {
    await this.#nodes.query(`CREATE MATERIALIZED VIEW v AS ${definition}`)
    await this.#nodes.pauseScrubs()
    await this.#nodes.query("WAIT FOR VIEW v USING TIMEOUT 1h")
    await this.#nodes.pauseScrubs()
  }

  async #checkByCustomer(table: string): Promise<void> {
    const live = this.#sales.live
    for (let customer = 0; customer < CUSTOMERS; customer += CUSTOMERS / CHECKED_CUSTOMERS) {
      const text = `SELECT id, status, amount FROM ${table} WHERE customer = ${customer}`
      const expected = live
        .filter((sale) => sale.customer === customer)
        .map(({ id, status, amount }) => [id, status, amount])
      checkRows(await this.#nodes.queryPages(text, CONSISTENCY.quorum), expected)
    }
  }

  /** Reads at a fixed rate until `work` ends, and returns how long that took. Latency counts from when a read was due. */
  async #readDuring(latencies: LatencyHistogram, work: () => Promise<void>): Promise<number> {
    const numbers = this.#nodes.numbers
    const [startMs, ended] = [performance.now(), new AbortController()]
    const failures: unknown[] = []
    const fail = (error: unknown): void => void failures.push(error)
    const worked = work()
      .catch(fail)
      .finally(() => ended.abort())
    const reads: Promise<void>[] = []
    for (; !ended.signal.aborted; await sleep(1))
      while (startMs + (1000 * reads.length) / READS_PER_SECOND <= performance.now()) {
        const dueMs = startMs + (1000 * reads.length) / READS_PER_SECOND
        const response = this.#nodes.send(this.#sales.pointRead(), numbers[reads.length % numbers.length] as number)
        reads.push(response.then(() => latencies.add(performance.now() - dueMs), fail))
      }
    const elapsedMs = performance.now() - startMs
    await Promise.all([worked, ...reads])
    if (failures.length > 0) throw failures[0]
    return elapsedMs
  }

  #costUntilIdle(work: () => Promise<void>): Promise<Cost> {
    return this.#cost(work, () => this.#settle())
  }

  async #cost(work: () => Promise<void>, afterwards?: () => Promise<number>): Promise<Cost> {
    let seconds = 0
    const { cpuUs } = await this.#nodes.usageOf(async () => {
      const startMs = performance.now()
      await work()
      seconds = (performance.now() - startMs) / 1000
      return afterwards?.()
    })
    return { cpuUs, seconds }
  }

  /** Resolves with the nodes' CPU time when they have flushed and become idle. */
  async #settle(): Promise<number> {
    await this.#nodes.flush()
    this.#hasUnflushedChanges = false
    return this.#nodes.untilIdle()
  }
}

async function cheaperOfTwo(measure: () => Promise<Cost>): Promise<Cost> {
  const [first, second] = [await measure(), await measure()]
  return first.cpuUs < second.cpuUs ? first : second
}

function checkRows(shown: Rows, expected: Rows): void {
  deepStrictEqual(shown.map(String).toSorted(), expected.map(String).toSorted())
}
