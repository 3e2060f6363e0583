// Compiles one relation in a dialect with uniform restrictions. The operand is checked first, then whether the operator
// applies to it, then the values. `!=` and NOT IN become unbounded slices with gaps.
import { dialectOf } from "../../data/dialect.ts"
import type { ColumnSchema, TableSchema } from "../../data/schema.ts"
import { nativeType, quoteIdentifier } from "../../data/types/type-name.ts"
import { InvalidRequestError } from "../errors.ts"
import type { Relation } from "../language/ast-relations.ts"
import type { Term } from "../language/ast-terms.ts"
import type { BoundValues } from "../request.ts"
import { compileTerm } from "../terms/compile-term.ts"
import { cqlLiteral } from "../terms/cql-literal.ts"
import { operatorText, relationText } from "../terms/relation-text.ts"
import type { TermContext } from "../terms/term.ts"
import { referencesDuration } from "../values/types.ts"
import {
  type RelationOperand,
  columnOperand,
  compileList,
  compileValue,
  namedOperand,
  requiredTerm,
  tupleOperand,
  tupleSource,
} from "./relation-operand.ts"
import {
  type CollectionCondition,
  type KeyRestriction,
  type TokenRestriction,
  type TuplesSource,
  checkRestrictable,
  checkTokenColumns,
  columnNamed,
  compileContains,
  refuseDurations,
  slice,
  tokenRestriction,
} from "./select-restriction.ts"

type Source<T> = (values: BoundValues, isFilter?: boolean) => T
type RelationOf<Kind extends Relation["kind"]> = Extract<Relation, { kind: Kind }>
type ValueRelation = RelationOf<"comparison" | "tupleComparison" | "in" | "tupleIn" | "notIn" | "tupleNotIn">

/** Compiles a relation that compares a column or a tuple of columns with values. */
export function compileValueRelation(
  table: TableSchema,
  relation: ValueRelation,
  context: TermContext,
): KeyRestriction {
  const operand =
    "columns" in relation
      ? tupleOperand(table, relation.columns)
      : columnOperand(table, columnNamed(table, relation.column))
  const { columns } = operand
  const canFilter = !operand.isTuple || table.view !== null || !dialectOf(context.functions).hasUniformRestrictions
  const asSlice = <T>(source: Source<T>): Source<T> =>
    canFilter ? source : neverFiltering(source, "Multi-column slice restrictions cannot be used for filtering.")
  if (!operand.isTuple) checkOperator(columns[0] as ColumnSchema, operatorText(relation))
  if (relation.kind === "notIn" || relation.kind === "tupleNotIn")
    return excluding(columns, asSlice(compileList(operand, relation.values, context)))
  if (relation.kind === "in" || relation.kind === "tupleIn") {
    const list = relation.values
    if (list.kind === "values" && list.values.length === 1) return equality(operand, list.values[0] as Term, context)
    const tuples = compileList(operand, list, context)
    if (canFilter || columns.length === 1) return { kind: "in", columns, tuples }
    return { kind: "in", columns, tuples: neverFiltering(tuples, "Multicolumn IN filters are not supported") }
  }
  if (relation.operator === "=") return equality(operand, relation.value, context)
  const tuple = asSlice(tupleSource(operand, compileValue(operand, relation.value, context)))
  return relation.operator === "!="
    ? excluding(columns, (values, isFilter) => [tuple(values, isFilter)])
    : slice(columns, relation.operator, tuple, null)
}

/** As in Cassandra, the statement can be prepared, and fails when it is executed. */
function neverFiltering<T>(source: Source<T>, message: string): Source<T> {
  return (values, isFilter) => {
    if (isFilter === true) throw new InvalidRequestError(message)
    return source(values)
  }
}

function equality(operand: RelationOperand, value: Term, context: TermContext): KeyRestriction {
  const term = compileValue(operand, value, context)
  return {
    kind: "eq",
    columns: operand.columns,
    tuple: tupleSource(operand, term),
    term: operand.isTuple ? null : term,
  }
}

function excluding(columns: readonly ColumnSchema[], excluded: TuplesSource): KeyRestriction {
  return { kind: "slice", columns, lower: null, upper: null, excluded }
}

function checkOperator(column: ColumnSchema, operator: string): void {
  const needsOrder = operator !== "=" && operator !== "!=" && operator !== "IN"
  if (needsOrder && referencesDuration(column.type))
    refuseDurations(column.type.kind === "vector" ? nativeType("duration") : column.type)
  checkRestrictable(column, operator)
}

export function compileContainsRelation(
  table: TableSchema,
  relation: RelationOf<"contains" | "notContains">,
  context: TermContext,
): CollectionCondition {
  const condition = compileContains(table, relation, context)
  const value = requiredTerm(condition.value, columnOperand(table, condition.column).description)
  return { ...condition, value, isNegated: relation.kind === "notContains" }
}

export function compileElementRelation(
  table: TableSchema,
  relation: RelationOf<"element">,
  context: TermContext,
): CollectionCondition {
  const column = columnNamed(table, relation.column)
  const { name, type } = column
  if (type.kind !== "map" && type.kind !== "list")
    throw new InvalidRequestError(
      `Invalid element access syntax for ${type.kind === "set" ? "set" : "non-collection"} column ${name}`,
    )
  const { receiver, description } = columnOperand(table, column)
  const subscript =
    type.kind === "map" ? { name: `key(${name})`, type: type.key } : { name: `idx(${name})`, type: nativeType("int") }
  const key = compileTerm(relation.key, { ...receiver, ...subscript }, context)
  if (type.kind === "map" && column.kind === "clustering") throw frozenMapEntry(column)
  const text = `${quoteIdentifier(name)}[${key.constant === undefined ? "?" : cqlLiteral(subscript.type, key.constant)}]`
  if (relation.operator !== "=" && relation.operator !== "!=")
    throw new InvalidRequestError(`${relation.operator} cannot be used with ${text} relations`)
  if (type.kind === "list")
    throw new InvalidRequestError(`Indexes on list entries (${name}[index] = value) are not supported.`)
  return {
    kind: "element",
    column,
    key: requiredTerm(key, description, "map key"),
    value: compileValue(namedOperand(table, [column], text, type.value), relation.value, context),
    isNegated: relation.operator === "!=",
  }
}

/** Rejects a relation on an entry of a frozen map that has an index other than a storage-attached one. */
export function checkIndexedEntries(
  table: TableSchema,
  conditions: readonly CollectionCondition[],
  allowsFiltering: boolean,
): void {
  for (const { kind, column, isNegated } of conditions) {
    if (kind !== "element" || column.type.kind !== "map" || !column.type.frozen) continue
    // The error about ALLOW FILTERING comes first.
    if (isNegated === true && !allowsFiltering) continue
    if (table.indexes.some((index) => index.column === column && !index.isStorageAttached)) throw frozenMapEntry(column)
  }
}

export function frozenMapEntry({ name }: ColumnSchema): InvalidRequestError {
  return new InvalidRequestError(`Map-entry predicates on frozen map column ${name} are not supported`)
}

export function compileTokenRelation(
  table: TableSchema,
  relation: RelationOf<"token">,
  context: TermContext,
): TokenRestriction {
  checkTokenColumns(table, relation.columns)
  if (relation.operator === "!=") throw new InvalidRequestError(`Unsupported '!=' relation: ${relationText(relation)}`)
  const name = `token(${relation.columns.map(quoteIdentifier).join(", ")})`
  const operand = namedOperand(table, table.partitionKey, name, nativeType("bigint"))
  return tokenRestriction(relation, compileValue(operand, relation.value, context))
}
