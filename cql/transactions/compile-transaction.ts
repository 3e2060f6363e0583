// Compiles BEGIN TRANSACTION. Its statements are compiled individually, and share one set of bind variables.
import { ByteWriter } from "../../data/bytes.ts"
import type { TableSchema } from "../../data/schema.ts"
import type { Buffer } from "../../runtime/pure.ts"
import { copyBoundValues } from "../copy-bound-values.ts"
import { InvalidRequestError } from "../errors.ts"
import type { TransactionStatement } from "../language/ast-transactions.ts"
import type { TransactionPlan, TransactionValues } from "../plan.ts"
import { orderValues } from "../terms/bind-variables.ts"
import { resultMetadata } from "../terms/result-metadata.ts"
import type { CompileContext } from "../terms/term.ts"
import { checkStatements } from "../writes/transactional-writes.ts"
import { type CompiledReference, References } from "./references.ts"
import { TransactionParts } from "./transaction-parts.ts"
import { dialectOf } from "../../data/dialect.ts"
import { refuseRepeatedColumns } from "./repeated-writes.ts"

const MAX_RETURNED_BYTES = 64 << 20

export function compileTransaction(statement: TransactionStatement, context: CompileContext): TransactionPlan {
  if (statement.select === null && statement.returned.length + statement.writes.length === 0)
    throw new InvalidRequestError("Transaction contains no reads or writes")
  const references = new References(context)
  const parts = new TransactionParts(statement.source, { ...context, compileReference: references.term })
  const lets = statement.lets.map((part) => {
    const plan = parts.assignment(part)
    references.define(part.name, plan)
    return plan
  })
  for (const name of statement.references) references.variable(name)
  const select = statement.select && parts.select(statement.select)
  if (statement.returned.some(({ path }) => path.length === 0))
    throw new InvalidRequestError("SELECT references must specify a column.")
  const returned = statement.returned.map((reference) => references.compile(reference))
  const writes = statement.writes.map((part) => parts.write(part))
  const conditions = statement.conditions.map((condition) => references.condition(condition))
  const reads = select === null ? lets : [...lets, select]
  const statements = [...reads, ...writes]
  checkStatements(statements)
  const columns = returned.map(({ column, label }) => ({ ...column, name: label }))
  return {
    kind: "transaction",
    table: (writes[0] ?? reads[0])?.table as TableSchema,
    statements,
    reads,
    writes,
    resultMetadata: columns.length > 0 ? resultMetadata(columns) : (select?.resultMetadata ?? null),
    bind: (given) => {
      const values = {
        ...copyBoundValues(orderValues(given, context.variables.specifications())),
        rows: [],
        warnings: new Set<string>(),
      }
      for (const check of parts.checks) check(values)
      refuseRepeatedColumns(writes, values, dialectOf(context.functions))
      return values
    },
    holds: (values) => conditions.every((holds) => holds(values)),
    returnedRow: returned.length === 0 ? null : (values) => encodeRow(returned, values),
  }
}

function encodeRow(references: readonly CompiledReference[], values: TransactionValues): Buffer {
  const out = new ByteWriter(64)
  for (const reference of references) {
    const value = reference.value(values)
    out.int32(value?.length ?? -1)
    if (value !== null) out.bytes(value)
    if (out.length > MAX_RETURNED_BYTES)
      throw new InvalidRequestError(
        `The references that a transaction returns may have at most ${MAX_RETURNED_BYTES} bytes`,
      )
  }
  return out.view()
}
