// CQL refuses most comparisons with a null value, and ignores some. In a read under 'sql' they match no row, whether the
// column is in the view's key or not. Binding such a value throws, so that other requests pay nothing for the rule.
import { InvalidRequestError } from "../errors.ts"
import type { Limit, Tuple } from "../expressions/select-restriction.ts"
import type { BoundValues } from "../request.ts"

type Filter<Row> = (values: BoundValues) => (row: Row) => boolean

export class NullComparisonError extends InvalidRequestError {}

/** Only the values before a null can decide a comparison of tuples: `(a, b) >= (1, null)` means `a > 1`. */
export function includesBound({ inclusive, width = 0 }: Limit, tuple: Tuple): boolean {
  return inclusive && tuple.length >= width
}

/** Returns a filter that rejects every row if it is bound to such a value. */
export function falseIfNull<Row>(filter: Filter<Row>): Filter<Row> {
  return (values) => {
    try {
      return filter(values)
    } catch (error) {
      if (error instanceof NullComparisonError) return () => false
      throw error
    }
  }
}
