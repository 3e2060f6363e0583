// A randomised test of aggregate views. Clients write, and also read the views so that replicas cache partial
// aggregates. Meanwhile links are cut, messages are lost and duplicated, nodes are killed, and tables are flushed,
// compacted, repaired and truncated. Spans (the runs of entries that share a partial aggregate) are kept to a few
// entries.
//
// It checks two invariants:
// - At any moment, every replica's cached partial aggregates and pages of groups equal a recount of its view entries.
// - After healing, each view equals its query over the base rows byte for byte, at every consistency level and as cells
//   expire.
import { expect } from "vitest"
import {
  liveRows,
  receivedSpans,
  sliceOf,
  entryRangeOf,
} from "../../coordinator/views/aggregates/aggregate-messages.ts"
import { readRecords, receivedPage, resultsOf } from "../../coordinator/views/aggregates/group-records.ts"
import { EntryAggregator, type PartialAggregate } from "../../coordinator/views/aggregates/partial-aggregate.ts"
import { buildState } from "../../coordinator/views/state/view-state.ts"
import { ResponseWriter } from "../../coordinator/reads/read-response.ts"
import { CONSISTENCY, type Consistency, RequestError } from "../../cql/errors.ts"
import { aggregateCommand } from "../../cql/select/run/view-aggregates.ts"
import { prefixOf } from "../../cql/select/run/select-groups.ts"
import { DEFAULT_SIZES } from "../../data/support/internal-sizes.ts"
import type { ReadCommand } from "../../data/store/read-command.ts"
import { clusteringStart } from "../../data/rows/row-format.ts"
import type { TableSchema } from "../../data/schema/schema.ts"
import { MAX_TOKEN, MIN_TOKEN, tokenOf } from "../../data/ring/token.ts"
import { GROUP_LEVEL, SCAN_LEVEL, groupDepth } from "../../data/views/view-groups.ts"
import { Buffer, isPromise } from "../../runtime/pure.ts"
import type { Random } from "../../runtime/random.ts"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { type SimulatedCluster, wholeTable } from "../../simulation/cluster/cluster.ts"
import type { Environment } from "../../simulation/cluster/environment.ts"
import type { SimulatedNode } from "../../simulation/cluster/simulated-node.ts"
import type { Store } from "../../storage/store.ts"

const VALUES = {
  p: ["0", "1"],
  a: ["0", "0", "1"],
  b: ["0", "1"],
  n: ["0", "1", "2", "3", "5", "-7", "99", "2147483647"],
  x: ["0.1", "0.2", "1e100", "-1e100", "3", "5e-324", "-0.0", "1e16"],
  d: ["1.5", "1.50", "-2", "0.001", "1e3"],
  t: ["''", "'a'", "'b'", "'c'", "'zz'"],
} as const
type Column = keyof typeof VALUES

const GROUPINGS: readonly (readonly Column[])[] = [[], ["a"], ["a"], ["p"], ["a", "b"], ["p", "a"], ["a", "p"]]
const AGGREGATES = [
  "count(n)",
  "sum(n)",
  "avg(n)",
  "min(n)",
  "max(n)",
  "sum(x)",
  "avg(x)",
  "min(x)",
  "sum(d)",
  "avg(d)",
  "max(d)",
  "min(t)",
  "max(t)",
  "sum(q)",
  "sum(n * x)",
  "max(n)::bigint - min(n)",
  "max(writetime(t))",
  "sum(cast(d AS float))",
]
/** Aggregates that tables lack. Many of the arguments gain a value when a cell expires. */
const SQL_AGGREGATES = [
  "stddev(x)",
  "var_pop(d)",
  "variance(coalesce(n, 4))",
  "min_by(t, n)",
  "max_by(t, d)",
  "max_by(q, coalesce(t, 'zzz'))",
  "min_by(d, x) FILTER (WHERE n IS NULL)",
  "count(*) FILTER (WHERE t IS NULL)",
  "sum(q)",
  "sum(q) FILTER (WHERE x IS NULL OR n > 2)",
  "min(CASE WHEN d IS NULL THEN q END)",
  "sum(greatest(n, q))",
  "max(concat(t, n))",
]
/** The view on which the other views' queries are run for comparison. A read of the table would aggregate as CQL does. */
const COPY = "copy"
const LEVELS = [CONSISTENCY.one, CONSISTENCY.quorum, CONSISTENCY.all]
const ROWS_PER_PARTITION = 24
const MAX_TTL_SECONDS = 12

