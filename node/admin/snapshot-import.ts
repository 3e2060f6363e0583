// `nodetool import`: reads one table of a local snapshot and writes its rows to their present owners. Each write waits
// for other nodes, so several are in flight at once.
import type { TableId, TableSchema } from "../../data/schema.ts"
import type { Clock } from "../../runtime/clock.ts"
import { Buffer, type MaybePromise } from "../../runtime/pure.ts"
import type { StoreOperations } from "../../storage/store-operations.ts"
import { OperationError } from "./operation-error.ts"
import { retriedWrite } from "./retried-write.ts"
import { isTransactional } from "../../data/transactional.ts"
import type { TableLoads } from "./table-loads.ts"
import type { SnapshotInfo } from "../../storage/directory/snapshots.ts"
import { checkColumns } from "../../storage/snapshot-columns.ts"
import { isBuiltInKeyspace } from "../../data/built-in-keyspaces.ts"

/** The import waits for its writes whenever they reach either limit. */
const MAX_WRITES = 256
const MAX_BYTES = 1 << 20

export interface ImportParts {
  readonly storage: StoreOperations
  readonly clock: Clock
  readonly loads: TableLoads
  /** Starts a snapshot import; see NodeCoordinator.beginImport. */
  beginImport(): (mutation: Buffer) => MaybePromise<boolean>
}

/**
 * Each node has only its own files, so the load lasts until all that have some have imported. Resolves with the number of rows, and
 * the addresses of the nodes that are still awaited.
 */
export async function importSnapshot(
  parts: ImportParts,
  snapshot: SnapshotInfo,
  table: TableSchema,
): Promise<{ rows: number; awaitedNodes: string[] }> {
  const { loads } = parts
  const { name, table: from } = snapshot
  if (table.descriptor.isTransactionState) throw new OperationError("Cannot import the state of transactions")
  if (isTransactional(table)) loads.checkSupported("Importing into a transactional table")
  const isMarked = loads.isSupported && table.kind === "table" && !isBuiltInKeyspace(table.keyspace)
  // The automatic snapshots of one moment have a different name on each node.
  const id = `snapshots of ${from.keyspace}.${from.name}`
  if (!isMarked) return { rows: await writeRows(parts, name, from.id, table, () => true), awaitedNodes: [] }
  checkColumns(from, table.descriptor)
  await loads.begin(id, [table], true)
  await loads.setImported(id, table, false)
  // Only a transactional table cannot take rows without its mark.
  const takesRows = (): boolean => !isTransactional(table) || loads.tablesOf(id).some((each) => each.id === table.id)
  const rows = await writeRows(parts, name, from.id, table, takesRows)
  await loads.setImported(id, table, true)
  return { rows, awaitedNodes: await loads.awaitedNodes(id, table, snapshot) }
}

async function writeRows(
  parts: ImportParts,
  snapshot: string,
  from: TableId,
  table: TableSchema,
  takesRows: () => boolean,
): Promise<number> {
  const name = `${table.keyspace}.${table.name}`
  const advice = `Some rows of ${name} are not imported: run the import again when all nodes are up`
  const write = parts.beginImport()
  const deliver = async (mutation: Buffer): Promise<void> => {
    if (!(await retriedWrite(parts.clock, advice, () => write(mutation))))
      throw new OperationError(`${name} was truncated or dropped while the snapshot was being imported`)
  }
  let batch: Buffer[] = []
  let bytes = 0
  const flush = async (): Promise<void> => {
    if (!takesRows()) throw new OperationError(`The load of ${name} was ended while the snapshot was being imported`)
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
