// The interface through which code adds events to a traced request. Code checks `CurrentTrace` for an active trace;
// there almost never is one, and that check is then the whole cost of tracing. A trace is one of:
//
//   session   on the client's coordinator. It collects the events of all parts and writes them to system_traces
//             (statements/tracing.ts)
//   part      another node's work for the request, or work that continues after the response. It reports once,
//             when it ends (trace-parts.ts)
import type { NodeId } from "../../runtime/network.ts"
import type { Buffer } from "../../runtime/pure.ts"

export interface Trace {
  /** The 16-byte session id, as returned to the client and stored in system_traces. */
  readonly session: Buffer
  /** The node that collects the session's events. */
  readonly coordinator: NodeId
  /** Adds an event. `activity` should be worded like Cassandra's trace events. */
  event(activity: string): void
  /** Records that a message of `size` bytes was sent to the node, so that the session expects a report from it. */
  asked(node: NodeId, message: string, size: number): void
  /**
   * Begins a part for work that continues independently. The caller must end it. Returns null if there are too many
   * parts.
   */
  fork(): TracePart | null
}

export interface TracePart extends Trace {
  /** Ends the part and sends its report. Calling it again has no effect. */
  end(): void
}

/**
 * Holds the trace of the code that is running now, or null. There is one per node. The trace does not follow
 * asynchronous continuations, which must restore it with `run`.
 */
export class CurrentTrace {
  trace: Trace | null = null

  run<T>(trace: Trace | null, work: () => T): T {
    const outer = this.trace
    this.trace = trace
    try {
      return work()
    } finally {
      this.trace = outer
    }
  }
}
