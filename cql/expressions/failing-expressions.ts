// Under the semantics 'cql', an expression in a view definition yields null when it fails, so that one row or group does
// not fail every read of the view. Under 'sql' it fails the read (docs/internals/view-errors.md), as an expression in a
// query always does.
import { RequestError, ResultTooLargeError } from "../errors.ts"
import type { Expression } from "./select-expression.ts"
import type { CqlType } from "../../data/types/cql-type.ts"
import { typeName } from "../../data/types/type-name.ts"
import { Buffer } from "../../runtime/pure.ts"
import { defaultMask } from "../functions/mask-functions.ts"
import { withoutValues } from "../functions/sql/errors.ts"
import { type FailedExpression, ViewFailure } from "../functions/view-failure.ts"

/**
 * Returns true if evaluation failed because of its input values, such as a zero divisor. A RangeError means that a
 * number exceeded the limits of BigInt.
 */
export function isEvaluationFailure(error: unknown): boolean {
  return (error instanceof RequestError && !(error instanceof ResultTooLargeError)) || error instanceof RangeError
}

/** Returns the value that is stored for a failed expression under 'sql'. A condition is true, so that its row is kept. */
export function placeholderOf(type: CqlType): Buffer {
  return typeName(type) === "boolean" ? Buffer.of(1) : Buffer.from(defaultMask(type))
}

/** Returns the error for the readers of a view. `locate` finds the expression, and is called only to explain the error. */
export function viewFailure(error: unknown, locate: () => FailedExpression): ViewFailure {
  const { functionName, message } = withoutValues(error)
  return new ViewFailure(functionName, message, locate)
}

/** Returns what an expression of a view's definition yields after `error`, or throws, as its semantics require. */
export function afterFailure(
  error: unknown,
  type: CqlType,
  place: FailedExpression,
  semantics = place.table.semantics,
): Buffer | null {
  if (!isEvaluationFailure(error)) throw error
  if (semantics === "cql") return null
  if (place.table.view?.toleratesFailures === true) return placeholderOf(type)
  throw error instanceof ViewFailure && error.expression !== null ? error : viewFailure(error, () => place)
}

/** Applies `afterFailure` to an expression. */
export function ofDefinition(
  expression: Expression,
  place: FailedExpression,
  semantics = place.table.semantics,
): Expression {
  return {
    ...expression,
    evaluate: (scope) => {
      try {
        return expression.evaluate(scope)
      } catch (error) {
        return afterFailure(error, expression.type, place, semantics)
      }
    },
  }
}
