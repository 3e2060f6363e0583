// Compares and updates whole token ranges, page by page: for the build of a stage, and for marked ring buckets.
import type { Extent } from "../../../cql/select/stage-select.ts"
import { pushAll } from "../../../data/arrays.ts"
import type { TokenRange } from "../../../data/topology.ts"
import { turnEnd } from "../../../runtime/clock.ts"
import type { JobThrottle } from "../state/job-throttle.ts"
import { RangeJob } from "../state/range-job.ts"
import { type StageParts, differingGroups } from "./stage-parts.ts"
import { type Failure, RETRY_MS, nextFailure, retryAtMs } from "./stage-failures.ts"
import { type LocalComparison, tokenIn } from "./stage-pages.ts"
import { StageReplicas } from "./stage-replicas.ts"

/** Each pending view update beyond this many delays the next page, so that a scan does not throttle clients. */
const FREE_BACKLOG = 4000
const PAUSE_MS_PER_UPDATE = 0.02
const MAX_PAUSE_MS = 1000
/** After waiting for an earlier replica in vain, a scan does not wait again for this long. */
const SOLO_MS = 2000
/** After yielding, a scan lets the other replica get ahead, so that it does not compare every page twice. */
const HEAD_START_MS = 1000

export interface ScanOptions {
  /** The number of the marks that the scan serves. */
  readonly number: number
  /** Set for a build, which marks nothing again because a full scan follows it. */
  readonly build: JobThrottle | null
  isComplete(): boolean
}

export class StageScan {
  /** Set while the current step fails. */
  failure: Failure | null = null
  readonly #parts: StageParts
  readonly #options: ScanOptions
  #soloUntilMs = 0

  constructor(parts: StageParts, options: ScanOptions) {
    this.#parts = parts
    this.#options = options
  }

  /** Retries each page until it succeeds or the stage stops. REQUIRES: each range has one set of replicas. */
  async run(ranges: readonly TokenRange[]): Promise<void> {
    const {
      deps: { clock },
      pages,
    } = this.#parts
    const { build, isComplete } = this.#options
    const throttle = build ?? { wait: () => turnEnd(clock) }
    const job = new RangeJob({ clock, ranges, throttle, shouldContinue: () => !pages.isStopped })
    await job.run(async (range) => {
      const extents = [extentOfRange(range)]
      while (extents.length > 0 && job.shouldContinue()) {
        const rows = isComplete() ? await this.attempt(() => this.#page(extents)) : await clock.sleep(RETRY_MS)
        if (rows !== undefined) await job.pageDone(extents[0]?.after?.token ?? range.end, rows)
      }
      return extents.length === 0
    })
  }

  /** Runs one step. If it fails, resolves with undefined once the next attempt is due. */
  async attempt<T>(step: () => Promise<T>): Promise<T | undefined> {
    const {
      deps: { clock },
      pages,
      marks,
    } = this.#parts
    try {
      const result = await step()
      this.failure = null
      return result
    } catch (error) {
      this.failure = nextFailure(this.failure, pages.failed(error), clock.monotonicMs())
      while (!pages.isStopped && clock.monotonicMs() < retryAtMs(this.failure, marks.isAwaited(this.#options.number)))
        await clock.sleep(RETRY_MS)
      return undefined
    }
  }

  /** Replaces the last extent with what remains after its first page. Resolves with the number of rows. */
  async #page(extents: Extent[]): Promise<number> {
    const { deps, pages, marks, depth } = this.#parts
    const extent = extents.at(-1) as Extent
    const local = await this.#compare(extent)
    const replicas = new StageReplicas(deps, pages.result.id)
    const updated = await pages.update(extent, local, replicas)
    const rest = pages.rest(extent, updated.end)
    if (this.#options.build === null) for (const id of differingGroups(updated, depth)) marks.differed(id)
    extents.pop()
    pushAll(extents, rest)
    if (replicas.backlog > FREE_BACKLOG)
      await deps.clock.sleep(Math.min(PAUSE_MS_PER_UPDATE * (replicas.backlog - FREE_BACKLOG), MAX_PAUSE_MS))
    if (updated.hasYielded && rest.length > 0) await deps.clock.sleep(HEAD_START_MS)
    return local.rows
  }

  /** The replicas often scan at the same time. The later ones stay behind the first, instead of repeating its writes. */
  async #compare(extent: Extent): Promise<LocalComparison> {
    const {
      deps: { clock },
      pages,
      marks,
    } = this.#parts
    const first = await pages.compare(extent)
    const rank = pages.rankAt(tokenIn(extent))
    if (first.differences.length === 0 || rank <= 0 || clock.monotonicMs() < this.#soloUntilMs) return first
    await clock.sleep(marks.delayMs(rank, this.#options.number))
    const second = await pages.compare(extent)
    if (second.differences.length > 0) this.#soloUntilMs = clock.monotonicMs() + SOLO_MS
    return second
  }
}

export function extentOfRange(range: TokenRange): Extent {
  return { target: { kind: "range", range }, slices: null, after: null }
}
