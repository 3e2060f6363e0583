// `nodetool import`: reads one table of a local snapshot and writes its rows to their present owners. Each write waits
// for other nodes, so several are in flight at once.
import type { TableId, TableSchema } from "../../data/schema.ts"
import type { Clock } from "../../runtime/clock.ts"
import { Buffer, type MaybePromise } from "../../runtime/pure.ts"
import type { StoreOperations } from "../../storage/store-operations.ts"
import { OperationError } from "./operation-error.ts"
import { retriedWrite } from "./retried-write.ts"
import { isTransactional } from "../../data/transactional.ts"

/** The import waits for its writes whenever they reach either limit. */
const MAX_WRITES = 256
const MAX_BYTES = 1 << 20

export interface ImportParts {
  readonly storage: StoreOperations
  readonly clock: Clock
  /** Starts a snapshot import; see NodeCoordinator.beginImport. */
  beginImport(): (mutation: Buffer) => MaybePromise<boolean>
}

/** Imports the table with the id `from` in the snapshot. Resolves with the number of rows once all owners have them. */
export async function importSnapshot(
  parts: ImportParts,
  snapshot: string,
  from: TableId,
  table: TableSchema,
): Promise<number> {
  const name = `${table.keyspace}.${table.name}`
  if (isTransactional(table) || table.descriptor.isTransactionState)
    throw new OperationError(
      `Cannot import into transactional table ${name}: import into an ordinary table, and copy the rows`,
    )
  const advice = `Some rows of ${name} are not imported: run the import again when all nodes are up`
  const write = parts.beginImport()
  const deliver = async (mutation: Buffer): Promise<void> => {
    if (!(await retriedWrite(parts.clock, advice, () => write(mutation))))
      throw new OperationError(`${name} was truncated or dropped while the snapshot was being imported`)
  }
  let batch: Buffer[] = []
  let bytes = 0
  const flush = async (): Promise<void> => {
    // Wait for all writes before throwing, so that none is retried after the command has failed.
    const outcomes = await Promise.allSettled(batch.map(deliver))
    for (const outcome of outcomes) if (outcome.status === "rejected") throw outcome.reason
    batch = []
    bytes = 0
  }
  const { rows } = await parts.storage.importSnapshot(snapshot, from, table.id, (mutation) => {
    batch.push(Buffer.from(mutation))
    bytes += mutation.length
    return batch.length < MAX_WRITES && bytes < MAX_BYTES ? undefined : flush()
  })
  await flush()
  return rows
}
