// When a view is brought up to date (docs/reference/view-refresh.md): questions about the options that say so.
import type { ViewDescriptor, ViewMaintenance } from "./schema.ts"

/** A table, resolved or not. */
interface MaybeView {
  readonly view: ViewDescriptor | null
}

export const DEFAULT_MAINTENANCE: ViewMaintenance = {
  refresh: "immediate",
  isSynchronous: false,
  isDeferred: false,
  maxStalenessSeconds: 0,
  sinceSeconds: 0,
}

export function maintenanceOf({ view }: MaybeView): ViewMaintenance {
  return view?.maintenance ?? DEFAULT_MAINTENANCE
}

/** Every write to the base table updates the view. */
export function isImmediate(view: MaybeView): boolean {
  const { refresh, isDeferred } = maintenanceOf(view)
  return refresh === "immediate" && !isDeferred
}

/** A write to the base table is acknowledged only when the view has it. */
export function isSynchronous(view: MaybeView): boolean {
  return maintenanceOf(view).isSynchronous && isImmediate(view)
}