interface Definition {
  readonly name: string
  readonly groupBy: readonly Column[]
  /** The aggregate expressions. The view names them v0, v1 and so on. */
  readonly aggregates: readonly string[]
  readonly where: readonly string[]
  /** The HAVING threshold: groups with fewer rows are not shown. */
  readonly minRows: number
}

export class GroupHistory {
  /** The number of times that cached partial aggregates were compared with a recount. */
  recounts = 0
  readonly #cluster: SimulatedCluster
  readonly #environment: Environment
  readonly #random: Random
  readonly #views: readonly Definition[]
  #timestamp = 1000

  private constructor(cluster: SimulatedCluster, environment: Environment, random: Random, usesSql: boolean) {
    this.#cluster = cluster
    this.#environment = environment
    this.#random = random
    this.#views = ["early", "late"].map((name) => ({
      name,
      groupBy: this.#pick(GROUPINGS),
      where: this.#pick(usesSql ? [[], ["t IS NULL"], ["coalesce(n, 1) > 0"]] : [[], [], ["n > 0"]]),
      minRows: this.#pick([0, 0, 4]),
      aggregates: ["count(*)", ...(usesSql ? SQL_AGGREGATES : AGGREGATES).filter(() => random.below(4) === 0)],
    }))
  }

  static async start(environment: Environment, usesSql = false): Promise<GroupHistory> {
    const random = new SimulatedRandom(`groups ${environment.seed}`)
    const aggregateSizes = {
      leafBits: 1 + random.below(2),
      fanoutBits: 1,
      entriesPerRead: random.below(3) === 0 ? 5 : 1000,
      maxBytes: random.below(4) === 0 ? 20_000 : 1 << 20,
      blockBytes: random.below(2) === 0 ? 1 : 10_000,
      pageBytes: random.below(2) === 0 ? 1 : 10_000,
    }
    const cluster = await environment.start({
      configure: () => ({ hasViewExtensions: true, tuning: { aggregateSizes } }),
      // A recount must see the whole view at one point in time.
      storeOptions: { rowsPerChunk: DEFAULT_SIZES.rowsPerChunk },
    })
    const history = new GroupHistory(cluster, environment, random, usesSql)
    await history.#rows(`CREATE KEYSPACE k WITH replication = ${environment.replicationText}`)
    await history.#rows(
      "CREATE TABLE k.base (p int, q int, a int, b int, n int, x double, d decimal, t text, PRIMARY KEY (p, q))",
    )
    await history.#rows(`CREATE MATERIALIZED VIEW k.${COPY} AS SELECT * FROM k.base PRIMARY KEY (p, q)`)
    for (const view of history.#views) {
      await history.#rows(createText(view))
      for (let row = 0; row < ROWS_PER_PARTITION; row++) await history.#rows(history.#statement(true))
    }
    return history
  }

  async run(runMs: number): Promise<void> {
    const { clock } = this.#cluster.simulation
    const endMs = clock.monotonicMs() + runMs
    const repeat = async (pauseMs: number, step: () => Promise<void> | void): Promise<void> => {
      while (clock.monotonicMs() < endMs) {
        await step()
        await clock.sleep(this.#random.float() * pauseMs)
      }
    }
    this.#environment.startBackgroundFaults(this.#cluster)
    await this.#cluster.wait(
      Promise.all([
        repeat(80, () => this.#send(this.#statement(this.#random.below(3) === 0))),
        repeat(500, () => this.#send(`SELECT * FROM k.${this.#pick(this.#views).name}`)),
        repeat(600, () => this.#recount(false)),
        repeat(1000, () => this.#fault()),
      ]),
    )
  }

  /** Heals everything, and compares the views with their queries. */
  async check(): Promise<void> {
    const cluster = this.#cluster
    const { nodes } = this.#environment
    // Let in-flight requests finish first.
    await this.#environment.settle(cluster, 12_000)
    await this.#rows("SELECT * FROM k.base")
    // A build that lost a message continues only after its timeout, and reads fail until it ends.
    const isBuilt = ({ metadata }: SimulatedNode): boolean =>
      cluster.table("k", "base").views.every((view) => buildState(metadata.current(), view) === "built")
    await cluster.simulation.run(() => cluster.running.every(isBuilt), { maxMs: 120_000 })
    const hasPending = ({ views, hints }: SimulatedNode): boolean =>
      views.pending > 0 || nodes.some((peer) => hints.pendingBytes(peer) > 0)
    for (let round = 0; round < 3; round++) {
      for (let waitedMs = 0; cluster.running.some(hasPending); waitedMs += 200) {
        expect(waitedMs, "all view updates and hints are eventually delivered").toBeLessThan(120_000)
        await cluster.sleep(200)
      }
      await cluster.wait(this.#recount(true))
      for (const view of this.#views) await this.#compare(view)
      for (let row = 0; row < 8; row++) await this.#rows(this.#statement(false))
      await cluster.sleep(1500)
    }
  }

  async #compare(view: Definition): Promise<void> {
    const { name, groupBy, aggregates, where, minRows } = view
    const node = this.#pick(this.#environment.nodes)
    const groups = groupBy.reduce<string[][]>(
      (all, column) => all.flatMap((key) => ["= 0", "= 1", "IS NULL"].map((test) => [...key, `${column} ${test}`])),
      [[]],
    )
    const select = `SELECT ${[...groupBy, ...aggregates.map((_, index) => `v${index}`)].join(", ")} FROM k.${name}`
    const having = `HAVING count(*) >= ${Math.max(minRows, Math.sign(groupBy.length))}`
    const eachGroup = async (text: (key: string[]) => string, level: Consistency): Promise<string[]> => {
      const rows: string[] = []
      for (const key of groups) rows.push(...(await this.#rows(text(key), level, node)))
      return rows.toSorted()
    }
    const query = (key: string[]): string =>
      `SELECT ${[...groupBy, ...aggregates].join(", ")} FROM k.${COPY} ${whereText([...key, ...where])} ${having} ALLOW FILTERING`
    const expected = await eachGroup(query, CONSISTENCY.all)
    const named = await eachGroup((key) => `${select} ${whereText(key)}`, this.#pick(LEVELS))
    const scanned = (await this.#rows(select, this.#pick(LEVELS), node, 1 + this.#random.below(3))).toSorted()
    // A cell expired during the comparison, so retry. This terminates, because only a finite number of cells can
    // expire.
    if ((await eachGroup(query, CONSISTENCY.all)).join() !== expected.join()) return this.#compare(view)
    expect({ named, scanned }, createText(view)).toEqual({ named: expected, scanned: expected })
  }

  async #recount(isSettled: boolean): Promise<void> {
    const nowSeconds = Math.floor(this.#cluster.simulation.clock.nowMicros() / 1e6) + this.#pick([0, 0, 0, 0, -2, 3])
    for (const node of this.#cluster.running) {
      for (const view of node.metadata.current().schema.table("k", "base")?.views ?? []) {
        if (view.name === COPY) continue
        const level = this.#random.below(GROUP_LEVEL + 1)
        const { groups, reading } = recountOf(node, view, nowSeconds)
        if (isPromise(reading)) {
          // While writes arrive, a recount from a slow disk and the cache would not reflect the same moment.
          if (!isSettled) {
            reading.catch(() => undefined)
            continue
          }
          await reading
        }
        expectRecount(node, view, nowSeconds, level, groups)
        this.recounts += groups.size
      }
    }
  }

  async #fault(): Promise<void> {
    const cluster = this.#cluster
    const { nodes, linkConditions } = this.#environment
    const { clock, hub } = cluster.simulation
    const node = this.#pick(nodes)
    const kind = this.#random.below(21)
    if (kind < 3)
      cluster.partition(
        [node],
        nodes.filter((other) => other !== node),
      )
    else if (kind < 7) cluster.heal()
    else if (kind < 9) hub.conditions = { ...linkConditions, delayMaxMs: 200, dropRate: 0.1, duplicateRate: 0.2 }
    else if (kind < 11) hub.conditions = linkConditions
    else if (kind < 16) {
      const store = cluster.node(node).store as Store
      const { id } = cluster.table("k", this.#pick(this.#views).name)
      // The node may be killed before these complete.
      store
        .flush()
        .then(() => (kind < 13 ? undefined : store.compact(id)))
        .catch(() => undefined)
    } else if (kind < 20) {
      if (kind < 18) cluster.kill(node)
      else cluster.powerLoss(node)
      await clock.sleep(this.#random.float() * 1000)
      await cluster.startNode(node)
    } else this.#send("TRUNCATE k.base")
  }

  #statement(isWholeRow: boolean): string {
    const random = this.#random
    const [p, q] = [this.#pick(VALUES.p), random.below(ROWS_PER_PARTITION)]
    this.#timestamp += random.below(3)
    const stamp = `USING TIMESTAMP ${this.#timestamp - this.#pick([0, 0, 0, 30])}`
    const using = random.below(4) === 0 ? `${stamp} AND TTL ${1 + random.below(MAX_TTL_SECONDS)}` : stamp
    const columns = (["a", "b", "n", "x", "d", "t"] as const).filter(() => isWholeRow || random.below(3) === 0)
    const values = columns.map((column) => (random.below(10) === 0 ? "null" : this.#pick(VALUES[column])))
    if (isWholeRow)
      return `INSERT INTO k.base (p, q, ${columns.join(", ")}) VALUES (${p}, ${q}, ${values.join(", ")}) ${using}`
    if (columns.length === 0)
      return `DELETE FROM k.base ${stamp} WHERE p = ${p} AND ${this.#pick([`q = ${q}`, `q > ${q} AND q < ${q + 4}`])}`
    return `UPDATE k.base ${using} SET ${columns.map((column, at) => `${column} = ${values[at]}`).join(", ")} WHERE p = ${p} AND q = ${q}`
  }

  /** Sends a statement without waiting for its response. The request is allowed to fail. */
  #send(text: string): void {
    const node = this.#pick(this.#environment.nodes)
    if (!this.#cluster.isRunning(node)) return
    this.#cluster
      .client(node)
      .query(text, { consistency: this.#pick(LEVELS) })
      .catch((error: unknown) => {
        if (!(error instanceof RequestError)) throw error
      })
  }

  /** Runs a statement and returns the rows of all pages, in hexadecimal. */
  async #rows(
    text: string,
    consistency: Consistency = CONSISTENCY.all,
    node = 1,
    pageSize = 100,
    pagingState: Buffer | null = null,
  ): Promise<string[]> {
    const page = await this.#cluster.wait(
      this.#cluster.client(node).query(text, { consistency, pageSize, pagingState }),
    )
    const rows = page.rows.map((row) => row.map((value) => value?.toString("hex") ?? "null").join(" "))
    return page.pagingState === null
      ? rows
      : [...rows, ...(await this.#rows(text, consistency, node, pageSize, page.pagingState))]
  }

  #pick<T>(from: readonly T[]): T {
    return from[this.#random.below(from.length)] as T
  }
}

function createText({ name, groupBy, aggregates, where, minRows }: Definition): string {
  return [
    `CREATE MATERIALIZED VIEW k.${name} AS SELECT ${aggregates.map((text, index) => `${text} AS v${index}`).join(", ")} FROM k.base`,
    whereText(where),
    groupBy.length === 0 ? "" : `GROUP BY ${groupBy.join(", ")}`,
    minRows === 0 ? "" : `HAVING v0 >= ${minRows}`,
  ].join(" ")
}

function whereText(relations: readonly string[]): string {
  return relations.length === 0 ? "" : `WHERE ${relations.join(" AND ")}`
}

type Recounts = Map<string, { readonly command: ReadCommand; readonly recount: PartialAggregate }>

/** Counts each group in an ordinary read of the node's store. The groups are complete once `reading` has ended. */
function recountOf(node: SimulatedNode, view: TableSchema, nowSeconds: number) {
  const counter = EntryAggregator.of(view, node.metadata.current().schema)
  const groups: Recounts = new Map()
  let key = Buffer.alloc(0)
  const reading = node.store.read(
    { ...wholeTable(view), nowSeconds },
    {
      ...liveRows(() => {}),
      partition: (_token, bytes) => void (key = Buffer.from(bytes)),
      row(bytes: Buffer, from) {
        const prefix = prefixOf(bytes, clusteringStart(from), groupDepth(view))
        const name = `${key.toString("hex")} ${prefix.toString("hex")}`
        const group = groups.get(name) ?? {
          command: aggregateCommand(view, { token: tokenOf(key), key, prefix }, nowSeconds),
          recount: counter.empty(),
        }
        groups.set(name, group)
        counter.add(group.recount, key, bytes, from, nowSeconds)
        return true
      },
    },
  )
  return { groups, reading }
}

/** For each group, compares the node's partial aggregates at span level `level` with the recount. */
function expectRecount(node: SimulatedNode, view: TableSchema, nowSeconds: number, level: number, groups: Recounts) {
  const counter = EntryAggregator.of(view, node.metadata.current().schema)
  if (level % 2 === 0) expectPages(node, view, nowSeconds, groups)
  for (const [name, { command, recount }] of groups) {
    const kept = counter.empty()
    let stretch = entryRangeOf(command)
    do {
      const answer = new ResponseWriter()
      node.coordinator.aggregateCache.read({ ...command, slices: [sliceOf(stretch)] }, level, answer)
      for (const { end, aggregate } of receivedSpans(answer.out.view())) {
        kept.merge(counter.read(aggregate), 1)
        stretch = { ...stretch, start: end }
      }
    } while (stretch.start !== null)
    expect(textOf(kept), `node ${node.node}, ${view.name}, group ${name}, level ${level}`).toBe(textOf(recount))
  }
}

/** Compares the node's pages of groups with the recounts, which are in scan order. */
function expectPages(
  node: SimulatedNode,
  view: TableSchema,
  nowSeconds: number,
  groups: ReadonlyMap<string, { readonly recount: PartialAggregate }>,
): void {
  const target = { kind: "range", range: { start: MIN_TOKEN, end: MAX_TOKEN } } as const
  // An empty group needs a record too while an expiry may make one of its entries visible.
  const needsRecord = (name: string): boolean => {
    const recount = groups.get(name)?.recount
    return recount !== undefined && (recount.rows > 0 || recount.untilSeconds < Infinity)
  }
  const listed: string[] = []
  let after: ReadCommand["after"] = null
  do {
    const answer = new ResponseWriter()
    node.coordinator.aggregateCache.read({ ...wholeTable(view), target, nowSeconds, after }, SCAN_LEVEL, answer)
    const { records, last } = receivedPage(answer.out.view())
    for (const record of readRecords(records)) {
      const name = `${record.group.key.toString("hex")} ${record.group.prefix.toString("hex")}`
      const results = resultsOf(record)
      if (needsRecord(name)) listed.push(name)
      if (results === null) continue
      expect(results.rows, name).toBe(groups.get(name)?.recount.rows ?? 0)
      expect(results.untilSeconds, name).toBeLessThanOrEqual(groups.get(name)?.recount.untilSeconds ?? Infinity)
      if (results.rows === 0) {
        expect(results.untilSeconds, name).toBeLessThan(Infinity)
        continue
      }
      expect(
        results.states.map((state) => state.compute()?.join()),
        `node ${node.node}, ${view.name}, record of ${name}`,
      ).toEqual(groups.get(name)?.recount.states.map((state) => state.compute()?.join()))
    }
    after = last === null ? null : { ...last, clustering: last.prefix }
  } while (after !== null)
  expect(listed, `node ${node.node}, groups of ${view.name}`).toEqual([...groups.keys()].filter(needsRecord))
}

function textOf({ rows, fingerprint, states }: PartialAggregate): string {
  return [rows, fingerprint.join(), ...states.map((state) => state.compute()?.join() ?? "null")].join(" ")
}
