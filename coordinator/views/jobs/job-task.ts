// This node's task (its part of the work) in one view job: a verify, repair, prune or refresh. The task checks the view
// entries on this node. Unless it prunes, it then checks the base rows for which this node is the primary replica
// (scrub/scrub-walk.ts). A job that updates a non-immediate view, which writes do not update, scans only the base rows
// and updates all entries of each row together (refresh/row-refresh.ts). For totals, each node counts its own rows again.
//
// 1. The task is a list of steps, each of them a token range. The list depends only on the job and on range ownership.
//    If ownership changes, the task restarts.
// 2. The task waits while a node is down, ranges are moving or the view is being built. After an error it resumes from
//    the last page.
// 3. A step may leave entries unsettled: they could not be compared, or are held, which means that they must wait
//    before they can be replaced safely (scrub/entry-scrub.ts). Such steps are repeated in another round, after the
//    held entries have been replaced.
// 4. Repairs are made durable before each checkpoint, and before the task reports its completion to the metadata log.
//
// A job on the whole of a view begins with a digest comparison (scrub/view-digests.ts), which all tasks share, and
// then checks only what differs. A task that has restarted needs a new comparison, but keeps its position.
import { type LocalStore, allDurable } from "../../../data/store/local-store.ts"
import type { Epoch, TableId, TableSchema } from "../../../data/schema/schema.ts"
import { commonRange, compareTokens } from "../../../data/ring/token.ts"
import type { Token, TokenRange } from "../../../data/ring/topology.ts"
import { isInScope } from "../../../data/views/view-scope.ts"
import type { ReportBug } from "../../../runtime/bugs.ts"
import type { Clock } from "../../../runtime/clock.ts"
import { assert } from "../../../runtime/pure.ts"
import { ScheduledTask } from "../../../runtime/scheduled-task.ts"
import type { ClusterMetadata, Liveness, Snapshot } from "../../cluster/cluster-metadata.ts"
import { ownersOf } from "../../cluster/range-ownership.ts"
import { ALL_BUCKETS, type Buckets, bucketsTouching } from "../../cluster/ring-buckets.ts"
import { filledTableOf, isFillingView } from "../../../data/views/fills.ts"
import { chainOf } from "../../cluster/view-chain.ts"
import { type JobCounts, NO_JOB_COUNTS, type ViewJob, type WriteMarks, sumCounts } from "../../cluster/view-jobs.ts"
import type { ScrubMessages } from "../../requests/scrub-messages.ts"
import type { OmittedRows } from "../omissions/omitted-rows.ts"
import { DirtyTokens } from "../refresh/dirty-tokens.ts"
import type { RefreshRound, RowRefresh } from "../refresh/row-refresh.ts"
import type { Differences } from "../scrub/differences.ts"
import { type EntryKey, baseKeyOf } from "../scrub/entry-scrub.ts"
import { mismatchIn } from "../scrub/scrub-finding.ts"
import { scrubObstacle } from "../scrub/scrub-pass.ts"
import { MAX_FINDINGS, MAX_FINDINGS_BYTES, type ScrubCounts, type WalkParams, noCounts } from "../scrub/scrub-walk.ts"
import type { Scrubber } from "../scrub/scrubber.ts"
import { checkStage } from "../stages/stage-check.ts"
import type { Stages } from "../stages/stages.ts"
import type { Checkpoints } from "../state/checkpoints.ts"
import { type JobProgress, JobThrottle } from "../state/job-throttle.ts"
import { RangeJob, type RangePosition, primaryRanges, replicatedRanges } from "../state/range-job.ts"
import { baseTableOf, isUnchanged, storedChain, storedViews, withIndexViews } from "../state/view-state.ts"
import type { AggregateCache } from "../aggregates/aggregate-cache.ts"
import { isImmediate } from "../../../data/views/view-maintenance.ts"
import { nodeName } from "../../cluster/node-names.ts"
import { hasTotals, belongsToTotalsView, derivesFromTable } from "../../../data/views/view-forms.ts"
import type { NodeTotals } from "../totals/node-totals.ts"
import { recountStep } from "./recount-step.ts"

const POLL_MS = 250
const UNSETTLED_PAUSE_MS = 1000
/**
 * A task gives up after this many rounds without progress, because a row may never stop changing. Catch-up jobs, the
 * automatic repairs of a view that has missed updates, are exempt.
 */
const MAX_IDLE_ROUNDS = 2

