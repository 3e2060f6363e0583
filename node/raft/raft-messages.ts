// The messages that Raft nodes exchange, and the output that a node must process after each step.
//
// Messages and the hard state are serialized as JSON; property names and `kind` strings are part of the format.
import type { LogEntry, LogStart } from "./raft-log.ts"

export type RaftMessage<Data> =
  /** RequestVote, with the end of the candidate's log. `isTrial` marks a pre-vote. The response is "voted". */
  | {
      readonly kind: "vote"
      readonly term: number
      readonly isTrial: boolean
      readonly lastIndex: number
      readonly lastTerm: number
    }
  | { readonly kind: "voted"; readonly term: number; readonly isTrial: boolean; readonly isGranted: boolean }
  /** AppendEntries, from the leader: the entries that follow the one at `previousIndex`. */
  | {
      readonly kind: "append"
      readonly term: number
      readonly previousIndex: number
      readonly previousTerm: number
      readonly entries: readonly LogEntry<Data>[]
      readonly commit: number
    }
  /** A successful append: the follower's log matches the leader's up to `match`. */
  | { readonly kind: "appended"; readonly term: number; readonly match: number }
  /** A rejected append: the entry at `previousIndex` is different or missing. The logs match up to `hint` at most. */
  | { readonly kind: "mismatch"; readonly term: number; readonly previousIndex: number; readonly hint: number }
  /** The leader asks the voters to confirm that it still leads, as in ReadIndex. The response is "confirmed". */
  | { readonly kind: "confirm"; readonly term: number; readonly round: number }
  | { readonly kind: "confirmed"; readonly term: number; readonly round: number }

/** The Raft fields of the heartbeats between nodes (members/heartbeats.ts). */
export interface RaftHeartbeat {
  readonly term: number
  /** The sender's leader, or 0 if it knows none. */
  readonly leader: number
  /** From the leader, its commit index. From other nodes, how far their log is durable and matches the leader's. */
  readonly index: number
}

export interface HardState {
  readonly term: number
  /** The node that this one voted for in `term`, or 0 if it has not voted. */
  readonly vote: number
}

export interface Addressed<Data> {
  readonly to: number
  readonly message: RaftMessage<Data>
}

/**
 * The work that the caller must do after a step: send `early`, save the start, hard state and entries, call
 * `Raft.saved`, and then send the rest.
 */
export interface RaftOutput<Data> {
  /** If not null, the log restarts after this entry, and all previously saved entries are discarded. */
  readonly start: LogStart | null
  /** Messages that may be sent before anything is durable. */
  readonly early: readonly Addressed<Data>[]
  /** The hard state to save, or null if it is unchanged. */
  readonly hardState: HardState | null
  /** Entries to save. They replace any saved entries from the first one's index onwards. */
  readonly entries: readonly LogEntry<Data>[]
  /** Messages to send only after the hard state and the entries are durable and `Raft.saved` has been called. */
  readonly messages: readonly Addressed<Data>[]
  /** Nodes that need entries which this one has compacted away. They must be sent a whole metadata state. */
  readonly behind: readonly number[]
  readonly term: number
  readonly lastIndex: number
}
