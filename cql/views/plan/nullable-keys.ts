// A key cannot be null, but SQL groups, joins and ranks rows by values that can. Such a value is WRAPPED: the key holds
// `nullableKey(x)`, under the name `x$key`, and `x` is an ordinary column beside it. Its nulls are stored as null
// entries if possible, and otherwise by a stage (place/stored-keys.ts).
import type { ColumnDescriptor } from "../../../data/schema/schema.ts"
import { ELEMENT_VALUE, NULLABLE_ELEMENT, isElement } from "../../../data/entries/view-shape.ts"
import { KEY_VALUE, NULLS_FIRST_KEY, NULLS_LAST_KEY, isWrapperType } from "../../functions/key-functions.ts"
import { SORT_KEY } from "../../functions/sql/sort-keys.ts"
import type { Selectable, SqlNode } from "../../language/ast-terms.ts"
import { conjunctsOf, withoutParentheses } from "../../language/conditions.ts"
import { isQuantified, isSymbolOperator } from "../../language/sql-symbols.ts"
import {
  asOperand,
  callNode,
  columnNode,
  expressionCql,
  replaceColumns,
  replaceNodes,
} from "../../terms/expression-tree.ts"
import { Aggregate } from "./aggregate.ts"
import { Filter } from "./filter.ts"
import { Join } from "./join.ts"
import { rejectsNull } from "./null-inputs.ts"
import { type Operator, type Output, nodesOf } from "./operator.ts"
import { Scan } from "./scan.ts"
import { Unnest } from "./unnest.ts"
import { EQUAL_KEY } from "../../functions/sql/equal-keys.ts"

const NEVER_NULL: ReadonlySet<string> = new Set([NULLS_LAST_KEY, NULLS_FIRST_KEY, "count"])
/** These neither fail nor return null for arguments that are not null. */
const TOTAL: ReadonlySet<string> = new Set(["lower", "upper", "length", "date_trunc", "token", SORT_KEY, EQUAL_KEY])
const NEVER_UNKNOWN: ReadonlySet<SqlNode["operator"]> = new Set(["isNull", "isTrue", "isFalse", "isDistinct"])
/** Stands for the tested expression in a condition. No column can have this name. */
const TESTED = ""

/** Returns an expression that is never null, and is equal for two nulls. */
export function nullableKey(node: Selectable, nullsFirst = false): Selectable {
  return callNode(nullsFirst ? NULLS_FIRST_KEY : NULLS_LAST_KEY, [withoutParentheses(node)])
}

/** Returns one such expression for several values. */
export function nullableKeys(nodes: readonly Selectable[]): Selectable {
  return callNode(NULLS_LAST_KEY, nodes.map(withoutParentheses))
}

/** The inverse of `nullableKey`. */
export function keyValue(key: Selectable): Selectable {
  return callNode(KEY_VALUE, [key])
}

/** Returns the argument of `nullableKey`, or null for any other expression. */
export function wrappedIn(node: Selectable): Selectable | null {
  return isNullableKey(node) && node.arguments.length === 1 ? (node.arguments[0] as Selectable) : null
}

export function isNullableKey(node: Selectable): node is Extract<Selectable, { kind: "function" }> {
  return node.kind === "function" && [NULLS_LAST_KEY, NULLS_FIRST_KEY].includes(node.name.name)
}

export function sortsNullsFirst(key: Selectable): boolean {
  return isNullableKey(key) && key.name.name === NULLS_FIRST_KEY
}

export function keyNameOf(column: string): string {
  return `${column}$key`
}

export function isKeyName(name: string): boolean {
  return name.endsWith(keyNameOf(""))
}

export function isNullableElement({ id, computed }: ColumnDescriptor): boolean {
  return id === NULLABLE_ELEMENT && computed?.sources[0] === ELEMENT_VALUE
}

