// The background view scrub. It continuously compares immediate views (those that every write updates) with their base
// tables at a low rate, and repairs any entry that differs (docs/internals/views.md, section 6). It is unrelated to
// `nodetool scrub`. Each node checks its own part (scrub-pass.ts).
//
// 1. A base table gets a new pass if it or its views were written since the last full pass began, or if a node has come
//    back since then, because that node may have lost data. It also gets one if the last pass was interrupted or could
//    not compare every entry.
// 2. The pass pauses after each page, so that it uses about 1% of a core, or as much more as it needs to end within its
//    share of a week. Operators can pause it or set its rate as the view job `scrub-ID` (job-throttle.ts).
// 3. The pass saves its position to a file periodically, and resumes from there after a restart. Writes from before the
//    restart count as new, so another pass follows.
// 4. The pass begins with a digest comparison of each view (view-digests.ts), and reads only what differs. All owners take part
//    in it, and each then runs a pass with its result.
//
// Scrubs on demand run on all nodes at once and without these pauses; see ../jobs/. This class also creates the
// components that they use.
import { minOf } from "../../../data/support/arrays.ts"
import { DEFAULT_SIZES, type InternalSizes } from "../../../data/support/internal-sizes.ts"
import { type LocalStore, allDurable } from "../../../data/store/local-store.ts"
import type { TableId, TableSchema } from "../../../data/schema/schema.ts"
import { tokenOf } from "../../../data/ring/token.ts"
import { type ReportBug, reportIfBug } from "../../../runtime/bugs.ts"
import type { Clock } from "../../../runtime/clock.ts"
import { Buffer } from "../../../runtime/pure.ts"
import { ScheduledTask } from "../../../runtime/scheduled-task.ts"
import type { StateFile } from "../../../runtime/state-file.ts"
import type { ClusterMetadata, Liveness, Snapshot } from "../../cluster/cluster-metadata.ts"
import { bucketOf } from "../../cluster/ring-buckets.ts"
import type { TruncationBarrier } from "../../cluster/truncation-barrier.ts"
import { type Mismatch, jobId } from "../../cluster/view-jobs.ts"
import type { RateLimiter } from "../../requests/backlog-rate-limiter.ts"
import { SCRUB_REQUEST, type ScrubMessages } from "../../requests/scrub-messages.ts"
import type { OmissionMarks } from "../entries/omission-marks.ts"
import type { DirtyRanges } from "../outbox/dirty-ranges.ts"
import { Checkpoints } from "../state/checkpoints.ts"
import { type JobProgress, JobThrottle } from "../state/job-throttle.ts"
import type { Throttle } from "../state/range-job.ts"
import { isUnchanged } from "../state/view-state.ts"
import { AgreedRows, type CoordinatedRead } from "./agreed-row.ts"
import type { Differences } from "./differences.ts"
import { PURPOSE } from "./digest-protocol.ts"
import { DirtyScrubs } from "./dirty-scrubs.ts"
import { type EntryKey, EntryScrub, baseKeyOf } from "./entry-scrub.ts"
import { passPeriodMs } from "./pass-period.ts"
import { type PassPosition, runScrubPass, scrubObstacle } from "./scrub-pass.ts"
import { type ScrubCounts, ScrubWalk, noCounts } from "./scrub-walk.ts"
import { ViewDigests } from "./view-digests.ts"

const ACTIVITY = "a scrub of views"
const POLL_MS = 10_000
/**
 * The delay before the first pass. A node that has just started is busy, and so are the nodes that were waiting for it.
 */
const FIRST_POLL_MS = 60_000
export const SCRUB_ROWS_PER_SECOND = 50
/** The rate limit charges each page at least this many rows, because even an empty page costs a range read. */
const MIN_ROWS_PER_PAGE = 50
/** The same after a digest comparison, when a page often has the few rows of one leaf. */
const MIN_ROWS_PER_LEAF = 5
const SAVE_MS = 60_000

/**
 * The state of the background scrub of one base table's views on this node. Serialized as JSON; property names are part
 * of the format.
 */
