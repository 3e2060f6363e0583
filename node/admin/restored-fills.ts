// Carries the records of filled tables (data/views/fills.ts) through backups, in which they are part of the schema.
import type { Snapshot } from "../../coordinator/cluster/cluster-metadata.ts"
import type { FillRecords } from "../../coordinator/cluster/fill-records.ts"
import { proposeDerived } from "../../coordinator/cluster/propose-derived.ts"
import { restoredRecord } from "../../coordinator/views/fills/next-records.ts"
import { portableSources } from "../../coordinator/views/fills/source-changes.ts"
import { bucketsOf } from "../../cql/fills/time-buckets.ts"
import { withWronglyClosed } from "../../cql/fills/wrong-buckets.ts"
import { resolveSchema } from "../../data/schema/resolve-schema.ts"
import type { FillRecord } from "../../data/schema/fill-descriptors.ts"
import { fillingViewOf } from "../../data/views/fills.ts"
import { type ListedInterval, interval, mergedIntervals } from "../../data/views/listed-intervals.ts"
import type { Schema, SchemaDescriptor, TableDescriptor, TableSchema } from "../../data/schema/schema.ts"
import { withEditedTables } from "../../data/schema/schema-changes.ts"
import type { NodeParts } from "../wiring/wire-node.ts"

interface Backup {
  readonly isMerge: boolean
  readonly schema: SchemaDescriptor
  readonly takenAt: string | undefined
}

/** No view may write under such a record. It first gets its own, which lists the buckets of the time in between. */
export function withFillRecords(
  schema: SchemaDescriptor,
  { fills: records, schema: current }: Snapshot,
): SchemaDescriptor {
  const filled = schema.keyspaces.flatMap(({ tables }) => tables.filter(({ id }) => id in records))
  return withEditedTables(schema, filled, (table) => {
    const { epoch: _, ...record } = records[table.id] as FillRecords[number]
    return { ...table, filled: { ...record, ...portableSources(record, current), version: "" } }
  })
}

/** Gives the table `to` the record of a backup's table, if that has one. It is safe to repeat. */
export async function restoreFillRecord(
  { metadata, ports: { clock } }: NodeParts,
  { id, filled: stored, truncationEpoch, uuid }: TableDescriptor,
  to: Pick<TableDescriptor, "keyspace" | "name">,
  { isMerge, schema: backupSchema, takenAt = "" }: Backup,
): Promise<void> {
  if (stored === undefined) return
  // The restore compiles the view again, and only its stored plan tells which buckets it has closed too early.
  const resolved = resolveSchema(backupSchema, [])
  const view = fillingViewOf(resolved, resolved.tableById(id) as TableSchema)
  const filled = view === null ? stored : withWronglyClosed(stored, view, backupSchema)
  const backupMs = filled.backupMs ?? Date.parse(takenAt)
  const backup = Number.isNaN(backupMs) ? filled : { ...filled, backupMs }
  await proposeDerived({ metadata, clock }, ({ schema, fills }) => {
    const table = schema.table(to.keyspace, to.name)
    if (table === null) return null
    const own = fills[table.id]
    // A view refills the open buckets of a truncated table at once, so even that restore is a merge.
    const record = restoredRecord(own, backup, isMerge && table.descriptor.truncationEpoch === truncationEpoch)
    const lost = own === undefined || table.descriptor.uuid === uuid ? [] : unfilledSince(backupMs, own, table, schema)
    const listed = mergedIntervals([...record.listed, ...lost])
    return { kind: "fill", table: table.id, expected: own?.epoch ?? 0, record: { ...record, listed } }
  })
}

/** Another table than the backup's has nothing from the time between the backup and its own first build. */
function unfilledSince(backupMs: number, own: FillRecord, table: TableSchema, schema: Schema): ListedInterval[] {
  const [view, builtMs] = [fillingViewOf(schema, table), own.kept.sinceMicros / 1000]
  if (!(backupMs < builtMs)) return []
  const cause = own.sources === undefined ? "behind" : "lost"
  if (view === null) return interval(backupMs, Math.ceil(builtMs), cause)
  return interval(bucketsOf(view).startOf(backupMs), bucketsOf(view).endOf(builtMs), cause)
}
