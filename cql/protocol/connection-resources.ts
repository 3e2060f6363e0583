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
  /** Null: nobody logs in. */
  readonly authenticator: Authenticator | null
  readonly maxFrameSize: number
  readonly maxInFlightRequests: number
  readonly maxInFlightBytes: number
  /** Of all connections; and what their requests take now. */
  readonly maxTotalBytes: number
  totalBytes: number
  readonly earlyFlushBytes: number
  readonly maxGatheredBytes: number
  /** Of requests whose end has not come yet, on all connections. */
  gatheredBytes: number
  readonly maxUnsentBytes: number
  /** Written for clients that do not read, on all connections. */
  unsentBytes: number
  readonly reportBug: ReportBug
}
