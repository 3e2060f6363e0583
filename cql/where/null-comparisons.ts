// CQL refuses most comparisons with a null value, and ignores some. In a read under 'sql' they match no row, whether the
// column is in the view's key or not. Binding such a value throws, so that other requests pay nothing for the rule.
import { InvalidRequestError } from "../errors.ts"
import type { FilterSource } from "./row-filter.ts"

export class NullComparisonError extends InvalidRequestError {}

/** Returns a filter that rejects every row if it is bound to such a value. */
export function falseIfNull(filter: FilterSource): FilterSource {
  return (values) => {
    try {
      return filter(values)
    } catch (error) {
      if (error instanceof NullComparisonError) return () => false
      throw error
    }
  }
}
