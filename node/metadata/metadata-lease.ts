// Whether a node's metadata are as new as what clients have been told of.
//
// A schema statement is answered when every node has applied the change. For those that are down nobody can wait for ever, but they may be
// down for others only: paused, or cut off, with clients of their own. So each node answers clients under a lease:
//
// 1. A node asks the leader, again and again, for what is committed. The answer is a lease from the moment of the question on.
// 2. No change is answered before each node has applied it, or is down and its lease has ended (`mayBeLeased`). A new leader does not know
//    the leases of the one before, and takes everybody for leased at first.
// 3. A node without a lease is in doubt: requests of clients wait until it has asked, and has what it was told of.
//
// | a node is  | while                                                        | requests of clients                       |
// |------------|--------------------------------------------------------------|-------------------------------------------|
// | leased     | the last question that was answered is LEASE_MS old at most  | run                                       |
// | in doubt   | else                                                         | wait                                      |
// | leaderless | nobody has answered, and nothing newer was heard of          | run: data can be had without a leader     |
import type { Epoch } from "../../data/schema.ts"
import type { Clock } from "../../runtime/clock.ts"
import type { Maybe } from "../../runtime/pure.ts"

const LEASE_MS = 3000
/** Longer: clocks may run at different rates. */
const GRANTED_MS = 3500
const RENEWAL_MS = 1000
/** Not at every heartbeat of every peer: each question costs the leader a round with all voters. */
const RENEWAL_RETRY_MS = 300
const PATIENCE_MS = 4000
/** Three heartbeats of each peer, and then some: who hears none of them while it runs is cut off. */
const SILENCE_MS = 700
const RETRY_MS = 100
const OVERDUE_MS = 500

export interface MetadataLeaseDeps {
  readonly clock: Clock
  /** Of this node. */
  readonly epoch: () => Epoch
  /** 0: none is known. */
  readonly leader: () => number
  /** The cluster has no other members. */
  readonly isOnly: () => boolean
  readonly isAnybodyUp: () => boolean
  /** Asks the leader, maybe this node, what is committed; `answered` is told. */
  readonly ask: (leader: number, question: number) => void
  /** Resolves when this node has the epoch, rejects at the deadline. */
  readonly waitFor: (epoch: Epoch, deadlineMs: number) => Maybe<void>
}

export class MetadataLease {
  readonly #deps: MetadataLeaseDeps
  // What this node has granted as the leader of a term.
  #term = 0
  #ledSinceMs = 0
  readonly #grantedMs = new Map<number, number>()
  // Its own lease.
  #endMs = -Infinity
  /** Any peer. */
  #heardMs = -Infinity
  #isLeaderless = false
  #question = 0
  #lastAskedMs = -Infinity
  /** When the first question behind the last answered one was asked. */
  #waitsSinceMs = Infinity
  /** When each question was asked, of those that may still be answered. */
  readonly #askedMs = new Map<number, number>()
  /** The answer to a question from `#from` on. */
  #from = 0
  #newest: Epoch | null = null
  #wake: () => void = () => undefined
  #running: Promise<boolean> | null = null
  #next: Promise<boolean> | null = null

  constructor(deps: MetadataLeaseDeps) {
    this.#deps = deps
  }

  /** REQUIRES: a majority has said just now that this node leads in the term. */
  grant(node: number, term: number): void {
    this.#lead(term)
    this.#grantedMs.set(node, this.#deps.clock.monotonicMs())
  }
  /** The node may answer clients by what it has. */
  mayBeLeased(node: number, term: number): boolean {
    this.#lead(term)
    return this.#deps.clock.monotonicMs() - (this.#grantedMs.get(node) ?? this.#ledSinceMs) <= GRANTED_MS
  }
  #lead(term: number): void {
    if (term === this.#term) return
    this.#term = term
    this.#ledSinceMs = this.#deps.clock.monotonicMs()
    this.#grantedMs.clear()
  }

