// An expression in a view definition yields null when it fails, so that one row or group does not fail every read of
// the view. An expression in a query fails the query, as in Cassandra.
import { RequestError, ResultTooLargeError } from "../errors.ts"
import type { Expression } from "./select-expression.ts"

/**
 * Returns true if evaluation failed because of its input values, such as a zero divisor. A RangeError means that a
 * number exceeded the limits of BigInt.
 */
export function isEvaluationFailure(error: unknown): boolean {
  return (error instanceof RequestError && !(error instanceof ResultTooLargeError)) || error instanceof RangeError
}

/** Wraps an expression so that it yields null instead of failing. */
export function nullOnFailure(expression: Expression): Expression {
  return {
    ...expression,
    evaluate: (scope) => {
      try {
        return expression.evaluate(scope)
      } catch (error) {
        if (isEvaluationFailure(error)) return null
        throw error
      }
    },
  }
}
