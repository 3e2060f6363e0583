// Lets a stage store the failure of a row, and raises it when a view on that stage is read (docs/internals/view-errors.md).
import { Buffer } from "../../runtime/pure.ts"
import { asBuffer } from "../../data/support/bytes.ts"
import { ERROR_CODE, FunctionFailureError, RequestError } from "../errors.ts"
import { type ScalarFunction, native } from "./function.ts"
import { withoutValues } from "./sql/errors.ts"
import { ViewFailure } from "./view-failure.ts"
import { type Call, TEXT } from "./view-function-call.ts"

/** Takes a stored failure and raises it. For null it returns true. */
export const CHECK_FAILURE = "failure$check"

const TRUE = Buffer.of(1)

/**
 * Returns an error as a stored text: the name of the condition, a space and the message. Returns null for an error that
 * does not come from the values of an expression, such as a timeout.
 */
export function storedFailure(error: unknown): Buffer | null {
  if (error instanceof FunctionFailureError) return Buffer.from(`${error.functionName} ${error.message}`)
  const isOfValues = error instanceof RangeError || (error instanceof RequestError && error.code === ERROR_CODE.invalid)
  return isOfValues ? storedFailure(withoutValues(error)) : null
}

/** The inverse of `storedFailure`. */
export function failureError(text: string): FunctionFailureError {
  const at = text.indexOf(" ")
  return new ViewFailure(text.slice(0, at), text.slice(at + 1), null)
}

export function checkFailure({ name }: Call): ScalarFunction {
  const execute: ScalarFunction["execute"] = ([failure = null]) => {
    if (failure === null) return TRUE
    throw failureError(asBuffer(failure).toString())
  }
  return { kind: "scalar", name, argumentTypes: [TEXT], returnType: native("boolean"), deterministic: true, execute }
}
