// Runs the golden test vectors for views as CQL statements on a cluster. Every vector is written in several orders,
// each write through a random node and at a random consistency level, on a healthy network and on one that drops,
// duplicates and reorders messages. Each view is then read at ALL through every node, at every instant of the vector.
// It must match both the vector's expected rows and the query recomputed from the base table.
import { expect } from "vitest"
import { CONSISTENCY, RequestError } from "../../cql/errors.ts"
import { resolveTable } from "../../data/schema/resolve-schema.ts"
import { BASE_DESCRIPTOR } from "../../data/testdata/view-tables.ts"
import { VECTORS, type Vector, type VectorMutation } from "../../data/testdata/view-vectors.ts"
import type { Random } from "../../runtime/random.ts"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { forSeeds } from "../simulated/seeds.ts"
import { readBase, readView, recompute } from "./view-oracle.ts"

const ORDERS = 3
/** The vectors' second 0 lies this far in the future, so that all writes finish before it. */
const BEFORE_SECONDS = 300
const schemaWith = (replication: string): readonly string[] => [
  `CREATE KEYSPACE k WITH replication = ${replication}`,
  "CREATE TABLE k.base (p text, q text, a text, b text, c text, e text, f text, u text, PRIMARY KEY (p, q))",
  "CREATE MATERIALIZED VIEW k.va AS SELECT a, p, q, b, c FROM k.base WHERE a IS NOT NULL PRIMARY KEY (a, p, q)",
  "CREATE MATERIALIZED VIEW k.vab AS SELECT a, b, p, q, c FROM k.base WHERE a IS NOT NULL AND b IS NOT NULL PRIMARY KEY (a, b, p, q)",
  "CREATE MATERIALIZED VIEW k.v0 AS SELECT p, q, b FROM k.base PRIMARY KEY (q, p)",
  "CREATE MATERIALIZED VIEW k.vd AS SELECT p, q, a, b FROM k.base PRIMARY KEY (q, p)",
  "CREATE MATERIALIZED VIEW k.vf AS SELECT a, p, q, b FROM k.base WHERE a IS NOT NULL AND f = 'on' PRIMARY KEY (a, p, q)",
  "CREATE MATERIALIZED VIEW k.v0f AS SELECT p, q, b FROM k.base WHERE f = 'on' PRIMARY KEY (q, p)",
]

interface Case {
  readonly vector: Vector
  readonly order: readonly VectorMutation[]
  readonly partition: string
}

function shuffled<T>(items: readonly T[], random: Random): T[] {
  return items
    .map((item) => ({ item, at: random.float() }))
    .toSorted((a, b) => a.at - b.at)
    .map(({ item }) => item)
}

function literal(value: string | number | null): string {
  return value === null ? "null" : `'${value}'`
}

/** Converts a vector's mutation to CQL. `secondsLeft` is the time until the vectors' second 0. */
function statementOf(
  { ts, at = 0, ttl, insert = false, set = {}, del = [], deleteRow = false }: VectorMutation,
  partition: string,
  secondsLeft: number,
): string {
  const where = `p = '${partition}' AND q = 'q'`
  if (deleteRow) return `DELETE FROM k.base USING TIMESTAMP ${ts} WHERE ${where}`
  const using = `USING TIMESTAMP ${ts}${ttl === undefined ? "" : ` AND TTL ${secondsLeft + at + ttl}`}`
  const values = new Map<string, string>(Object.entries(set).map(([name, value]) => [name, literal(value)]))
  if (!insert && values.size === 0) return `DELETE ${del.join(", ")} FROM k.base USING TIMESTAMP ${ts} WHERE ${where}`
  for (const name of del) values.set(name, "null")
  if (insert)
    return `INSERT INTO k.base (${["p", "q", ...values.keys()].join(", ")}) VALUES (${[`'${partition}'`, "'q'", ...values.values()].join(", ")}) ${using}`
  return `UPDATE k.base ${using} SET ${[...values].map(([name, value]) => `${name} = ${value}`).join(", ")} WHERE ${where}`
}

class Run {
  readonly cluster: SimulatedCluster
  readonly #nodes: readonly number[]
  readonly #random: Random
  readonly #zeroSeconds: number

  constructor(cluster: SimulatedCluster, nodes: readonly number[]) {
    this.cluster = cluster
    this.#nodes = nodes
    this.#random = cluster.simulation.random.child("vectors")
    this.#zeroSeconds = this.#nowSeconds() + BEFORE_SECONDS
  }

