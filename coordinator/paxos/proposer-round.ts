// One ballot of one proposer, as a pure state machine: answers in, at most one effect out.
//
//   preparing ── a quorum promised ──> finishing (an older proposal may be decided: propose it again) ──> "finished"
//    ^   │  │                     └──> ready ── `propose` ──> proposing ── a quorum accepted ──> "decided"
//    │   │  └── refused by too many ──> "contended"                  └── refused ──> "contended" or "uncertain"
//    └───┴── some missed the last commit ("repair"): they are told it, then asked for their promise again
//
// 1. Before anything new is proposed, whatever a quorum may have accepted is decided under this ballot.
// 2. Before anything new is proposed, each of a quorum has the last commit on its disk: once there is a later one, nobody asks
//    for this one any more. A promise says so, because it is answered when all that it was read from is durable. So who is told
//    the commit is asked again, though it has promised already.
// 3. A proposal of our own that some may have accepted, but no quorum that is known, is uncertain: another proposer may finish
//    it. One that nobody accepted never will be.
import { type Ballot, isAfter, laterBallot } from "./ballot.ts"
import { type PrepareAnswer, type Proposal, type ProposeAnswer, isUnfinished, proposalAfter } from "./acceptor.ts"

export type Effect =
  /** Tell these nodes the commit, then ask for promises again. `holders` have it. */
  | {
      readonly kind: "repair"
      readonly commit: Proposal
      readonly nodes: readonly number[]
      readonly holders: readonly number[]
    }
  | { readonly kind: "ready" }
  /** Propose to all participants. */
  | { readonly kind: "propose"; readonly proposal: Proposal }
  /** Somebody else's proposal is decided: commit it, and start again. */
  | { readonly kind: "finished"; readonly proposal: Proposal }
  /** Ours is decided: commit it. */
  | { readonly kind: "decided"; readonly proposal: Proposal }
  /** Start again with a ballot after `newest`. */
  | { readonly kind: "contended"; readonly newest: Ballot | null }
  /** As contended, but our proposal may be decided one day. `accepted`: by so many for certain. */
  | {
      readonly kind: "uncertain"
      readonly proposal: Proposal
      readonly accepted: number
      readonly newest: Ballot | null
    }

export class ProposerRound {
  readonly ballot: Ballot
  readonly #participants: readonly number[]
  readonly #required: number
  readonly #promises = new Map<number, PrepareAnswer>()
  #phase: "preparing" | "finishing" | "ready" | "proposing" | "over" = "preparing"
  #proposal: Proposal | null = null
  #committed: Proposal | null = null
  #unfinished: Proposal | null = null
  #newest: Ballot | null = null
  readonly #answered = new Set<number>()
  #accepted = 0
  /** Refused it, but may have accepted it before. */
  #superseded = 0

  /** `required`: a majority of all replicas, of which `participants` are those that are up. */
  constructor(ballot: Ballot, participants: readonly number[], required: number) {
    this.ballot = ballot
    this.#participants = participants
    this.#required = required
  }

  /** Who has not answered the current question. */
  get waiting(): readonly number[] {
    return this.#participants.filter((node) => !this.#answered.has(node))
  }
  /** The last commit that a quorum of promises told of. */
  get committed(): Proposal | null {
    return this.#committed
  }
  /** What this round finishes, with the ballot under which it was found. */
  get unfinished(): Proposal | null {
    return this.#unfinished
  }

  prepared(from: number, answer: PrepareAnswer): Effect | null {
    if (this.#phase !== "preparing" || !this.#takes(from, answer.ballot)) return null
    if (answer.promised) this.#promises.set(from, answer)
    if (this.#promises.size >= this.#required) return this.#evaluate()
    return this.#promises.size + this.waiting.length < this.#required ? this.#contended() : null
  }

  /** Our own proposal. REQUIRES: the round is ready. */
  propose(update: Buffer, epoch: number): Effect {
    return this.#propose(proposalAfter(this.#committed, this.ballot, epoch, update), "proposing")
  }

  proposed(from: number, answer: ProposeAnswer): Effect | null {
    const isOwn = this.#phase === "proposing"
    if ((!isOwn && this.#phase !== "finishing") || !this.#takes(from, answer.ballot)) return null
    const proposal = this.#proposal as Proposal
    if (answer.accepted) this.#accepted++
    if (answer.superseded) this.#superseded++
    if (this.#accepted >= this.#required) {
      this.#phase = "over"
      return { kind: isOwn ? "decided" : "finished", proposal }
    }
    const waiting = this.waiting.length
    if (this.#accepted + waiting >= this.#required) return null
    if (!isOwn || proposal.update.length === 0) return this.#contended()
    if (this.#accepted + this.#superseded > 0) return this.#uncertain()
    // Nobody so far. Whoever is left decides whether it is certain.
    return waiting === 0 ? this.#contended() : null
  }

  /** Nobody answers any more. */
  expire(): Effect {
    return this.#phase === "proposing" && (this.#proposal as Proposal).update.length > 0
      ? this.#uncertain()
      : this.#contended()
  }

  #takes(from: number, newest: Ballot | null): boolean {
    if (this.#answered.has(from) || !this.#participants.includes(from)) return false
    this.#answered.add(from)
    this.#newest = laterBallot(this.#newest, newest)
    return true
  }

  #evaluate(): Effect {
    let committed: Proposal | null = null
    let accepted: Proposal | null = null
    for (const promise of this.#promises.values()) {
      if (promise.committed !== null && isAfter(promise.committed.ballot, committed?.ballot ?? null))
        committed = promise.committed
      if (promise.accepted !== null && supersedes(promise.accepted, accepted)) accepted = promise.accepted
    }
    this.#committed = committed
    // Whoever proposed it first has seen to the last commit.
    if (accepted !== null && isUnfinished({ accepted, committed })) {
      this.#unfinished = accepted
      return this.#propose({ ...accepted, ballot: this.ballot }, "finishing")
    }
    const behind = committed === null ? [] : this.#behind(committed)
    if (committed !== null && behind.length > 0) return this.#repair(committed, behind)
    this.#phase = "ready"
    return { kind: "ready" }
  }

  #behind({ ballot }: Proposal): number[] {
    return [...this.#promises]
      .filter(([, promise]) => isAfter(ballot, promise.committed?.ballot ?? null))
      .map(([node]) => node)
  }

  #repair(commit: Proposal, nodes: readonly number[]): Effect {
    for (const node of nodes) {
      this.#promises.delete(node)
      this.#answered.delete(node)
    }
    return { kind: "repair", commit, nodes, holders: [...this.#promises.keys()] }
  }

  #propose(proposal: Proposal, phase: "proposing" | "finishing"): Effect {
    this.#phase = phase
    this.#proposal = proposal
    this.#answered.clear()
    this.#accepted = 0
    this.#superseded = 0
    return { kind: "propose", proposal }
  }

  #contended(): Effect {
    this.#phase = "over"
    return { kind: "contended", newest: this.#newest }
  }
  #uncertain(): Effect {
    this.#phase = "over"
    return { kind: "uncertain", proposal: this.#proposal as Proposal, accepted: this.#accepted, newest: this.#newest }
  }
}

/** Of two acceptances under one ballot, an empty one says that the update has expired (lifetimes.ts). */
function supersedes(proposal: Proposal, other: Proposal | null): boolean {
  if (other === null || isAfter(proposal.ballot, other.ballot)) return true
  return proposal.ballot.micros === other.ballot.micros && proposal.update.length === 0
}
