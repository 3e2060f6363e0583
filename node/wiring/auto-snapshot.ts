// Automatic snapshots: a node snapshots a table before truncating or dropping it, so that a mistake can be undone. It
// also does so before the cleanup that follows a lowered replication factor. Only base tables are included, because
// views are derived from the restored rows.
//
// A table opts out with allow_auto_snapshot = false, and a node with --no-auto-snapshot.
import type { Snapshot } from "../../coordinator/cluster/cluster-metadata.ts"
import type { MetadataState } from "../../coordinator/cluster/metadata-state.ts"
import { isHidden } from "../../data/schema/logical-schema.ts"
import type { Schema, TableDescriptor, TableSchema } from "../../data/schema/schema.ts"
import { changedDescriptors } from "../../data/schema/schema-changes.ts"
import { isResourceExhausted } from "../../storage/directory/errors.ts"
import type { SnapshotTable, StoreOperations } from "../../storage/store-operations.ts"
import type { Log } from "../support/log.ts"
import { snapshotScript } from "../../cql/describe/snapshot-script.ts"
import { originOf } from "../members/snapshot-identity.ts"

/**
 * Snapshots the tables that `next` truncates or drops; call it before `next` is applied. A snapshot that fails is
 * retried in the background. Rejects if a table's files cannot even be set aside for that, so that the change is retried.
 */
export async function takeAutoSnapshots(
  storage: StoreOperations,
  { self, previous }: { readonly self: number; readonly previous: Snapshot },
  next: MetadataState,
  nowMicros: number,
  log: Log,
): Promise<void> {
  const { schema, schemaDescriptor } = previous
  const { removed, added } = changedDescriptors(schemaDescriptor, next.schema)
  const nextTables = new Map(added.map((table) => [table.id, table]))
  const ended = removed.flatMap((table): { table: TableDescriptor; how: "truncated" | "dropped" }[] => {
    const later = nextTables.get(table.id)
    if (table.view !== null || !table.options.allowAutoSnapshot) return []
    if (later === undefined) return [{ table, how: "dropped" }]
    return later.truncationEpoch > table.truncationEpoch ? [{ table, how: "truncated" }] : []
  })
  const failed = (error: unknown): never => {
    const remedy = isResourceExhausted(error) ? "Free some space" : `Fix the cause (${String(error)})`
    log.error(`A DROP or TRUNCATE is waiting for its snapshot. ${remedy}, or restart with --no-auto-snapshot`)
    throw error
  }
  // Flush all tables first, or each retry would take another snapshot of those that fit.
  if (ended.length > 1) await storage.flush(ended.map(({ table }) => table.id)).catch(failed)
  for (const { table, how } of ended) {
    const name = `${how}-${Math.floor(nowMicros / 1000)}-${table.name}`
    const resolved = schema.tableById(table.id)
    if (resolved === null) continue
    const described = { ...snapshotTable(schema, resolved), origin: originOf(previous, table.keyspace, self) }
    await storage.snapshotOrSetAside(name, described).catch(failed)
  }
}

/**
 * Snapshots a table before some of its ranges are removed, unless it has a snapshot of this name. Quarantined files go
 * to NAME-unreadable. Rejects if that fails, in which case the rows must not be deleted.
 */
export async function preserveTable(
  storage: StoreOperations,
  schema: Schema,
  table: TableSchema,
  name: string,
): Promise<void> {
  const taken = new Set(storage.listSnapshots(table.id).map((info) => info.name))
  const described = snapshotTable(schema, table)
  if (!taken.has(name)) await storage.snapshot(name, [described], { isFlushed: true, mayCopy: true })
  if (!taken.has(`${name}-unreadable`)) await storage.snapshotQuarantined(`${name}-unreadable`, described)
}

/**
 * Describes a table for a snapshot: its id and its CREATE statements. A hidden view (a join's right side or a rebuild's
 * copy) has none.
 */
export function snapshotTable(schema: Schema, table: TableSchema): SnapshotTable {
  const keyspace = schema.keyspaces.get(table.keyspace)
  return {
    id: table.id,
    createStatement: keyspace === undefined || isHidden(table) ? null : snapshotScript(keyspace, table),
  }
}
