// Streams a set of token ranges to this node, for a move (a range movement) or `nodetool rebuild`. For each keyspace it
// copies the Paxos state, unless the keyspace is built in (paxos-copy.ts), then the base tables and then the views
// (table-copy.ts).
import type { TableSchema } from "../../data/schema/schema.ts"
import { unwrap } from "../../data/ring/token.ts"
import type { TokenRange } from "../../data/ring/topology.ts"
import { kindOfError } from "../../runtime/bugs.ts"
import type { NodeId } from "../../runtime/network.ts"
import { assert } from "../../runtime/pure.ts"
import { incompleteIn, splitAtMarks } from "../cluster/cluster-damage.ts"
import type { ClusterMetadata, Liveness, Snapshot } from "../cluster/cluster-metadata.ts"
import { paxosTable } from "../paxos/paxos-table.ts"
import type { Checkpoint } from "./checkpoint.ts"
import type { Sources } from "./copy-sources.ts"
import { PageRetries, StreamStalledError } from "./page-retries.ts"
import { copyProposals, reapplyCommits } from "./paxos-copy.ts"
import type { CopierDeps, CopyStats } from "./copy-plan.ts"
import { RANGES_AT_ONCE, TableCopy } from "./table-copy.ts"
import { type ChosenSources, acceptingIncomplete, copySuspects } from "./suspect-copy.ts"
import { copiesOf } from "./copy-records.ts"
import { chooseSources } from "../../data/store/source-choice.ts"
import { overlaps } from "../../data/ring/range-set.ts"
import { isLost } from "../cluster/moves.ts"
import { isBuiltInKeyspace } from "../../data/schema/built-in-keyspaces.ts"
import { nodeName } from "../cluster/node-names.ts"
import type { Relay } from "./centre-relay.ts"

const WAIT_MS = 200
/** A wait for a source is logged only after this long, since all nodes look down just after this one has started. */
const SILENT_WAIT_MS = 1000
const RETRY_MS = 1000

export interface OwnershipCopyPlan {
  /** The prefix of log lines. */
  readonly title: string
  readonly snapshot: Snapshot
  readonly checkpoint: Pick<Checkpoint, "rangesOf" | "save">
  /** The table is one of the keyspace, or system.paxos. */
  rangesOf(keyspace: string, table: TableSchema): readonly TokenRange[]
  /** `usable` tells which nodes are up and complete in the range. */
  sourcesOf(keyspace: string, table: TableSchema, range: TokenRange, usable: Pick<Liveness, "isAlive">): Sources
  /** Set by a refill, which copies one table or the Paxos state, and has already chosen the incomplete sources. */
  readonly refill?: ChosenSources
  /** Set by a move. */
  readonly relay?: Relay
  /** Called at the start, with a function that returns the part that is done. */
  begun?(measure: () => number): void
  /** Returns false once the copy is no longer needed. */
  shouldContinue(): boolean
}

export interface OwnershipCopyDeps extends CopierDeps {
  readonly self: NodeId
  readonly metadata: ClusterMetadata
  readonly liveness: Liveness
}

export class OwnershipCopy {
  /** The progress of each table that has been started. */
  readonly stats: CopyStats[] = []
  /** The down owners that the copy has had to wait for. Cleared when the copy ends. */
  readonly awaited = new Set<NodeId>()
  readonly #deps: OwnershipCopyDeps
  readonly #plan: OwnershipCopyPlan

  constructor(deps: OwnershipCopyDeps, plan: OwnershipCopyPlan) {
    this.#deps = { ...deps, isRefill: plan.refill !== undefined }
    this.#plan = plan
  }

