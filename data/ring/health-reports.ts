// What each node reports for the Health page of the console.
// Nodes exchange these types as JSON; property names are part of the format.
import type { Ailment } from "./ailments.ts"
import type { Lateness } from "./lateness.ts"

/** The rate of the last minute, and the latencies of the last five to ten. */
export interface Traffic {
  readonly perSecond: number
  readonly medianMs: number
  readonly p99Ms: number
}

export interface TableName {
  readonly keyspace: string
  readonly table: string
}

export interface AilingPeer {
  readonly endpoint: string
  readonly cause: Ailment
  /** How long it has been ailing. */
  readonly seconds: number
}

/** Over the last five seconds. 100 is one core. */
export interface CpuUse {
  readonly processPercent: number
  /** The thread that serves all requests. */
  readonly mainThreadPercent: number
}

/** The rows that a node reports, by topic. */
export interface Reports {
  readonly release: {
    readonly release: string
    /** The peers that the node finds ailing. */
    readonly ailing: readonly AilingPeer[]
    /** The longest delay of its own event loop in the last minute. */
    readonly lateness: Lateness | null
  }
  readonly requests: {
    readonly reads: Traffic
    readonly writes: Traffic
    /** The timeouts, failures and refusals since the node started, by their error. */
    readonly errors: readonly (readonly [type: string, count: number])[]
    /** Null until it has been measured. */
    readonly cpu: CpuUse | null
  }
  readonly storage: {
    readonly sstableBytes: number
    /** The free space less what is reserved for flushes and metadata, or null if the node cannot store data. */
    readonly headroomBytes: number | null
    readonly compactions: number
    readonly sstablesBehind: number
    /** The table whose last repair is longest ago, of those that have had one. */
    readonly oldestRepair: (TableName & { readonly ageSeconds: number }) | null
    /** Whether a table's last repair is longer ago than half of its gc_grace_seconds. */
    readonly isRepairOverdue: boolean
    /** The tables with a range that has never been repaired. */
    readonly unrepairedTables: number
  }
  readonly deadData: TableName & { readonly cause: string; readonly bytes: number; readonly explanation: string }
  readonly slowStatements: TableName & {
    readonly query: string
    readonly times: number
    readonly meanMs: number
    readonly maxMs: number
    readonly ageSeconds: number
  }
  /** The rates are those of the last minute. The counts are those since the node started. */
  readonly costlyStatements: TableName & {
    readonly query: string
    readonly callsPerSecond: number
    readonly rowsExaminedPerSecond: number
    readonly calls: number
    readonly rowsExamined: number
    readonly rowsReturned: number
    /** These three describe its last client. */
    readonly remote: string
    readonly role: string | null
    readonly application: string | null
  }
}

export type Topic = keyof Reports

export interface Report<Row> {
  readonly rows: readonly Row[]
  readonly hasMore: boolean
}

export interface ClusterReport<Row> extends Report<Row & { readonly node: string }> {
  /** The nodes without a report. */
  readonly missing: readonly { readonly node: string; readonly reason: string }[]
}
