// The types that users' programs see. This file imports nothing, so that its declarations stand alone.

/** "node1" is the first address. */
export type NodeName = `node${number}`

export type ConsistencyName =
  | "ANY"
  | "ONE"
  | "TWO"
  | "THREE"
  | "QUORUM"
  | "ALL"
  | "LOCAL_QUORUM"
  | "EACH_QUORUM"
  | "SERIAL"
  | "LOCAL_SERIAL"
  | "LOCAL_ONE"

export interface ResultSet {
  /**
   * All rows, by column name. Values are those of cassandra-driver; bigint, counter and varint are JavaScript's bigint.
   */
  readonly rows: readonly Record<string, unknown>[]
  /** False for a conditional update whose condition did not hold. */
  wasApplied(): boolean
}

export interface StatementFailure extends Error {
  /**
   * unknown: it may have taken effect, or do so later. refused: it never will. invalid: no fault explains the error.
   */
  readonly outcome: "unknown" | "refused" | "invalid"
}

/** Talks to one node until that ends, then to another. It never retries, and runs one statement at a time. */
export interface Client {
  /** At QUORUM unless told. `parameters` stand for the question marks. Rejects with a StatementFailure. */
  execute(
    statement: string,
    parameters?: readonly unknown[],
    options?: { readonly consistency?: ConsistencyName },
  ): Promise<ResultSet>
}

export interface WorkloadStep {
  readonly client: Client
  /** Which of the workload's clients this is, from 0. */
  readonly index: number
  /** Drawn from the seed. `Math.random`, `Date.now` and timers throw in a simulation. */
  readonly random: { below(bound: number): number; float(): number; uuid(): string }
}

/** What the function `workload` of a user's module returns. It is called anew for every run. */
export interface UserWorkload {
  /** Run before any fault. The keyspace `ks` exists. */
  readonly schema: readonly string[]
  /** How many do steps at the same time; 3 unless told. */
  readonly clients?: number
  /** A StatementFailure that a fault explains ends the step. Anything else that is thrown fails the run. */
  step(step: WorkloadStep): Promise<void>
  /** Called when all faults are over, and again for a minute while it throws or answers false. Then the run fails. */
  check(client: Client): Promise<boolean | void>
}

/** A statement, as the node that coordinated it saw it. */
export interface Activity {
  /** Counts the statements of the coordinator's process. */
  readonly sequence: number
  /** Microseconds since 1970, by the coordinator's clock. */
  readonly startedAtMicros: number
  readonly statement: string
  /** Of a prepared statement, as literals. */
  readonly values: readonly string[]
  readonly consistency: string
  readonly coordinator: string
  /** Those that did their part and said so, also after the client had its answer. */
  readonly replicas: readonly string[]
  /** Replicas for which a hint was kept. */
  readonly hinted: readonly string[]
  /** Each view and node that has taken an entry for it, in the order in which the coordinator heard of it. */
  readonly viewUpdates: readonly { readonly view: string; readonly node: string }[]
  /** Null: it still runs. */
  readonly durationMicros: number | null
  readonly error: string | null
}
