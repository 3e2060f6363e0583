// A randomised test of a cluster with views. Clients write through any node at ONE or QUORUM. Meanwhile links are cut,
// messages are lost, duplicated and reordered, processes are killed, machines lose power, memtables are flushed, and
// views are created on a table that already holds data. All faults are then healed, and these invariants are checked:
//
// - After every base row has been read at ALL (read repair), its replicas are equal byte for byte.
// - No view update is pending on any node.
// - Every view, read at ALL through every node, equals its query recomputed from the base table, both now and at later
//   times as cells expire (L2 in docs/internals/views.md).
import { RELEASE } from "../../coordinator/cluster/release.ts"
import { expect } from "vitest"
import { CONSISTENCY, RequestError } from "../../cql/errors.ts"
import { type SimulatedCluster, wholeTable } from "../../simulation/cluster/cluster.ts"
import type { Environment } from "../../simulation/cluster/environment.ts"
import { type KeyType, type ViewDefinition, baseDescriptor, makeView } from "../../data/testdata/view-tables.ts"
import type { SchemaDescriptor, TableDescriptor, TableSchema } from "../../data/schema/schema.ts"
import { tokenOf } from "../../data/ring/token.ts"
import { DECIMAL } from "../../data/types/floats.ts"
import { replicationOf } from "../../coordinator/testing.ts"
import { ResponseWriter, digestResponse } from "../../coordinator/reads/read-response.ts"
import { Buffer } from "../../runtime/pure.ts"
import type { Random } from "../../runtime/random.ts"
import type { StoreOptions } from "../../storage/tables/store-options.ts"
import { type BaseRow, readBase, readView, recompute } from "./view-oracle.ts"
import { runNemesis } from "../simulated/view-nemesis.ts"

/** The view definitions to test, including some that go beyond Cassandra's rules for views. */
export const SHAPES: readonly ViewDefinition[] = [
  { keys: ["a"], select: ["b", "c", "m"] },
  { keys: [], select: ["b"] },
  { keys: [], select: ["m"] },
  { keys: ["a"], select: [] },
  { keys: ["a", "b"], select: ["c"] },
  { keys: ["a"], select: ["b"], filters: [{ column: "f", operator: "=", value: "on" }] },
  { keys: [], select: ["b"], filters: [{ column: "f", operator: "=", value: "on" }] },
]

export interface HistoryOptions {
  readonly shapes: readonly ViewDefinition[]
  /** How many of `shapes` are created while clients are writing. */
  readonly lateShapes: number
  readonly runMs: number
  readonly clients: number
  readonly keyType: KeyType
}

/**
 * Key values as CQL literals. Decimals such as 1.0 and 1.00 are different partition keys, but equal clustering keys.
 */
const KEYS = {
  text: { p: ["'p1'", "'p2'"], q: ["'q1'", "'q2'", "'q3'"], a: ["'x'", "'y'", "'z'", "''"] },
  decimal: { p: ["1.0", "1.00"], q: ["1", "1.0", "1.00", "2", "2.0", "3"], a: ["7", "7.0", "8", "9"] },
} as const
const VALUES = { b: ["'1'", "'2'"], c: ["'3'", "'4'"], f: ["'on'", "'off'"], u: ["'5'"] } as const
const LATER_SECONDS = [0, 1, 3, 10, 20, 35, 60, 1000]
const WRITE_TIMEOUT_MS = 12_000
const STORE_OPTIONS: Partial<StoreOptions> = {
  commitlogSegmentBytes: 4096,
  commitlogSyncPeriodMs: 500,
  memtableSpaceBytes: 8 << 20,
}

function bytesOf(literal: string): Buffer {
  if (literal.startsWith("'")) return Buffer.from(literal.slice(1, -1))
  const [whole = "", fraction = ""] = literal.split(".")
  return DECIMAL.encode({ unscaled: BigInt(whole + fraction), scale: fraction.length })
}

/**
 * Two seeds in three derive the view updates of a deletion in several chunks, even though it covers only a few rows.
 */
function storeOptionsOf(seed: number): Partial<StoreOptions> {
  return { ...STORE_OPTIONS, deletedRowsPerChunk: [1, 200, 2][Math.floor(seed / 2) % 3] as number }
}

interface Place {
  readonly partition: string
  readonly clustering: string
}

interface NamedView {
  readonly name: string
  readonly definition: ViewDefinition
  readonly descriptor: TableDescriptor
}

