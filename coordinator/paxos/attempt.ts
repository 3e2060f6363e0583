// The state of one conditional update or serial read, across all of its Paxos rounds.
import type { PriorRead, CasRequest } from "../../cql/plan.ts"
import type { Buffer } from "../../runtime/pure.ts"
import type { Trace } from "../requests/trace.ts"
import type { Ballot } from "./ballot.ts"
import type { OwnProposals } from "./own-proposals.ts"
import type { Voting } from "./voters.ts"

export type ConditionalUpdate = Omit<CasRequest, "result">

/** The client's operation. Each round calls `read` and then `decide`. */
export interface SerialOperation {
  /** Returns the read to run and its sink, discarding the result of any earlier read. */
  read(): PriorRead
  /**
   * Returns the update to propose. Returns a ballot instead if existing data is newer than `ballot` and would shadow
   * the update; the next round must then use a later ballot than the one returned. Throws RequestError.
   */
  decide(ballot: Ballot): Buffer | Ballot
}

export interface Attempt extends Voting {
  readonly key: Buffer
  readonly operation: SerialOperation
  /** This attempt's proposals whose outcome is unknown. They must be resolved before the update is tried again. */
  readonly own: OwnProposals
  /** The next round's ballot must be later than this one. */
  newest: Ballot | null
  /** The number of rounds after which the proposer backed off, for timeout errors. */
  contentions: number
  /** The number of replicas that must agree, for errors. */
  required: number
  /** The deadline, on the monotonic clock, after which no new round starts. */
  untilMs: number
  /** The deadline of USING TIMEOUT. It bounds every phase, and `untilMs` is then never extended. */
  readonly deadlineMs?: number | undefined
  readonly trace: Trace | null
}
