// Which views transactions may read, and which locks protect those reads (docs/internals/transactions.md).
import { ownerOf, shownName } from "../schema/logical-schema.ts"
import type { Schema, TableDescriptor, TableSchema } from "../schema/schema.ts"
import { type TableLookup, lookupIn, rootTables, upstreamOf } from "./stages.ts"
import { isSynchronous, maintenanceOf } from "./view-maintenance.ts"
import { hasParts } from "./view-parts.ts"

/** The name of a user's view or of a copy of it, but not of a part, an inner view or an index. */
const VERSION_NAME = /^[^$]+(\$new|\$old)?$/

/** Whether transactions may read the view. */
export function isAtomicView({ id }: Pick<TableSchema, "id">, schema: Schema): boolean {
  const view = schema.tableById(id)
  return view !== null && isSynchronous(view) && whyNotAtomic(view.descriptor, lookupIn(schema)) === null
}

/** Whether the view has REFRESH ON COMMIT and a transactional table, so that its user may expect it to be atomic. */
export function followsTransactions(view: TableDescriptor, byId: TableLookup): boolean {
  return maintenanceOf(view).isSynchronous && rootTables(view, byId).some((each) => each.transactionalMode)
}

/** Lists all that keeps a view from being atomic once it is built, or returns null. With `isScan`, it adds what that needs. */
export function whyNotAtomic(view: TableDescriptor, byId: TableLookup, isScan = false): string | null {
  const tables = rootTables(view, byId)
  const late = [view, ...upstreamOf(view, byId).filter((each) => each.view !== null && each.unstored === undefined)]
    .filter((each) => !maintenanceOf(each).isSynchronous)
    .map((each) => ownerOf(each, byId))
  const reasons = [...new Set(late.map(shownName))].map(
    (name) => `${name === shownName(ownerOf(view, byId)) ? "it" : `its source ${name}`} lacks REFRESH ON COMMIT`,
  )
  for (const { name, transactionalMode } of tables)
    if (transactionalMode === undefined) reasons.push(`its table ${name} lacks transactional_mode = 'full'`)
  const missing = missingScanOption(tables)
  if (missing !== null && needsTableLocks(view))
    reasons.push(`its ${view.unstored === undefined ? "stages" : "totals"} need ${missing}`)
  else if (missing !== null && isScan && reasons.length > 0) reasons.push(`a scan needs ${missing}`)
  return reasons.length === 0 ? null : reasons.join(", and ")
}

/** Whether no commit writes the view's partitions, so that even a read by key must lock its tables. */
export function needsTableLocks({ view, unstored }: TableDescriptor): boolean {
  return view?.isStaged === true || unstored !== undefined
}

/** Names the option and those of the tables that lack it, or returns null. */
export function missingScanOption(tables: readonly TableDescriptor[]): string | null {
  const names = tables.filter((table) => !hasSerialScans(table)).map(({ keyspace, name }) => `${keyspace}.${name}`)
  return names.length === 0 ? null : `the table option serial_scans = true on ${names.join(", ")}`
}

export function hasSerialScans({ view, lockedSinceMicros }: TableDescriptor): boolean {
  return view === null && lockedSinceMicros !== undefined
}

/** Whether transactions lock the partitions of this stored view when they write its entries. */
export function hasPartitionLocks(view: TableDescriptor): boolean {
  return view.lockedSinceMicros !== undefined || isAlwaysLocked(view)
}

/** Writers always lock these views. They lock any other once a transaction has asked to read it. */
export function isAlwaysLocked(view: TableDescriptor): boolean {
  return isSynchronous(view) && hasPlainEntries(view) && VERSION_NAME.test(view.name)
}

/** Whether the view only re-keys, filters or aggregates one table. */
export function hasPlainEntries({ view, unstored }: TableDescriptor): boolean {
  if (view === null || hasParts(view)) return false
  return (unstored ?? view.union ?? view.ranking ?? view.unnest ?? view.isStaged ?? view.partOf) === undefined
}
