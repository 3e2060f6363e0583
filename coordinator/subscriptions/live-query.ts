// One query with its bound values, and the requests for its next page. All its subscribers on this coordinator share
// its runs, of which there is one at a time.
//
// A page is *confirmed* once the client's copy is known to equal a current result. Only then can it end as a heartbeat,
// so that slow or failing reads never look like a result that does not change.
//
// INVARIANT: changes come only from a run that began after the page arrived. The client's copy may come from another
// coordinator, and be newer than anything that this one has read.
import type { RequestError } from "../../cql/errors.ts"
import type { Subscription } from "../../cql/plan.ts"
import { type ChangePage, changePage, progressPage, stateOf } from "../../cql/subscribe/change-pages.ts"
import { clientErrorOf } from "../../cql/unexpected.ts"
import type { Clock, Timer } from "../../runtime/clock.ts"
import type { Buffer } from "../../runtime/pure.ts"
import type { QueryWatch } from "./query-watch.ts"
import type { Watches } from "./watches.ts"

export interface QueryResult {
  readonly rows: Buffer
  readonly warnings: readonly string[]
  /** Without writes, the result holds while the clock is in [fromSeconds, untilSeconds). */
  readonly fromSeconds: number
  readonly untilSeconds: number
}

/** A request for a page. It gets exactly one call of `respond` or `fail`. */
export interface PageRequest {
  readonly subscription: Subscription
  /** The paging state of the client's copy, or null for a first page. */
  readonly state: string | null
  /** Runs the query, and adds what it reads to the watch. */
  read(watch: QueryWatch): Promise<QueryResult>
  respond(page: ChangePage, state: string, warnings: readonly string[]): void
  fail(error: RequestError): void
}

export interface PendingPage {
  readonly request: PageRequest
  readonly query: LiveQuery
  readonly ended: (page: PendingPage) => void
  deadlineMs: number
  isConfirmed: boolean
}

export interface LiveQueryDeps {
  readonly clock: Clock
  readonly watches: Pick<Watches, "open">
  /** Reports a change in the size of the cached results. */
  readonly resized: (bytes: number) => void
}

/** After a run, the query pauses for as long as the run took, within these bounds. */
const MIN_PAUSE_MS = 15
const MAX_PAUSE_MS = 250
/**
 * If a copy differs although no write was reported for QUIET_MS, coordinators probably disagree: their replicas differ,
 * or the query selects now(). Runs for such copies are further apart, or a driver that alternates between coordinators
 * would page without rest.
 */
const QUIET_MS = 1000
const QUIET_PAUSE_MS = 400
/** The query runs this often even without a notification. */
const MAX_AGE_MS = 600_000
/** A client whose copy is older than these results gets a reset. */
const KEPT_RESULTS = 8
const RESULT_OVERHEAD_BYTES = 256

export class LiveQuery {
  readonly pages = new Set<PendingPage>()
  /** The time after which the query may be forgotten, if no page is pending. */
  keptUntilMs = 0
  readonly #deps: LiveQueryDeps
  readonly #watch: QueryWatch
  /** Recent results by paging state, oldest first. */
  readonly #results = new Map<string, Buffer>()
  /** Null before the first run, during a run and after a failed one. */
  #current: { state: string; fromSeconds: number; untilSeconds: number; untilMs: number } | null = null
  #timer: Timer | null = null
  #nextRunMs = 0
  /** The start of the last run that followed a notification. */
  #notifiedMs = 0
  #isRunning = false
  #isClosed = false

  constructor(deps: LiveQueryDeps) {
    this.#deps = deps
    this.#watch = deps.watches.open(() => this.#schedule())
  }

