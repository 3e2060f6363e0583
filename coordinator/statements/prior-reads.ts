// Statements that read before they write: operations on lists by index or by value. The rows are read at the write's own
// consistency level, one partition after the other, and the statement encoded with what was found.
//
// Two such writes at once may both start from the same list: as in Cassandra, only conditional updates exclude that.
//
// What is written belongs to the metadata epoch at which the reads began: a TRUNCATE since then makes it void. One that came
// during the reads makes them worthless: they are done again.
import { type Consistency, InvalidRequestError, consistencyName } from "../../cql/errors.ts"
import { ownValues } from "../../cql/own-values.ts"
import type { PriorRows } from "../../cql/plan.ts"
import type { QueryOptions } from "../../cql/request.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import { distinctReads } from "../../cql/writes/existing-rows.ts"
import type { Epoch } from "../../data/schema.ts"
import { Buffer } from "../../runtime/pure.ts"
import type { ClusterMetadata } from "../cluster/cluster-metadata.ts"
import type { NodeCoordinator } from "../node-coordinator.ts"
import type { Completion } from "../requests/coordinator.ts"

/** Throws InvalidRequestError for a level at which nothing can be read. */
export function validateForPriorReads(consistency: Consistency): void {
  if (consistency === CONSISTENCY.any) {
    throw new InvalidRequestError(
      `Write operation require a read but consistency ${consistencyName(consistency)} is not supported on reads`,
    )
  }
}

export interface FoundRows {
  readonly prior: readonly PriorRows[]
  /** For Coordinator.write. */
  readonly readAt: Epoch
}

/** `start`: what is to be read, anew for each try. Rejects with RequestErrors. */
export async function runPriorReads(
  coordinator: NodeCoordinator,
  metadata: ClusterMetadata,
  start: () => readonly PriorRows[],
  consistency: Consistency,
): Promise<FoundRows> {
  const { trace } = coordinator.tracing
  for (;;) {
    const { epoch } = metadata.current()
    const prior = start()
    const reads = distinctReads(prior.flatMap((rows) => rows.reads))
    for (const { command, sink } of reads) {
      await new Promise<void>((resolve, reject) => {
        const completion: Completion = { done: (error) => (error === null ? resolve() : reject(error)) }
        coordinator.tracing.run(trace, () => coordinator.read(command, consistency, sink, completion))
      })
    }
    const snapshot = metadata.current()
    if (reads.every(({ command }) => snapshot.truncationEpoch(command.table.id) <= epoch))
      return { prior, readAt: epoch }
  }
}

export function ownOptions(options: QueryOptions): QueryOptions {
  const { pagingState } = options
  return {
    ...options,
    values: ownValues(options.values),
    pagingState: pagingState === null ? null : Buffer.from(pagingState),
  }
}
