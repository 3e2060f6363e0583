// A cluster with the table k.sales, the view k.v with its totals, and a model of both.
import { expect } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { DEFAULT_SIZES } from "../../data/support/internal-sizes.ts"
import type { ClusterOptions, SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import type { ClientOptions } from "../../simulation/cluster/simulated-client.ts"
import { ViewSession } from "../simulated/view-session.ts"

export const BY_STATUS = "SELECT status, count(*) AS n, sum(amount) AS total FROM sales GROUP BY status"
export const TOTALS = "WITH aggregation = 'totals'"
export const QUORUM = { consistency: CONSISTENCY.quorum }

export class Sales {
  readonly session: ViewSession
  readonly cluster: SimulatedCluster
  /** By id. The status follows from the amount. */
  readonly amounts = new Map<number, number>()
  readonly #shops: number

  private constructor(session: ViewSession, shops: number) {
    this.session = session
    this.cluster = session.cluster
    this.#shops = shops
  }

  /** `shops` is the number of partitions. */
  static async start(rows: number, options: Partial<ClusterOptions> = {}, shops = Infinity): Promise<Sales> {
    const sales = new Sales(
      await ViewSession.start(
        0,
        { sizes: DEFAULT_SIZES, warned() {}, onError: (line) => expect.fail(line), ...options },
        Math.min(options.nodes ?? 3, 3),
      ),
      shops,
    )
    await sales.session.run("CREATE TABLE k.sales (shop int, id int, status int, amount int, PRIMARY KEY (shop, id))")
    await sales.write(0, rows)
    return sales
  }

  async create(query = BY_STATUS, name = "v"): Promise<void> {
    await this.session.run(`CREATE MATERIALIZED VIEW k.${name} AS ${query} ${TOTALS}`)
    await this.session.run(`WAIT FOR VIEW k.${name}`)
  }

  /** Returns the statement that gives the row a new amount, which the model has at once. */
  insert(id: number): string {
    const amount = (this.amounts.get(id) ?? id) + 1
    this.amounts.set(id, amount)
    return `INSERT INTO k.sales (shop, id, status, amount) VALUES (${id % this.#shops}, ${id}, ${amount % 5}, ${amount})`
  }

  delete(id: number): string {
    this.amounts.delete(id)
    return `DELETE FROM k.sales WHERE shop = ${id % this.#shops} AND id = ${id}`
  }

  async write(from: number, to: number, clause = ""): Promise<void> {
    for (let first = from; first < to; first += 100) {
      const inserts = Array.from(
        { length: Math.min(100, to - first) },
        (_, at) => `${this.insert(first + at)} ${clause}`,
      )
      await this.session.run(`BEGIN UNLOGGED BATCH ${inserts.join(";")} APPLY BATCH`, QUORUM)
    }
    await this.cluster.sleep(50)
  }

  async check(node?: number, options: ClientOptions = QUORUM): Promise<void> {
    const groups = [...Map.groupBy(this.amounts.values(), (amount) => amount % 5)].sort(([a], [b]) => a - b)
    expect(await this.session.rows("SELECT * FROM k.v ORDER BY status", options, node)).toEqual(
      groups.map(([status, all]) => ({ status, n: all.length, total: all.reduce((sum, each) => sum + each) })),
    )
  }

  /** Returns the rows of the table that each running node has examined during the work, in the order of the nodes. */
  async examined(work: () => Promise<unknown>): Promise<number[]> {
    const { id } = this.cluster.table("k", "sales")
    const before = new Map(this.cluster.running.map(({ store }) => [store, store.rowsMerged!(id)]))
    await work()
    return this.cluster.running
      .toSorted((a, b) => a.node - b.node)
      .map(({ store }) => store.rowsMerged!(id) - (before.get(store) ?? 0))
  }

  async flush(): Promise<void> {
    await this.cluster.wait(Promise.all(this.cluster.running.map(({ store }) => store.flush())))
  }
}