export interface TaskDeps {
  readonly self: number
  readonly metadata: ClusterMetadata
  readonly liveness: Liveness
  readonly clock: Clock
  readonly store: LocalStore
  readonly messages: ScrubMessages
  readonly scrubber: Scrubber
  readonly refresh: RowRefresh
  readonly stages: Stages
  readonly totals: NodeTotals
  readonly cache: AggregateCache
  readonly omittedRows: OmittedRows
  readonly reportBug: ReportBug
}

/** Implemented by refresh-marks.ts. */
interface TokenSource {
  dirtyTokens(base: TableSchema, since: WriteMarks, within: Buckets): Promise<DirtyTokens | null>
}

/** The position that a task has reached. Serialized as JSON in checkpoints; property names are part of the format. */
interface TaskPosition extends RangePosition {
  readonly ringEpoch: Epoch
  /** The views that the steps belong to, which change with the indexes. A checkpoint may lack it. */
  readonly names?: string
  /** The indexes of the steps to repeat in the next round. */
  again: readonly number[]
  counts: JobCounts
  /** The lowest number of unsettled entries that any round has left. Null during the first round. */
  leastUnsettled: number | null
  idleRounds: number
}

/** The saved state of a task. Serialized as JSON; property names are part of the format. */
export interface TaskCheckpoint {
  readonly place: TaskPosition
  readonly findings: readonly string[]
}

/** The progress of one node's task, sent to other nodes. Serialized as JSON; property names are part of the format. */
export interface TaskReport extends JobProgress {
  readonly counts?: JobCounts
}

interface Step extends TokenRange {
  readonly of: "view" | "base"
  readonly view: TableSchema
  readonly base: TableSchema
}

/** The task's plan, which is valid until a table definition or range ownership changes. */
interface TaskPlan {
  /** The view itself, its hidden parts, and the views and result tables of the stages below it. */
  readonly views: readonly TableSchema[]
  readonly within: Buckets
  readonly steps: readonly Step[]
  readonly shouldContinue: () => boolean
}

export class JobTask {
  /** The mismatches as lines of JSON (scrub/scrub-finding.ts), in the order in which they were found. */
  readonly findings: Set<string>
  readonly #job: ViewJob
  readonly #deps: TaskDeps
  readonly #checkpoints: Checkpoints<TaskCheckpoint>
  readonly #marks: TokenSource
  readonly #throttle: JobThrottle
  readonly #task: ScheduledTask
  #position: TaskPosition
  #findingsBytes = 0
  /** The state of the current round if the job works row by row (`isByRow`), and null otherwise. */
  #refresh: RefreshRound | null = null
  #differences: ReadonlyMap<TableId, Differences> = new Map()
  /** A row-by-row job trusts digests only once. A later walk follows a failure, in which a replica may have lost data. */
  #isFirstWalk = true

  constructor(job: ViewJob, deps: TaskDeps, checkpoints: Checkpoints<TaskCheckpoint>, marks: TokenSource) {
    this.#marks = marks
    this.#job = job
    this.#deps = deps
    this.#checkpoints = checkpoints
    this.#throttle = new JobThrottle(job.id, deps)
    this.#position = { ...(checkpoints.get(job.id)?.place ?? beginning(-1, [])) }
    this.findings = new Set(checkpoints.get(job.id)?.findings)
    for (const { length } of this.findings) this.#findingsBytes += length
    const policy = { reportBug: deps.reportBug, doing: `job ${job.id}`, periodMs: POLL_MS }
    this.#task = new ScheduledTask(deps.clock, () => this.#poll(), policy)
  }

