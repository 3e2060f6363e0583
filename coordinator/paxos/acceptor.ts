// The Paxos acceptor for one partition, as pure functions from a state and a message to a new state and a response. The
// caller must make the new state durable before it sends the response.
//
// 1. Prepare: the acceptor promises a ballot that is later than all it has seen, and will then accept nothing earlier.
//    The response reports the last accepted and the last committed proposal. Repeating the last promised ballot gets
//    the same response.
// 2. Propose: the proposal is accepted unless a later ballot was promised.
// 3. Commit: the last commit is remembered so that it can be sent to replicas that missed it. There is no function for
//    it here, because a commit is a mutation that updates the state's row directly (paxos-table.ts).
// 4. Fast path: prepare and propose in one step (fast-path-round.ts). Only the step that promises the ballot may accept
//    the proposal, so a fast-path request that was declined once is declined permanently.
import { assert } from "../../runtime/pure.ts"
import { type Ballot, equalBallots, isAfter } from "./ballot.ts"
import { type Lineage, lineageAfter } from "./lineage.ts"

export interface Proposal {
  readonly ballot: Ballot
  /**
   * The proposer's metadata epoch (its version of the cluster metadata) when it created the proposal. A later TRUNCATE
   * invalidates the proposal.
   */
  readonly epoch: number
  /** A mutation of the partition, or an empty buffer if the proposal changes nothing. */
  readonly update: Buffer
  /** The ids of this update and of those decided just before it (lineage.ts). */
  readonly lineage: Lineage
}

/** A combined prepare and propose, which the proposer computed from its own replica's state and rows alone. */
export interface FastPathRequest {
  readonly proposal: Proposal
  /**
   * The ballot of the last commit on the proposer's replica. The proposer uses the fast path only if that replica has
   * no unfinished proposal.
   */
  readonly committed: Ballot | null
  /** The digest of the rows that the proposer read from its own replica. */
  readonly digest: Buffer
}

export interface AcceptorState {
  /** The latest ballot that was promised, accepted or committed. */
  readonly promised: Ballot | null
  readonly accepted: Proposal | null
  readonly committed: Proposal | null
  /**
   * The latest ballot under which anything was accepted or committed, including proposals that a TRUNCATE invalidated.
   */
  readonly settled: Ballot | null
}

export interface PrepareResponse {
  readonly promised: boolean
  /** The latest ballot promised. It is the requester's own if `promised` is true. */
  readonly ballot: Ballot | null
  readonly accepted: Proposal | null
  readonly committed: Proposal | null
}

export interface ProposeResponse {
  readonly accepted: boolean
  /**
   * True if the proposal is rejected now, but an earlier copy of the request may have been accepted and then replaced
   * by a later proposal.
   */
  readonly superseded: boolean
  /** The latest ballot promised. */
  readonly ballot: Ballot | null
}

export const NO_STATE: AcceptorState = { promised: null, accepted: null, committed: null, settled: null }

/** Creates a proposal that follows `committed`, the last decided one. */
export function proposalAfter(committed: Proposal | null, ballot: Ballot, epoch: number, update: Buffer): Proposal {
  return {
    ballot,
    epoch,
    update,
    lineage: update.length === 0 ? [] : lineageAfter(ballot.micros, committed?.lineage ?? null),
  }
}

/** Whether there is an accepted update that may have been decided but is not known to be committed. */
export function isUnfinished({ accepted, committed }: Pick<AcceptorState, "accepted" | "committed">): boolean {
  return accepted !== null && accepted.update.length > 0 && isAfter(accepted.ballot, committed?.ballot ?? null)
}

/** Handles a prepare. The returned `state` is the same object if nothing needs to be stored. */
export function prepare(
  state: AcceptorState,
  ballot: Ballot,
): { readonly state: AcceptorState; readonly answer: PrepareResponse } {
  const { promised, accepted, committed } = state
  if (isAfter(ballot, promised))
    return { state: { ...state, promised: ballot }, answer: { promised: true, ballot, accepted, committed } }
  const again = promised !== null && equalBallots(promised, ballot)
  return { state, answer: { promised: again, ballot: promised, accepted, committed } }
}

export function propose(
  state: AcceptorState,
  proposal: Proposal,
): { readonly state: AcceptorState; readonly answer: ProposeResponse } {
  const { promised, settled } = state
  const { ballot } = proposal
  assert(settled === null || !isAfter(settled, promised), "whatever was accepted or committed counts as promised")
  // This is a retransmission whose first response was lost or is late.
  if (settled !== null && equalBallots(settled, ballot))
    return { state, answer: { accepted: true, superseded: false, ballot } }
  const isAllowed = isAfter(ballot, promised) || (promised !== null && equalBallots(promised, ballot))
  // "Never accepted" allows the proposer to retry its update, so report that only if no later proposal could have
  // overwritten an acceptance.
  if (!isAllowed) return { state, answer: { accepted: false, superseded: !isAfter(ballot, settled), ballot: promised } }
  return {
    state: { ...state, promised: ballot, accepted: proposal, settled: ballot },
    answer: { accepted: true, superseded: false, ballot },
  }
}

/**
 * Handles a fast-path request: promises the ballot, and also accepts the proposal if this replica has the same last
 * commit and rows as the proposer and nothing unfinished. `digest` is that of this replica's rows, which must be read
 * after `state`. A null digest declines the proposal.
 */
export function prepareAndPropose(
  state: AcceptorState,
  request: FastPathRequest,
  digest: Buffer | null,
): { readonly state: AcceptorState; readonly answer: ProposeResponse } {
  const { promised, settled, committed } = state
  const { ballot } = request.proposal
  if (!isAfter(ballot, promised)) {
    const accepted = settled !== null && equalBallots(settled, ballot)
    return { state, answer: { accepted, superseded: settled !== null && isAfter(settled, ballot), ballot: promised } }
  }
  const matchesProposer =
    !isUnfinished(state) &&
    committed?.ballot.micros === request.committed?.micros &&
    digest?.equals(request.digest) === true
  return matchesProposer
    ? propose(state, request.proposal)
    : { state: { ...state, promised: ballot }, answer: { accepted: false, superseded: false, ballot } }
}
