// The replica's side of change notifications (watches.ts). It keeps at most one session for each coordinator, in
// memory, under a lease that every request renews. It never resends: the coordinator detects losses (watch-session.ts).
import { ByteReader } from "../../data/support/bytes.ts"
import type { Timer } from "../../runtime/clock.ts"
import type { NodeId } from "../../runtime/network.ts"
import type { Random } from "../../runtime/random.ts"
import type { CoordinatorDeps } from "../requests/coordinator-deps.ts"
import { type Message, VERB } from "../requests/messages.ts"
import { SESSION_ENDED, readWatchRequest, successor, writeWatchNotice } from "./watch-messages.ts"
import { WatchedData } from "./watched-data.ts"

const LEASE_MS = 10_000
const LEASE_CHECK_MS = 5000

interface Lease {
  readonly session: number
  readonly data: WatchedData
  readonly timer: Timer
  renewedMs: number
  /** The last request that was applied, and the last notice that was sent. */
  sequence: number
  number: number
}

export class WatchReplica {
  readonly #deps: CoordinatorDeps
  readonly #random: Random
  readonly #leases = new Map<NodeId, Lease>()
  #isStopped = false

  constructor(deps: CoordinatorDeps, random: Random) {
    this.#deps = deps
    this.#random = random
    deps.router.handle(VERB.watch, (message) => this.#receive(message))
  }

  stop(): void {
    this.#isStopped = true
    for (const node of this.#leases.keys()) this.#release(node)
  }

  #receive({ from, flags, requestId: session, bytes, at }: Message): void {
    const { router, clock } = this.#deps
    if (this.#isStopped) return
    let lease = this.#leases.get(from)
    if ((flags & SESSION_ENDED) !== 0) {
      if (lease?.session === session) this.#release(from)
      return
    }
    const { sequence, added, removed } = readWatchRequest(new ByteReader(bytes, at))
    if (lease?.session !== session) {
      if (sequence !== 1) {
        router.begin(VERB.watchNotice, SESSION_ENDED, session)
        router.send(from)
        return
      }
      lease = this.#open(from, session)
    }
    if (sequence !== successor(lease.sequence)) return
    lease.sequence = sequence
    lease.renewedMs = clock.monotonicMs()
    for (const id of removed) lease.data.remove(id)
    for (const target of added) lease.data.add(target)
    this.#notify(from, lease, [])
  }

  #open(node: NodeId, session: number): Lease {
    const { clock } = this.#deps
    this.#release(node)
    const lease: Lease = {
      session,
      data: new WatchedData(this.#deps, (changed) => this.#notify(node, lease, changed)),
      timer: clock.every(LEASE_CHECK_MS, () => {
        if (clock.monotonicMs() - lease.renewedMs > LEASE_MS) this.#release(node)
      }),
      renewedMs: clock.monotonicMs(),
      sequence: 0,
      // If a duplicate of the first request reopens a session that was lost, the coordinator sees a gap.
      number: this.#random.uint32(),
    }
    this.#leases.set(node, lease)
    return lease
  }

  #release(node: NodeId): void {
    const lease = this.#leases.get(node)
    if (lease === undefined) return
    this.#leases.delete(node)
    this.#deps.clock.cancel(lease.timer)
    lease.data.stop()
  }

  #notify(node: NodeId, lease: Lease, changed: readonly number[]): void {
    const { router } = this.#deps
    lease.number = successor(lease.number)
    const { session, number, sequence } = lease
    writeWatchNotice(router.begin(VERB.watchNotice, 0, session, LEASE_MS), { number, sequence, changed })
    router.send(node)
  }
}
