// The records of filled tables (data/views/fills.ts) in the metadata log. They are kept apart from the schema, because each
// changes with every bucket, and a new schema would restart scrubs and checks of views.
import type { FillRecord } from "../../data/schema/fill-descriptors.ts"
import type { Epoch, SchemaDescriptor, TableId } from "../../data/schema/schema.ts"
import { assert } from "../../runtime/pure.ts"

/** By table id. Serialized as JSON; property names are part of the format. */
export type FillRecords = Readonly<Record<TableId, FillRecord & { readonly epoch: Epoch }>>

export const NO_FILLS: FillRecords = {}

/** Replaces a record, unless that has changed since the epoch `expected`, which is 0 for none. */
export interface FillChange {
  readonly kind: "fill"
  readonly table: TableId
  readonly expected: Epoch
  readonly record: FillRecord
}

/** Returns null if the change is rejected. */
export function withFillRecord(
  records: FillRecords,
  { table, expected, record }: FillChange,
  { schema, epoch }: { readonly schema: SchemaDescriptor; readonly epoch: Epoch },
): FillRecords | null {
  const before = records[table]
  if ((before?.epoch ?? 0) !== expected) return null
  assert(record.floorMs >= (before?.floorMs ?? -Infinity), "a floor never falls")
  return recordsWithin({ ...records, [table]: { ...record, epoch } }, schema)
}

/** Removes the records of dropped tables. */
export function recordsWithin(records: FillRecords, { keyspaces }: SchemaDescriptor): FillRecords {
  const ids = new Set(keyspaces.flatMap(({ tables }) => tables.map(({ id }) => id)))
  return Object.fromEntries(Object.entries(records).filter(([id]) => ids.has(Number(id))))
}
