// A coordinator's live queries, and the limits on them. A subscription exists here only while a request for its next
// page is pending. Everything else is a cache: losing it costs a read or a reset, and never a change.
//
// One timer serves all heartbeats and expiry times, so that idle pages share wake-ups and socket writes. It runs only
// while there are queries: every SLOW_TICK_MS, and at a multiple of TICK_MS in between if a page needs that. Ticks are
// aligned to the wall clock, because cells expire at whole seconds and the node's periodic timers wake it then anyway.
import { InvalidRequestError, OverloadedError } from "../../cql/errors.ts"
import type { ClientState } from "../../cql/request.ts"
import type { Timer } from "../../runtime/clock.ts"
import { LiveQuery, type LiveQueryDeps, type PageRequest, type PendingPage } from "./live-query.ts"

export interface LiveQueryLimits {
  readonly maxPerClient: number
  readonly maxBytes: number
}

interface Subscriber {
  readonly pages: Set<PendingPage>
  readonly ended: PendingPage["ended"]
}

export const DEFAULT_LIVE_QUERY_LIMITS: LiveQueryLimits = { maxPerClient: 1024, maxBytes: 64 << 20 }

const TICK_MS = 100
const SLOW_TICK_MS = 500
/** A heartbeat of at least this length is brought forward to a slow tick. */
const LONG_HEARTBEAT_MS = 3 * SLOW_TICK_MS
const QUERY_OVERHEAD_BYTES = 2048
/** A query outlives its last request, because drivers visit other coordinators in between. */
const KEPT_MS = 20_000
const KEPT_HEARTBEATS = 6

export class LiveQueries {
  /** The number of pending pages. */
  pending = 0
  /** The estimated memory use of the queries and their results. */
  bytes = 0
  readonly #deps: LiveQueryDeps
  readonly #limits: LiveQueryLimits
  readonly #queries = new Map<string, LiveQuery>()
  readonly #subscribers = new WeakMap<ClientState, Subscriber>()
  #timer: Timer | null = null
  #nextTickMs = Infinity
  #isStopped = false

