// Decides what a view promises its readers (docs/views/guarantees.md).
import type { Schema, TableSchema } from "../schema/schema.ts"
import { whyNotAtomic } from "./atomic-views.ts"
import { lookupIn } from "./stages.ts"
import { maintenanceOf } from "./view-maintenance.ts"
import { storesRows } from "./view-forms.ts"

export type ViewGuarantee = "asynchronous" | "synchronous" | "refreshed" | "atomic"

/** A deferred view gets the guarantee that it will have once it is built. */
export function guaranteeOf(table: TableSchema, schema: Schema): ViewGuarantee {
  const { descriptor } = table
  const { refresh, isSynchronous } = maintenanceOf(table)
  if (refresh !== "immediate") return "refreshed"
  if (whyNotAtomic(descriptor, lookupIn(schema)) === null) return "atomic"
  return isSynchronous || !storesRows(table) ? "synchronous" : "asynchronous"
}