export function schemaOf(
  views: readonly NamedView[],
  replication: Parameters<typeof replicationOf>[0] = 3,
  keyType: KeyType = "text",
): SchemaDescriptor {
  return {
    keyspaces: [
      {
        name: "k",
        durableWrites: true,
        types: [],
        replication: replicationOf(replication),
        tables: [baseDescriptor(keyType), ...views.map(({ descriptor }) => descriptor)],
      },
    ],
    nextTableId: 1100,
  }
}

export function namedViews(definitions: readonly ViewDefinition[], keyType: KeyType = "text"): NamedView[] {
  return definitions.map((definition, index) => {
    const { descriptor } = makeView(definition, 1001 + index, `v${index}`, keyType)
    // These views have no text. Without a stamp and SQL's semantics, the cluster would compile them again.
    const view = { ...descriptor.view!, semantics: "sql" as const }
    return { name: `v${index}`, definition, descriptor: { ...descriptor, view, featureLevel: RELEASE } }
  })
}

export class ViewHistory {
  readonly cluster: SimulatedCluster
  readonly statements: string[] = []
  acknowledged = 0
  readonly #random: Random
  readonly #environment: Environment
  readonly #options: HistoryOptions
  readonly #views: NamedView[]
  readonly #nodes: readonly number[]
  #endMs = 0
  #timestamp = 1000

  private constructor(
    cluster: SimulatedCluster,
    environment: Environment,
    options: HistoryOptions,
    views: NamedView[],
  ) {
    this.cluster = cluster
    this.#environment = environment
    this.#options = options
    this.#views = views
    this.#random = cluster.simulation.random.child("history")
    this.#nodes = environment.nodes
  }

  static async start(environment: Environment, options: HistoryOptions): Promise<ViewHistory> {
    const views = namedViews(options.shapes, options.keyType)
    const schema = schemaOf(views.slice(0, views.length - options.lateShapes), environment.replication, options.keyType)
    const configure = () => (environment.seed % 2 === 0 ? { tuning: { maxObligationsInMemory: 4 } } : {})
    const cluster = await environment.start({
      schema,
      storeOptions: storeOptionsOf(environment.seed),
      configure,
    })
    environment.startBackgroundFaults(cluster)
    return new ViewHistory(cluster, environment, options, views)
  }

  async run(): Promise<void> {
    const { clock } = this.cluster.simulation
    this.#endMs = clock.monotonicMs() + this.#options.runMs
    const clients = Array.from({ length: this.#options.clients }, (_, client) =>
      this.#client(this.#random.child(`client ${client}`)),
    )
    await this.cluster.wait(
      Promise.all([
        ...clients,
        this.#nemesis(this.#random.child("nemesis")),
        this.#addViews(this.#random.child("views")),
      ]),
    )
  }

  /** Heals all faults, waits until everything is delivered, and checks the invariants. */
  async check(): Promise<void> {
    await this.#settle()
    const { cluster } = this
    const base = cluster.table("k", "base")
    const repaired = await readBase(cluster, this.#running()[0] as number, base, this.#nowSeconds(), CONSISTENCY.all)
    await this.#drained()
    await this.#expectEqualReplicas(base)
    for (const node of this.#nodes) await this.#expectViews(node, base, repaired)
  }

  async #expectViews(node: number, base: TableSchema, repaired: readonly BaseRow[]): Promise<void> {
    const { cluster } = this
    const now = this.#nowSeconds()
    expect((await readBase(cluster, node, base, now, CONSISTENCY.all)).map(({ key }) => key)).toEqual(
      repaired.map(({ key }) => key),
    )
    for (const { name, definition } of this.#views) {
      const view = cluster.table("k", name)
      for (const later of LATER_SECONDS) {
        const shown = await readView(cluster, node, view, definition, now + later, CONSISTENCY.all)
        expect(shown, `${name} ${JSON.stringify(definition)} through node ${node} in ${later} s`).toEqual(
          recompute(definition, repaired, now + later),
        )
      }
    }
  }

  /**
   * Expects the base replicas of each partition to hold the same bytes. If equal clusterings can have different bytes,
   * as in range tombstone bounds, it compares digests instead.
   */
  async #expectEqualReplicas(base: TableSchema): Promise<void> {
    for (const partition of KEYS[this.#options.keyType].p) {
      const key = bytesOf(partition)
      const token = tokenOf(key)
      const { read } = this.cluster.node(1).metadata.current().placement("k", token.high, token.low)
      const command = { ...wholeTable(base), target: { kind: "partition", token, key } } as const
      const contents = await this.cluster.wait(
        Promise.all(
          read.map(async (node) => {
            const writer = new ResponseWriter()
            await this.cluster.node(node).store.read(command, writer)
            const bytes = writer.out.take()
            return (base.keyForms.clustering === null ? bytes : digestResponse(bytes, base)).toString("hex")
          }),
        ),
      )
      for (const other of contents) expect(other, `the replicas of ${partition}`).toBe(contents[0])
    }
  }

  async #settle(): Promise<void> {
    await this.#environment.settle(this.cluster, 1000)
    await this.#drained()
  }

  /** Waits until no view update, view build or hint is pending. */
  async #drained(): Promise<void> {
    for (let passedMs = 0; ; passedMs += 500) {
      const open = this.#open()
      if (open.length === 0) return
      expect(passedMs, `everything should eventually be delivered, but ${open.join(", ")}`).toBeLessThan(120_000)
      await this.cluster.sleep(500)
    }
  }

