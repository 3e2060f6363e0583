// What one conditional update has proposed without learning its fate.
//
// A proposal that some acceptors took, but no quorum that is known, may be finished by whoever comes next. So before the update
// is tried again, the last commit that the next round's promises tell of says what became of it (lineage.ts):
//
//   its lineage names ours                      applied, and nothing more to do
//   it is older than our first                  not decided so far. This round finds out for good: whatever is decided under its
//                                               ballot voids the rest
//   its lineage reaches back behind our first   ours from before it were not decided, and never will be
//   its lineage is too short                    nobody knows: ours may have been decided before it
//
// Names are unique only among ballots that a quorum has promised. An offer (offer-round.ts) of which no acceptance is known may
// have the name of another node's update: if that name turns up, and its own ballot does not, nobody knows either.
import type { Proposal } from "./acceptor.ts"
import { equalBallots, isAfter } from "./ballot.ts"

/** A proposal: that one is applied. */
export type Fate = Proposal | "not decided" | "overtaken"

export class OwnProposals {
  /** Oldest first. */
  #open: Proposal[] = []
  /** An offer of which no acceptance is known. */
  #unconfirmed: Proposal | null = null
  /** Acceptors that are known to have taken the last one. */
  accepted = 0

  get areOpen(): boolean {
    return this.#open.length > 0
  }

  add(proposal: Proposal, accepted: number): void {
    this.#open.push(proposal)
    this.accepted = accepted
  }

  /** REQUIRES: it is the first. */
  addOffer(proposal: Proposal, accepted: number): void {
    this.add(proposal, accepted)
    if (accepted === 0) this.#unconfirmed = proposal
  }

  /** A proposal keeps its lineage, whoever finishes it. */
  has({ lineage }: Proposal): boolean {
    return this.#open.some(({ ballot }) => ballot.micros === lineage[0])
  }

  /** By the last commit and the unfinished proposal that a quorum of promises told of. Proposals that the commit makes void are forgotten. */
  fate(committed: Proposal | null, unfinished: Proposal | null = null): Fate {
    const [first] = this.#open
    if (first === this.#unconfirmed) {
      const told = [committed, unfinished].filter((proposal) => proposal !== null)
      if (told.some(({ ballot }) => equalBallots(ballot, first.ballot))) this.#unconfirmed = null
      else if (told.some(({ lineage }) => lineage.includes(first.ballot.micros))) return "overtaken"
    }
    if (first === undefined || committed === null) return "not decided"
    if (this.has(committed)) return committed
    const applied = this.#open.find(({ ballot }) => committed.lineage.includes(ballot.micros))
    if (applied !== undefined) return applied
    if (!isAfter(committed.ballot, first.ballot)) return "not decided"
    // A TRUNCATE, or other owners, may have begun the lineage anew. Both take a new epoch.
    const isComplete = committed.epoch <= first.epoch && committed.lineage.some((name) => name < first.ballot.micros)
    if (!isComplete) return "overtaken"
    this.#open = this.#open.filter(({ ballot }) => isAfter(ballot, committed.ballot))
    return "not decided"
  }

  /** Something else was decided in a round that found them not decided. */
  areVoid(): void {
    this.#open = []
  }
}
