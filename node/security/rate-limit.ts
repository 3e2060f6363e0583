// native_transport_max_requests_per_second: a token bucket that all clients of a node share, and that holds one
// second's requests.
import { OverloadedError } from "../../cql/errors.ts"
import type { RequestHandler } from "../../cql/request.ts"
import type { Clock } from "../../runtime/clock.ts"

/** Requests beyond the rate fail with OverloadedError, so that drivers try another node. */
export function rateLimited(handler: RequestHandler, perSecond: number, clock: Clock): RequestHandler {
  if (perSecond === Infinity) return handler
  let tokens = perSecond
  let filledMs = clock.monotonicMs()
  const admitted = (): RequestHandler => {
    const nowMs = clock.monotonicMs()
    tokens = Math.min(perSecond, tokens + ((nowMs - filledMs) * perSecond) / 1000)
    filledMs = nowMs
    if (tokens < 1) {
      throw new OverloadedError(
        `Request breached global limit of ${perSecond} requests/second. ` +
          "Server is currently in an overloaded state and cannot accept more requests.",
      )
    }
    tokens--
    return handler
  }
  return {
    readBegins: () => handler.readBegins?.(),
    readEnds: () => handler.readEnds?.(),
    query: (...request) => admitted().query(...request),
    prepare: (...request) => admitted().prepare(...request),
    execute: (...request) => admitted().execute(...request),
    batch: (...request) => admitted().batch(...request),
  }
}
