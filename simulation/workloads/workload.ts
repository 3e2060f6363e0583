// What a load under faults consists of: clients that do one step after the other, and a judge that knows what they were
// told.
import type { Consistency } from "../../cql/errors.ts"
import type { Random } from "../../runtime/random.ts"
import type { Client } from "../public-types.ts"

/** Rows of one read, values as text. */
export type Rows = readonly (readonly string[])[]

export interface Outcome {
  /** done: as asked. unknown: it may have taken effect, or do so later. refused: it never will. */
  readonly kind: "done" | "unknown" | "refused"
  /** Values as text, 'quoted' when they are text themselves. */
  readonly rows: Rows
}

export interface Session {
  /** At QUORUM unless said. Throws for an error that no fault explains; `expected`: further errors that one does. */
  ask(text: string, consistency?: Consistency, expected?: RegExp): Promise<Outcome>
  /** Where the session has one: a client with a driver's values. */
  readonly client?: Client
}

export interface Verdict {
  /** Must never be seen at QUORUM, not even before hints, replays and views have caught up. */
  readonly wrong: readonly string[]
  /** Must be gone once they have. */
  readonly unfinished: readonly string[]
}

export interface Workload {
  readonly name: string
  readonly clients: number
  /** Statements that make its tables. Run before the first round. */
  readonly schema: readonly string[]
  /** REQUIRES: a client's next step begins when its last one has ended. */
  step(client: number, session: Session, random: Random): Promise<void>
  /** What to read to see everything that counts now. Asked between rounds, when no step runs. */
  reads(): readonly string[]
  /** Judges the answers to `reads()`, in their order. */
  judge(answers: readonly Rows[]): Verdict
  /** Judges by asking, once all faults are over. Throws while something is wrong. */
  check?(session: Session): Promise<void>
  /** Steps so far, and how many of them nobody knows the outcome of. */
  readonly steps: number
  readonly unknown: number
  /** Between rounds: tables that are spoiled are made anew. */
  renew?(session: Session): Promise<void>
}

/** Far from any clock, so that counted timestamps are never taken for late writes. */
export const FIRST_TIMESTAMP = 4_000_000_000_000_000

/** What only one of the two has. */
export function differing<T>(one: ReadonlySet<T>, other: ReadonlySet<T>): T[] {
  return [...[...one].filter((value) => !other.has(value)), ...[...other].filter((value) => !one.has(value))]
}

/** Counts a step of the workload by how it ended, and hands the outcome on. */
export function counted(workload: { steps: number; unknown: number }, outcome: Outcome): Outcome {
  workload.steps++
  if (outcome.kind === "unknown") workload.unknown++
  return outcome
}
