// Keeps this node's ranges of one view counted. A build, a range movement, a lost range, the end of a window of expiries
// and the daily recount are all the same step: a range without fresh totals is scanned once. If it still has
// totals, the result is compared with them.
import type { InternalSizes } from "../../../data/support/internal-sizes.ts"
import type { LocalStore } from "../../../data/store/local-store.ts"
import { shownFullName } from "../../../data/schema/logical-schema.ts"
import { overlaps } from "../../../data/ring/range-set.ts"
import type { ObservableRows } from "../../../data/store/row-observer.ts"
import type { Token, TokenRange } from "../../../data/ring/topology.ts"
import { type ReportBug, reportIfBug } from "../../../runtime/bugs.ts"
import type { Clock, Timer } from "../../../runtime/clock.ts"
import { ScheduledTask } from "../../../runtime/scheduled-task.ts"
import type { ClusterMetadata } from "../../cluster/cluster-metadata.ts"
import type { JobThrottle } from "../state/job-throttle.ts"
import type { RangeScan } from "./range-scan.ts"
import { RangeTotals } from "./range-totals.ts"
import type { ViewRanges } from "./view-ranges.ts"
import { unwrapPlaced } from "../state/range-job.ts"
import { compareTokens } from "../../../data/ring/token.ts"
import { TotalsCheck } from "./totals-check.ts"
import type { Difference } from "./totals-differences.ts"

const DOING = "Counting totals"
const PERIOD_MS = 1000
/** The pause between the steps of a range that still has usable totals. */
const RENEWAL_PAUSE_MS = 10
/** A checkpoint flushes the table, so frequent recounts wait for a common one. */
const CHECKPOINT_INTERVAL_MS = 60_000
/** Replicas may differ for a cause that no recount removes, such as their versions of Node.js. */
const DOUBT_INTERVAL_MS = 600_000
const OVERFLOW_RETRY_MS = 600_000

export interface CountingDeps {
  readonly self: number
  readonly metadata: ClusterMetadata
  readonly store: () => LocalStore
  readonly clock: Clock
  readonly sizes: InternalSizes
  readonly warn: (line: string) => void
  readonly reportBug: ReportBug
}

/** Called after each step of a count, with its rows. Resolves with false to abandon the count. */
export type AfterStep = (rows: number, reached: Token, isWanted: () => boolean) => Promise<boolean | void>

export class ViewCounting {
  readonly ranges: ViewRanges
  readonly check: TotalsCheck
  readonly #deps: CountingDeps
  readonly #checkMemory: () => void
  readonly #task: ScheduledTask
  /** Apart from the task, because writes add groups even while a build is paused. */
  readonly #upkeep: Timer
  /** Those who wait for a whole pass, oldest first. */
  readonly #waiting: { readonly resolve: () => void; readonly throttle: JobThrottle | undefined }[] = []
  #isHurried = false
  #isUnsaved = false
  #savedMs = -Infinity
  #overflowUntilMs = -Infinity
  #doubtedMs = -Infinity

