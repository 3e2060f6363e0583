// The steps of ../replicated.ts, for one view in one form.
import { deepStrictEqual } from "node:assert"
import { setTimeout as sleep } from "node:timers/promises"
import { LatencyHistogram } from "../latencies.ts"
import type { ShopNodes, Usage } from "./shop-nodes.ts"
import type { Shop, ShopView } from "./shop.ts"

export const STEPS = ["burst", "steady", "missed", "crash", "join"] as const
export type Stats = Record<string, number>

const READ = "SELECT * FROM v"
const BURST_BATCH = 256
/** Ten changes every 10 ms, for five seconds. */
const [STEADY_BATCH, STEADY_PERIOD_MS, STEADY_CHANGES] = [10, 10, 5000]
const READ_PAUSE_MS = 37
const US_PER_UNIT = { s: 1e6, ms: 1000, us: 1 } as const

export class ViewRun {
  readonly stats: Stats = {}
  readonly #nodes: ShopNodes
  readonly #shop: Shop
  readonly #view: ShopView | undefined
  readonly #changes: number

  constructor(nodes: ShopNodes, shop: Shop, view: ShopView | undefined, changes: number) {
    this.#nodes = nodes
    this.#shop = shop
    this.#view = view
    this.#changes = changes
  }

  async measure(definition: string | null, steps: readonly (typeof STEPS)[number][]): Promise<void> {
    await this.#nodes.untilIdle()
    if (definition !== null) await this.#build(definition)
    this.stats["disk MiB"] = (await this.#nodes.metric("cassandra_storage_load_bytes")) / 2 ** 20
    await this.#check()
    for (const step of steps) {
      if (step === "burst") await this.#burst()
      else if (step === "steady") await this.#steady()
      else if (step === "join") await this.#join()
      else await this.#outage(step)
      await this.#check()
    }
  }

  #build(definition: string): Promise<void> {
    const nodes = this.#nodes
    return this.#cost("build", "s", 1, async () => {
      await nodes.query(definition)
      await nodes.pauseScrubs()
      await this.#waitForView()
      await nodes.flush()
      await this.#read("first read", 1)
    })
  }

  async #burst(): Promise<void> {
    const write = (): Promise<void> => this.#nodes.write(this.#shop.changes(this.#changes), BURST_BATCH)
    await write()
    await this.#settle()
    await this.#cost("burst change", "us", this.#changes, write)
  }

  async #steady(): Promise<void> {
    const write = (): Promise<void> =>
      this.#nodes.write(this.#shop.changes(STEADY_CHANGES), STEADY_BATCH, STEADY_PERIOD_MS)
    await this.#cost("steady change", "us", STEADY_CHANGES, write)
    if (this.#view === undefined) return
    const latencies = new LatencyHistogram()
    const written = new AbortController()
    const keepReading = async (): Promise<void> => {
      while (!written.signal.aborted) {
        const startMs = performance.now()
        await this.#nodes.query(READ)
        latencies.add(performance.now() - startMs)
        await sleep(READ_PAUSE_MS)
      }
    }
    const startMs = performance.now()
    await Promise.all([write().finally(() => written.abort()), keepReading()])
    this.stats["busy changes a second"] = (1000 * STEADY_CHANGES) / (performance.now() - startMs)
    this.stats["busy read p50 ms"] = latencies.quantile(0.5)
    this.stats["busy read p99 ms"] = latencies.quantile(0.99)
    await this.#settle()
  }

  async #outage(kind: "missed" | "crash"): Promise<void> {
    await this.#nodes.stop(3, kind === "crash")
    if (kind === "missed") await this.#nodes.write(this.#shop.changes(this.#changes), BURST_BATCH)
    await this.#cost(`${kind} all`, "s", 1, async () => {
      await this.#nodes.start(3)
      await this.#read(`${kind} read`, 3)
    })
  }

  async #join(): Promise<void> {
    await this.#cost("join", "s", 1, () => this.#nodes.start(4))
    await this.#read("join read", 4)
  }

  /** The cost includes whatever else the nodes do meanwhile. */
  async #read(name: string, node: number): Promise<void> {
    if (this.#view === undefined) return
    const usage = await this.#nodes.usageOf(async () => {
      const startMs = performance.now()
      await this.#nodes.query(READ, node)
      this.stats[`${name} elapsed ms`] = performance.now() - startMs
    })
    this.#record(name, "ms", 1, usage)
  }

  async #cost(name: string, unit: keyof typeof US_PER_UNIT, count: number, work: () => Promise<void>): Promise<void> {
    this.#record(name, unit, count, await this.#nodes.usageOf(() => work().then(() => this.#settle())))
  }

  #record(name: string, unit: keyof typeof US_PER_UNIT, count: number, { cpuUs, rows }: Usage): void {
    this.stats[`${name} ${unit}`] = cpuUs / US_PER_UNIT[unit] / count
    this.stats[`${name} rows`] = rows / count
  }

  async #settle(): Promise<number> {
    await this.#waitForView()
    this.stats["largest node MiB"] = Math.max(this.stats["largest node MiB"] ?? 0, this.#nodes.largestMiB)
    return this.#nodes.untilIdle()
  }

  async #waitForView(): Promise<void> {
    if (this.#view !== undefined) await this.#nodes.query("WAIT FOR VIEW v USING TIMEOUT 1h")
  }

  /** Reads through every node, which also leaves them equally warm for the next step. */
  async #check(): Promise<void> {
    if (this.#view === undefined) return
    const expected = this.#shop.expected(this.#view)
    for (const node of [1, 2, 3]) {
      const shown = (await this.#nodes.query(READ, node)).map((row) => row.slice(0, expected[0]?.length))
      deepStrictEqual(shown.map(String).sort(), expected.map(String).sort())
    }
  }
}
