// Under 'cql' a sum of integers wraps around, as in Cassandra. Its state is exact, so computing the result shows that.
import type { TableSchema } from "../../data/schema.ts"
import { shownFullName } from "../../data/logical-schema.ts"

export const WRAPPED_SUM = "has a sum that has wrapped around: use semantics = 'sql', or cast its argument to varint"

let count = 0

/** To detect a wrapped sum in synchronous work, compare this before and after it. */
export function wrappedSums(): number {
  return count
}

export function noteWrappedSum(): void {
  count++
}

/** Adds the warning to those of a read, if the sum is one of a view's own. */
export function withWrapWarning(warnings: readonly string[], table: TableSchema): readonly string[] {
  if ((table.view?.groups ?? table.view?.ranking) === undefined || hasWrapWarning(warnings)) return warnings
  return [...warnings, `Materialized view ${shownFullName(table)} ${WRAPPED_SUM}`]
}

export function hasWrapWarning(warnings: readonly string[]): boolean {
  return warnings.some((text) => text.endsWith(WRAPPED_SUM))
}
