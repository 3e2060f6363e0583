// `c = c + x` and `c = c - x` on numbers, and `c = c + x` on text, in a conditional update or a transaction.
//
// A transaction fails if an increment overflows or meets a null, because its other writes would otherwise commit alone.
// Only the coordinator computes increments, before it decides the transaction. Replicas and recovery get whole rows.
//
// In Cassandra 6, a null leaves the column as it is, and that dialect keeps the rule. Its conditional updates also wrap around.
import { asBuffer } from "../../data/support/bytes.ts"
import type { ColumnSchema, TableSchema } from "../../data/schema/schema.ts"
import { typeName } from "../../data/types/type-name.ts"
import { InvalidRequestError } from "../errors.ts"
import { findOperation } from "../functions/operations.ts"
import type { Assignment } from "../language/ast-dml.ts"
import { compileTerm } from "../terms/compile-term.ts"
import { termText } from "../terms/term-text.ts"
import { type TermContext, UNSET, columnReceiver } from "../terms/term.ts"
import type { Operation } from "./write-operation.ts"
import type { TransactionValues } from "../plan.ts"
import { isTransactional } from "../../data/schema/transactional.ts"
import { dialectOf } from "../../data/schema/dialect.ts"
import type { CqlType } from "../../data/types/cql-type.ts"
import { decodeAsNumber, decodeInteger, isInteger, numericName } from "../values/numbers.ts"
import type { Buffer } from "../../runtime/pure.ts"

/** Each increment copies the column's value, so a short statement could otherwise fill the memory. */
const MAX_INCREMENTS_PER_COLUMN = 16

/** Compiles the increments of one statement. */
export class Increments {
  readonly #counts = new Map<ColumnSchema, number>()
  readonly #isInTransaction: boolean

  constructor(isInTransaction: boolean) {
    this.#isInTransaction = isInTransaction
  }

  /** Returns null for an assignment that means the same without the existing row. */
  compile(assignment: Assignment, column: ColumnSchema, table: TableSchema, context: TermContext): Operation | null {
    const { id, name, type } = column
    if (assignment.kind !== "add" && assignment.kind !== "subtract") return null
    if (["list", "set", "map"].includes(type.kind) || typeName(type) === "counter") return null
    const operator = assignment.kind === "add" ? "+" : "-"
    if (operator === "+" && (type.kind === "tuple" || type.kind === "udt")) return null
    const arithmetic = findOperation(operator, type, type)
    if (arithmetic === null) {
      const kind = operator === "+" ? "non-numeric and non-text" : "non-numeric"
      throw new InvalidRequestError(
        `Invalid operation (${name} = ${name} ${operator} ${termText(assignment.value)}) for ${kind} type ${name}`,
      )
    }
    const earlier = this.#counts.get(column) ?? 0
    if (earlier === MAX_INCREMENTS_PER_COLUMN)
      throw new InvalidRequestError(`Column ${name} cannot be incremented more than ${earlier} times in one statement`)
    this.#counts.set(column, earlier + 1)
    const term = compileTerm(assignment.value, columnReceiver(table, column), context)
    const { skipsNullIncrements } = dialectOf(context.functions)
    const target = `column ${name} of ${table.keyspace}.${table.name}`
    const failure = (reason: string): InvalidRequestError =>
      new InvalidRequestError(
        `Cannot apply ${operator}= to ${target}, because ${reason}. The transaction changed nothing`,
      )
    // An empty number has no value either.
    const hasValue = (value: Uint8Array | null): value is Uint8Array =>
      value !== null && (value.length > 0 || arithmetic.takesEmpty === true)
    const apply: Operation["apply"] = (row, values, existing) => {
      const operand = term.value(values)
      const current = existing?.cells(column)[0]?.value ?? null
      if (operand === UNSET) return
      if (!hasValue(operand) || !hasValue(current)) {
        const reason = hasValue(operand) ? "the column is null or its row does not exist" : "the operand is null"
        if (!skipsNullIncrements) throw failure(reason)
        const { warnings } = values as Partial<TransactionValues>
        warnings?.add(`${operator}= did not change ${target}, because ${reason}`)
        return
      }
      const result = arithmetic.calculate(asBuffer(current), operand)
      if (this.#isInTransaction && hasOverflowed(type, operator, asBuffer(current), operand, result))
        throw failure(`the result is out of the range of ${typeName(type)}`)
      row.put(id, null, result)
    }
    return { column, simple: null, needsRead: true, element: term, apply }
  }
}

/** What to append to Cassandra's refusal of an increment, if a transaction would accept it. */
export function incrementAdvice(
  { type }: ColumnSchema,
  operator: "+" | "-",
  table: TableSchema,
  context: TermContext,
): string {
  if (!isTransactional(table) || dialectOf(context.functions).followsAccord) return ""
  if (findOperation(operator, type, type) === null) return ""
  return ". A transaction can do this: write BEGIN TRANSACTION UPDATE ...; COMMIT TRANSACTION"
}

/** Whether an integer has wrapped around, or finite floating-point numbers have given an infinite result. */
function hasOverflowed(type: CqlType, operator: "+" | "-", left: Buffer, right: Buffer, result: Buffer): boolean {
  const name = numericName(type)
  if (name === null || name === "decimal" || name === "varint") return false
  if (isInteger(name))
    return decodeInteger(result) !== decodeInteger(left) + (operator === "+" ? 1n : -1n) * decodeInteger(right)
  const isFinite = (value: Buffer): boolean => Number.isFinite(decodeAsNumber(name, value))
  return isFinite(left) && isFinite(right) && !isFinite(result)
}
