// Rejects a transaction as Cassandra does while Accord is disabled. No table can be transactional then, so the first
// statement of the transaction fails as soon as it has been validated.
import { InvalidRequestError } from "../errors.ts"
import type { TransactionStatement } from "../language/ast-transactions.ts"
import { statementLocation } from "../language/syntax-error.ts"
import { compileSelect } from "../select/select.ts"
import { findTable } from "../terms/find-table.ts"
import type { CompileContext } from "../terms/term.ts"
import { compileModification } from "./batch.ts"
import { compileUpdate } from "./update.ts"

export function refuseTransaction(transaction: TransactionStatement, context: CompileContext): never {
  const { source, lets, select, writes, references } = transaction
  if (select === null && writes.length === 0) throw new InvalidRequestError("Transaction contains no reads or writes")
  const first = lets[0] ?? (references.length === 0 ? (select ?? writes[0]) : undefined)
  if (first === undefined || first === "references")
    throw new InvalidRequestError(`Cannot resolve reference to tuple '${references[0]}'.`)
  const { statement, offset } = first
  const verb = statement.kind === "insertJson" ? "INSERT" : statement.kind.toUpperCase()
  const rejection = (reason: string): InvalidRequestError =>
    new InvalidRequestError(`${reason}; ${verb} statement ${statementLocation(source, offset)}`)
  if (statement.kind === "select") {
    if (statement.orderBy.length > 0) throw rejection("No ORDER BY clause allowed within a transaction")
    if (statement.groupBy.length > 0) throw rejection("No GROUP BY clause allowed within a transaction")
    compileSelect(statement, context)
  } else if (findTable(statement.table, context).view === null) {
    if (statement.kind === "update") compileUpdate(statement, context, true)
    else compileModification(statement, context)
  }
  throw rejection("Accord transactions are disabled on table (See transactional_mode in table options)")
}