  /** Describes the view updates, hints and view builds that are still pending. */
  #open(): string[] {
    const { running, state } = this.cluster
    const open: string[] = []
    for (const { node, views, hints } of running) {
      if (views.pending > 0) open.push(`node ${node} has ${views.pending} pending view updates`)
      for (const peer of this.#nodes) if (hints.pendingBytes(peer) > 0) open.push(`node ${node} has hints for ${peer}`)
      for (const { descriptor } of this.#views) {
        const isBuilt = state.viewBuilds.some(
          (build) => build.view === descriptor.id && build.node === node && build.status === "SUCCESS",
        )
        if (!isBuilt) open.push(`node ${node} has not built ${descriptor.name}`)
      }
    }
    return open
  }

  #running(): number[] {
    return this.#nodes.filter((node) => this.cluster.isRunning(node))
  }
  #nowSeconds(): number {
    return Math.floor(this.cluster.simulation.clock.nowMicros() / 1e6)
  }
  get #isOver(): boolean {
    return this.cluster.simulation.clock.monotonicMs() >= this.#endMs
  }

  async #client(random: Random): Promise<void> {
    const { clock } = this.cluster.simulation
    // Continue past the end if faults have made every write fail so far, because there would be nothing to check.
    while (!this.#isOver || (this.acknowledged === 0 && clock.monotonicMs() < this.#endMs + 60_000)) {
      await clock.sleep(random.float() * 200)
      // Concurrent writes to one row make their view updates race with each other.
      const place = this.#place(random)
      const count = random.below(3) === 0 ? 2 + random.below(4) : 1
      const writes = Array.from({ length: count }, () => this.#write(random, place))
      await Promise.race([Promise.all(writes), clock.sleep(WRITE_TIMEOUT_MS)])
    }
  }

  async #write(random: Random, place: Place): Promise<void> {
    const { clock } = this.cluster.simulation
    const running = this.#running()
    const node = running[random.below(Math.max(1, running.length))]
    const statement = this.#statement(random, place)
    const pauseMs = random.below(2) * random.float() * 20
    const consistency = random.below(2) === 0 ? CONSISTENCY.one : CONSISTENCY.quorum
    await clock.sleep(pauseMs)
    if (node === undefined || !this.cluster.isRunning(node)) return
    this.statements.push(`${clock.monotonicMs().toFixed(1)} n${node} ${statement}`)
    try {
      await this.cluster.client(node).query(statement, { consistency })
      this.acknowledged++
    } catch (error) {
      if (!(error instanceof RequestError)) throw error
    }
  }

  /** Creates the late views. Sometimes it then drops a view and recreates it under the same name. */
  async #addViews(random: Random): Promise<void> {
    const { lateShapes, runMs } = this.#options
    const { clock } = this.cluster.simulation
    const last = this.#views.length
    for (let count = last - lateShapes + 1; count <= last; count++) {
      await clock.sleep((random.float() * runMs) / lateShapes)
      await this.#setViews(this.#views.slice(0, count), `view v${count - 1}`)
    }
    if (random.below(4) > 0) return
    await clock.sleep(random.float() * 3000)
    const index = random.below(last)
    const { name, definition } = this.#views[index] as NamedView
    await this.#setViews(
      this.#views.filter((_, other) => other !== index),
      `drop ${name}`,
    )
    await clock.sleep(random.float() * 1000)
    this.#views[index] = {
      name,
      definition,
      descriptor: makeView(definition, 1051 + index, name, this.#options.keyType).descriptor,
    }
    await this.#setViews(this.#views, `again ${name}`)
  }

  async #setViews(views: readonly NamedView[], what: string): Promise<void> {
    this.statements.push(`${Math.round(this.cluster.simulation.clock.monotonicMs())} ${what}`)
    await this.cluster.startSchema(schemaOf(views, this.#environment.replication, this.#options.keyType))
  }

  #nemesis(random: Random): Promise<void> {
    const note = (line: string): void => void this.statements.push(line)
    return runNemesis(this.cluster, this.#environment, random, {
      isOver: () => this.#isOver,
      truncated: "k.base",
      note,
    })
  }

  get #values() {
    return { ...VALUES, ...KEYS[this.#options.keyType] }
  }

  #pick<T>(random: Random, from: readonly T[]): T {
    return from[random.below(from.length)] as T
  }

  /** Returns a write timestamp. Timestamps mostly increase, but are often equal and sometimes go backwards. */
  #stamp(random: Random): number {
    this.#timestamp += random.below(3)
    return this.#timestamp - (random.below(4) === 0 ? random.below(12) : 0)
  }

  #assignments(random: Random): Map<string, string> {
    const set = new Map<string, string>()
    for (const column of ["a", "b", "c", "f", "u"] as const) {
      if (random.below(column === "a" ? 2 : 3) > 0) continue
      set.set(column, random.below(6) === 0 ? "null" : this.#pick(random, this.#values[column]))
    }
    return set
  }

  #place(random: Random): Place {
    return { partition: this.#pick(random, this.#values.p), clustering: this.#pick(random, this.#values.q) }
  }

  #statement(random: Random, place: Place): string {
    const kind = random.below(16)
    if (kind < 15) return this.#single(random, kind, place)
    return `BEGIN UNLOGGED BATCH ${[0, 1, 2].map(() => this.#single(random, random.below(15), this.#place(random))).join("; ")}; APPLY BATCH`
  }

  #single(random: Random, kind: number, { partition: p, clustering }: Place): string {
    const partition = `p = ${p}`
    const stamp = this.#stamp(random)
    const ttl = random.below(4) === 0 ? ` AND TTL ${1 + random.below(40)}` : ""
    const where = `${partition} AND q = ${clustering}`
    const set = this.#assignments(random)
    if (kind >= 9) set.set("a", this.#pick(random, this.#values.a))
    const element = this.#pick(random, ["k1", "k2"])
    switch (kind) {
      case 0:
        return `DELETE FROM k.base USING TIMESTAMP ${stamp} WHERE ${where}`
      case 1:
        return `DELETE FROM k.base USING TIMESTAMP ${stamp} WHERE ${partition} AND q ${this.#pick(random, [">", ">=", "<", "<="])} ${clustering}`
      case 2:
        return random.below(3) === 0
          ? `DELETE FROM k.base USING TIMESTAMP ${stamp} WHERE ${partition}`
          : `DELETE a FROM k.base USING TIMESTAMP ${stamp} WHERE ${where}`
      case 3:
        return `DELETE ${this.#pick(random, ["a", "b", "c", "f", "u", "m", `m['${element}']`])} FROM k.base USING TIMESTAMP ${stamp} WHERE ${where}`
      case 4:
        return `UPDATE k.base USING TIMESTAMP ${stamp}${ttl} SET m = m + {'${element}': '${stamp}'} WHERE ${where}`
      case 5:
        return `UPDATE k.base USING TIMESTAMP ${stamp}${ttl} SET m = {'${element}': '${stamp}'}, a = ${this.#pick(random, this.#values.a)} WHERE ${where}`
      case 6:
      case 7:
      case 8:
        if (set.size === 0) set.set("b", "'1'")
        return `UPDATE k.base USING TIMESTAMP ${stamp}${ttl} SET ${[...set].map(([name, value]) => `${name} = ${value}`).join(", ")} WHERE ${where}`
      default: {
        const names = ["p", "q", ...set.keys()]
        const values = [p, clustering, ...set.values()]
        return `INSERT INTO k.base (${names.join(", ")}) VALUES (${values.join(", ")}) USING TIMESTAMP ${stamp}${ttl}`
      }
    }
  }
}
