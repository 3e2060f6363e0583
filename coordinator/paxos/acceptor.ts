// One replica's part in Paxos on one partition, as pure functions: state and message in, state and answer out. Whoever
// calls them makes the new state durable before the answer leaves.
//
// 1. Prepare: a ballot later than all seen is promised: nothing earlier will be accepted. The answer tells what was accepted
//    and what was committed last. Asked again with the ballot promised last, the answer is the same.
// 2. Propose: accepted unless something later was promised.
// 3. Commit: what a quorum accepted, remembered so that replicas that missed it can be told. Nothing is asked here: the commit
//    is a mutation that changes the state's row (paxos-table.ts).
// 4. Offer: prepare and propose in one step (offer-round.ts). Only the step that promises its ballot may accept it, so that an
//    offer that was declined once is declined for good.
import { type Ballot, equalBallots, isAfter } from "./ballot.ts"
import { type Lineage, lineageAfter } from "./lineage.ts"

export interface Proposal {
  readonly ballot: Ballot
  /** Metadata epoch of who made it: what was proposed before a TRUNCATE is void. */
  readonly epoch: number
  /** A mutation of the partition; empty: nothing changes. */
  readonly update: Buffer
  readonly lineage: Lineage
}

/** A proposal that is worked out from what one replica alone knows. */
export interface Offer {
  readonly proposal: Proposal
  /** Of the last commit there. Nothing is unfinished there. */
  readonly committed: Ballot | null
  /** Of the rows that were read there. */
  readonly digest: Buffer
}

export interface AcceptorState {
  /** The latest ballot of any message. */
  readonly promised: Ballot | null
  readonly accepted: Proposal | null
  readonly committed: Proposal | null
  /** The latest ballot under which anything was accepted or committed, also what a TRUNCATE has made void. */
  readonly settled: Ballot | null
}

export interface PrepareAnswer {
  readonly promised: boolean
  /** The latest ballot promised; the asker's own when it was. */
  readonly ballot: Ballot | null
  readonly accepted: Proposal | null
  readonly committed: Proposal | null
}

export interface ProposeAnswer {
  readonly accepted: boolean
  /** Refused now, but accepted before, perhaps: something at least as late has taken its place since. */
  readonly superseded: boolean
  /** The latest ballot promised. */
  readonly ballot: Ballot | null
}

export const NO_STATE: AcceptorState = { promised: null, accepted: null, committed: null, settled: null }

/** A new proposal. `committed`: what was decided last. */
export function proposalAfter(committed: Proposal | null, ballot: Ballot, epoch: number, update: Buffer): Proposal {
  return {
    ballot,
    epoch,
    update,
    lineage: update.length === 0 ? [] : lineageAfter(ballot.micros, committed?.lineage ?? null),
  }
}

/** An update is accepted that may be decided, and is not known to be committed. */
export function isUnfinished({ accepted, committed }: Pick<AcceptorState, "accepted" | "committed">): boolean {
  return accepted !== null && accepted.update.length > 0 && isAfter(accepted.ballot, committed?.ballot ?? null)
}

/** `state` is the same object when nothing is to be kept. */
export function prepare(
  state: AcceptorState,
  ballot: Ballot,
): { readonly state: AcceptorState; readonly answer: PrepareAnswer } {
  const { promised, accepted, committed } = state
  if (isAfter(ballot, promised))
    return { state: { ...state, promised: ballot }, answer: { promised: true, ballot, accepted, committed } }
  const again = promised !== null && equalBallots(promised, ballot)
  return { state, answer: { promised: again, ballot: promised, accepted, committed } }
}

export function propose(
  state: AcceptorState,
  proposal: Proposal,
): { readonly state: AcceptorState; readonly answer: ProposeAnswer } {
  const { promised, settled } = state
  const { ballot } = proposal
  // The same message again, whose first answer was lost or is late.
  if (settled !== null && equalBallots(settled, ballot))
    return { state, answer: { accepted: true, superseded: false, ballot } }
  const fits = isAfter(ballot, promised) || (promised !== null && equalBallots(promised, ballot))
  // "Never accepted" lets the proposer try anew. It is said only when nothing later could hide that it was.
  if (!fits) return { state, answer: { accepted: false, superseded: !isAfter(ballot, settled), ballot: promised } }
  return {
    state: { ...state, promised: ballot, accepted: proposal, settled: ballot },
    answer: { accepted: true, superseded: false, ballot },
  }
}

/** `digest`: of this replica's rows, read after `state` was; null: they were not. */
export function consider(
  state: AcceptorState,
  offer: Offer,
  digest: Buffer | null,
): { readonly state: AcceptorState; readonly answer: ProposeAnswer } {
  const { promised, settled, committed } = state
  const { ballot } = offer.proposal
  if (!isAfter(ballot, promised)) {
    const accepted = settled !== null && equalBallots(settled, ballot)
    return { state, answer: { accepted, superseded: settled !== null && isAfter(settled, ballot), ballot: promised } }
  }
  const knowsTheSame =
    !isUnfinished(state) &&
    committed?.ballot.micros === offer.committed?.micros &&
    digest?.equals(offer.digest) === true
  return knowsTheSame
    ? propose(state, offer.proposal)
    : { state: { ...state, promised: ballot }, answer: { accepted: false, superseded: false, ballot } }
}
