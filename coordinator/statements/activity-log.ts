// The most recent statements that this node coordinated, and which nodes took part in each. It backs the virtual table
// system_views.activity.
//
// While the log is on, every request is traced (tracing.ts) and its session is kept here. An entry is derived from the
// session's trace events when the log is read. An entry can therefore still grow after the client has its response, and
// it omits a node whose trace report was lost.
import type { NodeId } from "../../runtime/network.ts"
import type { Buffer } from "../../runtime/pure.ts"
import type { TraceEvent, TraceReport } from "../requests/trace-parts.ts"

export const MAX_ACTIVITY = 100_000
/** The log may take this many bytes for each entry of its capacity, and at least MIN_BUDGET_BYTES in all. */
const BUDGET_BYTES_PER_ENTRY = 4096
const MIN_BUDGET_BYTES = 16 * 1024 * 1024
/**
 * Matches the reads of system tables that are not logged: the drivers' own queries, reads of traces, and queries of
 * this log.
 */
const SYSTEM_READ = /^\s*select\s[^']*?\bfrom\s+"?system(_schema|_views|_virtual_schema|_traces)?"?\./i

export interface NodeEvent {
  readonly from: NodeId
  readonly event: TraceEvent
}

/** The part of a TraceSession that the log uses. */
export interface LoggedSession {
  /** The trace session id. */
  readonly session: Buffer
  readonly coordinator: NodeId
  readonly description: { readonly parameters: ReadonlyMap<string, string>; readonly startedAtMicros: number }
  /** The statement's text, truncated and with passwords removed. */
  readonly statement: string
  readonly events: readonly NodeEvent[]
  /** Zero while the request is still running. */
  readonly durationMicros: number
  readonly error: string | null
  /** Whether the trace is also written to system_traces. */
  readonly isForTables: boolean
  /** An estimate of the memory that it holds. */
  readonly sizeBytes: number
  /** Called with each increase of `sizeBytes`. */
  onGrowth: ((bytes: number) => void) | null
  reported(from: NodeId, report: TraceReport): void
}

/** One logged statement. The fields are described in docs/reference/activity.md. */
export interface ActivityEntry {
  readonly sequence: number
  readonly startedAtMicros: number
  readonly durationMicros: number | null
  readonly statement: string
  readonly values: string[]
  readonly consistency: string
  readonly error: string | null
  readonly coordinator: string
  readonly replicas: string[]
  readonly hinted: string[]
  readonly viewUpdates: { readonly view: string; readonly node: string }[]
}

export class ActivityLog {
  /** The sessions by id, oldest first. */
  readonly #sessions = new Map<string, LoggedSession>()
  #capacity = 0
  #dropped = 0
  #bytes = 0
  readonly #grown = (bytes: number): void => {
    this.#bytes += bytes
    this.#evict()
  }

  /** The maximum number of entries. Zero means that the log is off. */
  get capacity(): number {
    return this.#capacity
  }

  /** Sets the capacity, and evicts the oldest entries that no longer fit. */
  resize(capacity: number): void {
    this.#capacity = capacity
    this.#evict()
  }

  #evict(): void {
    const budgetBytes = Math.max(MIN_BUDGET_BYTES, this.#capacity * BUDGET_BYTES_PER_ENTRY)
    const fits = (): boolean => this.#sessions.size <= this.#capacity && this.#bytes <= budgetBytes
    if (fits()) return
    for (const [id, session] of this.#sessions) {
      this.#sessions.delete(id)
      this.#bytes -= session.sizeBytes
      session.onGrowth = null
      this.#dropped++
      if (fits()) return
    }
  }

  add(session: LoggedSession): void {
    if (this.#capacity === 0 || SYSTEM_READ.test(session.statement)) return
    this.#sessions.set(session.session.toString("latin1"), session)
    session.onGrowth = this.#grown
    this.#grown(session.sizeBytes)
  }

  find(id: Buffer): LoggedSession | undefined {
    return this.#sessions.get(id.toString("latin1"))
  }

  /**
   * The entries in the order in which their requests started. `nameOf` names nodes, except that `hinted` holds
   * addresses.
   */
  entries(nameOf: (node: NodeId) => string): ActivityEntry[] {
    return [...this.#sessions.values()].map((session, index) => entryOf(session, this.#dropped + index + 1, nameOf))
  }
}

function entryOf(session: LoggedSession, sequence: number, nameOf: (node: NodeId) => string): ActivityEntry {
  const {
    description: { parameters, startedAtMicros },
    events,
    statement,
    error,
  } = session
  /** The distinct pairs of the text that the pattern captures from an event and the node that recorded the event. */
  const found = (pattern: RegExp): (readonly [string, string])[] => [
    ...new Map(
      events.flatMap(({ from, event }) => {
        const what = pattern.exec(event.activity)?.[1]
        return what === undefined ? [] : [[`${from} ${what}`, [what, nameOf(from)]] as const]
      }),
    ).values(),
  ]
  const viewUpdates = found(/^Updating view (.+)/).map(([view, node]) => ({ view, node }))
  // View replicas and batch log replicas also record writes, but they are not replicas of the statement.
  const others = viewUpdates.map(({ view }) => view.slice(view.indexOf(".") + 1))
  if (found(/^(Determining replicas for atomic batch)/).length > 0) others.push("batches")
  const served = [
    ...found(/^Adding to (.+) memtable/).filter(([table]) => !others.includes(table)),
    ...found(/^(Read) \d+ live rows/),
  ]
  return {
    sequence,
    startedAtMicros,
    statement,
    durationMicros: session.durationMicros || null,
    error,
    values: [...parameters].filter(([name]) => name.startsWith("bound_var_")).map(([, value]) => value),
    consistency: parameters.get("consistency_level") ?? "",
    coordinator: nameOf(session.coordinator),
    replicas: [...new Set(served.map(([, node]) => node))],
    viewUpdates,
    hinted: found(/^Writing a hint for \/(.+)/).map(([address]) => address),
  }
}
