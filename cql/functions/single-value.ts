// The value of a scalar subquery that may have several rows (cql/views/lower/subqueries.ts). The arguments are one of
// its values, and whether it has more rows.
import { type ScalarFunction, native } from "./function.ts"
import { sqlError } from "./sql/errors.ts"
import { type Call, TEXT } from "./view-function-call.ts"

export const SINGLE_VALUE = "subquery$value"

/** Several rows give null. */
export function singleValue(call: Call): ScalarFunction {
  return withSeveralRows(call, () => null)
}

/** Several rows give PostgreSQL's error. */
export function sqlSingleValue(call: Call): ScalarFunction {
  return withSeveralRows(call, () => {
    throw sqlError("cardinality_violation", "more than one row returned by a subquery used as an expression")
  })
}

function withSeveralRows({ name, args }: Call, result: () => null): ScalarFunction {
  const returnType = args[0]?.type ?? TEXT
  const execute: ScalarFunction["execute"] = ([value = null, hasMore]) => (hasMore?.[0] === 1 ? result() : value)
  return {
    kind: "scalar",
    name,
    argumentTypes: [returnType, native("boolean")],
    returnType,
    deterministic: true,
    execute,
  }
}
