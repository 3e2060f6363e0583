// Statements that read before they write: operations on lists by index or by value. The rows are read at the write's own
// consistency level, one partition after the other, and the statement encoded with what was found.
//
// Two such writes at once may both start from the same list: as in Cassandra, only conditional updates exclude that.
//
// What is written belongs to the metadata epoch at which the reads began: a TRUNCATE since then makes it void. One that came
// during the reads makes them worthless: they are done again.
import { type Consistency, InvalidRequestError, consistencyName } from "../../cql/errors.ts"
import type { PriorRows } from "../../cql/plan.ts"
import type { BoundValues, QueryOptions } from "../../cql/request.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import type { Epoch } from "../../data/schema.ts"
import { Buffer } from "../../runtime/pure.ts"
import type { ClusterMetadata } from "../cluster/cluster-metadata.ts"
import type { NodeCoordinator } from "../node-coordinator.ts"
import type { Completion } from "../requests/coordinator.ts"

/** Throws InvalidRequestError for a level at which nothing can be read. */
export function validateForPriorReads(consistency: Consistency): void {
  if (consistency === CONSISTENCY.any) {
    throw new InvalidRequestError(`Write operation require a read but consistency ${consistencyName(consistency)} is not supported on reads`)
  }
}

export interface FoundRows {
  readonly prior: readonly PriorRows[]
  /** For Coordinator.write. */
  readonly readAt: Epoch
}

/** `start`: what is to be read, anew for each try. Rejects with RequestErrors. */
export async function runPriorReads(
  coordinator: NodeCoordinator, metadata: ClusterMetadata, start: () => readonly PriorRows[], consistency: Consistency,
): Promise<FoundRows> {
  const { trace } = coordinator.tracing
  for (;;) {
    const { epoch } = metadata.current()
    const prior = start()
    const reads = prior.flatMap((rows) => rows.reads)
    for (const { command, sink } of reads) {
      await new Promise<void>((resolve, reject) => {
        const completion: Completion = { done: (error) => (error === null ? resolve() : reject(error)) }
        coordinator.tracing.run(trace, () => coordinator.read(command, consistency, sink, completion))
      })
    }
    const snapshot = metadata.current()
    if (reads.every(({ command }) => snapshot.truncationEpoch(command.table.id) <= epoch)) return { prior, readAt: epoch }
  }
}

/** The values as they are now: those of a request go away with its frame. */
export function ownValues({ buffer, count, offsets, lengths, names }: BoundValues): BoundValues {
  // The buffer may hold many requests: only what is between the first value and the last is copied.
  // The length before the first belongs to it: rows take values with their lengths (cql/writes/simple-write.ts).
  let from = buffer.length
  let to = 0
  for (let index = 0; index < count; index++) {
    const length = lengths[index] as number
    if (length < 0) continue
    const offset = offsets[index] as number
    from = Math.min(from, Math.max(0, offset - 4))
    to = Math.max(to, offset + length)
  }
  const own = offsets.slice(0, count).map((offset, index) => ((lengths[index] as number) < 0 ? 0 : offset - from))
  return { buffer: Buffer.from(buffer.subarray(from, to)), count, offsets: own, lengths: lengths.slice(0, count), names: names === null ? null : [...names] }
}

export function ownOptions(options: QueryOptions): QueryOptions {
  const { pagingState } = options
  return { ...options, values: ownValues(options.values), pagingState: pagingState === null ? null : Buffer.from(pagingState) }
}
