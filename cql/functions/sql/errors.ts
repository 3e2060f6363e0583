// The errors of expressions, under the names of PostgreSQL's conditions. Their messages quote no values.
import { FunctionFailureError } from "../../errors.ts"

export type Condition =
  | "cardinality_violation"
  | "data_exception"
  | "division_by_zero"
  | "numeric_value_out_of_range"
  | "datetime_field_overflow"
  | "invalid_text_representation"
  | "invalid_argument_for_logarithm"
  | "invalid_argument_for_power_function"
  | "invalid_argument_for_width_bucket_function"
  | "invalid_parameter_value"
  | "invalid_regular_expression"
  | "null_value_not_allowed"
  | "program_limit_exceeded"

/** Drivers see the condition as the name of the function that failed. */
export function sqlError(condition: Condition, message: string): FunctionFailureError {
  return new FunctionFailureError("system", condition, [], `${message} (${condition})`)
}

/** Returns the error that readers of a view get. CQL's messages may quote a value that is masked for the reader. */
export function withoutValues(error: unknown): FunctionFailureError {
  if (error instanceof FunctionFailureError) return error
  return sqlError("data_exception", "an expression of the view got an invalid argument, or its result is too large")
}

export function divisionByZero(): FunctionFailureError {
  return sqlError("division_by_zero", "division by zero")
}

export function outOfRange(type: string): FunctionFailureError {
  return sqlError("numeric_value_out_of_range", `${type} out of range`)
}
