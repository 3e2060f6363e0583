// The format of requests.jsonl, which a node started with --record-requests writes to its data directory.
//
// Each line is a JSON object. A process begins with {"version":1}, after a newline that ends any line torn by a crash.
// The other lines are parts of RequestRecords: lines with the same `id` are merged, and later properties win. A request
// writes a line before its mutation leaves the coordinator, so a write that took effect is in the file even if the node
// was killed. The line {"fullAtMs":...} ends a file that has reached its size limit.
//
// Property names are part of the format. Keys and values are JSON text; long ones are cut and end in a hash.

export const REQUEST_FILE = "requests.jsonl"
export const REQUEST_FILE_VERSION = 1

/** Matches the end of a value that was cut. */
export const CUT_SUFFIX = /\.{3}#[\da-f]{12}$/

/** The `row` of static cells, and of a range tombstone, whose bounds are not recorded. */
export const STATIC_ROW = "(static)"
export const ROW_RANGE = "(range)"
/** The `column` of a row marker. */
export const ROW_MARKER = ""

/**
 * A cell, row marker or tombstone. A tombstone has no `value`, and covers everything below the last of `row`, `column`
 * and `path` that it has.
 */
export interface RecordedCell {
  /** The clustering, such as `day = 3`. It is empty in a table without clustering columns. */
  readonly row?: string
  readonly column?: string
  readonly path?: string
  readonly value?: string
  /** The size of a value that was cut. */
  readonly bytes?: number
  readonly timestamp: number
  /** In seconds since 1970. */
  readonly expiresAt?: number
}

export interface RecordedPartition {
  /** "keyspace.table". */
  readonly table: string
  /** The partition key, such as `id = 7`. */
  readonly key: string
  readonly cells: RecordedCell[]
  /** In a read, the rows whose absence from `cells` means that they were not found. */
  covered?: "all" | readonly string[]
}

/** How the execution of a write ended: it is on at least one replica, on none, or the coordinator cannot tell. */
export type Effect = "applied" | "none" | "unknown"

export interface RequestRecord {
  readonly id: string
  /** The arrival on the machine's real clock, which clock faults do not move. */
  readonly atMs: number
  /** The arrival on the machine's monotonic clock, which all processes share. */
  readonly startMicros: number
  readonly connection: string
  /** The text, without passwords and cut to a maximum length. */
  readonly statement: string
  readonly values: readonly string[]
  /** The column of each of `values`, or null if its marker is not named after one. */
  readonly boundColumns?: readonly (string | null)[]
  /** The columns of the request's tables that are masked or look secret. Their values are recorded like any other. */
  readonly secretColumns?: readonly string[]
  /** The tables that the request is meant to write, even if it was not executed. */
  readonly targets?: readonly string[]
  /** True if the request runs as a transaction, whose reads and writes are not recorded. */
  readonly isTransaction?: boolean
  /** A hash of the whole text and all values. A retry has the same fingerprint. */
  readonly fingerprint: string
  readonly consistency: string
  /** The default timestamp that the client sent, in microseconds. */
  readonly timestamp?: number
  /** The tables that the request may have changed in ways that `writes` does not show, as TRUNCATE does. */
  readonly resets?: readonly string[]
  readonly isCounter?: boolean
  /** For a conditional update, the columns in its conditions. ROW_MARKER stands for IF [NOT] EXISTS. */
  readonly tested?: readonly string[]
  /** For a SELECT, the columns that its result depends on. */
  readonly selected?: readonly string[]
  /** The asynchronous views that a query reads, each with the tables that feed it. */
  readonly asynchronous?: readonly { readonly view: string; readonly tables: readonly string[] }[]
  /** The views that a WAIT FOR VIEW covers, including those that they select from. */
  readonly awaited?: readonly string[]
  /** The time by which a read decided what had expired. */
  readonly nowSeconds?: number
  /** For a conditional update, the mutations of all its Paxos rounds. */
  readonly writes?: readonly RecordedPartition[]
  readonly reads?: readonly RecordedPartition[]
  /** True if the request wrote or read more than a record holds. */
  readonly isPartial?: boolean
  /** Absent if the request was not executed, or the node was killed first. */
  readonly effect?: Effect
  /** The time of the response or, if there was none, of the end of the execution. */
  readonly endMicros?: number
  /** "ok", "not applied" or the name of an error. Absent if the client got no response. */
  readonly response?: string
}