  add(page: PendingPage, nowMs: number, nowSeconds: number): void {
    this.pages.add(page)
    const isCurrent = this.#isCurrent(nowMs, nowSeconds)
    page.isConfirmed = isCurrent && page.request.state === this.#current?.state
    if (!isCurrent || this.#needsRun(page, nowMs)) this.#schedule()
  }

  /**
   * Sends the heartbeats that are due by `dueMs`, and runs the query if time has outdated its result. Returns the time
   * at which it needs the next tick.
   */
  tick(dueMs: number, nowSeconds: number): number {
    let nextMs = Infinity
    for (const page of this.pages) {
      if (page.deadlineMs <= dueMs) this.hurry(page)
      else if (this.#needsRun(page, dueMs)) this.#schedule()
      else nextMs = Math.min(nextMs, page.isConfirmed ? page.deadlineMs : dueMs)
    }
    if (this.#isCurrent(dueMs, nowSeconds)) return nextMs
    this.#schedule()
    return dueMs
  }

  rerun(): void {
    if (this.#watch.invalidate()) this.#watch.announce()
  }

  /** Stops waiting for a change. The page ends now if it is confirmed, and otherwise after its run. */
  hurry(page: PendingPage): void {
    page.deadlineMs = -Infinity
    const { subscription, state } = page.request
    if (page.isConfirmed) this.#take(page)?.respond(progressPage(subscription), state as string, [])
    else this.#schedule()
  }

  fail(error: RequestError): void {
    for (const page of this.pages) this.#take(page)?.fail(error)
  }

  /** Drops all but the newest `count` results. Idle pages need none. */
  keepResults(count: number): void {
    for (const state of this.#results.keys()) if (this.#results.size > count) this.#forget(state)
  }

  /** REQUIRES: no page is pending. */
  close(): void {
    this.#isClosed = true
    if (this.#timer !== null) this.#deps.clock.cancel(this.#timer)
    this.#watch.close()
    this.keepResults(0)
  }

  #isCurrent(nowMs: number, nowSeconds: number): boolean {
    if (this.#current === null || this.#watch.isStale) return false
    const { fromSeconds, untilSeconds, untilMs } = this.#current
    return nowMs < untilMs && fromSeconds <= nowSeconds && nowSeconds < untilSeconds
  }

  #needsRun({ isConfirmed, request, deadlineMs }: PendingPage, nowMs: number): boolean {
    if (isConfirmed) return false
    if (request.state === null || deadlineMs <= nowMs) return true
    return nowMs < this.#notifiedMs + QUIET_MS || nowMs >= this.#nextRunMs + QUIET_PAUSE_MS
  }

  #schedule(): void {
    if (this.#isRunning || this.#timer !== null || this.pages.size === 0) return
    const { clock } = this.#deps
    this.#timer = clock.after(Math.max(0, this.#nextRunMs - clock.monotonicMs()), () => void this.#run())
  }

  async #run(): Promise<void> {
    this.#timer = null
    const served = new Set(this.pages)
    const [first] = served
    if (first === undefined) return
    const { clock } = this.#deps
    const begunMs = clock.monotonicMs()
    this.#isRunning = true
    this.#current = null
    if (this.#watch.isStale) this.#notifiedMs = begunMs
    this.#watch.begin()
    try {
      const result = await first.request.read(this.#watch)
      if (!this.#isClosed) this.#publish(first.request.subscription, result, served)
    } catch (error) {
      this.fail(clientErrorOf(error))
    }
    this.#watch.end()
    this.#isRunning = false
    const endedMs = clock.monotonicMs()
    this.#nextRunMs = endedMs + Math.min(Math.max(endedMs - begunMs, MIN_PAUSE_MS), MAX_PAUSE_MS)
    if (this.#watch.isStale || [...this.pages].some((page) => this.#needsRun(page, endedMs))) this.#schedule()
  }

  #publish(subscription: Subscription, result: QueryResult, served: ReadonlySet<PendingPage>): void {
    const { rows, warnings, fromSeconds, untilSeconds } = result
    const state = stateOf(subscription, rows)
    const nowMs = this.#deps.clock.monotonicMs()
    this.#current = { state, fromSeconds, untilSeconds, untilMs: nowMs + MAX_AGE_MS }
    const changesFrom = new Map<Buffer | null, ChangePage>()
    for (const page of this.pages) {
      page.isConfirmed = page.request.state === state
      if (page.isConfirmed) {
        if (page.deadlineMs <= nowMs) this.hurry(page)
      } else if (served.has(page)) {
        const before = this.#results.get(page.request.state ?? "") ?? null
        const changes = changesFrom.get(before) ?? changePage(subscription, before, rows)
        changesFrom.set(before, changes)
        this.#take(page)?.respond(changes, state, warnings)
      }
    }
    this.#forget(state)
    this.keepResults(KEPT_RESULTS - 1)
    this.#results.set(state, rows)
    this.#deps.resized(rows.length + RESULT_OVERHEAD_BYTES)
  }

  #forget(state: string): void {
    const rows = this.#results.get(state)
    this.#results.delete(state)
    if (rows !== undefined) this.#deps.resized(-rows.length - RESULT_OVERHEAD_BYTES)
  }

  /** Returns the request to answer, or null if it has been answered. */
  #take(page: PendingPage): PageRequest | null {
    if (!this.pages.delete(page)) return null
    page.ended(page)
    return page.request
  }
}
