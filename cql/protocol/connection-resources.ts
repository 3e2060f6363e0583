// The handler, caches, limits and memory counters that all connections of one server share.
import type { ReportBug } from "../../runtime/bugs.ts"
import type { ErrorCode } from "../errors.ts"
import type { RequestHandler } from "../request.ts"
import type { Authenticator } from "./authenticator.ts"
import type { RequestDecoder } from "./request-decoder.ts"
import type { ColumnsCache } from "./result-rows.ts"

export interface ConnectionResources {
  readonly handler: RequestHandler
  readonly decoder: RequestDecoder
  readonly columns: ColumnsCache
  readonly errors: Map<ErrorCode, number>
  readonly cqlVersion: string
  /** Null if authentication is disabled. */
  readonly authenticator: Authenticator | null
  readonly maxFrameSize: number
  readonly maxInFlightRequests: number
  readonly maxInFlightBytes: number
  /** The limit on the bytes of in-flight requests across all connections. `totalBytes` is the current amount. */
  readonly maxTotalBytes: number
  totalBytes: number
  /** The number of requests in flight that are not known to be read-only. */
  possibleWrites: number
  readonly earlyFlushBytes: number
  readonly maxGatheredBytes: number
  /** The bytes of partially received requests, across all connections. */
  gatheredBytes: number
  readonly maxUnsentBytes: number
  /** The bytes of responses that are waiting for slow clients to read them, across all connections. */
  unsentBytes: number
  readonly reportBug: ReportBug
}
