// Keeps cqlsh from executing a batch that its user only wanted explained. cqlsh recognizes a batch by its first word, so
// it splits `EXPLAIN BEGIN BATCH a; b; APPLY BATCH;` at the semicolons, and sends `b;` as an ordinary write.
//
// After the first piece, the connection's unprepared writes that end with a semicolon are rejected. That lasts until
// APPLY BATCH or any other valid unprepared statement.
import { SyntaxError } from "../../cql/errors.ts"
import { splitStatements } from "../../cql/language/split-statements.ts"
import type { Prepared } from "../../cql/plan.ts"
import type { ClientState } from "../../cql/request.ts"

const ADVICE = "In cqlsh, write EXPLAIN BEGIN BATCH without semicolons between its statements"

/** Notes where a split batch begins and ends. Returns the error to send for a QUERY that did not compile. */
export function noteInvalidQuery(text: string, error: unknown, client: ClientState): unknown {
  if (!(error instanceof SyntaxError)) return error
  if (client.isInSplitExplain === true && /\bapply\s+batch[\s;]*$/i.test(text)) {
    client.isInSplitExplain = false
    return new SyntaxError(`The batch was neither explained nor executed. ${ADVICE}`)
  }
  if (!/\bexplain\b/i.test(text) || !/^explain\b(?=[^;'"$]*\bbegin\b).*;$/is.test(splitStatements(text).rest))
    return error
  client.isInSplitExplain = true
  return new SyntaxError(`The explained batch lacks APPLY BATCH. ${ADVICE}`)
}

/** Throws SyntaxError if the statement is another piece of the batch. REQUIRES: `client.isInSplitExplain`. */
export function refuseBatchPiece({ plan, text }: Prepared, client: ClientState): void {
  if ((plan.kind === "write" || plan.kind === "cas") && text.trimEnd().endsWith(";"))
    throw new SyntaxError("Not executed: this statement follows EXPLAIN BEGIN BATCH, which APPLY BATCH has not ended")
  client.isInSplitExplain = false
}
