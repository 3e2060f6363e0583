// An expression in the definition of a view gives null where it fails, so that one row or group does not fail every
// read of the view. An expression of a query fails the query, as in Cassandra.
import { RequestError } from "../errors.ts"
import type { Expression } from "./select-expression.ts"

/** Whether evaluation failed because of its values, such as a zero divisor. RangeError: a number beyond BigInt. */
export function isEvaluationFailure(error: unknown): boolean {
  return error instanceof RequestError || error instanceof RangeError
}

/** The same expression, with null in the place of a failure. */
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
