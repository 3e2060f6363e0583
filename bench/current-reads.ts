// Measures what a current read of a grouped join costs, on three nodes at replication factor 3. Linux only.
//
//   npm run bench -- current-reads [--parts quorum,serial] [--clients 1,96] [--rows 5000] [--seconds 10] [--profile DIRECTORY]
//
//   quorum   each client inserts a sale and reads its category, from an asynchronous view and with REFRESH ON COMMIT
//   serial   12 clients insert into a transactional table: alone, and beside one that keeps reading a view at SERIAL
import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { parseArgs } from "node:util"
import { CONSISTENCY } from "../cql/errors.ts"
import { SimulatedRandom } from "../runtime/simulated/simulated-random.ts"
import { ShopNodes } from "./replicated/shop-nodes.ts"
import { CATEGORIES, PRODUCTS, Shop, TABLES, VIEWS } from "./replicated/shop.ts"
import { printTable } from "./report.ts"
import { insert, times } from "./view-costs/workload.ts"

const OPTIONS = {
  parts: { type: "string", default: "quorum,serial" },
  clients: { type: "string", default: "1,96" },
  rows: { type: "string", default: "5000" },
  seconds: { type: "string", default: "10" },
  profile: { type: "string" },
} as const
const SERIAL_WRITERS = 12

interface Outcome {
  readonly done: number
  readonly medianMs: number
  readonly errors: number
}

export async function benchCurrentReads(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({ args: [...args], options: OPTIONS })
  const directory = mkdtempSync(join(tmpdir(), "belvedere-bench-"))
  try {
    await ShopNodes.use(join(directory, "nodes"), values.profile ?? null, async (nodes) => {
      const run = new CurrentReads(nodes, Number(values.rows), Number(values.seconds))
      for (const part of values.parts.split(",")) {
        if (part === "quorum") await run.pairs(values.clients.split(",").map(Number))
        else if (part === "serial") await run.serial()
        else throw new Error(`unknown ${part}: choose among quorum,serial`)
      }
    })
  } finally {
    rmSync(directory, { recursive: true })
  }
}

class CurrentReads {
  readonly #nodes: ShopNodes
  readonly #rows: number
  readonly #seconds: number
  readonly #random = new SimulatedRandom("current reads")
  #nextId = -1

  constructor(nodes: ShopNodes, rows: number, seconds: number) {
    this.#nodes = nodes
    this.#rows = rows
    this.#seconds = seconds
  }

  async pairs(counts: readonly number[]): Promise<void> {
    const nodes = this.#nodes
    const pair = async (node: number): Promise<void> => {
      const category = `category ${(await this.#sell(node)) % CATEGORIES}`
      await nodes.send({ text: "SELECT n FROM category WHERE category = ?", values: [category] }, node)
    }
    const results = []
    for (const clause of ["", "REFRESH ON COMMIT"]) {
      await this.#create("", clause, ["category"])
      await this.#loop(counts.at(-1) as number, pair)
      await nodes.untilIdle()
      for (const clients of counts) {
        let outcome!: Outcome
        const { cpuUs } = await nodes.usageOf(async () => {
          outcome = await this.#loop(clients, pair)
          return nodes.untilIdle()
        })
        const { done, medianMs, errors } = outcome
        const stats = {
          "pairs a second": done / this.#seconds,
          "CPU us": cpuUs / done,
          "median ms": medianMs,
          errors,
        }
        results.push({ view: clause || "asynchronous", clients, ...stats })
      }
    }
    printTable(results)
  }

  async serial(): Promise<void> {
    await this.#create("WITH transactional_mode = 'full' AND serial_scans = true", "REFRESH ON COMMIT", [
      "status",
      "category",
    ])
    const write = (): Promise<Outcome> => this.#loop(SERIAL_WRITERS, (node) => this.#sell(node))
    await write()
    const results = []
    for (const [reader, view] of Object.entries({ none: null, "a scan": "status", stages: "category" })) {
      await this.#nodes.untilIdle()
      const read = (node: number): Promise<unknown> =>
        this.#nodes.send({ text: `SELECT * FROM ${view}`, values: [] }, node, CONSISTENCY.serial)
      const [writes, reads] = await Promise.all([write(), this.#loop(view === null ? 0 : 1, read)])
      results.push({
        reader,
        "writes a second": writes.done / this.#seconds,
        "reads a second": reads.done / this.#seconds,
        errors: writes.errors + reads.errors,
      })
    }
    printTable(results)
  }

  async #create(tableOptions: string, clause: string, views: readonly string[]): Promise<void> {
    const nodes = this.#nodes
    for (const name of ["sales", "products"]) await nodes.query(`DROP TABLE IF EXISTS ${name} CASCADE`)
    for (const table of TABLES) await nodes.query(`CREATE TABLE ${table} ${tableOptions}`)
    await nodes.write(new Shop(this.#rows).rows(), 64)
    for (const name of views) await nodes.query(`CREATE MATERIALIZED VIEW ${name} ${clause} AS ${VIEWS[name]?.query}`)
    await nodes.query("WAIT FOR ALL VIEWS")
    await nodes.pauseScrubs()
  }

  /** Resolves with the product. */
  async #sell(node: number): Promise<number> {
    const product = this.#random.below(PRODUCTS)
    await this.#nodes.send(insert("sales", { id: this.#nextId--, product, status: "status 0", amount: 1 }), node)
    return product
  }

  /** The clients rotate among the coordinators. */
  async #loop(clients: number, work: (node: number) => Promise<unknown>): Promise<Outcome> {
    const endMs = performance.now() + 1000 * this.#seconds
    const latencies: number[] = []
    let [started, errors] = [0, 0]
    const client = async (): Promise<void> => {
      for (let startMs = performance.now(); startMs < endMs; startMs = performance.now())
        await work(1 + (started++ % 3)).then(
          () => latencies.push(performance.now() - startMs),
          () => errors++,
        )
    }
    await Promise.all(times(clients, client))
    const done = latencies.length
    return { done, medianMs: latencies.sort((a, b) => a - b)[done >> 1] ?? 0, errors }
  }
}