  /** Writes all cases concurrently, and each case's mutations in order. Every mutation is retried until it succeeds. */
  async write(cases: readonly Case[]): Promise<void> {
    await this.cluster.wait(Promise.all(cases.map((each) => this.#writeCase(each, this.#random.child(each.partition)))))
  }

  async #writeCase({ order, partition }: Case, random: Random): Promise<void> {
    const { clock } = this.cluster.simulation
    for (const mutation of order) {
      for (let isWritten = false; !isWritten;) {
        await clock.sleep(random.float() * 500)
        const consistency = [CONSISTENCY.one, CONSISTENCY.quorum, CONSISTENCY.all][random.below(3)]!
        // The request names its time, because a coordinator that holds it would count the TTL from a later second.
        const nowSeconds = this.#nowSeconds()
        const statement = statementOf(mutation, partition, this.#zeroSeconds - nowSeconds)
        const done = this.cluster
          .client(1 + random.below(this.#nodes.length))
          .query(statement, { consistency, nowSeconds })
        isWritten = await done.then(
          () => true,
          (error: unknown) => {
            if (error instanceof RequestError) return false
            throw error
          },
        )
      }
    }
  }

  async check(cases: readonly Case[]): Promise<void> {
    const { cluster } = this
    const base = await readBase(cluster, 1, cluster.table("k", "base"), this.#nowSeconds(), CONSISTENCY.all)
    await cluster.sleep(5000)
    expect(this.#nowSeconds()).toBeLessThan(this.#zeroSeconds)
    for (const node of this.#nodes) {
      for (const view of new Set(cases.map(({ vector }) => vector.view))) {
        const own = cases.filter(({ vector }) => vector.view === view)
        const instants = new Set(own.flatMap(({ vector }) => vector.expected.map(([second]) => second)))
        for (const second of instants) await this.#checkView(node, own, base, second)
      }
    }
  }

  async #checkView(
    node: number,
    cases: readonly Case[],
    base: Awaited<ReturnType<typeof readBase>>,
    second: number,
  ): Promise<void> {
    const { definition, view } = cases[0]!.vector
    const now = this.#zeroSeconds + second
    const shown = await readView(
      this.cluster,
      node,
      this.cluster.table("k", view.toLowerCase()),
      definition,
      now,
      CONSISTENCY.all,
    )
    expect(shown, `${view} through node ${node} at second ${second}`).toEqual(recompute(definition, base, now))
    for (const { vector, partition, order } of cases) {
      const expected = vector.expected.find(([instant]) => instant === second)
      if (expected === undefined) continue
      const lines = Object.entries(expected[1]).map(([key, values]) => {
        const viewKey =
          definition.keys.length > 0 ? [...(JSON.parse(key) as string[]), partition, "q"] : ["q", partition]
        return `${viewKey.join("/")} | ${definition.select.map((name) => `${name}=${values[name] ?? "null"}`).join(" ")}`
      })
      const own = shown.filter((line) => line.split(" | ")[0]!.split("/").includes(partition))
      expect(
        own,
        `${vector.name}, in the order ${JSON.stringify(order)}, through node ${node} at second ${second}`,
      ).toEqual(lines)
    }
  }

  #nowSeconds(): number {
    return Math.floor(this.cluster.simulation.clock.nowMicros() / 1e6)
  }
}

forSeeds(
  "golden vectors as statements through three nodes",
  { all: 2, sample: [1, 2] },
  async (seed, environment) => {
    const cluster = await environment.start({ configure: () => ({ hasViewExtensions: true }) })
    for (const statement of schemaWith(environment.replicationText))
      await cluster.wait(cluster.client(1).query(statement))
    // The oracle reads columns by the ids of its own table: they must be the ones that CREATE TABLE gives.
    const expected = resolveTable(BASE_DESCRIPTOR).columns.filter(({ name }) => name !== "m")
    expect(cluster.table("k", "base").columns.map(({ name, id }) => [name, id])).toEqual(
      expected.map(({ name, id }) => [name, id]),
    )
    const random = cluster.simulation.random.child("orders")
    const cases = VECTORS.flatMap((vector, index) =>
      Array.from({ length: ORDERS }, (_, order): Case => ({
        vector,
        order: order === 0 ? vector.mutations : shuffled(vector.mutations, random),
        partition: `v${index}-${order}`,
      })),
    )
    const run = new Run(cluster, environment.nodes)
    environment.startBackgroundFaults(cluster)
    if (seed % 2 === 0)
      cluster.simulation.hub.conditions = { delayMinMs: 0.1, delayMaxMs: 200, dropRate: 0.05, duplicateRate: 0.1 }
    await run.write(cases)
    await environment.settle(cluster, 30_000)
    await run.check(cases)
    // Clock skew is turned off below, because the coordinator's clock decides expiry and the vectors are exact to the
    // second.
  },
  { skewMs: 0 },
)
