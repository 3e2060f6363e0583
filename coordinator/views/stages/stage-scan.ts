// Compares and updates whole token ranges, page by page: for the build of a stage, and for marked ring buckets.
//
// A page that keeps failing is narrowed down to its ring bucket, which is left to the next scan, so that the other
// buckets continue.
import type { Extent } from "../../../cql/select/stage-select.ts"
import { pushAll } from "../../../data/support/arrays.ts"
import type { TokenRange } from "../../../data/ring/topology.ts"
import { shownFullName } from "../../../data/schema/logical-schema.ts"
import { LACKS_ROOM, untilRoom } from "../../builds/build-space.ts"
import { nodeName } from "../../cluster/node-names.ts"
import type { JobThrottle } from "../state/job-throttle.ts"
import { RangeJob } from "../state/range-job.ts"
import { type StageParts, differingGroups } from "./stage-parts.ts"
import { type Failure, RETRY_MS, nextFailure, retryAtMs } from "./stage-failures.ts"
import { type LocalComparison, tokenIn } from "./stage-pages.ts"
import { StageReplicas } from "./stage-replicas.ts"
import { UnavailableError } from "../../../cql/errors.ts"
import { rangeFromToken } from "../../../data/ring/token.ts"
import { type Buckets, bucketIndexes, bucketOf, bucketRange, bucketsTouching } from "../../cluster/ring-buckets.ts"
import { kindOfError } from "../../../runtime/bugs.ts"

/** Each pending view update beyond this many delays the next page, so that a scan does not throttle clients. */
const FREE_BACKLOG = 4000
const PAUSE_MS_PER_UPDATE = 0.02
const MAX_PAUSE_MS = 1000
const POLL_MS = 50
/** After waiting for an earlier replica in vain, a scan does not wait again for this long. */
const SOLO_MS = 2000
/** After yielding, a scan lets the other replica get ahead, so that it does not compare every page twice. */
const HEAD_START_MS = 1000
/** Until a failure has had this many attempts, it is taken to be transient, and its page is retried in place. */
const ATTEMPTS_IN_PLACE = 3
/** Narrowing one page down to its bucket takes fewer. More suggest a cause that all pages share, such as an overload. */
const MAX_FAILURES_IN_A_ROW = 16

export interface ScanOptions {
  /** The number of the marks that the scan serves. */
  readonly number: number
  /** Set for a build, which marks nothing again because a full scan follows it. */
  readonly build: JobThrottle | null
  isComplete(): boolean
}

export class StageScan {
  /** Set while the current step fails, or the buckets that were left have not succeeded. */
  failure: Failure | null
  readonly #parts: StageParts
  readonly #options: ScanOptions
  #soloUntilMs = 0

  constructor(parts: StageParts, options: ScanOptions, failure: Failure | null = null) {
    this.failure = failure
    this.#parts = parts
    this.#options = options
  }