  constructor(deps: Omit<LiveQueryDeps, "resized">, limits: LiveQueryLimits) {
    this.#limits = limits
    this.#deps = {
      ...deps,
      resized: (bytes) => {
        this.bytes += bytes
        if (bytes > 0) this.#makeRoom(0)
      },
    }
  }

  /**
   * Accepts a request, and answers it later. Requests share results if they have the same `name`, which must cover
   * everything that a result depends on. Throws RequestErrors.
   */
  add(name: string, client: ClientState, request: PageRequest): void {
    if (this.#isStopped) throw stopping()
    const { clock } = this.#deps
    const { pages, ended } = this.#subscribers.get(client) ?? this.#register(client)
    if (pages.size >= this.#limits.maxPerClient)
      throw new InvalidRequestError(
        `This connection already has ${pages.size} subscriptions, the limit set by --max-subscriptions-per-client`,
      )
    const query = this.#queries.get(name) ?? this.#open(name)
    const nowMs = clock.monotonicMs()
    const wallMs = clock.nowMicros() / 1000
    const { heartbeatMs } = request.subscription
    const deadlineMs = client.mayWait === false ? nowMs : nowMs + waitMs(heartbeatMs, wallMs)
    const page: PendingPage = { request, query, ended, deadlineMs, isConfirmed: false }
    pages.add(page)
    this.pending++
    query.keptUntilMs = nowMs + KEPT_MS + KEPT_HEARTBEATS * heartbeatMs
    query.add(page, nowMs, wallMs / 1000)
    this.#tickBy(page.isConfirmed ? deadlineMs : nowMs, nowMs, wallMs)
  }

  /** Ends all waiting, so that clients send their requests again. */
  hurry(): void {
    for (const query of this.#queries.values()) for (const page of query.pages) query.hurry(page)
  }

  /** Runs every query again, as after a write. */
  rerun(): void {
    for (const query of this.#queries.values()) query.rerun()
  }

  stop(): void {
    this.#isStopped = true
    if (this.#timer !== null) this.#deps.clock.cancel(this.#timer)
    for (const [name, query] of this.#queries) {
      query.fail(stopping())
      this.#close(name, query)
    }
  }

  #register(client: ClientState): Subscriber {
    const pages = new Set<PendingPage>()
    const ended = (page: PendingPage): void => {
      pages.delete(page)
      this.pending--
    }
    client.stopWaiting = () => {
      for (const page of pages) page.query.hurry(page)
    }
    this.#subscribers.set(client, { pages, ended })
    return { pages, ended }
  }

  readonly #tick = (): void => {
    const { clock } = this.#deps
    const nowMs = clock.monotonicMs()
    const wallMs = clock.nowMicros() / 1000
    this.#timer = null
    this.#nextTickMs = Infinity
    let nextMs = Infinity
    this.#queries.forEach((query, name) => {
      if (query.pages.size > 0) nextMs = Math.min(nextMs, query.tick(nowMs + TICK_MS / 2, wallMs / 1000))
      else if (nowMs >= query.keptUntilMs) this.#close(name, query)
    })
    if (this.#queries.size > 0) this.#tickBy(nextMs, nowMs, wallMs)
  }

  /** Sets the timer for the future tick that is nearest to `dueMs`, unless an earlier one is due. */
  #tickBy(dueMs: number, nowMs: number, wallMs: number): void {
    const { clock } = this.#deps
    const sinceTickMs = wallMs % TICK_MS
    const ticks = Math.max(1, Math.round((dueMs - nowMs + sinceTickMs) / TICK_MS))
    const delayMs = Math.min(ticks * TICK_MS - sinceTickMs, SLOW_TICK_MS - (wallMs % SLOW_TICK_MS))
    if (nowMs + delayMs > this.#nextTickMs - TICK_MS / 2) return
    if (this.#timer !== null) clock.cancel(this.#timer)
    this.#nextTickMs = nowMs + delayMs
    this.#timer = clock.after(Math.ceil(delayMs), this.#tick)
  }

  #open(name: string): LiveQuery {
    this.#makeRoom(sizeOf(name))
    if (this.bytes + sizeOf(name) > this.#limits.maxBytes)
      throw new OverloadedError("This node has too many different subscriptions")
    const query = new LiveQuery(this.#deps)
    this.#queries.set(name, query)
    this.bytes += sizeOf(name)
    return query
  }

  #close(name: string, query: LiveQuery): void {
    this.#queries.delete(name)
    this.bytes -= sizeOf(name)
    query.close()
  }

  /** Drops older results, then queries without requests, then all results. It frees extra room, so that it runs rarely. */
  #makeRoom(neededBytes: number): void {
    const { maxBytes } = this.#limits
    if (this.bytes + neededBytes <= maxBytes) return
    for (const dropped of ["older", "unused", "all"]) {
      for (const [name, query] of this.#queries) {
        if (this.bytes + neededBytes <= 0.875 * maxBytes) return
        if (dropped !== "unused") query.keepResults(dropped === "older" ? 1 : 0)
        else if (query.pages.size === 0) this.#close(name, query)
      }
    }
  }
}

/** Returns how long a page waits. The margin keeps a page from a node whose clock is ahead from losing a slow tick. */
function waitMs(heartbeatMs: number, wallMs: number): number {
  if (heartbeatMs < LONG_HEARTBEAT_MS) return heartbeatMs
  const longestMs = heartbeatMs + TICK_MS / 2
  return longestMs - ((wallMs + longestMs) % SLOW_TICK_MS)
}

function sizeOf(name: string): number {
  return QUERY_OVERHEAD_BYTES + 2 * name.length
}

function stopping(): OverloadedError {
  return new OverloadedError("This node is shutting down")
}
