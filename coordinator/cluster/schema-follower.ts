// Brings the local store after the schema: new tables are known to it before anything can name them, and a table that was
// truncated is empty from the entry on. Called first by whoever owns the store, so that later subscribers find it done.
import { pushAll } from "../../data/arrays.ts"
import type { LocalStore } from "../../data/local-store.ts"
import type { TableSchema } from "../../data/schema.ts"
import type { ClusterMetadata, Snapshot, Unsubscribe } from "./cluster-metadata.ts"
import type { VoidedTables } from "./voided-tables.ts"

/** Every table of the snapshot that is stored, the system's and those of indexes included. */
export function storedTables(snapshot: Snapshot): TableSchema[] {
  const tables: TableSchema[] = []
  for (const keyspace of snapshot.schema.keyspaces.values()) {
    for (const table of keyspace.tables.values())
      if (table.kind !== "virtual") pushAll(tables, [table, ...table.indexes.map((index) => index.table)])
  }
  return tables
}

/**
 * Throws away what `next` truncates, and then makes `next` durable. Tables and their views lose their data one after the other: a node that
 * dies between them does it again at its next start, since `next` is committed. From the first on until the epoch counts nobody writes to them.
 */
export async function truncateFirst(
  store: LocalStore,
  voided: VoidedTables,
  next: Snapshot,
  previous: Snapshot,
  persist: () => Promise<void>,
): Promise<void> {
  // One that is new in `next` has nothing to lose.
  const tables = storedTables(next).filter(
    ({ id }) => previous.schema.tableById(id) !== null && next.truncationEpoch(id) > previous.truncationEpoch(id),
  )
  if (tables.length === 0) return persist()
  const ids = tables.map(({ id }) => id)
  voided.begin(next.epoch, ids)
  try {
    // All at once: a write between the truncations of a table and of its view would be in one of them.
    await Promise.all(ids.map((id) => store.truncate(id)))
    await persist()
  } catch (error) {
    // Until it is tried again writes go on. They were made before it, and will be void.
    voided.interrupt()
    throw error
  }
}

export function followSchema(metadata: ClusterMetadata, store: LocalStore, voided: VoidedTables): Unsubscribe {
  return metadata.subscribe((next, previous) => {
    if (next.schema !== previous.schema) store.setTables(storedTables(next))
    voided.end()
  })
}