  /**
   * Resolves with the buckets that have failed, once their next attempt is due. REQUIRES: each range has one set of
   * replicas.
   */
  async run(ranges: readonly TokenRange[]): Promise<Buckets> {
    const {
      deps: { clock },
      pages,
    } = this.#parts
    const { build, isComplete } = this.#options
    const throttle = build ?? { wait: () => clock.nextSlice() }
    const job = new RangeJob({ clock, ranges, throttle, shouldContinue: () => !pages.isStopped })
    let [failed, inARow, isShared] = [0n, 0, false]
    let cause: Error | string = ""
    const step = async (extents: Extent[]): Promise<number | undefined> => {
      if ((this.failure?.attempts ?? 0) < ATTEMPTS_IN_PLACE) return this.attempt(() => this.#page(extents))
      try {
        const rows = await this.#page(extents)
        if (failed === 0n && this.failure?.isShared === true) this.failure = null
        inARow = 0
        return rows
      } catch (error) {
        // All parts of a range have the same replicas.
        isShared = error instanceof UnavailableError || ++inARow > MAX_FAILURES_IN_A_ROW
        const buckets = narrow(extents, !isShared && kindOfError(error) !== "sharedState")
        if (buckets !== 0n) cause = pages.failed(error)
        failed |= buckets
        this.failure &&= { ...this.failure, lastMs: clock.monotonicMs() }
        return 0
      }
    }
    await job.run(async (range) => {
      const extents = [extentOfRange(range)]
      while (extents.length > 0 && job.shouldContinue()) {
        const rows = isComplete() ? await step(extents) : await clock.sleep(RETRY_MS)
        if (rows !== undefined) await job.pageDone(extents[0]?.after?.token ?? range.end, rows)
      }
      return extents.length === 0
    })
    if (failed === 0n) this.failure = null
    else await this.#backOff(cause, isShared)
    return failed
  }

  /** Runs one step. If it fails, resolves with undefined once the next attempt is due. */
  async attempt<T>(step: () => Promise<T>): Promise<T | undefined> {
    try {
      const result = await step()
      this.failure = null
      return result
    } catch (error) {
      await this.#backOff(this.#parts.pages.failed(error))
      return undefined
    }
  }

  async #backOff(cause: Error | string, isShared = false): Promise<void> {
    const { deps, pages, marks } = this.#parts
    const { clock } = deps
    this.failure = { ...nextFailure(this.failure, cause, clock.monotonicMs()), isShared }
    while (!pages.isStopped && clock.monotonicMs() < retryAtMs(this.failure, marks.isAwaited(this.#options.number)))
      await clock.sleep(RETRY_MS)
  }

  /** Replaces the last extent with what remains after its first page. Resolves with the number of rows. */
  async #page(extents: Extent[]): Promise<number> {
    const { deps, pages, marks, depth } = this.#parts
    const extent = extents.at(-1) as Extent
    const local = await this.#compare(extent)
    if (local.differences.length > 0 && (await this.#awaitRoom())) return 0
    const replicas = new StageReplicas(deps, pages.result.id)
    const updated = await pages.update(extent, local, replicas)
    const rest = pages.rest(extent, updated.end)
    if (this.#options.build === null) for (const id of differingGroups(updated, depth)) marks.differed(id)
    extents.pop()
    pushAll(extents, rest)
    if (replicas.backlog > FREE_BACKLOG)
      await deps.clock.sleep(Math.min(PAUSE_MS_PER_UPDATE * (replicas.backlog - FREE_BACKLOG), MAX_PAUSE_MS))
    if (updated.hasYielded && rest.length > 0 && !marks.isAwaited(this.#options.number))
      await deps.clock.sleep(HEAD_START_MS)
    return local.rows
  }

  /** Stalls a build while this node lacks room for it. Resolves with whether it has waited. */
  async #awaitRoom(): Promise<boolean> {
    const { deps, pages } = this.#parts
    const { build } = this.#options
    if (build === null || deps.store.builds.hasRoom(0)) return false
    build.waitsFor = `${nodeName(deps.metadata.current().nodes, deps.self)} ${LACKS_ROOM}`
    deps.log(`The build of ${shownFullName(pages.result)} waits: this node ${LACKS_ROOM}`)
    await untilRoom(deps.clock, deps.store.builds, 0, () => !pages.isStopped)
    build.waitsFor = null
    return true
  }

  /** The replicas often scan at the same time. The later ones stay behind the first, instead of repeating its writes. */
  async #compare(extent: Extent): Promise<LocalComparison> {
    const { deps, pages, marks } = this.#parts
    const { clock } = deps
    const replicas = new StageReplicas(deps, pages.result.id)
    const first = await pages.find(extent, replicas)
    const rank = pages.rankAt(tokenIn(extent))
    if (first.differences.length === 0 || rank <= 0 || clock.monotonicMs() < this.#soloUntilMs) return first
    // A wait that begins meanwhile shortens the delay.
    const startMs = clock.monotonicMs()
    const leftMs = (): number => Math.round(startMs + marks.delayMs(rank, this.#options.number) - clock.monotonicMs())
    while (leftMs() > 0) await clock.sleep(Math.min(leftMs(), POLL_MS))
    const second = await pages.find(extent, replicas)
    if (second.differences.length > 0) this.#soloUntilMs = clock.monotonicMs() + SOLO_MS
    return second
  }
}

export function extentOfRange(range: TokenRange): Extent {
  return { target: { kind: "range", range }, slices: null, after: null }
}

/** Replaces the last extent, whose page has failed, with its halves. If that cannot help, returns its buckets instead. */
function narrow(extents: Extent[], canHelp: boolean): Buckets {
  const extent = extents.pop() as Extent
  const { target, after } = extent
  if (target.kind === "partition") return bucketOf(target.token.high)
  const { start, end } = target.range
  const buckets = bucketsTouching(rangeFromToken(target.range, after?.token ?? start) ?? target.range)
  const indexes = bucketIndexes(buckets)
  if (indexes.length === 1 || !canHelp) return buckets
  const index = indexes[indexes.length >> 1] as number
  const middle = bucketRange(index, index).start
  extents.push(extentOfRange({ start: middle, end }), { ...extentOfRange({ start, end: middle }), after })
  return 0n
}