  isInDoubt(nowMs: number): boolean {
    return nowMs > this.#endMs && !this.#isLeaderless && !this.#deps.isOnly()
  }

  /** Links are slow or lose messages: the lease needs all the questions that heartbeats can bring. */
  get isAnswerOverdue(): boolean {
    return this.#deps.clock.monotonicMs() - this.#waitsSinceMs > OVERDUE_MS
  }

  /** A peer's heartbeat. Called before the peer counts as up. */
  heard(epoch: Epoch): void {
    this.#heardMs = this.#deps.clock.monotonicMs()
    if (epoch > this.#deps.epoch()) this.#isLeaderless = false
    if (this.#heardMs > this.#endMs - LEASE_MS + RENEWAL_MS && this.#heardMs > this.#lastAskedMs + RENEWAL_RETRY_MS)
      this.#ask()
  }

  answered(question: number, epoch: Epoch): void {
    const askedMs = this.#askedMs.get(question)
    if (askedMs === undefined) return
    this.#waitsSinceMs = this.#askedMs.get(question + 1) ?? Infinity
    // Under a lease others wait for this node to have it. Without one they may have gone on.
    if (this.#deps.clock.monotonicMs() <= this.#endMs || this.#deps.epoch() >= epoch) this.#extend(askedMs)
    if (question < this.#from) return
    this.#newest = epoch
    this.#wake()
  }

  /** As ClusterMetadata.reachedNewest. */
  reachedNewest(): Maybe<boolean> {
    if (this.#deps.isOnly()) return true
    if (this.#isLeaderless && !this.#deps.isAnybodyUp()) return false
    if (this.#running === null) return this.#begin()
    // The questions of now may be answered before the change that the caller must know.
    this.#next ??= this.#running.then(() => {
      this.#next = null
      return this.#begin()
    })
    return this.#next
  }

  #begin(): Promise<boolean> {
    this.#running = this.#reach().then((isReached) => {
      this.#running = null
      return isReached
    })
    return this.#running
  }

  async #reach(): Promise<boolean> {
    const { clock, waitFor } = this.#deps
    const startedMs = clock.monotonicMs()
    this.#from = this.#question + 1
    this.#newest = null
    await this.#hear(startedMs)
    try {
      if (this.#newest !== null) {
        await waitFor(this.#newest, startedMs + PATIENCE_MS)
        this.#extend(startedMs)
        return true
      }
    } catch {
      // Its disk does not take it, say. The data can be read all the same.
    }
    this.#isLeaderless = true
    return false
  }

  async #hear(startedMs: number): Promise<void> {
    const { clock } = this.#deps
    for (;;) {
      this.#ask()
      await this.#answerOrRetry()
      const nowMs = clock.monotonicMs()
      if (this.#newest !== null || nowMs - startedMs > PATIENCE_MS) return
      if (this.#heardMs < startedMs && nowMs - startedMs > SILENCE_MS) return
    }
  }

  #answerOrRetry(): Promise<void> {
    const { clock } = this.#deps
    return new Promise((resolve) => {
      const timer = clock.after(RETRY_MS, resolve)
      this.#wake = () => {
        clock.cancel(timer)
        resolve()
      }
    })
  }

  #ask(): void {
    const leader = this.#deps.leader()
    if (leader === 0) return
    const nowMs = this.#deps.clock.monotonicMs()
    const question = ++this.#question
    this.#lastAskedMs = nowMs
    this.#waitsSinceMs = Math.min(this.#waitsSinceMs, nowMs)
    this.#askedMs.set(question, nowMs)
    for (const [old, askedMs] of this.#askedMs) {
      if (nowMs - askedMs <= PATIENCE_MS) break
      this.#askedMs.delete(old)
    }
    this.#deps.ask(leader, question)
  }

  #extend(askedMs: number): void {
    this.#endMs = Math.max(this.#endMs, askedMs + LEASE_MS)
    this.#isLeaderless = false
  }
}
