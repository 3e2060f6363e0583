// This node's task (its part of the work) in one view job: a verify, repair, prune or refresh. The task checks the view
// entries (stored view rows) on this node. Unless it prunes, it then checks the base rows for which this node is the
// primary replica (scrub/scrub-walk.ts). A job that updates a non-immediate view, which writes do not update, scans
// only the base rows and updates all entries of each row together (scrub/row-refresh.ts).
//
// 1. The task is a list of steps, each of them a token range. The list depends only on the job and on range ownership.
//    If ownership changes, the task restarts.
// 2. The task waits while a node is down, ranges are moving or the view is being built. After an error it resumes from
//    the last page.
// 3. A step may leave entries unsettled: they could not be compared, or are held, which means that they must wait
//    before they can be replaced safely (scrub/entry-scrub.ts). Such steps are repeated in another round, after the
//    held entries have been replaced.
// 4. Repairs are made durable before each checkpoint, and before the task reports its completion to the metadata log.
import type { LocalStore } from "../../../data/local-store.ts"
import type { Epoch, TableSchema } from "../../../data/schema.ts"
import { commonRange, compareTokens, fractionWalked, rangeFromToken } from "../../../data/token.ts"
import type { Token, TokenRange } from "../../../data/topology.ts"
import { isInScope } from "../../../data/view-scope.ts"
import { type ReportBug, kindOfError } from "../../../runtime/bugs.ts"
import type { Clock } from "../../../runtime/clock.ts"
import type { ClusterMetadata, Liveness, Snapshot } from "../../cluster/cluster-metadata.ts"
import { ownersOf } from "../../cluster/range-ownership.ts"
import { ALL_BUCKETS, type Buckets, partsWithin } from "../../cluster/ring-buckets.ts"
import { type JobCounts, NO_JOB_COUNTS, type ViewJob, sumCounts } from "../../cluster/view-jobs.ts"
import type { ScrubMessages } from "../../requests/scrub-messages.ts"
import { CHECKPOINT_MS, type Checkpoints } from "../state/checkpoints.ts"
import { type EntryKey, baseKeyOf } from "../scrub/entry-scrub.ts"
import { JobThrottle, type JobProgress } from "../state/job-throttle.ts"
import type { RefreshRound } from "../scrub/row-refresh.ts"
import { mismatchIn } from "../scrub/scrub-finding.ts"
import { rangesOf, scrubObstacle } from "../scrub/scrub-pass.ts"
import { MAX_FINDINGS, MAX_FINDINGS_BYTES, type ScrubCounts, type WalkParams, noCounts } from "../scrub/scrub-walk.ts"
import type { Scrubber } from "../scrub/scrubber.ts"
import { baseTableOf, isUnchanged, storedChain, storedViews } from "../state/view-state.ts"
import { isResult } from "../../cluster/view-chain.ts"
import { checkStage } from "../stages/stage-check.ts"
import type { Stages } from "../stages/stages.ts"

const RETRY_MS = 250
const AFTER_ERROR_MS = 1000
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
  readonly stages: Stages
  readonly reportBug: ReportBug
}

/** The position that a task has reached. Serialized as JSON in checkpoints; property names are part of the format. */
interface TaskPosition {
  readonly ringEpoch: Epoch
  /** The indexes of the steps that remain in this round. `again` holds those to repeat in the next round. */
  readonly left: readonly number[]
  readonly again: readonly number[]
  /** The token reached within the first step of `left`. */
  readonly token: Token | null
  readonly counts: JobCounts
  /** The lowest number of unsettled entries that any round has left. Null during the first round. */
  readonly leastUnsettled: number | null
  readonly idleRounds: number
}

/** The saved state of a task. Serialized as JSON; property names are part of the format. */
export interface TaskCheckpoint {
  readonly place: TaskPosition
  readonly findings: readonly string[]
}

/** The progress of one node's task, sent to other nodes. Serialized as JSON; property names are part of the format. */
export interface TaskReport extends JobProgress {
  readonly counts?: JobCounts
  /** The reason why the task is waiting, or null while it is working. */
  readonly waitsFor?: string | null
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
  readonly #throttle: JobThrottle
  #position: TaskPosition
  #findingsBytes = 0
  #savedMs: number
  #waitsFor: string | null = null
  #isStopped = false
  /** The state of the current round if the job works row by row (`isByRow`), and null otherwise. */
  #refresh: RefreshRound | null = null

  constructor(job: ViewJob, deps: TaskDeps, checkpoints: Checkpoints<TaskCheckpoint>) {
    this.#job = job
    this.#deps = deps
    this.#checkpoints = checkpoints
    this.#throttle = new JobThrottle(job.id, deps)
    this.#position = checkpoints.get(job.id)?.place ?? beginning(-1, [])
    this.findings = new Set(checkpoints.get(job.id)?.findings)
    for (const { length } of this.findings) this.#findingsBytes += length
    this.#savedMs = deps.clock.monotonicMs()
  }