  constructor(deps: CountingDeps, ranges: ViewRanges, checkMemory: () => void) {
    this.ranges = ranges
    this.check = new TotalsCheck(deps, ranges)
    this.#deps = deps
    this.#checkMemory = checkMemory
    this.#task = new ScheduledTask(deps.clock, () => this.#pass(), {
      reportBug: deps.reportBug,
      doing: DOING,
      periodMs: PERIOD_MS,
    })
    this.#upkeep = deps.clock.every(PERIOD_MS, () => {
      this.advance()
      checkMemory()
    })
    this.#divideRoom()
  }

  /** Whether the groups have outgrown their memory, so that reads must scan. */
  get hasOverflowed(): boolean {
    return this.#deps.clock.monotonicMs() < this.#overflowUntilMs
  }

  /** Whether an operator has paused or slowed the build. */
  get isHeldBack(): boolean {
    return this.#throttle !== undefined && (this.#throttle.isPaused || this.#throttle.rate > 0)
  }

  overflow(): void {
    this.#overflowUntilMs = this.#deps.clock.monotonicMs() + OVERFLOW_RETRY_MS
    this.ranges.removeIf(() => true)
    this.#deps.warn(
      `The totals of ${shownFullName(this.ranges.counter.view)} exceed their memory: see system_views.view_status`,
    )
  }

  /** Lets the next count find out whether the groups fit again. */
  forgetOverflow(): void {
    this.#overflowUntilMs = -Infinity
  }

  /** Has all ranges counted again soon, because another replica has other totals for the same rows. */
  doubt(): void {
    const nowMs = this.#deps.clock.monotonicMs()
    if (nowMs < this.#doubtedMs + DOUBT_INTERVAL_MS) return
    this.#doubtedMs = nowMs
    for (const each of this.ranges.all) each.isDoubted = true
    this.hurry()
  }

  /** Resolves with the differences, or null if the range could not be counted. A dry run keeps the old totals. */
  async recount(range: TokenRange, afterStep: AfterStep, isDryRun = false): Promise<Difference[] | null> {
    const found = this.isDamaged(range) ? null : await this.#count(range, afterStep, isDryRun)
    if (found === null || isDryRun) return found
    this.#removeUnused()
    // A restart must not bring the wrong totals back.
    if (found.length > 0) await this.#save()
    return found
  }

  /** Looks for uncounted ranges now. */
  hurry(): void {
    this.#isHurried = true
    this.#task.runAfter(0)
  }

  /** Resolves once each range that this node has or is gaining has been counted, if it can be, and the result is saved. */
  counted(throttle?: JobThrottle): Promise<void> {
    this.hurry()
    return new Promise((resolve) => (this.#task.isStopped ? resolve() : this.#waiting.push({ resolve, throttle })))
  }

  stop(): void {
    this.#task.stop()
    this.#deps.clock.cancel(this.#upkeep)
    this.ranges.removeIf(({ scan }) => scan !== null)
    for (const { resolve } of this.#waiting.splice(0)) resolve()
  }

  /** Follows the clock. Call it before using the ranges. */
  advance(): void {
    const { clock } = this.#deps
    this.ranges.advance(this.#nowSeconds)
    this.ranges.changes.release(clock.monotonicMs())
  }

  isDamaged(range: TokenRange): boolean {
    const { base } = this.ranges.counter
    return this.#deps.store().damage.affects({ table: base, target: { kind: "range", range }, after: null })
  }

  async #pass(): Promise<void> {
    const waiting = this.#waiting.length
    this.#isHurried = false
    this.advance()
    this.#divideRoom()
    // A range that is being streamed is counted afterwards, when the move asks for it.
    const wanted = this.#owned(waiting > 0 ? "write" : "read").filter((range) => !this.isDamaged(range))
    const missing = wanted.filter((range) => this.ranges.tiling(range) === null)
    missing.sort((a, b) => compareTokens(a.start, b.start))
    for (const [index, range] of missing.entries()) {
      this.#throttle?.reached(index / missing.length)
      this.advance()
      if (this.ranges.addRest(range)) this.#isUnsaved = true
      else await this.#count(range, this.#afterBuildStep)
    }
    this.#removeUnused()
    // A new version that cannot hold its groups must not replace one that works.
    if (this.hasOverflowed && this.ranges.counter.view.view?.copy === "successor") return
    if (waiting > 0) await this.#save()
    else if (this.#deps.clock.monotonicMs() >= this.#savedMs + CHECKPOINT_INTERVAL_MS) void this.#save()
    for (const { resolve } of this.#waiting.splice(0, waiting)) resolve()
    for (const range of wanted) {
      // oxlint-disable-next-line typescript/no-unnecessary-condition -- It changes during an await.
      if (this.#isHurried) return
      if (this.ranges.tiling(range)?.some(({ isDue }) => isDue) === true)
        await this.recount(range, this.#afterRenewalStep)
    }
  }

  readonly #afterBuildStep: AfterStep = (rows, _reached, isWanted) =>
    this.#throttle?.wait(rows, isWanted) ?? this.#deps.clock.nextSlice()

  readonly #afterRenewalStep: AfterStep = (...step) =>
    this.#isHurried ? this.#afterBuildStep(...step) : this.#deps.clock.sleep(RENEWAL_PAUSE_MS)

  async #count(range: TokenRange, afterStep: AfterStep, isDryRun = false): Promise<Difference[] | null> {
    const { sizes, store } = this.#deps
    if (this.#task.isStopped || this.hasOverflowed) return null
    const counting = new RangeTotals(this.ranges, range, this.#nowSeconds)
    const scan = counting.scan as RangeScan
    const isWanted = (): boolean => this.ranges.all.has(counting)
    this.ranges.add(counting)
    try {
      while (scan.token !== null && isWanted()) {
        await scan.prefetch(store(), sizes.totalsStepRows)
        this.advance()
        const batch = isWanted() ? scan.step(store(), sizes.totalsStepRows) : null
        batch?.forEachRow(counting.add)
        this.#checkMemory()
        // oxlint-disable-next-line typescript/no-unnecessary-condition -- The step moves the scan.
        if ((await afterStep(batch?.rowCount ?? 0, scan.token ?? range.end, isWanted)) === false) return null
      }
      const found = isWanted() ? await this.check.compare(counting, isDryRun) : null
      if (!isWanted()) return null
      if (isDryRun) return found
      counting.scan = null
      this.#isUnsaved = true
      return found
    } finally {
      this.ranges.removeIf((each) => each.scan === scan)
    }
  }

  /** Keeps running counts, what makes up the owned ranges, and what overlaps one that is not counted yet. */
  #removeUnused(): void {
    if (this.#task.isStopped) return
    const owned = this.#owned("write")
    const tilings = owned.map((range) => this.ranges.tiling(range))
    const used = new Set(tilings.flat())
    const missing = owned.filter((_, index) => tilings[index] === null)
    this.ranges.removeIf((each) => each.scan === null && !used.has(each) && !overlaps(missing, each.range))
  }

  async #save(): Promise<void> {
    if (this.#task.isStopped || this.ranges.all.size === 0) return
    if (!this.#isUnsaved && this.#rows.isSaved(this.ranges.counter.base.id)) return
    this.#savedMs = this.#deps.clock.monotonicMs()
    this.#isUnsaved = false
    // The store retries a failed flush.
    await this.#rows
      .checkpoint(this.ranges.counter.base.id)
      .catch((error: unknown) => reportIfBug(error, this.#deps.reportBug, DOING))
  }

  #divideRoom(): void {
    this.ranges.expiryBytes = this.#deps.sizes.totalsExpiryBytes / Math.max(1, this.#owned("write").length)
  }

  #owned(role: "read" | "write"): TokenRange[] {
    const { self, metadata } = this.#deps
    const ranges = metadata.current().ranges(this.ranges.counter.base.keyspace)
    return ranges.filter(({ placement }) => placement[role].includes(self)).flatMap(unwrapPlaced)
  }

  get #throttle(): JobThrottle | undefined {
    return this.#waiting.find(({ throttle }) => throttle !== undefined)?.throttle
  }
  get #rows(): ObservableRows {
    return this.#deps.store().rows as ObservableRows
  }
  get #nowSeconds(): number {
    return Math.floor(this.#deps.clock.nowMicros() / 1e6)
  }
}

export const TOO_MANY_GROUPS =
  "has too many groups for the memory of totals, so reads scan its table: use ALTER MATERIALIZED VIEW with aggregation = 'entries'"
