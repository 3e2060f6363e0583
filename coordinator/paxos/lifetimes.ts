// How long Paxos state counts (docs/internals/lifetimes.md).
//
// An update has the timestamp of the ballot under which it was first proposed. A plain DELETE may cover it right
// after, and that tombstone may be purged gc_grace_seconds later. So the age of an update always counts from that
// first ballot, however often it is accepted, copied or committed again. Ballots hold no data and may live longer.
import type { TableSchema } from "../../data/schema.ts"
import type { Proposal } from "./acceptor.ts"
import type { Ballot } from "./ballot.ts"

/** With less, the safety of Paxos would depend on closely synchronized clocks. As in Cassandra. */
const MIN_TTL_SECONDS = 3 * 3600
/** What is accepted is remembered for at least this long. */
const MIN_REMAINING_SECONDS = 3600
/** For tables without a grace period: long enough for a commit that is merely on its way. */
const MIN_REPLAY_SECONDS = 60

export function stateTtlSeconds(table: TableSchema): number {
  return Math.max(MIN_TTL_SECONDS, table.options.gcGraceSeconds)
}

/** When the update was first proposed. A proposal without a lineage has only its ballot to go by. */
export function proposedAtSeconds({ lineage, ballot }: Proposal): number {
  return Math.floor((lineage[0] ?? ballot.micros) / 1e6)
}

/** From then on acceptors remember only the proposal's ballot. */
export function updateExpirySeconds(table: TableSchema, proposal: Proposal): number {
  return proposedAtSeconds(proposal) + stateTtlSeconds(table)
}

/** From then on a committed update is not written again, since a tombstone that covers it may be gone. */
export function replayExpirySeconds(table: TableSchema, proposal: Proposal): number {
  return proposedAtSeconds(proposal) + (table.options.gcGraceSeconds || MIN_REPLAY_SECONDS)
}

/**
 * An acceptor must not promise such a ballot: it would forget at once what it accepted under it. Either the
 * proposer's clock is far behind, or the acceptor's is so far ahead that it takes live state for expired.
 */
export function isTooOld(table: TableSchema, ballot: Ballot, nowSeconds: number): boolean {
  return ballot.micros / 1e6 + stateTtlSeconds(table) < nowSeconds + MIN_REMAINING_SECONDS
}