/** Whether an expression over the rows of `input` can be null. It may wrongly answer true, which costs a stage. */
export function canBeNull(written: Selectable, input: Operator): boolean {
  const node = withoutParentheses(written)
  if (isExcludedIfNull(node, conditionsOn(input))) return false
  if (isExcludedByHaving(node, input instanceof Filter ? input.inputs[0] : input)) return false
  if (node.kind === "column") return columnCanBeNull(node.name, input)
  return expressionCanBeNull(node, (each) => canBeNull(each, input))
}

/** Like `canBeNull`, given which of the node's operands can be null. */
export function expressionCanBeNull(node: Selectable, isNullable: (operand: Selectable) => boolean): boolean {
  if (node.kind === "constant" || node.kind === "countRows") return false
  if (node.kind === "typeHint" || node.kind === "cast") return isNullable(node.operand)
  if (node.kind === "sql") return operatorCanBeNull(node, isNullable)
  if (node.kind !== "function") return true
  const { name } = node.name
  if (name === "coalesce") return node.arguments.every(isNullable)
  return !NEVER_NULL.has(name) && (!TOTAL.has(name) || node.arguments.some(isNullable))
}

function operatorCanBeNull({ operator, operands }: SqlNode, isNullable: (node: Selectable) => boolean): boolean {
  if (NEVER_UNKNOWN.has(operator)) return false
  // A JSON value can lack a key, and an array can hold a null.
  if (isSymbolOperator(operator) || isQuantified(operator) || operator === "contains") return true
  if (operator !== "case" && operator !== "caseOf") return operands.some(isNullable)
  // Pairs of WHEN and THEN are followed by ELSE, if there is one.
  const branches = operands.slice(operator === "case" ? 0 : 1)
  const results = branches.filter((_, at) => at % 2 === 1 || at === branches.length - 1)
  return branches.length % 2 === 0 || results.some(isNullable)
}

function columnCanBeNull(name: string, input: Operator): boolean {
  if (input instanceof Filter) return canBeNull(columnNode(name), input.inputs[0])
  if (input instanceof Join) {
    const { side, column } = input.named(name)
    return input.isOuter(side) || columnCanBeNull(column.name, input.inputs[side] as Scan)
  }
  if (input instanceof Scan || input instanceof Unnest) {
    const column = input.table.columnByName.get(name)
    if (column === undefined || isNullableElement(column)) return true
    return column.position < 0 && !isElement(column.id) && !isWrapperType(column.type)
  }
  const output = (input as { outputs?: readonly Output[] }).outputs?.find((each) => each.name === name)
  return output === undefined || canBeNull(output.node, input.inputs[0] as Operator)
}

/** Returns the conditions that all rows of the operator meet. */
function conditionsOn(input: Operator): Selectable[] {
  if (input instanceof Join) return input.on.flatMap((conjuncts, side) => (input.isOuter(side) ? [] : conjuncts))
  return input instanceof Filter ? input.expressions.flatMap(conjunctsOf) : []
}

function isExcludedByHaving(node: Selectable, groups: Operator): boolean {
  if (!(groups instanceof Aggregate) || groups.having.length === 0) return false
  const outputs = new Map(groups.outputs.map(({ name, node: output }) => [name, output]))
  const overRows = replaceColumns(node, (name) => asOperand(outputs.get(name) ?? columnNode(name)))
  const textOf = (each: Selectable): string => expressionCql(withoutParentheses(each))
  return nodesOf(groups.having)
    .flatMap(conjunctsOf)
    .some(
      (each) =>
        each.kind === "sql" &&
        each.operator === "isNull" &&
        each.isNegated === true &&
        textOf(each.operands[0] as Selectable) === textOf(overRows),
    )
}

function isExcludedIfNull(node: Selectable, conditions: readonly Selectable[]): boolean {
  if (node.kind === "column") return conditions.some((condition) => rejectsNull(condition, node.name))
  const text = expressionCql(node)
  const marked = (each: Selectable): Selectable | null =>
    each.kind === node.kind && expressionCql(each) === text ? columnNode(TESTED) : null
  return conditions.some((condition) => rejectsNull(replaceNodes(condition, marked), TESTED))
}
