// The stages of one node. A stage keeps a hidden result table equal to the SELECT of a view that is computed when read,
// so that other views can be defined on it (docs/internals/stages.md).
//
// A stage begins by comparing everything. It is therefore simply replaced when its tables are altered or truncated. Only
// its claims (stage-claims.ts) outlast it. When this node's token ranges change, it passes its work to its successor.
// After a clean restart, it resumes from a checkpoint (../restart-checkpoint.ts).
import type { TableDescriptor, TableId, TableSchema } from "../../../data/schema/schema.ts"
import { minOf } from "../../../data/support/arrays.ts"
import { collectFromTables, memoized } from "../../../data/schema/schema-changes.ts"
import { rootsOf } from "../../../data/views/stages.ts"
import { CLOCK_TICK_MS, type Timer } from "../../../runtime/clock.ts"
import { Buffer, md5 } from "../../../runtime/pure.ts"
import type { Snapshot, Unsubscribe } from "../../cluster/cluster-metadata.ts"
import { chainOf, isResult } from "../../cluster/view-chain.ts"
import { SCRUB_REQUEST } from "../../requests/scrub-messages.ts"
import { rangesOf } from "../state/range-job.ts"
import type { JobProgress } from "../state/job-throttle.ts"
import { StageClaims } from "./stage-claims.ts"
import type { StageDeps } from "./stage-deps.ts"
import { inputDepths, sourceOf } from "./stage-inputs.ts"
import type { ReplicaState } from "./stage-replicas.ts"
import { type PendingWork, Stage } from "./stage.ts"
import { canonicalJson } from "../../../data/support/canonical-json.ts"
import { filledTableOf, fillingViews, isAttached, isFillingView } from "../../../data/views/fills.ts"
import type { ListedInterval } from "../../../data/views/listed-intervals.ts"
import type { Fills } from "./fill-hooks.ts"
import { isImmediate } from "../../../data/views/view-maintenance.ts"

/** Names the marks and claims that a node had at some time. This and the next three types are serialized as JSON. */
export interface Ticket {
  /** Identifies the instance of the stage, within which numbers are comparable. */
  readonly instance: string
  readonly number: number
  /** The highest timestamp that had been claimed. */
  readonly claimedUpTo: number
}

export interface WaitRequest {
  readonly result: TableId
  /** By node id. A node without a valid ticket issues one for its current marks. */
  readonly tickets: Readonly<Record<number, Ticket | null>>
  /** How long the node may wait for the marks to end before it responds. */
  readonly holdMs: number
  /** Hurry and hold only for the groups of which the node is the first live replica. */
  readonly isOwnOnly: boolean
  /** For a filled table: do not wait for the failing groups of the buckets from this time on. */
  readonly floorMs?: number | undefined
}

export interface WaitResponse {
  readonly ticket: Ticket | null
  /** Why the ticket's marks have not ended, or null if they have. */
  readonly obstacle: string | null
  /** Whether some of them are on groups that this node updates first. */
  readonly hasOwnWork?: boolean
  /** Once they have ended: the buckets of a filled table that closed with work left on this node. */
  readonly missed?: readonly ListedInterval[]
}

export interface StageReport {
  readonly groups: number
  readonly dirtyBuckets: number
  readonly oldestAgeMs: number
  /** Set while a group or page fails. */
  readonly failure?: { readonly text: string; readonly ageMs: number }
}

export interface SavedStage extends PendingWork {
  readonly signature: string
}

interface RunningStage {
  readonly stage: Stage
  /** A hash of what must stay the same while the stage runs. */
  readonly signature: string
  /** The part of that which describes the tables. */
  readonly tables: string
  /** The ids of all tables behind the result, or null while its filling is paused. */
  readonly watched: string | null
  readonly instance: string
}

/** A switch or an index changes these properties of a view, but none of its rows. */
const WITHOUT_EFFECT = { copy: null, rebuild: null, innerOf: null, indexes: null, needsRebuild: null }

