// What each view stores, with its hidden tables. A row counts once for each replica, and for each SSTable that has it.
import type { LocalStore } from "../../../data/store/local-store.ts"
import { userViews, withHiddenTables } from "../../../data/schema/logical-schema.ts"
import type { Schema, TableId } from "../../../data/schema/schema.ts"

/** Serialized as JSON; property names are part of the format. */
export interface StoredSize {
  readonly rows: number
  readonly bytes: number
}

export function viewSizes({ keyspaces }: Schema, store: LocalStore): Record<TableId, StoredSize> {
  const sizes: Record<TableId, StoredSize> = {}
  for (const keyspace of keyspaces.values())
    for (const view of userViews(keyspace))
      sizes[view.id] = totalSize(withHiddenTables(keyspace, view).map(({ id }) => localSize(store, id)))
  return sizes
}

export function localSize(store: Pick<LocalStore, "stats">, table: TableId): StoredSize {
  const { memtableRows, diskRows, memtableUsedBytes, diskBytes } = store.stats(table)
  return { rows: memtableRows + diskRows, bytes: diskBytes + (memtableRows === 0 ? 0 : memtableUsedBytes) }
}

export function totalSize(sizes: readonly StoredSize[]): StoredSize {
  return sizes.reduce((sum, { rows, bytes }) => ({ rows: sum.rows + rows, bytes: sum.bytes + bytes }), {
    rows: 0,
    bytes: 0,
  })
}
