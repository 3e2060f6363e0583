// Randomized test of dropped columns. A column is dropped at a random timestamp and added again before or after views
// are created, while nodes are partitioned and receive old writes late. In the end every node must return the same
// rows, and every view must match its query.
//
// Few writes follow the schema changes, because each write sends the whole row to the views and would repair what the
// change had broken.
import { expect } from "vitest"
import { CONSISTENCY, type Consistency, RequestError } from "../../cql/errors.ts"
import type { Random } from "../../runtime/random.ts"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { forSeeds } from "../simulated/seeds.ts"

const VIEWS: Readonly<Record<string, string>> = {
  by_a: "CREATE MATERIALIZED VIEW app.by_a AS SELECT * FROM app.base WHERE a IS NOT NULL AND k IS NOT NULL AND c IS NOT NULL PRIMARY KEY (a, k, c)",
  by_c: "CREATE MATERIALIZED VIEW app.by_c AS SELECT * FROM app.base WHERE k IS NOT NULL AND c IS NOT NULL PRIMARY KEY (c, k)",
}
const ROUNDS = 4
const WRITES = 15
const LATE_WRITES = 3

class History {
  readonly #cluster: SimulatedCluster
  readonly #random: Random
  readonly #nodes: readonly number[]

  constructor(cluster: SimulatedCluster, random: Random, nodes: readonly number[]) {
    this.#cluster = cluster
    this.#random = random
    this.#nodes = nodes
  }

  /** Writes rows, drops a column, adds it again and creates views. Returns the names of the views. */
  async round(): Promise<string[]> {
    const random = this.#random
    const column = ["a", "b"][random.below(2)] as string
    for (let left = WRITES; left > 0; left--) await this.#write(["a", "b"])
    await this.#change(`ALTER TABLE app.base DROP ${column} USING TIMESTAMP ${1 + random.below(80)}`)
    await this.#write([column === "a" ? "b" : "a"])
    const add = (): Promise<void> => this.#change(`ALTER TABLE app.base ADD ${column} int`)
    const isEarly = random.below(2) === 0
    if (isEarly) await add()
    const views = isEarly || column === "b" ? Object.keys(VIEWS) : ["by_c"]
    for (const view of views) await this.#change(VIEWS[view] as string)
    // In most runs, let the views finish building before the column is added again.
    if (random.below(4) > 0) await this.#cluster.sleep(5000)
    if (!isEarly) await add()
    for (let left = random.below(LATE_WRITES + 1); left > 0; left--) await this.#write(["a", "b"])
    return views
  }

  async clear(views: readonly string[]): Promise<void> {
    for (const view of views) await this.#change(`DROP MATERIALIZED VIEW app.${view}`)
  }

  /**
   * Runs a schema change, with retries. It heals the network first, so every node gets the change, but not necessarily
   * the earlier writes.
   */
  async #change(statement: string): Promise<void> {
    this.#cluster.heal()
    for (let attempt = 1; ; attempt++) {
      try {
        await this.#cluster.wait(this.#cluster.client(1).query(statement))
        return
      } catch (error) {
        if (!(error instanceof RequestError) || attempt === 10) throw error
        // An earlier attempt may have succeeded despite its error.
        if (/already exists|doesn't exist|was not found/.test(error.message)) return
        await this.#cluster.sleep(1000)
      }
    }
  }

  async #write(columns: readonly string[]): Promise<void> {
    if (this.#random.below(4) === 0) this.#cluster.partition([this.#node()], this.#nodes)
    const consistency = [CONSISTENCY.one, CONSISTENCY.quorum][this.#random.below(2)] as Consistency
    try {
      await this.#cluster.wait(this.#cluster.client(this.#node()).query(this.#statement(columns), { consistency }))
    } catch (error) {
      if (!(error instanceof RequestError)) throw error
    }
  }

  #node(): number {
    return this.#nodes[this.#random.below(this.#nodes.length)] as number
  }

  #statement(columns: readonly string[]): string {
    const random = this.#random
    const place = `k = ${random.below(2)} AND c = ${random.below(4)}`
    const using = `USING TIMESTAMP ${1 + random.below(100)}`
    const column = columns[random.below(columns.length)] as string
    switch (random.below(10)) {
      case 0:
        return `DELETE FROM app.base ${using} WHERE ${place}`
      case 1:
        return `DELETE ${column} FROM app.base ${using} WHERE ${place}`
      case 2:
        return `INSERT INTO app.base (k, c, ${column}) VALUES (${random.below(2)}, ${random.below(4)}, ${random.below(5)}) ${using}`
      default:
        return `UPDATE app.base ${using} SET ${column} = ${random.below(5)} WHERE ${place}`
    }
  }
}

async function rows(cluster: SimulatedCluster, node: number, table: string): Promise<string[]> {
  const { rows: found } = await cluster.wait(
    cluster.client(node).query(`SELECT k, c, a, b FROM app.${table}`, { consistency: CONSISTENCY.all }),
  )
  return found.map((row) => row.map((value) => (value === null ? "-" : value.readInt32BE(0))).join(" ")).toSorted()
}

forSeeds("adding and dropping columns of tables with views", 6, async (_seed, environment) => {
  const { nodes } = environment
  const cluster = await environment.start({ schema: { keyspaces: [], nextTableId: 1000 } })
  await cluster.wait(cluster.client(1).query(`CREATE KEYSPACE app WITH replication = ${environment.replicationText}`))
  await cluster.wait(cluster.client(1).query("CREATE TABLE app.base (k int, c int, a int, b int, PRIMARY KEY (k, c))"))
  const history = new History(cluster, cluster.simulation.random.child("columns"), nodes)
  for (let round = 1; round <= ROUNDS; round++) {
    environment.startBackgroundFaults(cluster)
    const views = await history.round()
    await environment.settle(cluster, 30_000)
    // Read repair gives every base replica every write. The views must then catch up without further help.
    await rows(cluster, 1, "base")
    await cluster.sleep(10_000)
    const base = await rows(cluster, 1, "base")
    for (const node of nodes) {
      expect(await rows(cluster, node, "base"), `the table through node ${node}, round ${round}`).toEqual(base)
      for (const view of views) {
        const expected = view === "by_a" ? base.filter((row) => row.split(" ")[2] !== "-") : base
        expect(await rows(cluster, node, view), `${view} through node ${node}, round ${round}`).toEqual(expected)
      }
    }
    await history.clear(views)
  }
})
