// Asks a majority of this node's data centre, its *home*, for their epochs. The highest answer covers every change that was
// acknowledged without a warning before the question (coordinator/cluster/centre-majorities.ts).
//
//   ["epoch?"]         to the nodes at home
//   ["epoch", epoch]   the answer
//
// The majority takes the leader's place in a LeaderPoll, so callers share questions and time out in the same way.
import { type Centre, centresOf } from "../../coordinator/cluster/centre-majorities.ts"
import type { Snapshot } from "../../coordinator/cluster/cluster-metadata.ts"
import type { Epoch } from "../../data/schema/schema.ts"
import { maxOf } from "../../data/support/arrays.ts"
import type { Clock } from "../../runtime/clock.ts"
import type { ControlMessage } from "./control-message.ts"
import { LeaderPoll } from "./leader-poll.ts"

/** More than a LeaderPoll asks within its timeout while it gets no answer. */
const MAX_OPEN_QUESTIONS = 64

export interface HomePollDeps {
  readonly self: number
  readonly clock: Clock
  readonly firstRequestId: number
  readonly snapshot: () => Snapshot
  readonly isAlive: (node: number) => boolean
  readonly send: (to: number, requestId: number, message: ControlMessage) => void
}

interface Question {
  readonly home: Centre
  readonly epochs: Map<number, Epoch>
}

export class HomePoll {
  readonly #deps: HomePollDeps
  readonly #poll: LeaderPoll
  /** By request id, the oldest first. */
  readonly #questions = new Map<number, Question>()
  #known: { readonly snapshot: Snapshot; readonly home: Centre | null } | null = null

  constructor(deps: HomePollDeps) {
    this.#deps = deps
    const leader = (): number => (this.isReachable ? deps.self : 0)
    this.#poll = new LeaderPoll({ ...deps, leader, ask: (_, requestId) => this.#ask(requestId) }, () => false)
  }

  /** Whether the cluster has several data centres, and a majority of this node's own is up. */
  get isReachable(): boolean {
    const { self, isAlive } = this.#deps
    return this.#home?.hasMajority((node) => node === self || isAlive(node)) === true
  }

  /** Whether the node counts towards the majority at home. */
  includes(node: number): boolean {
    return this.#home?.nodes.includes(node) === true
  }

  /** Resolves with the highest epoch of a majority as of a moment after this call, or with null if too few answer. */
  highestEpoch(): Promise<Epoch | null> {
    return this.#poll.commitIndex()
  }

  onAnswer(from: number, requestId: number, epoch: Epoch): void {
    const question = this.#questions.get(requestId)
    if (question === undefined) return
    const { home, epochs } = question
    epochs.set(from, epoch)
    if (!home.hasMajority((node) => epochs.has(node))) return
    this.#questions.delete(requestId)
    this.#poll.onResponse(requestId, maxOf([...epochs.values()], 0))
  }

  get #home(): Centre | null {
    const snapshot = this.#deps.snapshot()
    if (this.#known?.snapshot !== snapshot) {
      const own = snapshot.nodes.get(this.#deps.self)
      this.#known = { snapshot, home: (own && centresOf(snapshot).get(own.dataCenter)) ?? null }
    }
    return this.#known.home
  }

  #ask(requestId: number): void {
    const { self, isAlive, send, snapshot } = this.#deps
    const home = this.#home as Centre
    this.#questions.delete(requestId - MAX_OPEN_QUESTIONS)
    this.#questions.set(requestId, { home, epochs: new Map() })
    for (const node of home.nodes) if (node !== self && isAlive(node)) send(node, requestId, ["epoch?"])
    // In a centre of one node this is the last answer, which must not arrive before the poll has finished asking.
    void Promise.resolve().then(() => this.onAnswer(self, requestId, snapshot().epoch))
  }
}
