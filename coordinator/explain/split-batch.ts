// Keeps cqlsh from executing a batch that its user only wanted explained. cqlsh recognizes a batch by its first word, so
// it splits `EXPLAIN BEGIN BATCH a; b; APPLY BATCH;` at the semicolons, and sends `b;` as an ordinary write.
//
// After the first piece, the connection's unprepared writes that end with a semicolon are rejected. That lasts until
// APPLY BATCH or any other valid unprepared statement. The same holds for a transaction, whose pieces include reads.
import { SyntaxError } from "../../cql/errors.ts"
import { splitStatements } from "../../cql/language/split-statements.ts"
import type { Prepared } from "../../cql/plan.ts"
import type { ClientState } from "../../cql/request.ts"

const NO_TRANSACTIONS = "Not executed: EXPLAIN does not support transactions, up to their COMMIT TRANSACTION"
const ADVICE = "In cqlsh, write EXPLAIN BEGIN BATCH without semicolons between its statements"

/** Notes where a split batch begins and ends. Returns the error to send for a QUERY that did not compile. */
export function noteInvalidQuery(text: string, error: unknown, client: ClientState): unknown {
  if (!(error instanceof SyntaxError)) return error
  const split = client.splitExplain
  if (split !== undefined && /\b(apply\s+batch|commit\s+transaction)[\s;]*$/i.test(text)) {
    client.splitExplain = undefined
    return new SyntaxError(
      split === "transaction" ? NO_TRANSACTIONS : `The batch was neither explained nor executed. ${ADVICE}`,
    )
  }
  if (!/\bexplain\b/i.test(text) || !/^explain\b(?=[^;'"$]*\bbegin\b).*;$/is.test(splitStatements(text).rest))
    return error
  client.splitExplain = /\bbegin\s+transaction\b/i.test(text) ? "transaction" : "batch"
  if (client.splitExplain === "transaction") return new SyntaxError(NO_TRANSACTIONS)
  return new SyntaxError(`The explained batch lacks APPLY BATCH. ${ADVICE}`)
}

/** Throws SyntaxError if the statement is another piece of the batch. REQUIRES: `client.splitExplain` is set. */
export function refuseBatchPiece({ plan, text }: Prepared, client: ClientState): void {
  if ((plan.kind === "write" || plan.kind === "cas") && text.trimEnd().endsWith(";"))
    throw new SyntaxError(
      client.splitExplain === "transaction"
        ? NO_TRANSACTIONS
        : "Not executed: this statement follows EXPLAIN BEGIN BATCH, which APPLY BATCH has not ended",
    )
  if (plan.kind !== "read" || client.splitExplain === "batch") client.splitExplain = undefined
}