export class Stages {
  readonly #deps: StageDeps & { readonly fills: Fills }
  readonly #claims: StageClaims
  readonly #running = new Map<TableId, RunningStage>()
  #halted: RunningStage[] = []
  /** The epoch at which the last copy step began for which this node has streamed its ranges. */
  #streamedSince = 0
  #started = 0
  #unsubscribe: Unsubscribe | null = null
  #timer: Timer | null = null

  /** Registers a request handler, so it must run before the router starts. */
  constructor(deps: StageDeps & { readonly fills: Fills }) {
    this.#deps = deps
    this.#claims = new StageClaims(deps, (result) => this.of(result)?.voter)
    deps.messages.answer(SCRUB_REQUEST.stage, async (payload) =>
      Buffer.from(JSON.stringify(this.#state(JSON.parse(payload.toString()) as TableId))),
    )
  }

  start(saved?: ReadonlyMap<TableId, SavedStage>): void {
    const { metadata } = this.#deps
    this.#unsubscribe = metadata.subscribe(() => this.#follow(metadata.current()))
    this.#follow(metadata.current(), saved)
  }

  stop(): void {
    this.#unsubscribe?.()
    this.#halted = [...this.#halted, ...this.#running.values()]
    for (const { stage } of this.#halted) stage.halt()
    this.#running.clear()
    this.#keepOnly([])
  }

  /** Returns the states that `fits` accepts, by result table. They include the changes since `stop`. */
  saved(fits: (state: SavedStage) => boolean): Map<TableId, SavedStage> {
    const saved = new Map<TableId, SavedStage>()
    for (const { stage, signature } of this.#halted) {
      if (stage.phase !== "running" || this.#deps.metadata.current().schema.tableById(stage.pages.result.id) === null)
        continue
      const state = { signature, ...stage.pendingWork }
      if (fits(state)) saved.set(stage.pages.result.id, state)
    }
    return saved
  }

  /** Records the latest releases, so that the next start does not rewrite their rows. */
  async saveClaims(): Promise<void> {
    await this.#claims.save()
  }

  /** Compares the ranges that this node has streamed, so that no wait needs a scan once it serves them. */
  async scanStreamed(shouldContinue: () => boolean): Promise<void> {
    const { metadata } = this.#deps
    if (!shouldContinue()) return
    this.#streamedSince = metadata.current().move?.since ?? 0
    if (this.#running.size > 0) this.#follow(metadata.current())
    for (const { stage } of this.#running.values()) await stage.scanPending()
  }

  of(result: TableId): Stage | undefined {
    return this.#running.get(result)?.stage
  }

  /** Returns the time until the next bucket opens for which this node has changes, or Infinity. */
  untilOpeningMs(): number {
    const fills = [...this.#running.values()].flatMap(({ stage }) => stage.pages.fill ?? [])
    return minOf(fills.map(({ nextOpeningMs }) => nextOpeningMs)) - this.#deps.time.nowMs()
  }

  reports(): Record<TableId, StageReport> {
    const nowMs = this.#deps.clock.monotonicMs()
    const reportOf = ({ failure, marks: { groups, buckets, oldestAgeMs } }: Stage): StageReport => ({
      groups,
      oldestAgeMs,
      dirtyBuckets: buckets.toString(2).replaceAll("0", "").length,
      ...(failure === null ? {} : { failure: { text: failure.text, ageMs: nowMs - failure.firstMs } }),
    })
    return Object.fromEntries([...this.#running].map(([id, { stage }]) => [id, reportOf(stage)]))
  }

  /** Returns the users' tables at the start of each chain that is behind, with the highest pressure of its stages. */
  pressures(): Map<TableId, number> {
    const { schema } = this.#deps.metadata.current()
    const levels = new Map<TableId, number>()
    // The other replicas update the results without this one, so slowing writers would not help them.
    if (this.#deps.liveness.isAvoided === true) return levels
    for (const [result, { stage }] of this.#running) {
      const table = stage.pressure > 0 ? schema.tableById(stage.pages.fill === null ? result : stage.source.id) : null
      if (table === null) continue
      for (const { id } of rootsOf(table, schema)) levels.set(id, Math.max(stage.pressure, levels.get(id) ?? 0))
    }
    return levels
  }

  /** Returns the progress of the running builds, by job id. */
  progress(): Record<string, JobProgress> {
    return Object.fromEntries([...this.#running.values()].flatMap(({ stage }) => stage.progress))
  }

  /** Serves a step of a wait (waits/stage-step.ts). */
  async wait(request: WaitRequest): Promise<WaitResponse> {
    const { result, holdMs, isOwnOnly } = request
    const stage = this.of(result)
    const response = this.poll(request)
    const { ticket } = response
    if (stage === undefined || ticket === null || holdMs < 1) return response
    const { marks } = stage
    const isOver = (): boolean =>
      isOwnOnly
        ? !marks.hasOwn(ticket.number)
        : !this.#isClaimed(result, ticket) && hasEnded(stage, ticket, request) && isRecorded(stage, ticket)
    if (isOver()) return response
    await stage.until(isOver, holdMs)
    return this.poll({ ...request, tickets: { [this.#deps.self]: ticket } })
  }

  poll(request: WaitRequest): WaitResponse {
    const { result, tickets, isOwnOnly } = request
    const running = this.#running.get(result)
    running?.stage.tick()
    const failure = running?.stage.failure ?? null
    const failing = failure === null ? null : `cannot update a stage (${failure.text})`
    if (running?.stage.phase !== "running") return { ticket: null, obstacle: failing ?? "is building a stage" }
    const {
      stage: { marks },
      instance,
    } = running
    this.#claims.abandonAiling(result)
    const known = tickets[this.#deps.self]
    const { fill } = running.stage.pages
    if (known?.instance !== instance) fill?.tick(true)
    const { highest } = this.#claims.of(result)
    const ticket = known?.instance === instance ? known : { instance, number: marks.lastNumber, claimedUpTo: highest }
    const isOver = hasEnded(running.stage, ticket, request) || marks.hurry(ticket.number, isOwnOnly)
    if (isOver && !this.#isClaimed(result, ticket))
      return isRecorded(running.stage, ticket)
        ? { ticket, obstacle: null, ...(fill && { missed: fill.missed }) }
        : { ticket, obstacle: "is recording when the rows of the sources expire" }
    const hasOwnWork = marks.hasOwn(ticket.number) && running.stage.isComplete
    const pending = marks.buckets === 0n ? "has pending updates" : "has pending updates while it scans a stage"
    return { ticket, obstacle: failing ?? pending, hasOwnWork }
  }

  #isClaimed(result: TableId, { claimedUpTo }: Ticket): boolean {
    return this.#claims.of(result).allOpen.some(({ timestamp }) => timestamp <= claimedUpTo)
  }

  #state(result: TableId): ReplicaState {
    const { clock, store, backlog } = this.#deps
    // A user's table may have purged any timestamp. A replica that still has such a tombstone marks its group.
    const isFilled = this.#deps.metadata.current().fills[result] !== undefined
    const purgedUpTo = isFilled ? 0 : Number(store.scrub.purgedUpTo(result) ?? 0)
    return {
      nowMicros: clock.nowMicros(),
      purgedUpTo,
      claimedUpTo: this.#claims.of(result).highest,
      isComplete: this.of(result)?.isComplete === true,
      backlog: backlog(),
    }
  }

  #follow(snapshot: Snapshot, saved?: ReadonlyMap<TableId, SavedStage>): void {
    const results = [...resultsOf(snapshot.schema), ...filledTables(snapshot)]
    this.#keepOnly(results)
    for (const result of results) this.#startStage(snapshot, result, saved?.get(result.id))
    if (results.length > 0)
      this.#timer ??= this.#deps.clock.every(CLOCK_TICK_MS, () => {
        this.#tick()
        void this.#claims.check()
      })
    this.#tick()
  }

  #startStage(snapshot: Snapshot, result: TableSchema, saved: SavedStage | undefined): void {
    const { self, incarnation, sizes } = this.#deps
    const { schema } = snapshot
    const source = sourceOf(schema, result) as TableSchema
    const ranges = rangesOf(snapshot, result.keyspace, (owners) => owners.includes(self))
    const hasStreamed = snapshot.move?.since === this.#streamedSince
    const ahead = hasStreamed ? rangesOf(snapshot, result.keyspace, (_, pending) => pending.includes(self)) : []
    const tables = [...new Set([result.id, source.id, ...inputDepths(schema, source).keys()])].map((id) => [
      definitionDigest((schema.tableById(id) as TableSchema).descriptor),
      snapshot.truncationEpoch(id),
    ])
    const isPaused = !isResult(result) && isFillingView(source) && this.#deps.fills.isPaused(schema, source)
    if (isPaused) tables.push(["paused"])
    const watched = isPaused
      ? null
      : [...chainOf(schema, source), ...rootsOf(source, schema)].map(({ id }) => id).join()
    const signature = md5(canonicalJson([ranges, ahead, tables, sizes.stageMarkBytes])).toString("hex")
    const before = this.#running.get(result.id)
    if (before?.signature === signature) return
    before?.stage.stop()
    const stage = new Stage(this.#deps, this.#claims, result, source, ranges, ahead)
    this.#running.set(result.id, {
      stage,
      signature,
      tables: tables.join(),
      watched,
      instance: `${incarnation} ${++this.#started}`,
    })
    // The watch of a filled table's sources has missed no write, so it need not read them again.
    if (watched !== null && before?.watched === watched)
      stage.pages.fill?.watch.tick(before.stage.pages.fill?.watch.saved)
    if (saved?.signature === signature) stage.tick(saved)
    else if (before?.tables === tables.join() && before.stage.phase === "running")
      stage.tick(before.stage.workWithin(ranges))
  }

  #keepOnly(results: readonly TableSchema[]): void {
    for (const [id, { stage }] of this.#running) {
      if (results.some((result) => result.id === id)) continue
      stage.stop()
      this.#running.delete(id)
    }
    if (results.length > 0 || this.#timer === null) return
    this.#deps.clock.cancel(this.#timer)
    this.#timer = null
  }

  #tick(): void {
    for (const { stage } of this.#running.values()) stage.tick()
  }
}

function hasEnded({ marks, pages: { fill } }: Stage, { number }: Ticket, { floorMs = Infinity }: WaitRequest): boolean {
  return marks.haveEnded(number, (id) => (fill?.bucketOf(id) ?? -Infinity) >= floorMs)
}

function isRecorded({ pages: { fill } }: Stage, { number }: Ticket): boolean {
  return fill?.watch.hasEnded(number) !== false
}

const resultsOf = collectFromTables((table) => (isResult(table) ? [table] : []))

/** A view writes to its table only under a record that was made for it. */
function filledTables({ schema, fills }: Snapshot): TableSchema[] {
  return fillingViews(schema).flatMap((view) => {
    const table = filledTableOf(schema, view)
    return isAttached(fills[table.id], view, schema) ? table : []
  })
}

/** Cached, because every metadata change needs it for each stage that the table feeds. */
const definitionDigest = memoized(({ id, columns, droppedColumns, view }: TableDescriptor) =>
  md5(
    canonicalJson([
      id,
      columns,
      droppedColumns,
      { ...view, ...WITHOUT_EFFECT, ...(isImmediate({ view }) && { maintenance: null }) },
    ]),
  ).toString("hex"),
)