export interface ScrubRecord {
  /** The position of the current pass, or null if none is in progress. */
  readonly place: PassPosition | null
  /** When the last full pass ended, or 0 if there has been none. */
  readonly endedAtMicros: number
  /** The mismatches that the last full pass found. If it was resumed, only those found since then. */
  readonly mismatches: Readonly<Record<Mismatch, number>>
}

export interface ScrubberOptions {
  readonly self: number
  /** Identifies this start of the node. */
  readonly incarnation: number
  readonly messages: ScrubMessages
  readonly metadata: ClusterMetadata
  readonly liveness: Liveness
  readonly truncationBarrier: TruncationBarrier
  readonly clock: Clock
  readonly store: () => LocalStore
  readonly read: CoordinatedRead
  /** Keeps the scrub records across restarts, by base table id. */
  readonly file: StateFile
  readonly omissions: OmissionMarks
  readonly views: {
    readonly dirty: DirtyRanges
    refuseBuiltUntil(node: number, micros: number): void
  }
  /** Returns whether this node has any pending view updates. */
  readonly hasPendingUpdates: () => boolean
  /** The rate limiter for scrubs of dirty ranges, the token ranges that are marked as possibly wrong. */
  readonly rateLimiter: RateLimiter
  readonly sizes?: InternalSizes
  readonly log: (line: string) => void
  readonly reportBug: ReportBug
}

interface Pass {
  readonly throttle: JobThrottle
  readonly differences: ReadonlyMap<TableId, Differences>
  readonly shouldContinue: () => boolean
}

const NEVER: ScrubRecord = { place: null, endedAtMicros: 0, mismatches: noCounts().mismatches }

export class Scrubber {
  readonly dirty: DirtyScrubs
  readonly digests: ViewDigests
  readonly #options: ScrubberOptions
  readonly entries: EntryScrub
  readonly walk: ScrubWalk
  readonly rows: (view: TableSchema) => AgreedRows
  readonly #records: Checkpoints<ScrubRecord>
  /**
   * By base table, the value of `#changes` at the start of the last pass that ran uninterrupted and compared every
   * entry.
   */
  readonly #changesAtLastPass = new Map<TableId, number>()
  /** The throttles of the passes in progress, by base table. */
  readonly #throttles = new Map<TableId, JobThrottle>()
  #nodeUpCount = 0
  #savedMs = -Infinity
  readonly #task: ScheduledTask

  /** Registers request handlers, so it must run before the router starts. */
  constructor(options: ScrubberOptions) {
    this.#options = options
    const { self, metadata, clock, messages, store, truncationBarrier, sizes = DEFAULT_SIZES } = options
    const rows = (view: TableSchema): AgreedRows => new AgreedRows(options, view)
    this.rows = rows
    const foundAhead = (place: EntryKey): void => this.#markDirty(place)
    this.entries = new EntryScrub({ store, rows, metadata, truncationBarrier, clock, foundAhead })
    this.walk = new ScrubWalk({
      self,
      store,
      current: () => metadata.current(),
      rows,
      entries: this.entries,
      messages,
      sizes,
      sleep: (ms) => clock.sleep(ms),
    })
    this.digests = new ViewDigests({
      ...options,
      sizes,
      entries: this.entries,
      throttleOf: (purpose, base) => this.#digestThrottle(purpose, base),
      changes: (base) => this.#changes(base),
    })
    this.dirty = new DirtyScrubs({
      ...options,
      digests: this.digests,
      entries: this.entries,
      walk: this.walk,
      failed: this.#failed,
      isStopped: () => this.#task.isStopped,
    })
    this.#records = new Checkpoints(options.file, options.log)
    const policy = { reportBug: options.reportBug, doing: ACTIVITY, periodMs: POLL_MS }
    this.#task = new ScheduledTask(clock, () => this.#poll(), policy)
    messages.answer(SCRUB_REQUEST.hasPending, async () => Buffer.from([options.hasPendingUpdates() ? 1 : 0]))
    messages.answer(SCRUB_REQUEST.sync, async () => {
      // A sync request means that a scrub suspects an entry. If its row keeps changing, only a write that sends the
      // whole entry can repair it, so make the next write to each large row do that (outbox/partial-entries.ts).
      store().scrub.deriveInFull()
      await allDurable(store())
      return Buffer.alloc(0)
    })
  }

