// The snapshot that a node takes of a table before it truncates or drops it, so that a slip of the hand can be undone. Of
// base tables only: views follow what comes back. Cleanup after a lowered replication factor takes one too.
// A table says no with allow_auto_snapshot, a node with --no-auto-snapshot.
import type { MetadataState } from "../../coordinator/cluster/snapshot.ts"
import type { Schema, SchemaDescriptor, TableDescriptor, TableSchema } from "../../data/schema.ts"
import { resolveSchema } from "../../data/resolve-schema.ts"
import type { SnapshotTable, StoreOperations } from "../../storage/store-operations.ts"
import type { Log } from "../support/log.ts"
import { tableElement } from "../../cql/describe/describe-elements.ts"
import { isHiddenView } from "../../data/shown-table.ts"

/** Before `next` is applied. A snapshot that fails is logged and does not hold up the cluster. */
export async function takeAutoSnapshots(
  storage: StoreOperations,
  before: MetadataState,
  next: MetadataState,
  nowMicros: number,
  log: Log,
): Promise<void> {
  const now = new Map(tablesOf(next.schema).map((table) => [table.id, table]))
  const ended = tablesOf(before.schema).flatMap((table): { table: TableDescriptor; how: "truncated" | "dropped" }[] => {
    const later = now.get(table.id)
    if (table.view !== null || !table.options.allowAutoSnapshot) return []
    if (later === undefined) return [{ table, how: "dropped" }]
    return later.truncationEpoch > table.truncationEpoch ? [{ table, how: "truncated" }] : []
  })
  if (ended.length === 0) return
  const schema = resolveSchema(before.schema, [])
  for (const { table, how } of ended) {
    const name = `${how}-${Math.floor(nowMicros / 1000)}-${table.name}`
    const resolved = schema.tableById(table.id)
    if (resolved === null) continue
    await storage.snapshot(name, [snapshotTable(schema, resolved)], { isFlushed: true }).catch((error: unknown) => {
      log.error(`No snapshot of ${table.keyspace}.${table.name} before it is ${how}: ${String(error)}`)
    })
  }
}

/** Before cleanup after a lowered replication factor. Rejects if the snapshot fails: the rows must stay then. */
export async function snapshotBeforeCleanup(
  storage: StoreOperations,
  schema: Schema,
  table: TableSchema,
  name: string,
): Promise<void> {
  if (table.kind !== "table" || !table.options.allowAutoSnapshot) return
  if (storage.listSnapshots().some((info) => info.name === name && info.table.id === table.id)) return
  await storage.snapshot(name, [snapshotTable(schema, table)], { isFlushed: true })
}

function tablesOf(schema: SchemaDescriptor): TableDescriptor[] {
  return schema.keyspaces.flatMap(({ tables }) => tables)
}

/** A table as a snapshot is told of it. */
export function snapshotTable(schema: Schema, table: TableSchema): SnapshotTable {
  const keyspace = schema.keyspaces.get(table.keyspace)
  return {
    id: table.id,
    createStatement: keyspace === undefined || isHiddenView(table) ? null : tableElement(keyspace, table).text(true),
  }
}
