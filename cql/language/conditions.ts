// Converts between the two forms of a WHERE clause: a boolean SQL expression, and CQL's list of relations. Only CQL's
// relations can select keys and slices, so every conjunct that has such a form is given it.
import { InvalidRequestError } from "../errors.ts"
import type { ComparisonOperator, InValues, Relation } from "./ast-relations.ts"
import type { Selectable, SqlNode, SqlOperator, Term } from "./ast-terms.ts"
import { isCqlTerm } from "./term-nodes.ts"
import { withSpanOf } from "./source-spans.ts"

export { isCqlTerm }

/** For each comparison, the one that means the same with its operands swapped. */
export const MIRRORED = { "=": "=", "!=": "!=", "<": ">", "<=": ">=", ">": "<", ">=": "<=" } as const

export const TRUE_NODE: Term = { kind: "constant", type: "boolean", text: "true" }

export function sqlNode(operator: SqlOperator, operands: readonly Selectable[], isNegated = false): SqlNode {
  return isNegated ? { kind: "sql", operator, operands, isNegated } : { kind: "sql", operator, operands }
}

export function isComparison(operator: string): operator is ComparisonOperator {
  return Object.hasOwn(MIRRORED, operator)
}

export function withoutParentheses(node: Selectable): Selectable {
  return node.kind === "tuple" && node.elements.length === 1 ? withoutParentheses(node.elements[0] as Selectable) : node
}

/** Removes parentheses, and the casts that pg_dump adds to texts and integers, as in `'day'::text` and `'-1'::integer`. */
export function withoutLiteralCast(written: Selectable): Selectable {
  const node = withoutParentheses(written)
  if (node.kind !== "cast" || node.type.kind !== "native") return node
  const literal = withoutLiteralCast(node.operand)
  if (literal.kind !== "constant") return node
  if (node.type.name === "text" && literal.type === "string") return literal
  const isInteger = ["int", "bigint"].includes(node.type.name) && /^-?\d{1,9}$/.test(literal.text)
  return isInteger ? { ...literal, type: "integer" } : node
}

/** Splits a condition at its outermost ANDs. */
export function conjunctsOf(condition: Selectable): Selectable[] {
  const node = withoutParentheses(condition)
  return node.kind === "sql" && node.operator === "and" ? node.operands.flatMap(conjunctsOf) : [node]
}

/** Joins conditions with AND. */
export function allOf(conditions: readonly Selectable[]): Selectable {
  return conditions.length > 1 ? sqlNode("and", conditions) : (conditions[0] ?? TRUE_NODE)
}

export function relationsOf(condition: Selectable): Relation[] {
  return conjunctsOf(condition).flatMap((expression): Relation[] => {
    const relations = expression.kind === "sql" ? cqlRelations(expression) : [null]
    if (!relations.every((relation) => relation !== null)) return [{ kind: "predicate", expression }]
    // A relation has only the name of its column, and so stands at that column's position.
    const subject = (expression as SqlNode).operands.map(withoutParentheses).find(({ kind }) => kind === "column")
    return relations.map((relation) => withSpanOf(subject ?? expression, relation))
  })
}

/** Whether the operator is `!=`, NOT IN or NOT CONTAINS [KEY]. */
export function isNegation(relation: Relation): boolean {
  if ("operator" in relation) return relation.operator === "!="
  return relation.kind === "notIn" || relation.kind === "tupleNotIn" || relation.kind === "notContains"
}

/** Returns a relation as a boolean expression. Throws InvalidRequestError for a custom index expression. */
export function conditionOf(relation: Relation): Selectable {
  return conditionOver(relation, (name) => withSpanOf(relation, { kind: "column", name }))
}

