// What nodes say to each other to agree on the metadata log, and what a node has to do after a step.
import type { LogEntry, LogStart } from "./raft-log.ts"

export type RaftMessage<Data> =
  /** Would you vote for me (isTrial), do you? With the end of the asker's log. */
  | {
      readonly kind: "vote"
      readonly term: number
      readonly isTrial: boolean
      readonly lastIndex: number
      readonly lastTerm: number
    }
  | { readonly kind: "voted"; readonly term: number; readonly isTrial: boolean; readonly isGranted: boolean }
  /** From the leader: entries that follow the one at `previousIndex`. */
  | {
      readonly kind: "append"
      readonly term: number
      readonly previousIndex: number
      readonly previousTerm: number
      readonly entries: readonly LogEntry<Data>[]
      readonly commit: number
    }
  /** The log is the leader's up to `match`. */
  | { readonly kind: "appended"; readonly term: number; readonly match: number }
  /** The entry at `previousIndex` is another one or missing; whatever is the leader's ends at `hint` or before. */
  | { readonly kind: "mismatch"; readonly term: number; readonly previousIndex: number; readonly hint: number }
  /** From the leader: am I still? */
  | { readonly kind: "confirm"; readonly term: number; readonly round: number }
  | { readonly kind: "confirmed"; readonly term: number; readonly round: number }

/** What the heartbeats between nodes carry for Raft. */
export interface RaftPulse {
  readonly term: number
  /** 0: none is known. */
  readonly leader: number
  /** Of the leader: what is committed. Of others: how far their log is the leader's, and durable. */
  readonly index: number
}

export interface HardState {
  readonly term: number
  /** Who has this node's vote in the term; 0: nobody. */
  readonly vote: number
}

export interface Addressed<Data> {
  readonly to: number
  readonly message: RaftMessage<Data>
}

/** What is to be done after a step, in this order. */
export interface RaftOutput<Data> {
  /** Null: as before. Else the log begins anew behind this entry, and what was saved of it counts no more. */
  readonly start: LogStart | null
  /** May be sent before anything is durable. */
  readonly early: readonly Addressed<Data>[]
  /** Null: as before. */
  readonly hardState: HardState | null
  /** To be made durable; the first takes the place of whatever had its index, and of all after that. */
  readonly entries: readonly LogEntry<Data>[]
  /** To be sent only once hard state and entries are durable, and `Raft.saved` was called. */
  readonly messages: readonly Addressed<Data>[]
  /** Nodes that lack entries which this one has no more: they need a whole metadata state. */
  readonly behind: readonly number[]
  readonly term: number
  readonly lastIndex: number
}