  /** The part that is done. The size of the data is unknown, so all ranges of users' tables have the same weight. */
  get #fraction(): number {
    const { snapshot, rangesOf } = this.#plan
    const tables = [...snapshot.schema.keyspaces.values()]
      .flatMap((keyspace) => (isBuiltInKeyspace(keyspace.name) ? [] : [...keyspace.tables.values()]))
      .filter((table) => isStreamed(table) && rangesOf(table.keyspace, table).length > 0)
    const done = this.stats
      .filter(({ keyspace }) => !isBuiltInKeyspace(keyspace))
      .reduce((sum, { ranges, rangesDone }) => sum + rangesDone / ranges, 0)
    return done / Math.max(1, tables.length)
  }

  async run(): Promise<void> {
    const { clock, log } = this.#deps
    const { title, snapshot, rangesOf, shouldContinue } = this.#plan
    const startedMs = clock.monotonicMs()
    this.#plan.begun?.(() => this.#fraction)
    for (const { name, tables } of snapshot.schema.keyspaces.values()) {
      const { length } = rangesOf(name, paxosTable(snapshot.schema))
      if (length === 0) continue
      log(`${title}: copying ${length} ranges of ${name}`)
      // Base tables go first, because applying their rows generates view updates.
      const stored = [...tables.values()]
        .filter(isStreamed)
        .sort((a, b) => Number(a.kind === "view") - Number(b.kind === "view"))
      if (stored.length > 0 && snapshot.schemaDescriptor.keyspaces.some((keyspace) => keyspace.name === name))
        await this.#copyProposals(name)
      for (const table of stored) if (shouldContinue()) await this.#copyTable(table, this.#pieces(name, table))
    }
    this.awaited.clear()
    const [rows, bytes] = [
      this.stats.reduce((sum, one) => sum + one.rows, 0),
      this.stats.reduce((sum, one) => sum + one.bytes, 0),
    ]
    log(
      `${title}: copied ${rows} rows, ${(bytes / 1e6).toFixed(1)} MB, in ${((clock.monotonicMs() - startedMs) / 1000).toFixed(1)} s`,
    )
  }

  #pieces(keyspace: string, table: TableSchema): TokenRange[] {
    const marks = this.#deps.metadata.current().damage.of(table, keyspace)
    return this.#plan.rangesOf(keyspace, table).flatMap((range) => splitAtMarks(marks, range))
  }

  async #copyProposals(keyspace: string): Promise<void> {
    const { snapshot, shouldContinue } = this.#plan
    const ranges = this.#pieces(keyspace, paxosTable(snapshot.schema)).flatMap(unwrap)
    let failure: unknown = null
    const isWanted = (): boolean => failure === null && shouldContinue()
    // Wait for all workers before throwing, so that none of them overlaps with the next attempt.
    await Promise.all(
      Array.from({ length: RANGES_AT_ONCE }, async () => {
        for (let range = ranges.shift(); range !== undefined && isWanted(); range = ranges.shift()) {
          await this.#copyProposalsOf(keyspace, range, isWanted).catch((error: unknown) => void (failure ??= error))
        }
      }),
    )
    if (failure !== null) throw failure
    await this.#deps.durable()
  }

  /**
   * Copies the Paxos state of one range. Rejects with StreamStalledError if that keeps failing although the sources are
   * up.
   */
  async #copyProposalsOf(keyspace: string, range: TokenRange, isWanted: () => boolean): Promise<void> {
    const { schema, nodes } = this.#plan.snapshot
    const retries = new PageRetries(paxosTable(schema), range)
    for (; isWanted(); await this.#deps.clock.sleep(RETRY_MS)) {
      const sources = (await this.#sources(keyspace, paxosTable(schema), range)) ?? []
      let queriedNodes = sources
      try {
        const isMerged = this.#plan.refill?.choices.some((each) => each.isLossy && overlaps([each.range], range))
        const deps = isMerged === true ? acceptingIncomplete(this.#deps) : this.#deps
        for (const source of sources) await copyProposals(deps, schema, keyspace, range, source)
        queriedNodes = [this.#deps.self]
        if (isWanted()) await reapplyCommits(this.#deps, schema, keyspace, range, this.#deps.self)
        return
      } catch (error) {
        if (kindOfError(error) !== "expected") throw error
        retries.failed(
          error,
          queriedNodes.map((node) => nodeName(nodes, node)),
        )
      }
    }
  }

  /** Waits until enough sources of the range are up, and returns them. Returns null if the copy is no longer needed. */
  async #sources(keyspace: string, table: TableSchema, range: TokenRange): Promise<readonly NodeId[] | null> {
    const { title, snapshot, sourcesOf, shouldContinue } = this.#plan
    for (let waitedMs = 0; shouldContinue(); waitedMs += WAIT_MS) {
      const { metadata, liveness } = this.#deps
      const incomplete = incompleteIn(metadata.current().damage.of(table, keyspace), range)
      const usable = { isAlive: (node: NodeId) => liveness.isAlive(node) && !incomplete.includes(node) }
      const { nodes, awaited } = sourcesOf(keyspace, table, range, usable)
      const { read } = snapshot.placement(keyspace, range.end.high, range.end.low)
      assert(
        nodes.every((node) => read.includes(node)),
        "a range is streamed only from replicas that serve its reads",
      )
      if (awaited.length === 0) return nodes
      // Fail instead of waiting: that tells the operator, and the next attempt cuts the range at the new marks.
      if (awaited.every((node) => liveness.isAlive(node))) {
        const addresses = awaited.map((node) => nodeName(snapshot.nodes, node)).join(", ")
        throw new StreamStalledError(
          `${table.keyspace}.${table.name} is incomplete on ${addresses}: run nodetool refill${awaited.some((node) => snapshot.nodes.get(node)?.machine) ? " --machine" : ""} there`,
        )
      }
      for (const node of awaited.filter(
        (one) => waitedMs >= SILENT_WAIT_MS && !liveness.isAlive(one) && !this.awaited.has(one),
      )) {
        this.awaited.add(node)
        this.#deps.log(
          `${title}: waiting for ${nodeName(snapshot.nodes, node)}. If it is permanently down, remove or replace it`,
        )
      }
      await this.#deps.clock.sleep(WAIT_MS)
    }
    return null
  }

  /** Finds the ranges that have too few complete sources, but lose nothing with the newer data of incomplete ones. */
  async #chooseAmongDamaged(table: TableSchema, wanted: readonly TokenRange[]): Promise<ChosenSources> {
    const { self, metadata, liveness } = this.#deps
    const { snapshot, sourcesOf } = this.#plan
    const reported = metadata.current().damage.of(table)
    const damaged = wanted.filter((range) => incompleteIn(reported, range).length > 0)
    const ownersOf = ({ end }: TokenRange): NodeId[] =>
      snapshot
        .placement(table.keyspace, end.high, end.low)
        .read.filter((node) => liveness.isAlive(node) && !isLost(metadata.current(), node))
    const records = await this.#deps.records.of(
      table,
      damaged.flatMap(ownersOf).filter((node) => node !== self),
    )
    const choices = damaged.flatMap((range) => {
      const areEnough = (nodes: readonly NodeId[]): boolean =>
        sourcesOf(table.keyspace, table, range, { isAlive: (node) => nodes.includes(node) }).awaited.length === 0
      const pieces = chooseSources(range, copiesOf(ownersOf(range), records, reported), areEnough)
      // Different sets mean that a mark is not reported yet. The next attempt cuts the range there.
      const isUniform = new Set(pieces.map(({ complete }) => complete.join())).size === 1
      return isUniform && !pieces.some(({ isLossy }) => isLossy) ? pieces : []
    })
    // A damaged replica must not stall a movement that can do without it.
    return { choices: choices.filter(({ needsSuspects }) => needsSuspects), records }
  }

  async #copyTable(table: TableSchema, wanted: readonly TokenRange[]): Promise<void> {
    const { metadata } = this.#deps
    const { snapshot, checkpoint, shouldContinue, relay } = this.#plan
    if (wanted.length === 0) return
    const { since } = snapshot.placement(table.keyspace, 0, 0)
    const ranges = checkpoint.rangesOf(table.id, since, wanted)
    const currentSchema = (): TableSchema | null => metadata.current().schema.tableById(table.id)
    // Stop if the table is dropped.
    const plan = { table, currentSchema, shouldContinue: () => shouldContinue() && currentSchema() !== null }
    const chosen = this.#plan.refill ?? (await this.#chooseAmongDamaged(table, wanted))
    await copySuspects(this.#deps, plan, chosen)
    const copy = new TableCopy(this.#deps, {
      ...plan,
      ranges,
      sources: async (range) => {
        const choice = chosen.choices.find(
          (each) => each.needsSuspects && each.suspects.length > 0 && overlaps([each.range], range),
        )
        if (choice !== undefined) return choice.complete
        const fetcher = relay?.isRelayed(table, range) === true ? await relay.sourceOf(table, range) : null
        return fetcher === null ? this.#sources(table.keyspace, table, range) : [fetcher]
      },
      saveProgress: () => checkpoint.save(table.id, since, ranges),
    })
    this.stats.push(copy.stats)
    const fetched = ranges.filter(({ range }) => relay?.isRelayed(table, range) !== true)
    await copy.run(fetched)
    if (!shouldContinue()) return
    relay?.fetched(table.id)
    if (fetched.length < ranges.length) await copy.run()
  }
}

function isStreamed({ kind }: TableSchema): boolean {
  return kind === "table" || kind === "view"
}