/** Like `conditionOf`, with an expression in place of each column. */
export function conditionOver(relation: Relation, column: (name: string) => Selectable): Selectable {
  const isNot = isNegation(relation)
  const among = (left: Selectable, values: InValues): Selectable =>
    values.kind === "marker"
      ? sqlNode("inList", [left, values.marker], isNot)
      : sqlNode("in", [left, ...values.values], isNot)
  switch (relation.kind) {
    case "predicate":
      return relation.expression
    case "comparison":
      return sqlNode(relation.operator, [column(relation.column), relation.value])
    case "in":
    case "notIn":
      return among(column(relation.column), relation.values)
    case "contains":
    case "notContains":
      return sqlNode(relation.key ? "containsKey" : "contains", [column(relation.column), relation.value], isNot)
    case "like":
      return sqlNode("like", [column(relation.column), relation.value])
    case "isNotNull":
      return sqlNode("isNull", [column(relation.column)], true)
    case "element":
      return sqlNode(relation.operator, [
        { kind: "element", operand: column(relation.column), key: relation.key },
        relation.value,
      ])
    case "token":
      return sqlNode(relation.operator, [
        { kind: "function", name: { keyspace: null, name: "token" }, arguments: relation.columns.map(column) },
        relation.value,
      ])
    case "tupleComparison":
      return sqlNode(relation.operator, [{ kind: "tuple", elements: relation.columns.map(column) }, relation.value])
    case "tupleIn":
    case "tupleNotIn":
      return among({ kind: "tuple", elements: relation.columns.map(column) }, relation.values)
    case "customIndex":
      throw new InvalidRequestError("A custom index expression cannot be part of another expression")
  }
}

/** Returns the relations that together mean the same as the node. A null stands for one that CQL cannot express. */
function cqlRelations({ operator, operands, isNegated }: SqlNode): (Relation | null)[] {
  const [first, second, third] = operands as readonly [Selectable, Selectable, Selectable]
  const left = withoutParentheses(first)
  if (isNegated === true)
    return [operator === "isNull" && left.kind === "column" ? { kind: "isNotNull", column: left.name } : null]
  if (isComparison(operator))
    return [comparison(left, operator, second) ?? comparison(withoutParentheses(second), MIRRORED[operator], first)]
  if (operator === "between") return [comparison(left, ">=", second), comparison(left, "<=", third)]
  const terms = operands.slice(1)
  if (!terms.every(isCqlTerm)) return [null]
  const value = second as Term
  if (operator === "in") return [membership(left, { kind: "values", values: terms })]
  if (operator === "inList") return [membership(left, { kind: "marker", marker: value })]
  if (left.kind !== "column" || terms.length !== 1) return [null]
  if (operator === "contains" || operator === "containsKey")
    return [{ kind: "contains", column: left.name, key: operator === "containsKey", value }]
  return [operator === "like" ? { kind: "like", column: left.name, value } : null]
}

function comparison(left: Selectable, operator: ComparisonOperator, value: Selectable): Relation | null {
  if (!isCqlTerm(value)) return null
  if (left.kind === "column") return { kind: "comparison", column: left.name, operator, value }
  if (left.kind === "element" && left.operand.kind === "column")
    return { kind: "element", column: left.operand.name, key: left.key, operator, value }
  const isToken =
    left.kind === "function" && left.name.name === "token" && left.name.keyspace === null && left.filter === undefined
  const columns = isToken ? columnNames(left.arguments) : left.kind === "tuple" ? columnNames(left.elements) : null
  return columns === null ? null : { kind: isToken ? "token" : "tupleComparison", columns, operator, value }
}

function membership(left: Selectable, values: InValues): Relation | null {
  if (left.kind === "column") return { kind: "in", column: left.name, values }
  const columns = left.kind === "tuple" ? columnNames(left.elements) : null
  return columns === null ? null : { kind: "tupleIn", columns, values }
}

function columnNames(nodes: readonly Selectable[]): string[] | null {
  return nodes.length > 0 && nodes.every((node) => node.kind === "column") ? nodes.map(({ name }) => name) : null
}
