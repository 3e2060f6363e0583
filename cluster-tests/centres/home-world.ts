// A simulated cluster of several data centres, with the table k.t and views of each kind that a centre derives on its own.
import { expect } from "vitest"
import { VERB } from "../../coordinator/requests/messages.ts"
import { SCRUB_REQUEST } from "../../coordinator/requests/scrub-messages.ts"
import { CONSISTENCY, type Consistency } from "../../cql/errors.ts"
import { DEFAULT_STORAGE_SETTINGS } from "../../node/settings/storage-settings.ts"
import { type ClusterOptions, SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { ViewSession } from "../simulated/view-session.ts"

export const NAMES = ["east", "west", "north"]
export const DETECTION_MS = 20_000
export const LOCAL = CONSISTENCY.localQuorum
const SCRUB_KIND_AT = 14

export interface Row {
  readonly a: number
  readonly b: number
}
export type Model = Map<number, Row>

const KEYED = "SELECT * FROM k.t WHERE a IS NOT NULL AND p IS NOT NULL PRIMARY KEY (a, p)"
const SUMS = "SELECT a, sum(b) AS total FROM k.t GROUP BY a"
const STAGED = `SELECT * FROM (${SUMS}) AS sums PRIMARY KEY (total, a)`
const keyedLines = (rows: Model): string[] => [...rows].map(([p, { a, b }]) => `${a} ${p} ${b}`)
const sumLines = (rows: Model): string[] =>
  [...Map.groupBy(rows.values(), ({ a }) => a)].map(([a, all]) => `${a} ${all.reduce((sum, { b }) => sum + b, 0)}`)

/** The first column of each view's lines is `a`. */
export const VIEWS = {
  plain: { definition: `AS ${KEYED}`, columns: "a, p, b", lines: keyedLines },
  sums: { definition: `AS ${SUMS}`, columns: "a, total", lines: sumLines },
  staged: { definition: `AS ${STAGED}`, columns: "a, total", lines: sumLines },
  plain_now: { definition: `REFRESH ON COMMIT AS ${KEYED}`, columns: "a, p, b", lines: keyedLines },
  staged_now: { definition: `REFRESH ON COMMIT AS ${STAGED}`, columns: "a, total", lines: sumLines },
}
export type ViewName = keyof typeof VIEWS
export const ASYNCHRONOUS: readonly ViewName[] = ["plain", "sums", "staged"]

export interface WorldOptions extends Partial<Pick<ClusterOptions, "seed" | "sizes" | "onInfo">> {
  /** The number of nodes in each centre. The nodes are numbered centre by centre. */
  readonly centres: readonly number[]
  /** By default, the replication factor is 3 or the number of nodes. */
  readonly factors?: readonly number[]
  readonly views?: readonly ViewName[]
  /** Without hints, a replica that misses a write lacks it until a repair. */
  readonly hasHints?: boolean
  readonly maxPendingViewUpdates?: number
}

export class HomeWorld {
  readonly cluster: SimulatedCluster
  readonly session: ViewSession
  /** The nodes of each centre. A test adds a node here before it starts it. */
  readonly centres: number[][]
  readonly views: readonly ViewName[]
  readonly model: Model = new Map()
  /** The bytes that have crossed between centres, by the name of the verb or of the request about views. */
  readonly crossed = new Map<string, number>()

  private constructor(cluster: SimulatedCluster, centres: number[][], views: readonly ViewName[]) {
    this.cluster = cluster
    this.session = new ViewSession(cluster)
    this.centres = centres
    this.views = views
    cluster.simulation.trace.message = (_time, from, to, _lane, bytes) => {
      if (this.centreOf(from) === this.centreOf(to)) return
      const name = bytes[0] === VERB.scrub ? nameIn(SCRUB_REQUEST, bytes[SCRUB_KIND_AT]!) : nameIn(VERB, bytes[0]!)
      this.crossed.set(name, (this.crossed.get(name) ?? 0) + bytes.length)
    }
  }

  static async start({
    centres: counts,
    factors,
    views = ASYNCHRONOUS,
    hasHints = true,
    maxPendingViewUpdates = DEFAULT_STORAGE_SETTINGS.maxPendingViewUpdates,
    ...rest
  }: WorldOptions) {
    let last = 0
    const centres = counts.map((count) => Array.from({ length: count }, () => ++last))
    const cluster = await SimulatedCluster.start({
      seed: 1,
      nodes: last,
      obligationChecksPerEvent: 1,
      warned: () => undefined,
      onError: (line) => expect.fail(line),
      ...rest,
      configure: (node) => ({
        dataCenter: NAMES[centres.findIndex((nodes) => nodes.includes(node))]!,
        tokensPerNode: 2,
        hasViewExtensions: true,
        storage: { ...DEFAULT_STORAGE_SETTINGS, hintedHandoffEnabled: hasHints, maxPendingViewUpdates },
      }),
    })
    const world = new HomeWorld(cluster, centres, views)
    await world.run(`CREATE ${keyspaceWith(factors ?? counts.map((count) => Math.min(3, count)))}`)
    await world.run("CREATE TABLE k.t (p int PRIMARY KEY, a int, b int, note text)")
    for (const view of views) await world.create(view)
    await world.run("WAIT FOR ALL VIEWS IN KEYSPACE k")
    return world
  }

  centreOf(node: number): number {
    return this.centres.findIndex((nodes) => nodes.includes(node))
  }

  run(text: string, node = 1, consistency: Consistency = LOCAL) {
    return this.session.run(text, { consistency, serialConsistency: CONSISTENCY.localSerial }, node)
  }

  create(view: ViewName, node = 1) {
    return this.run(`CREATE MATERIALIZED VIEW k.${view} ${VIEWS[view].definition}`, node)
  }

  /** Writes or deletes a whole row. The model has it once the write is acknowledged. */
  async write(p: number, row: Row | null, node = 1, level: Consistency = LOCAL, using = ""): Promise<void> {
    const insert = row && `INSERT INTO k.t (p, a, b) VALUES (${p}, ${row.a}, ${row.b}) ${using}`
    await this.run(insert ?? `DELETE FROM k.t WHERE p = ${p}`, node, level)
    if (row === null) this.model.delete(p)
    else this.model.set(p, row)
  }

  async lines(view: ViewName, node: number, consistency: Consistency = LOCAL): Promise<string[]> {
    const rows = await this.session.rows(`SELECT ${VIEWS[view].columns} FROM k.${view}`, { consistency }, node)
    return rows.map((row) => Object.values(row).join(" ")).toSorted()
  }

  async expectViews(node: number, level: Consistency = LOCAL, model = this.model, views = this.views): Promise<void> {
    for (const view of views)
      expect(await this.lines(view, node, level), `${view} on node ${node}`).toEqual(
        VIEWS[view].lines(model).toSorted(),
      )
  }

  /** Every replica has the model's rows after a wait, and no scrub finds anything. */
  async expectConverged(): Promise<void> {
    const [first] = this.cluster.running.map(({ node }) => node)
    await this.run("WAIT FOR ALL VIEWS IN KEYSPACE k USING TIMEOUT 5m", first)
    for (const { node } of this.cluster.running) await this.expectViews(node, CONSISTENCY.one)
    await this.expectViews(first!, CONSISTENCY.all)
    for (const view of this.views) {
      const found = await this.session.one(`REPAIR MATERIALIZED VIEW k.${view} DRY RUN`)
      expect(found, view).toMatchObject({ state: "done", missing: 0, ghost: 0, stale: 0, hiding: 0, unsettled: 0 })
    }
  }

  /** Cuts the centres off from each other, and waits until the nodes know. */
  async separate(): Promise<void> {
    this.cluster.partition(...this.centres)
    await this.cluster.sleep(DETECTION_MS)
  }

  async heal(): Promise<void> {
    this.cluster.heal()
    await this.cluster.sleep(DETECTION_MS)
  }

  /** Sets the conditions of the links from one group of nodes to another. */
  link(from: readonly number[], to: readonly number[], delayMs: number, more = {}): void {
    const conditions = { delayMinMs: delayMs, delayMaxMs: delayMs, dropRate: 0, duplicateRate: 0, ...more }
    for (const a of from) for (const b of to) this.cluster.simulation.hub.setConditions(a, b, conditions)
  }

  /** The kinds of messages with derived data, or about deriving it, that have crossed between centres. */
  get derivedCrossings(): string[] {
    const kinds = ["view", "stage", "stageClaim", "pressure", "transfer", "buildLeaves", "digestSums", "compare"]
    return kinds.filter((kind) => this.crossed.has(kind))
  }
}

export function keyspaceWith(factors: readonly number[]): string {
  const options = factors.map((factor, at) => `'${NAMES[at]}': ${factor}`)
  return `KEYSPACE k WITH replication = {'class': 'NetworkTopologyStrategy', ${options.join(", ")}}`
}

function nameIn(names: Readonly<Record<string, number>>, code: number): string {
  return Object.keys(names).find((name) => names[name] === code) ?? String(code)
}
