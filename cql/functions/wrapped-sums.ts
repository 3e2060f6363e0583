// On a table, a sum of integers wraps around, as in Cassandra. Its state is exact, so computing the result shows that.
import type { TableSchema } from "../../data/schema/schema.ts"
import type { ScalarFunction } from "./function.ts"
import { shownFullName } from "../../data/schema/logical-schema.ts"
import { compareValues } from "../../data/types/type-operations.ts"

const WRAPPED_SUM = "has a sum that has wrapped around: cast its argument to varint"
const NARROWED_SUM =
  "answers with a sum that has wrapped around in the type of its table's column: name the view for the exact sum"

let count = 0

/** To detect a wrapped sum in synchronous work, compare this before and after it. */
export function wrappedSums(): number {
  return count
}

export function noteWrappedSum(): void {
  count++
}

/** Returns the cast of an exact sum to a narrower type. `widen` is its inverse. */
export function notingWraps(narrow: ScalarFunction, widen: ScalarFunction): ScalarFunction {
  const compare = compareValues(widen.returnType)
  return {
    ...narrow,
    execute(args, context) {
      const result = narrow.execute(args, context)
      const [exact, kept] = [args[0], widen.execute([result], context)]
      if (exact && kept && compare(exact, 0, exact.length, kept, 0, kept.length) !== 0) noteWrappedSum()
      return result
    },
  }
}

/** Adds the warning to those of a read in which the view stands in for its table. */
export function withWrapWarning(warnings: readonly string[], view: TableSchema): readonly string[] {
  const text = `Materialized view ${shownFullName(view)} ${view.semantics === "sql" ? NARROWED_SUM : WRAPPED_SUM}`
  return warnings.includes(text) ? warnings : [...warnings, text]
}
