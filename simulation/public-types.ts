// The public types of the package. This file has no imports, so that its declaration file is self-contained.

/** The name of a node. "node1" is the node with the first address. */
export type NodeName = `node${number}`

/** The name of a data centre, which stands for all its nodes. node1 is in "datacenter1". */
export type DataCenterName = `datacenter${number}`

/** The name of a consistency level. */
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

/** The result of `Client.execute`. */
export interface ResultSet {
  /**
   * All rows of the result, as objects keyed by column name. Values have the types that cassandra-driver uses; bigint,
   * counter and varint columns are JavaScript bigints.
   */
  readonly rows: readonly Record<string, unknown>[]
  /** Returns false if the statement was a conditional update whose condition did not hold, and true otherwise. */
  wasApplied(): boolean
}

/** The error with which `Client.execute` rejects. */
export interface StatementFailure extends Error {
  /**
   * The outcome of the failed statement:
   * - "unknown": it may have taken effect, or may still do so (after a timeout, for example).
   * - "refused": it has not taken effect and never will.
   * - "invalid": no injected fault explains the error (a syntax error, for example).
   */
  readonly outcome: "unknown" | "refused" | "invalid"
}

/**
 * The client that a workload uses. It is connected to one node at a time, and switches to another if that node goes
 * down. It runs one statement at a time and never retries.
 */
export interface Client {
  /**
   * Executes a statement, at QUORUM by default. `parameters` are bound to its `?` markers. Rejects with a
   * StatementFailure.
   */
  execute(
    statement: string,
    parameters?: readonly unknown[],
    options?: { readonly consistency?: ConsistencyName },
  ): Promise<ResultSet>
}

/** The argument of `UserWorkload.step`. */
export interface WorkloadStep {
  readonly client: Client
  /** The index of this client among the workload's clients, starting at 0. */
  readonly index: number
  /**
   * A random generator derived from the seed. Use it instead of `Math.random`, which throws in a simulation, as do
   * `Date.now` and timers.
   */
  readonly random: { below(bound: number): number; float(): number; uuid(): string }
}

/**
 * A custom workload for `belvedere simulate` and scenarios. A workload module exports a function `workload` that
 * returns one of these. That function is called again for every run.
 */
export interface UserWorkload {
  /** CQL statements that are executed before the first step. The keyspace `ks` already exists. */
  readonly schema: readonly string[]
  /** The number of clients that run steps concurrently. Defaults to 3. */
  readonly clients?: number
  /**
   * Performs one step for one client, and is called repeatedly. A StatementFailure with the outcome "unknown" or
   * "refused" only ends the step. Any other exception fails the run.
   */
  step(step: WorkloadStep): Promise<void>
  /**
   * Verifies the data after all faults have ended. If it throws or returns false, it is retried for up to a minute,
   * after which the run fails.
   */
  check(client: Client): Promise<boolean | void>
}

/** An entry of the activity log: one statement, as its coordinator saw it. */
export interface Activity {
  /** The statement's sequence number on its coordinator, counted from the start of that node's process. */
  readonly sequence: number
  /** The start time, in microseconds since the Unix epoch by the coordinator's clock. */
  readonly startedAtMicros: number
  readonly statement: string
  /** The bound values of a prepared statement, as CQL literals. */
  readonly values: readonly string[]
  readonly consistency: string
  /** The name of the coordinator, such as "node1". */
  readonly coordinator: string
  /**
   * The replicas that reported reading or writing for the statement, including those that did so after the client had
   * its response.
   */
  readonly replicas: readonly string[]
  /** The replicas for which the coordinator set out to store a hint. */
  readonly hinted: readonly string[]
  /**
   * Each materialized view that the statement updated, with the node that applied the update, in the order in which the
   * coordinator learned of them.
   */
  readonly viewUpdates: readonly { readonly view: string; readonly node: string }[]
  /** The duration in microseconds, or null if the statement is still running. */
  readonly durationMicros: number | null
  /** The error with which the statement failed, or null. */
  readonly error: string | null
}
