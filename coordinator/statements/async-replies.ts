// Completes requests whose work is asynchronous: finishes the trace session, and sends any error to the client.
import type { Reply } from "../../cql/request.ts"
import { clientErrorOf } from "../../cql/unexpected.ts"
import type { TraceSession } from "./tracing.ts"

/** Finishes the trace session when `work` ends. `work` sends the successful response itself. */
export function finishAsync(work: Promise<void>, reply: Reply, session: TraceSession | null): void {
  replyOnFailure(session === null ? work : work.then(() => session.finish()), reply, session)
}

/**
 * Handles only a failure of `work`. Use it when successful work passes the request on to code that finishes the
 * session.
 */
export function replyOnFailure(work: Promise<void>, reply: Reply, session: TraceSession | null): void {
  work.catch((error: unknown) => {
    session?.finish(error)
    reply.error(clientErrorOf(error))
  })
}
