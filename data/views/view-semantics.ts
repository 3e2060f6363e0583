// The semantics of a view. Descriptors store only 'sql'.
import type { TableDescriptor, TableSchema, ViewDescriptor, ViewSemantics } from "../schema/schema.ts"

export function semanticsOf(view: ViewDescriptor | null): ViewSemantics {
  return view?.semantics ?? "cql"
}

/** Whether the view has a stamp (`featureLevel`), and has not kept the plan of a view without one. */
export function hasCurrentPlan({ view, featureLevel, hasEarlierPlan }: TableDescriptor): boolean {
  return view !== null && featureLevel !== undefined && hasEarlierPlan !== true
}

/** Whether this is a copy of a view with which a stage reads the rows whose expressions fail. */
export function isTolerant({ view }: TableSchema): boolean {
  return view?.toleratesFailures === true || view?.toleratesRowWork === true
}
