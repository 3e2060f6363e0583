// The payload of a metadata log entry (Raft's `data`), and the function that applies an entry to the metadata state.
// Every entry consumes an epoch (its log index), even if it is empty, rejected or cancelled.
//
// A proposal can reach the log more than once, because the proposer resends it until it sees the outcome, also across
// changes of leader. Only the first occurrence takes effect.
import type { Change } from "../../coordinator/cluster/cluster-metadata.ts"
import { StaleSchemaError } from "../../coordinator/cluster/cluster-metadata.ts"
import type { MetadataState, Proposer } from "../../coordinator/cluster/metadata-state.ts"
import { applyChange } from "../../coordinator/cluster/snapshot.ts"
import { assert } from "../../runtime/pure.ts"
import type { LogEntry, LogStart } from "../raft/raft-log.ts"
import type { SavedLog } from "../raft/saved-log.ts"
import { historyAfter } from "./history.ts"

/**
 * A proposed metadata change. It is identified by the proposing node (`by`), that node's start count (`run`) and a
 * sequence `number`. Serialized as JSON; property names are part of the format.
 */
export interface Proposal {
  readonly by: number
  readonly run: number
  readonly number: number
  /** The lowest proposal number that the proposer still waits for. Outcomes of lower numbers can be forgotten. */
  readonly open: number
  /** The change, or null to cancel proposal `number` unless it has already been applied. */
  readonly change: Change | null
}

/**
 * The outcomes of a proposal that was not applied: rejected as stale, or cancelled. The outcome of an applied one is
 * its epoch.
 */
export const OUTCOME = { refused: 0, void: -1 } as const

/** Returns the state after the entry. REQUIRES: the entry directly follows the state's epoch. */
export function applyEntry(state: MetadataState, entry: LogEntry<Proposal>): MetadataState {
  const { index, voters, data } = entry
  assert(index === state.epoch + 1, "entries are applied one after the other")
  const base = { ...state, ...historyAfter(state, entry), epoch: state.epoch, voters: voters ?? state.voters }
  const unchanged = { ...base, epoch: index }
  if (data === null) return unchanged
  const proposer = state.proposers[data.by]
  if (proposer !== undefined && isSettled(proposer, data)) return unchanged
  const next = data.change === null ? null : tryApplyChange(base, data.change)
  const outcome = next !== null ? index : data.change === null ? OUTCOME.void : OUTCOME.refused
  return { ...(next ?? unchanged), proposers: { ...state.proposers, [data.by]: withOutcome(proposer, data, outcome) } }
}

/**
 * Applies the committed entries that follow the saved state, and stops before the first one that `isWanted` rejects.
 */
export function applyCommitted(
  saved: MetadataState,
  { start, entries, commit }: SavedLog<Proposal>,
  isWanted: (state: MetadataState, next: MetadataState) => boolean = () => true,
): MetadataState {
  let state = saved
  for (const entry of entries.slice(state.epoch - start.index, commit - start.index)) {
    const next = applyEntry(state, entry)
    if (!isWanted(state, next)) break
    state = next
  }
  return state
}

function isSettled({ run, open, outcomes }: Proposer, proposal: Proposal): boolean {
  if (proposal.run !== run) return proposal.run < run
  return proposal.number < open || outcomes[proposal.number] !== undefined
}

function tryApplyChange(state: MetadataState, change: Change): MetadataState | null {
  try {
    return applyChange(state, change)
  } catch (error) {
    if (error instanceof StaleSchemaError) return null
    throw error
  }
}

function withOutcome(proposer: Proposer | undefined, { run, number, open }: Proposal, outcome: number): Proposer {
  const before = proposer?.run === run ? proposer : { open: 0, outcomes: {} }
  const from = Math.max(before.open, open)
  const outcomes: Readonly<Record<string, number>> = { ...before.outcomes, [number]: outcome }
  const kept = Object.entries(outcomes).filter(([key]) => Number(key) >= from)
  return { run, open: from, outcomes: Object.fromEntries(kept) }
}

/** Returns the start of a log that continues from the given state. */
export function logStart({ epoch, term, voters }: MetadataState): LogStart {
  return { index: epoch, term, voters }
}
