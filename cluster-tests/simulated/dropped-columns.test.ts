// A column is dropped, by timestamps of all kinds, and added again before or after views are made, while nodes are cut off and hear of old
// writes late: every node shows the same rows, and every view is what its query says of them. Few writes come behind the schema's changes:
// each tells the views of a whole row, and would mend what the change had broken.
import { expect } from "vitest"
import { CONSISTENCY, type Consistency, RequestError } from "../../cql/errors.ts"
import type { Random } from "../../runtime/random.ts"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { forSeeds } from "./seeds.ts"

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

  /** The views that are there in the end. */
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
    // Mostly they are built when the column comes back.
    if (random.below(4) > 0) await this.#cluster.sleep(5000)
    if (!isEarly) await add()
    for (let left = random.below(LATE_WRITES + 1); left > 0; left--) await this.#write(["a", "b"])
    return views
  }

  async clear(views: readonly string[]): Promise<void> {
    for (const view of views) await this.#change(`DROP MATERIALIZED VIEW app.${view}`)
  }

  /** Of the schema: every node hears of it, but not of the writes before. */
  async #change(statement: string): Promise<void> {
    this.#cluster.heal()
    for (let attempt = 1; ; attempt++) {
      try {
        await this.#cluster.wait(this.#cluster.client(1).query(statement))
        return
      } catch (error) {
        if (!(error instanceof RequestError) || attempt === 10) throw error
        // It may have been made all the same.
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

forSeeds(
  "columns that come and go under views",
  "cluster-tests/simulated/dropped-columns.test.ts",
  6,
  async (_seed, environment) => {
    const { nodes } = environment
    const cluster = await environment.start({ schema: { keyspaces: [], nextTableId: 1000 } })
    await cluster.wait(cluster.client(1).query(`CREATE KEYSPACE app WITH replication = ${environment.replicationText}`))
    await cluster.wait(
      cluster.client(1).query("CREATE TABLE app.base (k int, c int, a int, b int, PRIMARY KEY (k, c))"),
    )
    const history = new History(cluster, cluster.simulation.random.child("columns"), nodes)
    for (let round = 1; round <= ROUNDS; round++) {
      environment.begin(cluster)
      const views = await history.round()
      await environment.settle(cluster, 30_000)
      // Read repair of the base gives every replica every write; the views must follow by themselves.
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
  },
)
