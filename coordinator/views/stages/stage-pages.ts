// The two operations of a stage, each on the first page of an extent: the comparison on this replica, and the update
// from all live replicas. docs/internals/stages.md gives the reason for each rule.
import { CONSISTENCY, type Consistency, OverloadedError, UnavailableError } from "../../../cql/errors.ts"
import type { Extent } from "../../../cql/select/stage-select.ts"
import type { TableSchema } from "../../../data/schema/schema.ts"
import type { Placement, Token } from "../../../data/ring/topology.ts"
import { kindOfError } from "../../../runtime/bugs.ts"
import { ClusterView } from "../../cluster/cluster-view.ts"
import type { GroupPosition } from "../aggregates/group-position.ts"
import { rowId } from "./row-claims.ts"
import {
  type Comparison,
  type Difference,
  comparePages,
  differencesAt,
  earlierEnd,
  mutationsOf,
} from "./row-differences.ts"
import type { StageClaims } from "./stage-claims.ts"
import { type StageDeps, isLive, msOf, secondsOf } from "./stage-deps.ts"
import { type StageQuorum, globalQuorumAmong, quorumAmong } from "./stage-quorum.ts"
import type { Participants, StageReplicas } from "./stage-replicas.ts"
import { type ChangeTracker, type RowPage, StageRows } from "./stage-rows.ts"
import type { PageEnd, RowOwner } from "./stored-page.ts"
import type { FillHooks } from "./fill-hooks.ts"
import { refreshedAt } from "../state/view-state.ts"

const MUTATION_BYTES = 64 << 10
/** Yielding only saves work, so an update that has stalled holds up the others for no longer than this. */
const MAX_YIELD_MS = 2000
const YIELD_POLL_MS = 10

/** The differences that an update did not leave to another, and the end of the part that it covered. */
export interface Update extends Comparison {
  readonly hasYielded: boolean
}

export interface LocalComparison extends Comparison {
  readonly inputRows: number
  /** The highest timestamp in the page of the result. */
  readonly maxTimestamp: number
  /** The page of the source, and the value of `StagePages.inputChanges` as of which it is exact. */
  readonly source: RowPage
  readonly inputChanges: number | null
}

export interface UpdateReplicas extends Participants {
  readonly quorum: StageQuorum
  /** Whether a live replica was left out because it is ailing. */
  readonly omitsAiling: boolean
}

const NOTHING_COMPARED: LocalComparison = {
  differences: [],
  rows: 0,
  end: null,
  inputRows: 0,
  maxTimestamp: 0,
  source: { rows: [], end: null },
  inputChanges: null,
}

export class StagePages {
  readonly result: TableSchema
  /** Set if the result is a user's table. */
  readonly fill: FillHooks | null
  isStopped = false
  /** The number of updates that have written rows. */
  writes = 0
  /** Increases whenever an input may have changed, by a write or with time. */
  inputChanges = 0
  /** The latest second as of which inputs were read. */
  latestSeconds = 0
  readonly #deps: StageDeps
  /** The scope of the result. */
  readonly #cluster: ClusterView
  readonly #claims: StageClaims
  readonly #expiries: ChangeTracker
  /** Whether this node has streamed its pending ranges. It then compares their groups, but does not update them. */
  readonly #coversPending: boolean
  #rows: StageRows | null = null
  #lastBug: string | null = null

  constructor(
    deps: StageDeps,
    claims: StageClaims,
    result: TableSchema,
    coversPending: boolean,
    expiries: ChangeTracker,
    fill: FillHooks | null,
  ) {
    this.fill = fill
    this.#coversPending = coversPending
    this.#deps = deps
    this.#cluster = new ClusterView(deps.self, deps.metadata, deps.liveness).within((all) => all.scopeOf(result))
    this.#claims = claims
    this.result = result
    this.#expiries = expiries
  }

