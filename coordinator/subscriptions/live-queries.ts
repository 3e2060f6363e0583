// A coordinator's live queries, and the limits on them. A subscription exists here only while a request for its next
// page is pending. Everything else is a cache: losing it costs a read or a reset, and never a change.
//
// One timer serves all heartbeats and expiry times, so that idle pages share wake-ups and socket writes. It runs only
// while there are queries.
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
    const { heartbeatMs } = request.subscription
    const deadlineMs = client.mayWait === false ? nowMs : nowMs + heartbeatMs
    const page: PendingPage = { request, query, ended, deadlineMs, isConfirmed: false }
    pages.add(page)
    this.pending++
    query.keptUntilMs = nowMs + KEPT_MS + KEPT_HEARTBEATS * heartbeatMs
    query.add(page, nowMs, clock.nowMicros() / 1e6)
    this.#timer ??= clock.after(TICK_MS, this.#tick)
  }

  /** Ends all waiting, so that clients send their requests again. */
  hurry(): void {
    for (const query of this.#queries.values()) for (const page of query.pages) query.hurry(page)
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
    const nowSeconds = clock.nowMicros() / 1e6
    this.#queries.forEach((query, name) => {
      if (query.pages.size > 0) query.tick(nowMs + TICK_MS / 2, nowSeconds)
      else if (nowMs >= query.keptUntilMs) this.#close(name, query)
    })
    this.#timer = this.#queries.size === 0 ? null : clock.after(TICK_MS, this.#tick)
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

function sizeOf(name: string): number {
  return QUERY_OVERHEAD_BYTES + 2 * name.length
}

function stopping(): OverloadedError {
  return new OverloadedError("This node is shutting down")
}
