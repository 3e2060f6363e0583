// Repairs this node's dirty ranges: the base token buckets (equal slices of the ring) in which a view may differ from
// its table (outbox/dirty-ranges.ts). It runs only while all replicas in the view's scope are up and no range
// movement is in progress.
//
// 1. For buckets whose obligations were dropped, every row is sent again to its current view key. These are ordinary
//    view messages, so their maximum age and the purge delay apply (rules F1 and F3 in docs/internals/views.md).
// 2. All nodes scrub the dirty buckets, that is, compare the view with its table there (scrub/dirty-scrubs.ts). Only
//    this step finds ghost rows, which remain at view keys that a row has left, so only this step clears the marks.
//
// A failed attempt is retried with exponential backoff, so that a row that never stops changing does not keep the
// cluster scrubbing. For the same reason, late writes (older than data that compaction has purged; see
// scrub/known-gaps.ts) trigger a repair at most once a minute.
// WAIT FOR VIEW skips both delays.
import type { TableId, TableSchema } from "../../../data/schema/schema.ts"
import { changedTables, memoized } from "../../../data/schema/schema-changes.ts"
import { isImmediate } from "../../../data/views/view-maintenance.ts"
import { type ReportBug, reportIfBug } from "../../../runtime/bugs.ts"
import type { Clock } from "../../../runtime/clock.ts"
import { ScheduledTask, backoffMs } from "../../../runtime/scheduled-task.ts"
import type { ClusterMetadata, Liveness, Snapshot } from "../../cluster/cluster-metadata.ts"
import { scopeOwnersOf } from "../../cluster/range-ownership.ts"
import type { Owners } from "../outbox/dirty-ranges.ts"
import type { DirtyScrubs } from "../scrub/dirty-scrubs.ts"
import { scrubObstacle } from "../scrub/scrub-pass.ts"
import type { ViewManager } from "../view-manager.ts"
import { lackingAbroad, lackingAfter, movedBuckets } from "../state/moved-buckets.ts"
import { allViews, baseTableOf } from "../state/view-state.ts"
import { ALL_BUCKETS } from "../../cluster/ring-buckets.ts"

const ACTIVITY = "dirty ranges of a view"
const POLL_MS = 5000
const MAX_PAUSE_MS = 3_600_000
const LATE_PAUSE_MS = 60_000
/**
 * The minimum pause before late writes may trigger another repair, as a multiple of the last repair's duration. A
 * steady stream of late writes thus keeps the cluster scrubbing for at most a tenth of the time.
 */
const LATE_PAUSE_PER_WORK = 9

export interface DirtyRangeRepairOptions {
  readonly metadata: ClusterMetadata
  readonly liveness: Liveness
  readonly clock: Clock
  readonly views: Pick<ViewManager, "dirty" | "gaps" | "resend">
  readonly scrubs: DirtyScrubs
  readonly log: (line: string) => void
  readonly reportBug: ReportBug
}

export class DirtyRangeRepair {
  readonly #options: DirtyRangeRepairOptions
  readonly #running = new Map<TableId, Promise<boolean>>()
  readonly #pauses = new Map<TableId, { readonly failures: number; readonly untilMs: number }>()
  /** For each view, the earliest time at which late writes alone may trigger the next repair. */
  readonly #lateDueMs = new Map<TableId, number>()
  readonly #task: ScheduledTask
  /** Null before `start`. */
  #unsubscribe: (() => void) | null = null

