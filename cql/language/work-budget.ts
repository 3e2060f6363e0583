// One budget for all analysis of a statement, which runs on the node's only thread. The functions that read tokens or
// traverse trees spend from it, so it also ends an analysis whose cost is exponential for a reason that is not known yet.
//
// Work is counted, not timed, so the load of a node does not decide which statements it accepts. Outside
// `withWorkBudget` nothing is counted, so stored views always open.
import { InvalidRequestError } from "../errors.ts"

/** The relative costs of handling one node or token, and of planning one stored view. */
export const WORK = { visit: 1, print: 2, copy: 4, compile: 8, view: 10_000 } as const
/** Several seconds of analysis. */
const STATEMENT_WORK = 20_000_000
/** A long list of values is compiled a few times, which must not use up the budget. */
const WORK_PER_CHARACTER = 32

/** Not a RequestError, since analyses catch those to try another plan, and may cache the outcome. */
export class WorkExhausted extends Error {}

let left = Infinity

/** Runs synchronous work with a budget of its own. Throws InvalidRequestError if that does not suffice. */
export function withWorkBudget<Result>(analyse: () => Result, textLength = 0): Result {
  const outer = left
  left = STATEMENT_WORK + WORK_PER_CHARACTER * textLength
  try {
    return analyse()
  } catch (error) {
    if (!(error instanceof WorkExhausted)) throw error
    throw new InvalidRequestError(
      "The statement is too complex to analyze: nest fewer subqueries or expressions, or make some of them views",
    )
  } finally {
    left = outer
  }
}

export function spendWork(work: number): void {
  if ((left -= work) < 0) throw new WorkExhausted()
}
