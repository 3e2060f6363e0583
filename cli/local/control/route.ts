// What a route of the control server is, and what its handler receives. routes.ts lists the routes.
import type { LocalCluster } from "../../../node/local/local-cluster.ts"
import type { Journal } from "../journal.ts"

export interface ControlParts {
  readonly cluster: LocalCluster
  readonly directory: string
  /** The nodes' log output. */
  readonly logs: Journal
  /** The cluster's events, such as commands and node failures. */
  readonly events: Journal
  /** Prints the result of each command in the terminal that runs the cluster. */
  readonly print: (line: string) => void
}

export interface RouteContext extends ControlParts {
  readonly url: URL
  /** The decoded values of the path's `{placeholders}`. */
  readonly parameters: Readonly<Record<string, string>>
  /** The parsed JSON body, or undefined if the request has none. */
  readonly body: unknown
  /** Aborted when the client disconnects or the response has been sent. */
  readonly signal: AbortSignal
}

export interface Route {
  readonly method: "GET" | "POST" | "DELETE"
  /** For example "/v1/nodes/{node}". A placeholder matches one segment. */
  readonly path: string
  /** Set if the body is not parsed, so that it need not be JSON. */
  readonly ignoresBody?: true
  /** Resolves with the JSON response. A ControlError chooses the status; any other error is sent with status 409. */
  handle(context: RouteContext): Promise<object>
}

/** An error that is sent as {"error": message} with the given HTTP status. */
export class ControlError extends Error {
  readonly status: number

  constructor(status: number, message: string) {
    super(message)
    this.status = status
  }
}

/** Prints the result of a command, records it as an event of the cluster, and returns the response. */
export function done({ print, events }: ControlParts, text: string): { done: string } {
  print(text)
  events.add(null, text)
  return { done: text }
}