  start(): void {
    this.#task.runAfter(FIRST_POLL_MS)
  }
  stop(): void {
    this.#task.stop()
    this.digests.stop()
  }

  /** Notes that a node has come back. It may have lost data, so every table gets another pass. */
  nodeUp(): void {
    this.#nodeUpCount++
  }

  /**
   * Returns the scrub record of the view's base table, and the number of the view's entries that wait to be replaced.
   */
  status(view: TableSchema): ScrubRecord & { readonly held: number } {
    return { ...(this.#records.get(String(view.view?.baseTable)) ?? NEVER), held: this.entries.heldOf(view.id) }
  }

  /** Returns the progress of the passes in progress, by job id. */
  progress(): Record<string, JobProgress> {
    const known = [...this.#throttles].filter(
      ([base]) => this.#options.metadata.current().schema.tableById(base) !== null,
    )
    return Object.fromEntries(known.map(([base, throttle]) => [jobId("scrub", base), throttle.progress]))
  }

  #bases(): TableSchema[] {
    const { keyspaces } = this.#options.metadata.current().schema
    return [...keyspaces.values()]
      .flatMap(({ tables }) => [...tables.values()])
      .filter(({ immediateViews }) => immediateViews.length > 0)
  }

  async #poll(): Promise<void> {
    for (const { id } of this.#bases()) if (!this.#task.isStopped) await this.#scrub(id).catch(this.#failed)
    if (!this.#task.isStopped) await this.entries.replaceHeld()
  }

  /** Runs or resumes a pass over the table's views, unless nothing has changed since the last one. */
  async #scrub(id: TableId): Promise<void> {
    const { metadata, clock } = this.#options
    const snapshot = metadata.current()
    const base = snapshot.schema.tableById(id)
    // The last view may have been dropped during the pass over an earlier table.
    if (base === null || base.immediateViews.length === 0 || scrubObstacle(snapshot, base.immediateViews) !== null)
      return
    const isCompared = base.immediateViews.every((view) => this.digests.resultOf(PURPOSE.background, view.id) !== null)
    if (this.#changesAtLastPass.get(id) === this.#changes(base) && !isCompared) return
    const throttle = this.#throttles.get(id) ?? this.#newThrottle(base, 1)
    if (throttle.isPaused) return
    this.#throttles.set(id, throttle)
    const startMs = clock.monotonicMs()
    let endMs = Infinity
    // A paused pass returns instead of waiting, so that it does not block the scrubs of other tables.
    const shouldContinue = (): boolean =>
      !this.#task.isStopped &&
      !throttle.isPaused &&
      clock.monotonicMs() < endMs &&
      metadata.current().schema.tableById(base.id)?.immediateViews.length === base.immediateViews.length &&
      isUnchanged(metadata.current(), base.immediateViews, snapshot.epoch)
    const differences = await this.digests
      .obtain(PURPOSE.background, base.immediateViews, shouldContinue, throttle.compared)
      .catch((error: unknown) => {
        this.#failed(error)
        // A comparison cannot resume, so in a large table restarts of nodes may interrupt every one. The pass still
        // advances: it compares entry by entry for as long as the failed attempt took.
        endMs = 2 * clock.monotonicMs() - startMs
        return new Map<TableId, Differences>()
      })
    if (shouldContinue()) await this.#pass(snapshot, base, { throttle, differences, shouldContinue })
  }

  async #pass(snapshot: Snapshot, base: TableSchema, { throttle, differences, shouldContinue }: Pass): Promise<void> {
    const { self, clock } = this.#options
    const { id } = base
    const changes = minOf([this.#changes(base), ...[...differences.values()].map((result) => result.changes)])
    const counts = noCounts()
    const { place: from } = this.#record(base)
    const wait = async (rows: number): Promise<void> => {
      await throttle.wait(Math.max(rows, differences.size > 0 ? MIN_ROWS_PER_LEAF : MIN_ROWS_PER_PAGE), shouldContinue)
      // A pass can take hours, so replace held entries (wrong ones that had to wait; see entry-scrub.ts) along the way
      // instead of at its end.
      if (shouldContinue()) await this.entries.replaceHeld()
    }
    const isDone = await runScrubPass(snapshot, base, base.immediateViews, {
      self,
      clock,
      walk: this.walk,
      counts,
      from,
      differences,
      shouldContinue,
      throttle: { wait, reached: (fraction) => throttle.walked(fraction, differences.size > 0) },
      reached: (place) => this.#note(base, { ...this.#record(base), place }),
      // Local rows are read synchronously. Without yielding, a whole page would block client requests for 6 ms.
      yieldToClients: () => clock.nextSlice(),
    })
    if (!isDone) return
    for (const result of differences.values()) this.digests.forget(result)
    // A pass that was resumed, or could not compare every entry, is followed by another one.
    if (from === null && counts.unsure === 0) this.#changesAtLastPass.set(id, changes)
    this.#throttles.delete(id)
    this.#logRepairs(base, counts)
    await this.#note(base, { place: null, endedAtMicros: clock.nowMicros(), mismatches: counts.mismatches })
  }

  /** A throttle for work that may take this fraction of the time of a pass. */
  #newThrottle(base: TableSchema, fraction: number): JobThrottle {
    const periodMs = fraction * passPeriodMs(base, this.#bases(), (id) => this.#options.store().stats(id).diskBytes)
    return new JobThrottle(jobId("scrub", base.id), this.#options, SCRUB_ROWS_PER_SECOND, periodMs)
  }

  /** The scans of a digest comparison obey the limits of the work that it is for. */
  #digestThrottle(purpose: string, base: TableSchema): Throttle {
    if (purpose === PURPOSE.dirty) return { wait: (rows) => this.#options.rateLimiter.take(rows) }
    if (purpose !== PURPOSE.background) return new JobThrottle(purpose, this.#options)
    // The digest comparisons of a pass get half of its time, and its walks the rest.
    return this.#newThrottle(base, 0.5 / base.immediateViews.length)
  }

  /**
   * Marks the entry's base token bucket as dirty. A held entry is forgotten on a restart or when a message reaches it,
   * but the dirty mark survives both.
   */
  #markDirty(place: EntryKey): void {
    const bucket = bucketOf(tokenOf(baseKeyOf(this.entries.baseOf(place.view), place).key).high)
    this.#options.views.dirty.suspect(place.view.id, bucket).catch(this.#failed)
  }

  /** Returns a counter that increases when the table or its views are written, or when a node comes back. */
  #changes(base: TableSchema): number {
    const { scrub } = this.#options.store()
    return [base, ...base.immediateViews].reduce((sum, { id }) => sum + scrub.changes(id), this.#nodeUpCount)
  }

  #record(base: TableSchema): ScrubRecord {
    return this.#records.get(String(base.id)) ?? NEVER
  }

  async #note(base: TableSchema, record: ScrubRecord): Promise<void> {
    const { clock, metadata } = this.#options
    if (record.place !== null && clock.monotonicMs() - this.#savedMs < SAVE_MS)
      return this.#records.note(String(base.id), record)
    this.#savedMs = clock.monotonicMs()
    this.#records.keepOnly((id) => metadata.current().schema.tableById(Number(id)) !== null)
    await this.#records.set(String(base.id), record)
  }

  #logRepairs(base: TableSchema, { mended: repaired, held, mismatches }: ScrubCounts): void {
    if (repaired + held === 0) return
    const found = Object.entries(mismatches)
      .filter(([, count]) => count > 0)
      .map(([kind, count]) => `${count} ${kind}`)
      .join(", ")
    this.#options.log(
      `Views of ${base.keyspace}.${base.name} differed from the base table: ${found}; ${repaired} repaired, ${held} to be replaced`,
    )
  }

  /** Expected failures, such as a replica that is down or a disk error, are left to a later pass. */
  readonly #failed = (error: unknown): void => reportIfBug(error, this.#options.reportBug, ACTIVITY)
}
