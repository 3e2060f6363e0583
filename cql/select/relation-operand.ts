// The left-hand side of a relation: a column, a tuple of clustering columns, a token or a map element. With uniform
// restrictions, it determines the names of bind variables and the wording of errors, whatever the operator is.
import type { Buffer } from "../../runtime/pure.ts"
import type { CqlType } from "../../data/cql-type.ts"
import type { ColumnSchema, TableSchema } from "../../data/schema.ts"
import { unpackCollection } from "../../data/types/collections.ts"
import { unpackTuple } from "../../data/types/tuples.ts"
import { quoteIdentifier } from "../../data/types/type-name.ts"
import { InvalidRequestError } from "../errors.ts"
import type { InValues } from "../language/ast-relations.ts"
import type { Term } from "../language/ast-terms.ts"
import type { BoundValues } from "../request.ts"
import { compileTerm } from "../terms/compile-term.ts"
import { type CompiledTerm, type TermContext, UNSET, columnReceiver } from "../terms/term.ts"
import { type Tuple, type TupleSource, type TuplesSource, clusteringColumns } from "./select-restriction.ts"

export interface RelationOperand {
  readonly columns: readonly ColumnSchema[]
  readonly isTuple: boolean
  readonly receiver: CompiledTerm["receiver"]
  /** How errors refer to it, such as "column c". */
  readonly description: string
}

/** A term that throws InvalidRequestError instead of returning null or unset. */
export interface RequiredTerm extends CompiledTerm {
  value(values: BoundValues): Buffer
}

export function columnOperand(table: TableSchema, column: ColumnSchema): RelationOperand {
  const description = `column ${quoteIdentifier(column.name)}`
  return { columns: [column], isTuple: false, receiver: columnReceiver(table, column), description }
}

export function tupleOperand(table: TableSchema, names: readonly string[]): RelationOperand {
  const name = `(${names.map(quoteIdentifier).join(", ")})`
  const columns = clusteringColumns(table, names, (isRepeated) => (isRepeated ? "multi-column" : name))
  const type: CqlType = { kind: "tuple", elements: columns.map((column) => column.type) }
  return { ...namedOperand(table, columns, name, type), isTuple: true, description: `tuple ${name}` }
}

export function namedOperand(
  table: TableSchema,
  columns: readonly ColumnSchema[],
  name: string,
  type: CqlType,
): RelationOperand {
  return {
    columns,
    isTuple: false,
    receiver: { keyspace: table.keyspace, table: table.name, name, type },
    description: name,
  }
}

export function requiredTerm(term: CompiledTerm, description: string, what = "value"): RequiredTerm {
  return {
    receiver: term.receiver,
    marker: term.marker,
    constant: term.constant ?? undefined,
    value(values) {
      const value = term.value(values)
      if (value !== null && value !== UNSET) return value
      throw new InvalidRequestError(`Invalid ${value === null ? "null" : "unset"} ${what} for ${description}`)
    },
  }
}

export function compileValue(operand: RelationOperand, term: Term, context: TermContext): RequiredTerm {
  return requiredTerm(compileTerm(term, operand.receiver, context), operand.description)
}

export function tupleSource(operand: RelationOperand, term: RequiredTerm): TupleSource {
  return (values) => splitValue(operand, term.value(values))
}

/** Compiles the list after IN or NOT IN. */
export function compileList(operand: RelationOperand, list: InValues, context: TermContext): TuplesSource {
  if (list.kind === "values") {
    const terms = list.values.map((term) => compileValue(operand, term, context))
    return (values) => terms.map((term) => splitValue(operand, term.value(values)))
  }
  const type: CqlType = { kind: "list", element: operand.receiver.type, frozen: false }
  const receiver = { ...operand.receiver, name: `in(${operand.receiver.name})`, type }
  const term = compileValue({ ...operand, receiver }, list.marker, context)
  return (values) => unpackCollection(term.value(values)).map((element) => splitValue(operand, element))
}

function splitValue({ columns, isTuple, description }: RelationOperand, value: Buffer): Tuple {
  if (!isTuple) return [value]
  const parts = unpackTuple(value)
  return columns.map(({ name }, index) => {
    const part = parts[index] ?? null
    if (part === null)
      throw new InvalidRequestError(`Invalid null value for ${quoteIdentifier(name)} in ${description}`)
    return part
  })
}
