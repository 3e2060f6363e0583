// Decides what a view promises its readers (docs/views/guarantees.md).
import type { Schema, TableSchema } from "./schema.ts"
import { isAtomicView } from "./transactional.ts"
import { maintenanceOf } from "./view-maintenance.ts"
import { isUnstored } from "./view-totals.ts"

export type ViewGuarantee = "asynchronous" | "synchronous" | "refreshed" | "atomic"

/** A deferred view gets the guarantee that it will have once it is built. */
export function guaranteeOf(table: TableSchema, schema: Schema): ViewGuarantee {
  if (isUnstored(table)) return "synchronous"
  const maintenance = { ...maintenanceOf(table), isDeferred: false }
  if (maintenance.refresh !== "immediate") return "refreshed"
  if (!maintenance.isSynchronous) return "asynchronous"
  return isAtomicView({ view: table.view && { ...table.view, maintenance } }, schema) ? "atomic" : "synchronous"
}