  constructor(options: DirtyRangeRepairOptions) {
    this.#options = options
    const policy = { reportBug: options.reportBug, doing: ACTIVITY, periodMs: POLL_MS }
    this.#task = new ScheduledTask(options.clock, async () => this.#poll(), policy)
    options.scrubs.onHurry((view) => {
      if (!this.#running.has(view)) void this.repair(view)
    })
  }

  start(): void {
    const { metadata } = this.#options
    this.#unsubscribe = metadata.subscribe((next, previous) => {
      const { removed, added } = changedTables(previous.schema.keyspaces, next.schema.keyspaces)
      const hasViewChanged = [...removed, ...added].some(({ view }) => view !== null)
      if (hasViewChanged || next.ringEpoch !== previous.ringEpoch) this.#noteOwners(next, previous)
    })
    this.#noteOwners(metadata.current(), metadata.current())
    this.#task.start()
  }
  stop(): void {
    this.#unsubscribe?.()
    this.#task.stop()
  }

  /**
   * Repairs the view's dirty ranges, after any repair of it that is already running. Resolves with true once everything
   * that was marked at the time of the call is clean, and with false if that is not possible at the moment.
   */
  repair(view: TableId): Promise<boolean> {
    const work = Promise.resolve(this.#running.get(view))
      .then(() => this.#work(view))
      .catch((error: unknown) => this.#failed(error))
      .finally(() => this.#running.get(view) === work && this.#running.delete(view))
    this.#running.set(view, work)
    return work
  }

  #noteOwners(snapshot: Snapshot, previous: Snapshot): void {
    const { views } = this.#options
    const byView = new Map<TableId, Owners>()
    for (const { name, tables } of snapshot.schema.keyspaces.values()) {
      const maintained = [...tables.values()].flatMap(({ immediateViews }) => immediateViews)
      if (maintained.length === 0) continue
      const [{ since }, { cleanup }] = [snapshot.placement(name, 0, 0), snapshot]
      // A node that was down only for the end of a cleanup has missed no change of owners.
      const before =
        previous === snapshot && cleanup?.epoch === since ? cleanup.ringEpoch : previous.placement(name, 0, 0).since
      const movedIn = memoized((from: Snapshot) => memoized((to: Snapshot) => movedBuckets(from, to, name)))
      for (const view of maintained) {
        const moved = movedIn(previous.scopeOf(view))(snapshot.scopeOf(view))
        byView.set(view.id, { since, before, moved, lacking: lackingAfter(previous, snapshot, view) })
        const abroad = lackingAbroad(previous, snapshot, view)
        if (abroad !== null)
          views.dirty.suspect(view.id, ALL_BUCKETS, abroad).catch((error: unknown) => this.#failed(error))
      }
    }
    // A failure to write the file is harmless: the next start finds the older ownership epoch in it and marks the view
    // again.
    views.dirty.updateOwners(byView).catch((error: unknown) => this.#failed(error))
  }

  #poll(): void {
    const { clock, metadata } = this.#options
    for (const { id: view } of allViews(metadata.current()).filter((each) => this.#hasWork(each))) {
      const pause = this.#pauses.get(view)
      if (this.#repairableView(view) === null) this.#pauses.delete(view)
      else if (!this.#running.has(view) && clock.monotonicMs() >= (pause?.untilMs ?? 0)) {
        void this.repair(view).then((isClean) => {
          const failures = (pause?.failures ?? 0) + 1
          const untilMs = clock.monotonicMs() + backoffMs(failures, POLL_MS, MAX_PAUSE_MS)
          if (isClean) this.#pauses.delete(view)
          else this.#pauses.set(view, { failures, untilMs })
        })
      }
    }
  }

  #hasWork(view: TableSchema): boolean {
    const {
      clock,
      views: { dirty, gaps },
    } = this.#options
    if (dirty.of(view.id).dirty !== 0n) return true
    const isDue = gaps.hasLostFiles(view.id) || clock.monotonicMs() >= (this.#lateDueMs.get(view.id) ?? 0)
    return isDue && gaps.of(view) !== 0n
  }

  /** Returns the view if it can be repaired at the moment, and null otherwise. */
  #repairableView(id: TableId): TableSchema | null {
    const { metadata, liveness } = this.#options
    const snapshot = metadata.current()
    const view = snapshot.schema.tableById(id)
    if (this.#unsubscribe === null || this.#task.isStopped) return null
    if (view === null || !isImmediate(view) || scrubObstacle(snapshot, [view]) !== null) return null
    return scopeOwnersOf(snapshot, view).every((node) => liveness.isAlive(node)) ? view : null
  }

  async #work(id: TableId): Promise<boolean> {
    const { metadata, clock, views, scrubs, log } = this.#options
    const currentView = metadata.current().schema.tableById(id)
    if (views.dirty.of(id).dirty === 0n && (currentView === null || views.gaps.of(currentView) === 0n)) return true
    const view = this.#repairableView(id)
    const base = view === null ? null : baseTableOf(metadata.current(), view)
    if (view === null || base === null) return false
    const startMs = clock.monotonicMs()
    const ownersSince = (): number => metadata.current().placement(view.keyspace, 0, 0).since
    const since = ownersSince()
    // A whole range movement can happen between two checks, and a node that left with it would never respond. So also
    // stop when the ownership epoch changes.
    const shouldContinue = (): boolean => this.#repairableView(id) !== null && ownersSince() === since
    const claim = await views.gaps.claim(base, id)
    if (claim.untold !== 0n) {
      log(`Sending the dirty ranges of ${view.keyspace}.${view.name} again`)
      if (!(await views.resend(view, claim.untold, shouldContinue))) return false
      await claim.resent()
    }
    if (!(await scrubs.scrub(view, claim, shouldContinue))) return false
    await claim.scrubbed()
    const endMs = clock.monotonicMs()
    this.#lateDueMs.set(id, endMs + Math.max(LATE_PAUSE_MS, LATE_PAUSE_PER_WORK * (endMs - startMs)))
    log(`The dirty ranges of ${view.keyspace}.${view.name} are scrubbed`)
    return true
  }

  #failed(error: unknown): false {
    reportIfBug(error, this.#options.reportBug, ACTIVITY)
    return false
  }
}