  get report(): TaskReport {
    return { ...this.#throttle.progress, counts: this.#position.counts, waitsFor: this.#waitsFor }
  }

  stop(): void {
    this.#isStopped = true
  }

  /**
   * Runs until `stop` is called. It keeps polling after the task is reported, because the task must be redone if range
   * ownership changes before the whole job ends.
   */
  async run(): Promise<void> {
    const { self, metadata, clock, reportBug } = this.#deps
    while (!this.#isStopped) {
      const snapshot = metadata.current()
      const isReported =
        snapshot.viewJobs.jobs.find(({ id }) => id === this.#job.id)?.shares[self]?.ringEpoch === snapshot.ringEpoch
      try {
        const work = isReported ? null : this.#planTask(snapshot)
        if (work !== null && (await this.#rounds(work).finally(() => this.#endRound()))) await this.#end()
        await clock.sleep(RETRY_MS)
      } catch (error) {
        if (kindOfError(error) === "sharedState") throw error
        if (kindOfError(error) === "request") reportBug(error, `job ${this.#job.id}`)
        this.#waitsFor = error instanceof Error ? error.message : String(error)
        await clock.sleep(AFTER_ERROR_MS)
      }
    }
  }

  /** Plans the task for the given metadata. Returns null if the task has to wait or the view is gone. */
  #planTask(snapshot: Snapshot): TaskPlan | null {
    const { self, metadata, liveness } = this.#deps
    const { refresh } = this.#job
    const view = snapshot.schema.tableById(this.#job.view)
    if (view === null) return null
    // A WHERE clause names keys of the view itself, which mean nothing in the stages below it.
    const views = this.#job.scope === undefined ? storedChain(snapshot, view) : storedViews(snapshot, view)
    const bases = views.flatMap((each) => baseTableOf(snapshot, each) ?? [])
    const owners = ownersOf(snapshot, view.keyspace)
    const isDown = (node: number): boolean => node !== self && !liveness.isAlive(node)
    const down = owners.find(isDown)
    this.#waitsFor =
      down === undefined ? scrubObstacle(snapshot, views) : `${snapshot.nodes.get(down)?.listenAddress} is down`
    if (this.#waitsFor !== null) return null
    const within = refresh?.ringEpoch === snapshot.ringEpoch ? BigInt(refresh.dirty) : ALL_BUCKETS
    const steps = views.flatMap((each) => stepsOf(this.#job, self, snapshot, each, within))
    if (this.#position.ringEpoch !== snapshot.ringEpoch) {
      this.#position = beginning(snapshot.ringEpoch, steps)
      this.#clearFindings()
    }
    const shouldContinue = (): boolean =>
      !this.#isStopped &&
      bases.every((base) => isUnchanged(metadata.current(), base, snapshot.epoch)) &&
      !owners.some(isDown)
    return { views, within, steps, shouldContinue }
  }

  /** Runs rounds until all entries are settled or the task gives up. Resolves with false if it was interrupted. */
  async #rounds(work: TaskPlan): Promise<boolean> {
    for (;;) {
      while (this.#position.left.length > 0) {
        if (!(await this.#walk(work))) return false
        const left = this.#job.isByRow === true ? [] : this.#position.left.slice(1)
        this.#position = { ...this.#position, left, token: null }
      }
      this.#endRound()
      const { again, counts, leastUnsettled: minUnsettled } = this.#position
      const isBetter = counts.unsettled < (minUnsettled ?? Infinity)
      const idleRounds = this.#position.idleRounds + (isBetter ? 0 : 1)
      if (again.length === 0) return true
      if (idleRounds >= MAX_IDLE_ROUNDS) {
        // A catch-up job never gives up, because its completion declares that the view is complete.
        if (this.#job.isCatchUp !== true) return true
        await this.#deps.clock.sleep(AFTER_ERROR_MS)
      }
      if (!this.#job.isDryRun && !(await this.#untilReplaced(work))) return false
      this.#position = {
        ...this.#position,
        left: again,
        again: [],
        counts: { ...counts, unsettled: 0 },
        idleRounds,
        leastUnsettled: isBetter ? counts.unsettled : minUnsettled,
      }
    }
  }

  #endRound(): void {
    this.#refresh?.close()
    this.#refresh = null
  }

  /** Runs the next step or, if the job works row by row, all remaining steps, which are often tiny. */
  async #walk({ within, steps, shouldContinue }: TaskPlan): Promise<boolean> {
    const { kind, isDryRun, concurrency, scope } = this.#job
    const { walk, refresh } = this.#deps.scrubber
    const step = steps[this.#position.left[0] as number] as Step
    const { view, base } = step
    const range = rangeFromToken(step, this.#position.token ?? step.start)
    const counts = noCounts()
    const reportAndWait = (token: Token, rows: number): Promise<boolean> => {
      const number = this.#position.left[0] as number
      this.#throttle.reached(this.#position.leastUnsettled === null ? fractionWalked(steps, number, token) : 1)
      return this.#throttle.wait(rows, shouldContinue)
    }
    const onPageDone = async (token: Token, rows: number): Promise<boolean> => {
      this.#note(this.#advance(steps, token), counts)
      Object.assign(counts, noCounts(), { findingsBytes: 0 })
      if (this.#deps.clock.monotonicMs() - this.#savedMs >= CHECKPOINT_MS) await this.#save()
      return reportAndWait(token, rows)
    }
    const wants = (place: EntryKey): boolean => {
      if (scope === undefined) return true
      const { key, clustering } = scope.of === "view" ? place : baseKeyOf(base, place)
      return isInScope(scope, scope.of === "view" ? view : base, key, clustering)
    }
    if (this.#isSuperseded()) return true
    if (!(await reportAndWait(range?.start ?? step.end, 0))) return false
    const params: WalkParams = { shouldRepair: !isDryRun, counts, within, concurrency, wants, onPageDone }
    const withKind: WalkParams = kind === "prune" ? { ...params, only: "ghosts" } : params
    if (this.#job.isByRow === true) {
      this.#refresh ??= refresh.round(base, view)
      const later = this.#position.left.slice(1).map((number) => steps[number] as Step)
      return this.#refresh.walk(range === null ? later : [range, ...later], {
        ...withKind,
        filtersByViewKey: scope?.of === "view",
        hasRateLimit: () => this.#throttle.rate > 0,
      })
    }
    if (range === null) return true
    if (isResult(view)) {
      const stage = this.#deps.stages.of(view.id)
      return stage !== undefined && checkStage(stage, range, withKind)
    }
    if (step.of === "base") return walk.fromBase(base, [view], range, { ...params, only: "absent" })
    return walk.fromView(view, range, withKind)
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

  /** Moves the position to the token, and returns the steps to which the rows of the last page may belong. */
  #advance(steps: readonly Step[], token: Token): number[] {
    const { left } = this.#position
    if (this.#refresh === null) {
      this.#position = { ...this.#position, token }
      return left.slice(0, 1)
    }
    const { readUntil } = this.#refresh
    const unfinished = left.filter((number) => compareTokens(token, (steps[number] as Step).end) <= 0)
    this.#position = { ...this.#position, left: unfinished, token }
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
    const { again, counts } = this.#position
    const unsettled = held + unsure
    this.#position = {
      ...this.#position,
      counts: sumCounts([counts, { ...mismatches, checked, unsettled }]),
      again: unsettled === 0 ? again : [...new Set([...again, ...numbers])].sort((a, b) => a - b),
    }
  }

  #clearFindings(): void {
    this.findings.clear()
    this.#findingsBytes = 0
  }

  /** Waits until the held entries have been replaced. Resolves with false if the task was interrupted. */
  async #untilReplaced({ views, shouldContinue }: TaskPlan): Promise<boolean> {
    const {
      clock,
      scrubber: { entries },
    } = this.#deps
    while (views.some(({ id }) => entries.heldOf(id) > 0) && shouldContinue()) {
      this.#waitsFor = "entries with data that the base table never had are replaced two minutes after they were found"
      await clock.sleep(AFTER_ERROR_MS)
      await entries.replaceHeld()
    }
    this.#waitsFor = null
    return shouldContinue()
  }

  async #save(): Promise<void> {
    await this.#durable()
    if (!this.#isStopped)
      await this.#checkpoints.set(this.#job.id, {
        place: this.#position,
        findings: this.#job.isDryRun ? [...this.findings] : [],
      })
    this.#savedMs = this.#deps.clock.monotonicMs()
  }

  async #end(): Promise<void> {
    const { self, metadata, clock } = this.#deps
    const { counts, ringEpoch } = this.#position
    if (this.#job.isDryRun && this.findings.size > 0) await this.#save()
    else await this.#durable()
    // Clients fetch findings only for dry runs, so the others can be freed.
    if (!this.#job.isDryRun) this.#clearFindings()
    const atMs = Math.floor(clock.nowMicros() / 1000)
    await metadata.propose({ kind: "viewJob", step: "report", id: this.#job.id, node: self, counts, ringEpoch, atMs })
  }

  #durable(): Promise<void> {
    const { store } = this.#deps
    return new Promise((resolve) => store.onDurable(store.lastPosition(), resolve))
  }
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
  const base = isResult(view) ? view : baseTableOf(snapshot, view)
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
  const ofView =
    isByRow === true
      ? []
      : steps(
          "view",
          rangesOf(snapshot, keyspace, (owners) => owners.includes(self)),
        )
  if (isResult(view) || (kind === "prune" && isByRow !== true)) return ofView
  return [
    ...ofView,
    ...steps(
      "base",
      rangesOf(snapshot, keyspace, (owners) => owners[0] === self).flatMap((range) => partsWithin(range, within)),
    ),
  ]
}
