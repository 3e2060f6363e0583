// The cluster-wide view scrub (a comparison with the base table that repairs differences) of dirty ranges, which are
// the base token buckets in which a view may be wrong (outbox/dirty-ranges.ts). Ghost rows (view rows without a
// matching base row) that stem from a base range can be on any node. The node that has the dirty mark therefore asks
// every node to scrub its part, and polls under one ticket (a request id) until all are done. A node serves all waiting
// tickets for a view with one pass over the union of their buckets, because the replicas of a range tend to have the
// same marks at the same time.
//
// An entry that must be replaced is normally held until all older view messages have expired (rule F3 in
// docs/internals/views.md). Here the node sets a fence instead: it asks every node for its current time, and rejects
// that node's batches that were built up to that time.
//
// INVARIANT: a ticket is reported as done only by a pass that began after the ticket arrived, left no entry unresolved,
// and made its repairs durable.
import type { LocalStore } from "../../../data/local-store.ts"
import type { Epoch, TableId } from "../../../data/schema.ts"
import type { Clock } from "../../../runtime/clock.ts"
import { Buffer, assert } from "../../../runtime/pure.ts"
import type { ClusterMetadata } from "../../cluster/cluster-metadata.ts"
import { FEATURE_LEVEL } from "../../cluster/features.ts"
import { type Buckets, bucketsText } from "../../cluster/ring-buckets.ts"
import type { RateLimiter } from "../../requests/backlog-rate-limiter.ts"
import { tableEpoch } from "../../requests/mutation-tables.ts"
import type { EntryScrub } from "./entry-scrub.ts"
import { SCRUB_REQUEST, type ScrubMessages } from "../../requests/scrub-messages.ts"
import { scrubObstacle, runScrubPass } from "./scrub-pass.ts"
import { type ScrubWalk, noCounts } from "./scrub-walk.ts"

const POLL_MS = 500
const REQUEST_TIMEOUT_MS = 5000
const FORGET_MS = 60_000
/** The rate limiter charges this many rows for each compared entry, because its base row is read from all replicas. */
const ROWS_PER_CHECK = 3

/** Asks a node to scrub its part of the dirty buckets. Serialized as JSON; property names are part of the format. */
interface DirtyScrubRequest {
  readonly ticket: string
  readonly view: TableId
  readonly buckets: string
  /**
   * The requester's metadata epoch. A node waits until it has reached that epoch, because parts scrubbed under
   * different range ownership might not cover the whole ring.
   */
  readonly epoch: Epoch
}

interface Ticket {
  readonly view: TableId
  readonly buckets: Buckets
  state: "open" | "done" | "failed"
  askedMs: number
}

export interface DirtyScrubsOptions {
  readonly self: number
  readonly incarnation: number
  readonly metadata: ClusterMetadata
  readonly clock: Clock
  readonly store: () => LocalStore
  readonly rateLimiter: RateLimiter
  readonly messages: ScrubMessages
  readonly entries: EntryScrub
  readonly walk: ScrubWalk
  readonly views: { refuseBuiltUntil(node: number, micros: number): void }
  readonly failed: (error: unknown) => void
  readonly isStopped: () => boolean
}

export class DirtyScrubs {
  readonly #options: DirtyScrubsOptions
  readonly #tickets = new Map<string, Ticket>()
  readonly #running = new Set<TableId>()
  #lastTicket = 0

