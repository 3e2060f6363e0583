// One conditional update or serial read on its way.
import type { PriorRead } from "../../cql/plan.ts"
import type { Buffer } from "../../runtime/pure.ts"
import type { Trace } from "../requests/trace.ts"
import type { Ballot } from "./ballot.ts"
import type { OwnProposals } from "./own-proposals.ts"
import type { Voting } from "./voters.ts"

/** What the client wants. Each round reads, and then decides. */
export interface Wish {
  /** Forgets an earlier read. */
  read(): PriorRead
  /** What to propose. A ballot: the update would be lost, unless the next one is later. Throws RequestError. */
  decide(ballot: Ballot): Buffer | Ballot
}

export interface Attempt extends Voting {
  readonly key: Buffer
  readonly wish: Wish
  /** Proposed, but decided or not: finding out comes first. */
  readonly own: OwnProposals
  newest: Ballot | null
  contentions: number
  required: number
  /** No round begins later. */
  untilMs: number
  readonly trace: Trace | null
}
