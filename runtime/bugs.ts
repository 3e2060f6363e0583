// Error classification. `kindOfError` decides how far the effect of an error reaches:
//
//   expected      One of our typed errors: a rejection, a corrupt file, a failing disk. Each has its own response.
//   request       A bug: a failed assertion, a plain Error or a built-in JavaScript error, including a stack overflow
//                 or a failed allocation of one value. It fails only the request that was being decoded, compiled,
//                 bound or evaluated. The client gets an error, the stack is logged, and other requests are still
//                 served.
//   sharedState   A bug that may have left shared state half changed: the commit log, memtables, metadata or pending
//                 view updates. It is never caught. The process exits, and all acknowledged writes are in the commit
//                 log.
//
// INVARIANT: code that changes shared state passes the errors it throws through `escalateIfBug`. A few callers that
// know the state to be inconsistent throw a SharedStateError directly.
import { AssertionError } from "./pure.ts"

export type ErrorKind = "expected" | "request" | "sharedState"

/** Logs and counts an error of kind `request`. `doing` is the statement or other activity that hit the bug. */
export type ReportBug = (error: unknown, doing: string) => void

export class SharedStateError extends Error {
  override readonly name = "SharedStateError"
  constructor(cause: unknown) {
    super(`shared state may be inconsistent: ${String(cause)}`, { cause })
  }
}

/**
 * Error types that indicate a bug: failed assertions, JavaScript's built-in errors, and Node.js's subclasses of them.
 */
const BUILT_IN = [AssertionError, TypeError, RangeError, ReferenceError, SyntaxError, EvalError, URIError]

export function kindOfError(error: unknown): ErrorKind {
  if (error instanceof SharedStateError) return "sharedState"
  if (!(error instanceof Error)) return "request"
  // A typed error from a worker thread arrives as a plain Error that keeps its original name. Check the name too, so
  // that it still counts as expected.
  const isPlain = Object.getPrototypeOf(error) === Error.prototype && error.name === "Error"
  return isPlain || BUILT_IN.some((type) => error instanceof type) ? "request" : "expected"
}

/**
 * Returns the error to rethrow from code that was changing shared state. A bug is wrapped in a SharedStateError, which
 * ends the process. An expected error is returned as it is, because such errors are thrown before anything has changed.
 */
export function escalateIfBug(error: unknown): unknown {
  return kindOfError(error) === "request" ? new SharedStateError(error) : error
}

/**
 * The error policy of work that is retried, or whose caller is told of the failure in another way. Reports a bug,
 * rethrows one that must end the process, and lets an expected error pass.
 */
export function reportIfBug(error: unknown, reportBug: ReportBug, doing: string): void {
  const kind = kindOfError(error)
  if (kind === "sharedState") throw error
  if (kind === "request") reportBug(error, doing)
}