  /** Throws once the stage has stopped, which ends the work in flight. */
  get rows(): StageRows {
    const { schema } = this.#deps.metadata.current()
    const result = schema.tableById(this.result.id)
    if (this.isStopped || result === null) throw new UnavailableError(CONSISTENCY.one, 1, 0)
    if (this.#rows?.schema !== schema)
      this.#rows = new StageRows(this.#deps, schema, result, {
        refreshedAt: (view) => refreshedAt(this.#deps.metadata.current(), view),
        fillKeys: this.fill?.open.keys,
      })
    return this.#rows
  }

  /** Reports the error if it is a bug, and returns it as the cause of a failure. */
  failed(error: unknown): Error | string {
    if (kindOfError(error) === "sharedState") throw error
    const text = error instanceof Error ? error.message : String(error)
    if (!this.isStopped && kindOfError(error) === "request" && text !== this.#lastBug) {
      this.#lastBug = text
      this.#deps.reportBug(error, `the stage ${this.result.keyspace}.${this.result.name}`)
    }
    return error instanceof Error ? error : text
  }

  /** Returns this node's index among the token's live replicas that are not ailing, or -1 if it is not a replica. */
  rankAt(token: Token): number {
    const { read, pending } = this.placementAt(token)
    const replicas = this.#coversPending ? [...read, ...pending] : read
    return replicas.filter((node) => isLive(this.#deps, node) && !this.#cluster.isAiling(node)).indexOf(this.#deps.self)
  }

  isPendingAt(token: Token): boolean {
    return this.#coversPending && this.placementAt(token).pending.includes(this.#deps.self)
  }

  /**
   * Returns the replicas that take part in an update: the live ones, less those that are ailing if a quorum remains.
   * Throws UnavailableError unless they are a quorum.
   */
  async replicasAt(token: Token, replicas: StageReplicas): Promise<UpdateReplicas> {
    const placement = this.placementAt(token)
    const well = placement.read.filter((node) => !this.#cluster.isAiling(node))
    if (well.length < placement.read.length) {
      const preferred = await replicas.among(well)
      const quorum = globalQuorumAmong(this.#cluster, this.result.keyspace, placement, preferred.nodes)
      if (quorum !== null) return { ...preferred, quorum, omitsAiling: true }
    }
    const found = await replicas.among(placement.read)
    const quorum = quorumAmong(this.#cluster, this.result.keyspace, placement, found.nodes)
    if (this.fill !== null && quorum.isLocal) this.fill.isolatedWork.exists = true
    return { ...found, omitsAiling: false, quorum }
  }

  async yieldWhile(isClaimed: () => boolean): Promise<void> {
    const { clock } = this.#deps
    for (const untilMs = clock.monotonicMs() + MAX_YIELD_MS; isClaimed() && clock.monotonicMs() < untilMs;)
      await clock.sleep(YIELD_POLL_MS)
  }

  /** Returns the time by which this replica compares, and its timers fire. */
  nowMs(): number {
    return this.fill === null ? msOf(this.#deps.clock.nowMicros()) : this.#deps.time.nowMs()
  }

  /**
   * Compares the extent before an update from merged inputs. A filled table is compared on a quorum, because a bucket can
   * close before this replica has all its inputs. Throws UnavailableError without one.
   */
  async find(extent: Extent, replicas: StageReplicas): Promise<LocalComparison> {
    if (this.fill === null || this.isPendingAt(tokenIn(extent))) return this.compare(extent)
    return this.compare(extent, undefined, (await this.replicasAt(tokenIn(extent), replicas)).nodes)
  }

  /** Without the nodes of a `quorum`, it reads only this replica. */
  async compare(whole: Extent, input?: ChangeTracker["input"], quorum?: readonly number[]): Promise<LocalComparison> {
    const [nowMs, nodes] = [this.nowMs(), quorum ?? [this.#deps.self]]
    const extent = this.fill === null ? whole : this.fill.open.comparedPart(whole, nowMs, quorum !== undefined)
    if (extent === null) return NOTHING_COMPARED
    const request = { extent, nodes, nowMs, keepsFailures: this.fill !== null }
    this.latestSeconds = Math.max(this.latestSeconds, secondsOf(nowMs))
    const stored = await this.rows.stored(request, this.#ownerAt(nowMs))
    const { bookmarks } = this.rows
    // A bookmark may come from older inputs.
    const inputChanges = bookmarks === null && nodes.length === 1 ? this.inputChanges : null
    // A shortened extent could end before the page is full, which leaves no bookmark.
    const part =
      bookmarks !== null && extent.target.kind === "partition"
        ? { bookmarks }
        : { extent: this.rows.upTo(extent, stored.end) }
    const computed = await this.rows.computed({ ...request, ...part }, { ...this.#expiries, input })
    const abandoned = this.#claims.of(this.result.id).abandonedIn(this.result, extent)
    const { differences: all, rows, end } = comparePages(this.result, stored, computed, abandoned)
    const differences = this.fill?.owned(all, computed.inputRows, nowMs) ?? all
    const { maxTimestamp } = stored
    return { differences, rows, end, inputRows: computed.inputRows, maxTimestamp, source: computed, inputChanges }
  }

  /**
   * Updates the rows in which `compare` found differences, if any.
   *
   * All replicas find the same differences. Instead of repeating a large update that has claimed them first, this one
   * waits for it and compares again, for as long as that leaves fewer rows.
   */
  async update(whole: Extent, first: LocalComparison, replicas: StageReplicas): Promise<Update> {
    const { result } = this
    const { sizes } = this.#deps
    if (this.isPendingAt(tokenIn(whole))) return { ...first, hasYielded: false }
    let local = first
    for (let before = Infinity; local.differences.length > 0;) {
      const rows = new Set(local.differences.map(({ position }) => rowId(position)))
      const mayYield = rows.size >= sizes.stageYieldRows && rows.size < before
      const yields = (timestamp = Infinity): boolean => mayYield && this.#claims.of(result.id).hasOpen(rows, timestamp)
      const end = yields() ? "yielded" : await this.#tryUpdate(whole, local, replicas, yields)
      if (end !== "yielded") return { ...local, end, hasYielded: local !== first }
      await this.yieldWhile(yields)
      const again = await this.find(this.rows.upTo(whole, local.end), replicas)
      const differences = differencesAt(result, again.differences, local.differences)
      local = { ...local, differences, end: earlierEnd(result, local.end, again.end) }
      before = rows.size
    }
    return { ...local, hasYielded: local !== first }
  }

  /** Returns what remains of the extent after a page, last part first. */
  rest(extent: Extent, end: PageEnd | null): Extent[] {
    return end === null ? [] : this.rows.rest(extent, end)
  }

  /** Encodes the rows, and returns a function that writes them and resolves with whether all replicas have them. */
  writer(
    differences: readonly Difference[],
    { epoch, timestamp }: { timestamp: number; epoch: number },
    { quorum, omitsAiling, nowMicros, latestMicros }: UpdateReplicas,
  ): () => Promise<boolean> {
    const { coordinator } = this.#deps
    const nowMs = msOf(this.fill === null ? nowMicros() : latestMicros())
    if (this.fill?.isTruncating === true) throw new OverloadedError("A source is being truncated")
    this.fill?.open.checkOpen(differences, nowMs)
    const maxBytes = Math.min(MUTATION_BYTES, coordinator.maxMutationBytes / 4)
    const { bytes, count } = mutationsOf(this.rows, differences, { timestamp, nowSeconds: secondsOf(nowMs), maxBytes })
    const write = (level: Consistency): Promise<void> =>
      new Promise((resolve, reject) => {
        const done = (error: Error | null): void => (error === null ? resolve() : reject(error))
        const completion = { done, isBackground: true, scope: this.#cluster }
        coordinator.write(this.result.keyspace, bytes, count, level, "SIMPLE", completion, epoch)
      })
    return async () => {
      // ALL makes a fast replica wait for the others. Without it, their own marks make up for a lost write.
      const isEverywhere =
        !omitsAiling &&
        (await write(CONSISTENCY.all).then(
          () => true,
          () => false,
        ))
      if (!isEverywhere) await write(quorum.level)
      this.writes++
      return isEverywhere
    }
  }

  /** Each member uses one residue class, because two rows with equal timestamps would be merged cell by cell. */
  timestampAbove(storedUpTo: number, { usedUpTo, quorum, nowMicros, latestMicros }: UpdateReplicas): number {
    const least = this.fill?.open.minTimestamp(storedUpTo, latestMicros()) ?? storedUpTo
    // A data centre that is on its own leaves out the clock, and so loses to the results that it has not seen.
    const floor = Math.max(least, usedUpTo, quorum.isLocal ? 0 : nowMicros())
    const members = [...this.#deps.metadata.current().nodes.keys()]
    const residue = members.filter((node) => node < this.#deps.self).length
    const above = Math.max(floor, this.#claims.of(this.result.id).highest)
    return above - (above % members.length) + members.length + residue
  }

  placementAt({ high, low }: Token): Placement {
    return this.#cluster.snapshot().placement(this.result.keyspace, high, low)
  }

  /** `yields` tells whether to give way to an update with a lower timestamp. */
  async #tryUpdate(
    whole: Extent,
    local: LocalComparison,
    replicas: StageReplicas,
    yields: (timestamp: number) => boolean,
  ): Promise<PageEnd | null | "yielded"> {
    const { result } = this
    const { self, metadata } = this.#deps
    const { epoch } = metadata.current()
    const part = this.rows.upTo(whole, local.end)
    const extent = this.fill === null ? part : this.fill.open.comparedPart(part, this.nowMs(), true)
    if (extent === null) return local.end
    const participants = await this.replicasAt(tokenIn(extent), replicas)
    const { nodes, quorum, nowMicros } = participants
    const stored = await this.rows.stored({ extent, nodes, nowMs: msOf(nowMicros()) }, this.#ownerAt(this.nowMs()))
    const timestamp = this.timestampAbove(stored.maxTimestamp, participants)
    if (yields(timestamp)) return "yielded"
    const claim = { node: self, timestamp, rows: local.differences.map(({ position }) => rowId(position)) }
    const claims = this.#claims.of(result.id)
    let isOutcomeKnown = true
    try {
      // The claim comes before the inputs are read, so that a slow update loses to one that began later.
      quorum.require(await this.#claims.open(result.id, claim, nodes))
      // Of two claims that crossed, the later one has seen the other by now.
      if (yields(timestamp)) return "yielded"
      const nowMs = msOf(nowMicros())
      const hasSameInputs = nodes.length === 1 && local.inputChanges === this.inputChanges
      const computed = hasSameInputs
        ? local.source
        : await this.rows.computed(
            { extent: this.rows.upTo(extent, stored.end), nodes, nowMs, keepsFailures: this.fill !== null },
            {},
          )
      const merged = comparePages(result, stored, computed, abandonedAmong(local.differences))
      const differences = differencesAt(result, merged.differences, local.differences)
      if (differences.length > 0) {
        const write = this.writer(differences, { timestamp, epoch }, participants)
        isOutcomeKnown = false
        await write()
        isOutcomeKnown = true
        claims.rewritten(result, abandonedAmong(differences), timestamp)
      }
      return earlierEnd(result, local.end, merged.end)
    } finally {
      if (isOutcomeKnown) this.#claims.release(result.id, claim, nodes)
      else claims.abandon(timestamp)
    }
  }

  /** A user may have given a row of a filled table a short TTL. */
  #ownerAt(nowMs: number): RowOwner | undefined {
    const { fill } = this
    if (fill === null) return undefined
    return (row, writtenMicros, expiresAt) => {
      const isOwn = fill.open.owns(row, writtenMicros, nowMs)
      if (isOwn && fill.open.owns(row, writtenMicros, 1000 * expiresAt) && 1000 * expiresAt > nowMs)
        this.#expiries.changes?.(row, 1000 * expiresAt)
      return isOwn
    }
  }
}

export function tokenIn({ target }: Extent): Token {
  return target.kind === "partition" ? target.token : target.range.end
}

function abandonedAmong(differences: readonly Difference[]): GroupPosition[] {
  return differences.filter(({ isAbandoned }) => isAbandoned).map(({ position }) => position)
}
