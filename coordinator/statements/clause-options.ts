// Applies a statement's USING TIMEOUT and BYPASS CACHE to the options of one request.
import type { RequestClauses } from "../../cql/plan.ts"
import type { BoundValues, QueryOptions } from "../../cql/request.ts"
import type { Clock } from "../../runtime/clock.ts"

/** If the options already have a deadline, as in a batch, the earlier one holds. Throws InvalidRequestError. */
export function withClauses(
  options: QueryOptions,
  clauses: RequestClauses,
  values: BoundValues,
  clock: Clock,
): QueryOptions {
  const timeoutMs = clauses.timeoutMs(values)
  const deadlineMs =
    timeoutMs === undefined
      ? options.deadlineMs
      : Math.min(clock.monotonicMs() + timeoutMs, options.deadlineMs ?? Infinity)
  return { ...options, deadlineMs, bypassesCache: clauses.bypassesCache }
}
