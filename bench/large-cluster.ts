// The nodes and tables of large.ts.
import { addressAfter } from "../node/local/local-cluster.ts"
import type { Connection } from "../cli/client/connection.ts"
import type { Result } from "../cli/client/response.ts"
import { CONSISTENCY } from "../cql/errors.ts"
import { pauseScrubs, target } from "./cluster.ts"
import { connectTo } from "./cql-connection.ts"
import { runLoad } from "./load.ts"
import { type ServerProcess, nodetool, startNode } from "./server-process.ts"

const ORDERS_PER_CUSTOMER = 100
const NO_TIMEOUT = "USING TIMEOUT 24h"

export interface LargeOptions {
  readonly rows: number
  readonly nodes: number
  /** The first node's address. The others follow it. */
  readonly address: string
  readonly profile: string | null
}

export class LargeCluster {
  readonly nodes: ServerProcess[] = []
  readonly #options: LargeOptions
  readonly #customers: number
  #connection: Connection | null = null

  constructor(options: LargeOptions) {
    this.#options = options
    this.#customers = Math.ceil(options.rows / ORDERS_PER_CUSTOMER)
  }

  /** Starts empty nodes. */
  async start(): Promise<void> {
    const { address, nodes, profile } = this.#options
    for (let index = 0; index < nodes; index++) {
      const own = addressAfter(address, index)
      const flags = ["--seeds", `${address}:7000`, "--compaction-throughput", "0"]
      this.nodes.push(await startNode(own, profile, index === 0 ? ["--begin", ...flags] : flags))
    }
    this.#connection = await connectTo(address, this.nodes[0]!.port)
  }

  /** Stops the nodes and deletes their data. */
  async stop(): Promise<void> {
    this.#connection?.close()
    await Promise.all(this.nodes.splice(0).map((node) => node.stop()))
  }

  query(text: string): Promise<Result> {
    return this.#connection!.query(text)
  }

  async createTables(): Promise<void> {
    const replication = `{'class': 'SimpleStrategy', 'replication_factor': ${Math.min(3, this.nodes.length)}}`
    await this.query(`CREATE KEYSPACE bench WITH replication = ${replication}`)
    await this.query("CREATE TABLE bench.customers (id text PRIMARY KEY, name text)")
    await this.query(
      "CREATE TABLE bench.orders (id text PRIMARY KEY, customer text, amount int, note text, tags frozen<set<text>>)",
    )
    await this.#write("INSERT INTO bench.customers (id, name) VALUES (?, ?)", "b20", this.#customers)
  }

  /** Writes the first `count` orders, each with a random customer and amount. Their tokens are scattered. */
  writeOrders(count: number): Promise<void> {
    const query = "INSERT INTO bench.orders (id, customer, amount, note, tags) VALUES (?, ?, ?, ?, {'gift', 'sale'})"
    return this.#write(query, `k${this.#customers},i1000000,b60`, count)
  }

  async flush(): Promise<void> {
    for (const { address } of this.nodes) await nodetool(address, "flush")
  }

  /** Creates the view bench.v, and waits until it is built. */
  async buildView(definition: string): Promise<void> {
    await this.query("USE bench")
    await this.query(`CREATE MATERIALIZED VIEW v AS ${definition}`)
    await this.query(`WAIT FOR VIEW v ${NO_TIMEOUT}`)
    await pauseScrubs(this.#options.address)
  }

  /** Runs a job on bench.v, and rejects unless it ends as done. */
  async runJob(kind: "REFRESH" | "REPAIR", clause = ""): Promise<void> {
    const { columns, rows } = await this.query(`${kind} MATERIALIZED VIEW bench.v ${clause} ${NO_TIMEOUT}`)
    const state = String(rows[0]?.[columns.findIndex(({ name }) => name === "state")])
    if (state !== "done") throw new Error(`${kind} ended as ${state}`)
  }

  async #write(query: string, values: string, count: number): Promise<void> {
    const { errors } = await runLoad({
      ...target(this.nodes),
      query,
      values: `s${count},${values}`,
      count,
      consistency: CONSISTENCY.all,
      connections: this.nodes.length,
      outstanding: 64,
      seconds: 0,
      warmSeconds: 0,
    })
    if (errors > 0) console.error(`warning: ${errors} of ${count} writes failed`)
  }
}