  get report(): TaskReport {
    return { ...this.#throttle.progress, counts: this.#position.counts }
  }

  /**
   * The task keeps polling after it is reported, because it must be redone if range ownership changes before the whole
   * job ends.
   */
  start(): void {
    this.#task.start()
  }

  stop(): void {
    this.#task.stop()
  }

  async #poll(): Promise<void> {
    const snapshot = this.#deps.metadata.current()
    const report = snapshot.viewJobs.jobs.find(({ id }) => id === this.#job.id)?.shares[this.#deps.self]
    try {
      const work = report?.ringEpoch === snapshot.ringEpoch ? null : this.#planTask(snapshot)
      if (work !== null && (await this.#rounds(work).finally(() => this.#endRound()))) await this.#end()
    } catch (error) {
      this.#throttle.waitsFor = error instanceof Error ? error.message : String(error)
      throw error
    }
  }

  /** Plans the task for the given metadata. Returns null if the task has to wait or the view is gone. */
  #planTask(snapshot: Snapshot): TaskPlan | null {
    const { self, metadata, liveness } = this.#deps
    const { refresh } = this.#job
    const view = snapshot.schema.tableById(this.#job.view)
    if (view === null) return null
    const views = viewsOf(this.#job, snapshot, view)
    const owners = ownersOf(snapshot, view.keyspace)
    const isDown = (node: number): boolean => node !== self && !liveness.isAlive(node)
    const down = owners.find(isDown)
    this.#throttle.waitsFor =
      down === undefined ? scrubObstacle(snapshot, views) : `${nodeName(snapshot.nodes, down)} is down`
    if (this.#throttle.waitsFor !== null) return null
    const within = refresh?.ringEpoch === snapshot.ringEpoch ? BigInt(refresh.dirty) : ALL_BUCKETS
    const steps = views.flatMap((each) => stepsOf(this.#job, self, snapshot.scopeOf(each), each, within))
    const names = views.map(({ name }) => name).join()
    if (this.#position.ringEpoch !== snapshot.ringEpoch || (this.#position.names ?? names) !== names) {
      this.#position = { ...beginning(snapshot.ringEpoch, steps), names }
      this.#clearFindings()
      // Cached sums outlast restarts, so an operator's repair has them counted again.
      if (this.#job.kind === "repair" && !this.#job.isDryRun && this.#job.isCatchUp !== true)
        for (const { id } of views) this.#deps.cache.forgetView(id)
      if (!this.#job.isDryRun) for (const { id } of views) this.#deps.totals.of(id)?.forgetOverflow()
    }
    const shouldContinue = (): boolean =>
      !this.#task.isStopped && isUnchanged(metadata.current(), views, snapshot.epoch) && !owners.some(isDown)
    return { views, within, steps, shouldContinue }
  }

  /** Runs rounds until all entries are settled or the task gives up. Resolves with false if it was interrupted. */
  async #rounds(work: TaskPlan): Promise<boolean> {
    const { clock } = this.#deps
    const position = this.#position
    this.#differences = this.#job.isByRow === true || this.#isSuperseded() ? new Map() : await this.#compare(work)
    const job = new RangeJob({
      clock,
      ranges: work.steps,
      position,
      shouldContinue: work.shouldContinue,
      checkpoint: () => this.#save(),
      throttle: {
        reached: (fraction) =>
          this.#throttle.walked(position.leastUnsettled === null ? fraction : 1, this.#differences.size > 0),
        wait: (rows, shouldContinue) => this.#throttle.wait(rows, shouldContinue),
      },
    })
    while (await job.run((step, rest) => this.#walk(work, job, step, rest))) {
      this.#endRound()
      const { again, counts } = position
      const isBetter = counts.unsettled < (position.leastUnsettled ?? Infinity)
      const idleRounds = position.idleRounds + (isBetter ? 0 : 1)
      if (again.length === 0) return true
      if (idleRounds >= MAX_IDLE_ROUNDS) {
        // A catch-up job never gives up, because its completion declares that the view is complete.
        if (this.#job.isCatchUp !== true) return true
        await clock.sleep(UNSETTLED_PAUSE_MS)
      }
      if (!this.#job.isDryRun && !(await this.#untilReplaced(work))) return false
      if (isBetter) position.leastUnsettled = counts.unsettled
      Object.assign(position, { left: again, again: [], counts: { ...counts, unsettled: 0 }, idleRounds })
    }
    return false
  }

  #compare({ views, within, shouldContinue }: TaskPlan): Promise<Map<TableId, Differences>> {
    const compared =
      this.#job.scope === undefined && within === ALL_BUCKETS
        ? views.filter((view) => view.view !== null && !hasTotals(view))
        : []
    return this.#deps.scrubber.digests.obtain(this.#job.id, compared, shouldContinue, this.#throttle.compared)
  }

  #endRound(): void {
    this.#refresh?.close()
    this.#refresh = null
  }

  /** Runs the next step or, if the job works row by row, all remaining steps, which are often tiny. */
  async #walk(work: TaskPlan, job: RangeJob<Step>, step: Step, range: TokenRange): Promise<boolean> {
    const { within, steps } = work
    const { kind, isDryRun, concurrency, scope } = this.#job
    const { walk } = this.#deps.scrubber
    const { view, base } = step
    const counts = noCounts()
    const onPageDone = (token: Token, rows: number): Promise<boolean> => {
      this.#note(this.#advance(steps, token), counts)
      Object.assign(counts, noCounts(), { findingsBytes: 0 })
      return job.pageDone(token, rows)
    }
    const wants = (place: EntryKey): boolean => {
      if (scope === undefined) return true
      const { key, clustering } = scope.of === "view" ? place : baseKeyOf(base, place)
      return isInScope(scope, scope.of === "view" ? view : base, key, clustering)
    }
    if (this.#isSuperseded()) return true
    if (!(await job.wait())) return false
    const differences = this.#differences
    const params: WalkParams = { shouldRepair: !isDryRun, counts, within, differences, concurrency, wants, onPageDone }
    const withKind: WalkParams = kind === "prune" ? { ...params, only: "ghosts" } : params
    if (this.#job.isByRow === true) {
      this.#refresh ??= this.#deps.refresh.round(base, view)
      const later = this.#position.left.slice(1).map((number) => steps[number] as Step)
      const dirty = (await this.#writtenTokens(base, [range, ...later])) ?? new DirtyTokens(within)
      // Digests scan the whole table, which is wasted on a job that looks up only a few entries.
      const shouldCompare = this.#isFirstWalk && dirty.isMostlyWhole && kind !== "prune"
      this.#isFirstWalk = false
      this.#differences = shouldCompare ? await this.#compare(work) : new Map()
      const isDone = await this.#refresh.walk([range, ...later], {
        ...withKind,
        differences: this.#differences,
        dirty,
        filtersByViewKey: scope?.of === "view",
        hasRateLimit: () => this.#throttle.rate > 0,
      })
      if (isDone) this.#position.left = []
      return isDone
    }
    if (hasTotals(view)) {
      const { totals, metadata, self } = this.#deps
      const [counting, replica] = [totals.of(view.id), nodeName(metadata.current().nodes, self)]
      return counting !== null && recountStep(counting, { start: step.start, end: step.end }, replica, params)
    }
    if (view.view === null) {
      const stage = this.#deps.stages.of(view.id)
      return stage !== undefined && checkStage(stage, range, withKind)
    }
    if (step.of === "base") return walk.fromBase(base, [view], range, { ...params, only: "absent" })
    return walk.fromView(view, range, withKind)
  }

  /** Resolves with null if the job must visit all rows of the ranges. */
  async #writtenTokens(base: TableSchema, ranges: readonly TokenRange[]): Promise<DirtyTokens | null> {
    const { refresh } = this.#job
    if (refresh?.since === undefined || refresh.ringEpoch !== this.#position.ringEpoch) return null
    const buckets = ranges.reduce((all, range) => all | bucketsTouching(range), 0n)
    return this.#marks.dirtyTokens(base, refresh.since, buckets)
  }

  /**
   * Whether this job is the entry-by-entry catch-up that the metadata log starts after a range movement, and a
   * row-by-row catch-up of the same view makes it unnecessary.
   */
  #isSuperseded(): boolean {
    const isCatchUp = (job: ViewJob): boolean => job.view === this.#job.view && job.isCatchUp === true
    if (!isCatchUp(this.#job) || this.#job.isByRow === true) return false
    return this.#deps.metadata.current().viewJobs.jobs.some((job) => isCatchUp(job) && job.isByRow === true)
  }

  /** Drops the steps that a row-by-row walk has passed. Returns those to which the last page may belong. */
  #advance(steps: readonly Step[], token: Token): number[] {
    const { left } = this.#position
    if (this.#refresh === null) return left.slice(0, 1)
    const { readUntil } = this.#refresh
    this.#position.left = left.filter((number) => compareTokens(token, (steps[number] as Step).end) <= 0)
    return left.filter((number) => compareTokens((steps[number] as Step).start, readUntil) < 0)
  }

  /**
   * Adds one page's results to the totals. A mismatch that is found again, in a later round or on a page that is read
   * twice, is counted only once.
   */
  #note(numbers: readonly number[], { checked, held, unsure, mismatches, findings }: ScrubCounts): void {
    for (const finding of findings) {
      if (this.findings.has(finding)) mismatches[mismatchIn(finding)]--
      else if (this.findings.size < MAX_FINDINGS && this.#findingsBytes < MAX_FINDINGS_BYTES) {
        this.findings.add(finding)
        this.#findingsBytes += finding.length
      }
    }
    const position = this.#position
    const unsettled = held + unsure
    position.counts = sumCounts([position.counts, { ...mismatches, checked, unsettled }])
    if (unsettled > 0) position.again = [...new Set([...position.again, ...numbers])].sort((a, b) => a - b)
  }

  #clearFindings(): void {
    this.findings.clear()
    this.#findingsBytes = 0
  }

  /** Waits until the held entries have been replaced. Resolves with false if the task was interrupted. */
  async #untilReplaced({ views, shouldContinue }: TaskPlan): Promise<boolean> {
    const { clock } = this.#deps
    const { entries } = this.#deps.scrubber
    while (views.some(({ id }) => entries.heldOf(id) > 0) && shouldContinue()) {
      this.#throttle.waitsFor =
        "entries with data that the base table never had are replaced two minutes after they were found"
      await clock.sleep(UNSETTLED_PAUSE_MS)
      await entries.replaceHeld()
    }
    this.#throttle.waitsFor = null
    return shouldContinue()
  }

  async #save(): Promise<void> {
    await allDurable(this.#deps.store)
    if (!this.#task.isStopped)
      await this.#checkpoints.set(this.#job.id, {
        place: { ...this.#position },
        findings: this.#job.isDryRun ? [...this.findings] : [],
      })
  }

  async #end(): Promise<void> {
    const { self, metadata, clock } = this.#deps
    const { counts, ringEpoch } = this.#position
    assert(this.#position.left.length === 0, "a task is reported only after all of its steps")
    assert(this.#job.isCatchUp !== true || this.#position.again.length === 0, "a catch-up leaves no entry unsettled")
    if (this.#job.isDryRun && this.findings.size > 0) await this.#save()
    else await allDurable(this.#deps.store)
    await this.#deps.omittedRows.settled()
    // Clients fetch findings only for dry runs, so the others can be freed.
    if (!this.#job.isDryRun) this.#clearFindings()
    const atMs = Math.floor(clock.nowMicros() / 1000)
    await metadata.propose({ kind: "viewJob", step: "report", id: this.#job.id, node: self, counts, ringEpoch, atMs })
  }
}

function viewsOf(job: ViewJob, snapshot: Snapshot, view: TableSchema): TableSchema[] {
  const table = isFillingView(view) && job.scope === undefined ? filledTableOf(snapshot.schema, view) : null
  return [...(derivesFromTable(view) ? [] : storedViewsOf(job, snapshot, view)), ...(table === null ? [] : [table])]
}

function storedViewsOf({ scope, isDryRun }: ViewJob, snapshot: Snapshot, view: TableSchema): TableSchema[] {
  if (belongsToTotalsView(view)) return chainOf(snapshot.schema, view).filter(hasTotals)
  // A repair would refresh a view that is not immediate, so only its own jobs may change it.
  if (!isImmediate(view) && !isDryRun) return [view]
  // A WHERE clause names keys of the view itself, which mean nothing in the stages below it.
  if (scope !== undefined) return storedViews(snapshot, view)
  const indexed = withIndexViews(snapshot, view).flatMap((each) => storedChain(snapshot, each))
  return [...new Set(indexed)].filter((each) => isImmediate(each) || !isImmediate(view))
}

function beginning(ringEpoch: Epoch, steps: readonly Step[]): TaskPosition {
  return {
    ringEpoch,
    left: [...steps.keys()],
    again: [],
    token: null,
    counts: NO_JOB_COUNTS,
    leastUnsettled: null,
    idleRounds: 0,
  }
}

function stepsOf(job: ViewJob, self: number, snapshot: Snapshot, view: TableSchema, within: Buckets): Step[] {
  const { kind, scope, isByRow } = job
  const { keyspace } = view
  // A result table or a filled table is compared by its stage.
  const base = view.view === null ? view : baseTableOf(snapshot, view)
  if (within === 0n || base === null) return []
  const steps = (of: Step["of"], ranges: readonly TokenRange[]): Step[] => {
    const wanted =
      scope?.of !== of
        ? ranges
        : ranges.flatMap((range) => scope.ranges.flatMap((other) => commonRange(range, other) ?? []))
    // The keys of an IN restriction are not in token order, which a row-by-row job needs.
    const ordered = isByRow === true ? wanted.toSorted((a, b) => compareTokens(a.start, b.start)) : wanted
    return ordered.map((range) => ({ ...range, of, view, base }))
  }
  const ofView = isByRow === true ? [] : steps("view", replicatedRanges(snapshot, keyspace, self))
  if (view.view === null || hasTotals(view) || (kind === "prune" && isByRow !== true)) return ofView
  return [...ofView, ...steps("base", primaryRanges(snapshot, keyspace, self, within))]
}
