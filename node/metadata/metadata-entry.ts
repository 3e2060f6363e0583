// An entry of the metadata log as Raft's `data`, and what applying it makes of the state. Every entry takes an epoch, also one that is empty, refused
// or void.
//
// A proposal may come to the log more than once: its answer was lost, or the leader changed. The first one counts.
import type { Change } from "../../coordinator/cluster/cluster-metadata.ts"
import { StaleSchemaError } from "../../coordinator/cluster/cluster-metadata.ts"
import { type MetadataState, type Proposer, applyChange } from "../../coordinator/cluster/snapshot.ts"
import { assert } from "../../runtime/pure.ts"
import type { LogEntry, LogStart } from "../raft/raft-log.ts"
import type { SavedLog } from "../raft/saved-log.ts"
import { historyAfter } from "./history.ts"

export interface Proposal {
  readonly by: number
  readonly run: number
  readonly number: number
  /** The proposer waits for none below. */
  readonly open: number
  /** Null: if `number` has not been made by now, it never will be. */
  readonly change: Change | null
}

export const OUTCOME = { refused: 0, void: -1 } as const

/** REQUIRES: it is the next one. */
export function applyEntry(state: MetadataState, entry: LogEntry<Proposal>): MetadataState {
  const { index, voters, data } = entry
  assert(index === state.epoch + 1, "entries are applied one after the other")
  const base = { ...state, ...historyAfter(state, entry), epoch: state.epoch, voters: voters ?? state.voters }
  const unchanged = { ...base, epoch: index }
  if (data === null) return unchanged
  const proposer = state.proposers[data.by]
  if (proposer !== undefined && isSettled(proposer, data)) return unchanged
  const next = data.change === null ? null : made(base, data.change)
  const outcome = next !== null ? index : data.change === null ? OUTCOME.void : OUTCOME.refused
  return { ...(next ?? unchanged), proposers: { ...state.proposers, [data.by]: withOutcome(proposer, data, outcome) } }
}

/** The state after the committed entries behind it, up to the first that `isWanted` refuses. */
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

function made(state: MetadataState, change: Change): MetadataState | null {
  try {
    return applyChange(state, change)
  } catch (error) {
    if (error instanceof StaleSchemaError) return null
    throw error
  }
}

function withOutcome(known: Proposer | undefined, { run, number, open }: Proposal, outcome: number): Proposer {
  const before = known?.run === run ? known : { open: 0, outcomes: {} }
  const from = Math.max(before.open, open)
  const outcomes: Readonly<Record<string, number>> = { ...before.outcomes, [number]: outcome }
  const kept = Object.entries(outcomes).filter(([key]) => Number(key) >= from)
  return { run, open: from, outcomes: Object.fromEntries(kept) }
}

/** Where the log goes on behind a state. */
export function logStart({ epoch, term, voters }: MetadataState): LogStart {
  return { index: epoch, term, voters }
}
