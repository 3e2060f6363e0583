// The reader's part of REFRESH ON COMMIT: the first page of a quorum read waits for the view's stages.
import { CONSISTENCY } from "../../cql/errors.ts"
import type { QueryOptions } from "../../cql/request.ts"
import type { TableSchema } from "../../data/schema.ts"
import { readersWait } from "../../data/view-maintenance.ts"
import { isSerial } from "../cluster/consistency.ts"
import type { ExecutorDeps } from "./executor-deps.ts"

/** Returns null if the read need not wait. Rejects with a RequestError. */
export function untilCurrent(
  { coordinator, viewJobs, clock }: ExecutorDeps,
  table: TableSchema,
  { consistency, pagingState, deadlineMs }: QueryOptions,
): Promise<void> | null {
  if (!readersWait(table) || pagingState !== null || isSerial(consistency)) return null
  const { clusterView: cluster, timeouts } = coordinator
  const isQuorum =
    consistency === CONSISTENCY.localQuorum ||
    cluster.requiredForRead(table.keyspace, consistency) >= cluster.requiredForRead(table.keyspace, CONSISTENCY.quorum)
  return isQuorum ? viewJobs.waits.forRead(table, "quorum", deadlineMs ?? clock.monotonicMs() + timeouts.readMs) : null
}
