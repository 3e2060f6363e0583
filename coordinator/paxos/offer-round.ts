// A ballot in one round trip, where two replicas are a majority and the proposer is one of them. A pure state machine.
//
//   proposer                                        each other replica
//   promises to itself, on its disk
//   reads its own rows, works out the proposal
//   ── offer: proposal, last commit, digest ──>     promises: that makes a majority. If it has the same last commit and the same
//                                                   rows, a whole round with these two would propose just this. So it accepts.
//   <── accepted ──
//   accepts too; any two acceptances decide
//
// 1. An offer is no proposal until another replica has accepted it. Before that the proposer must not.
// 2. Its ballot is used for nothing else: when it is declined, a whole round follows with a later one.
//
// docs/decisions/0068-offers.md has the argument.
import type { Proposal, ProposeAnswer } from "./acceptor.ts"
import { type Ballot, laterBallot } from "./ballot.ts"
import type { Effect } from "./proposer-round.ts"

export const OFFER_MAJORITY = 2

export type OfferEffect = Extract<Effect, { readonly kind: "decided" | "contended" | "uncertain" }>

export class OfferRound {
  /** Who has not answered. The proposer is among them from the first acceptance on. */
  waiting: readonly number[]
  /** Somebody has declined: a whole round will do better than a long wait for the rest. */
  isDeclined = false
  readonly #proposal: Proposal
  readonly #self: number
  #accepted = 0
  #superseded = 0
  #newest: Ballot | null = null

  constructor(proposal: Proposal, self: number, participants: readonly number[]) {
    this.#proposal = proposal
    this.#self = self
    this.waiting = participants.filter((node) => node !== self)
  }

  /** "confirmed": it is a proposal now; put it to the proposer's own acceptor. */
  answered(from: number, answer: ProposeAnswer): OfferEffect | "confirmed" | null {
    if (!this.waiting.includes(from)) return null
    this.waiting = this.waiting.filter((node) => node !== from)
    this.#newest = laterBallot(this.#newest, answer.ballot)
    if (!answer.accepted) {
      this.isDeclined = true
      if (answer.superseded) this.#superseded++
      return this.waiting.length === 0 ? this.expire() : null
    }
    if (++this.#accepted === OFFER_MAJORITY) return { kind: "decided", proposal: this.#proposal }
    this.waiting = [...this.waiting, this.#self]
    return "confirmed"
  }

  /** Nobody answers any more. */
  expire(): OfferEffect {
    const mayBeAccepted = this.#accepted + this.#superseded + this.waiting.length > 0
    if (!mayBeAccepted || this.#proposal.update.length === 0) return { kind: "contended", newest: this.#newest }
    return { kind: "uncertain", proposal: this.#proposal, accepted: this.#accepted, newest: this.#newest }
  }
}