  constructor(options: DirtyScrubsOptions) {
    this.#options = options
    options.messages.answer(SCRUB_REQUEST.dirty, async (payload) =>
      Buffer.from(this.#answer(JSON.parse(payload.toString()) as DirtyScrubRequest)),
    )
    options.messages.answer(SCRUB_REQUEST.fence, async () => {
      const answer = Buffer.alloc(8)
      answer.writeDoubleBE(options.clock.nowMicros())
      return answer
    })
  }

  /** Asks the node to repair its dirty ranges of the view immediately. An older release ignores the request. */
  hurry(node: number, view: TableId): void {
    const payload = Buffer.alloc(4)
    payload.writeUInt32BE(view)
    this.#options.messages.ask(node, SCRUB_REQUEST.hurry, payload, REQUEST_TIMEOUT_MS).catch(this.#options.failed)
  }

  /** Registers the handler for `hurry` requests. REQUIRES: the router has not started. */
  onHurry(work: (view: TableId) => void): void {
    this.#options.messages.answer(SCRUB_REQUEST.hurry, async (payload) => {
      work(payload.readUInt32BE(0))
      return Buffer.alloc(0)
    })
  }

  /**
   * Asks all `nodes` to scrub the view entries that stem from these base token buckets. Resolves with true if all
   * succeeded.
   */
  async scrub(
    view: TableId,
    buckets: Buckets,
    nodes: readonly number[],
    shouldContinue: () => boolean,
  ): Promise<boolean> {
    const { self, incarnation, metadata, messages, clock } = this.#options
    const ticket = `${self} ${incarnation} ${++this.#lastTicket}`
    const request: DirtyScrubRequest = { ticket, view, buckets: bucketsText(buckets), epoch: metadata.current().epoch }
    const payload = Buffer.from(JSON.stringify(request))
    const outcomes = await Promise.all(
      nodes.map(async (node) => {
        while (shouldContinue()) {
          const state =
            (await messages.ask(node, SCRUB_REQUEST.dirty, payload, REQUEST_TIMEOUT_MS))?.payload.toString() ?? "open"
          if (state !== "open") return state === "done"
          await clock.sleep(POLL_MS)
        }
        return false
      }),
    )
    return !outcomes.includes(false)
  }

  #answer({ ticket: name, view, buckets, epoch }: DirtyScrubRequest): Ticket["state"] {
    const { clock, metadata } = this.#options
    if (metadata.current().epoch < epoch) return "open"
    const nowMs = clock.monotonicMs()
    for (const [other, { askedMs }] of this.#tickets) if (nowMs - askedMs > FORGET_MS) this.#tickets.delete(other)
    const ticket = this.#tickets.get(name) ?? { view, buckets: BigInt(buckets), state: "open", askedMs: nowMs }
    this.#tickets.set(name, ticket)
    ticket.askedMs = nowMs
    if (ticket.state === "open" && !this.#running.has(view)) void this.#serve(view)
    return ticket.state
  }

  async #serve(view: TableId): Promise<void> {
    assert(!this.#running.has(view), "one pass at a time serves a view's tickets")
    this.#running.add(view)
    const tickets = [...this.#tickets.values()].filter((ticket) => ticket.view === view && ticket.state === "open")
    const isClean = await this.#pass(view, tickets).catch(this.#options.failed)
    for (const ticket of tickets) ticket.state = isClean === true ? "done" : "failed"
    this.#running.delete(view)
  }

  /**
   * Sets a fence against every node. Resolves with false if a node did not respond or runs a release without fences.
   */
  async #raiseFence(): Promise<boolean> {
    const { metadata, messages, views } = this.#options
    if (metadata.outdatedMember(FEATURE_LEVEL.viewRules) !== null) return false
    const fenced = await Promise.all(
      [...metadata.current().nodes.keys()].map(async (node) => {
        const answer = await messages.ask(node, SCRUB_REQUEST.fence, Buffer.alloc(0), REQUEST_TIMEOUT_MS)
        if (answer !== null) views.refuseBuiltUntil(node, answer.payload.readDoubleBE(0))
        return answer !== null
      }),
    )
    return !fenced.includes(false)
  }

  async #pass(id: TableId, tickets: readonly Ticket[]): Promise<boolean> {
    const { self, metadata, clock, store, rateLimiter, entries, isStopped } = this.#options
    const snapshot = metadata.current()
    const view = snapshot.schema.tableById(id)
    if (view === null || store().scrub === undefined || scrubObstacle(snapshot, [view]) !== null) return false
    const base = entries.baseOf(view)
    const shouldContinue = (): boolean => {
      const now = metadata.current()
      const isSame =
        now.move === null && now.schema.tableById(id) !== null && tableEpoch(now, base.id) <= snapshot.epoch
      return isSame && !isStopped() && tickets.some(({ askedMs }) => clock.monotonicMs() - askedMs <= FORGET_MS)
    }
    const counts = noCounts()
    let entriesCharged = 0
    const wait = (): Promise<void> => {
      const uncharged = counts.checked - entriesCharged
      entriesCharged = counts.checked
      return rateLimiter.take(ROWS_PER_CHECK * uncharged)
    }
    const within = tickets.reduce((all, { buckets }) => all | buckets, 0n)
    const params = { ...this.#options, counts, from: null, within, throttle: { wait }, shouldContinue }
    if (!(await runScrubPass(snapshot, base, [view], params))) return false
    while (entries.heldOf(id) > 0 && shouldContinue()) {
      await entries.fenceHeld(id, () => this.#raiseFence())
      await entries.replaceHeld()
      if (entries.heldOf(id) > 0) await clock.sleep(POLL_MS)
    }
    if (counts.mended > 0)
      await this.#options.messages.ask(self, SCRUB_REQUEST.sync, Buffer.alloc(0), REQUEST_TIMEOUT_MS)
    // A held entry may have been released instead of replaced, so the range is clean only after a pass that holds none.
    return counts.unsure + counts.held === 0
  }
}
