// Compiles the SQL operators that test values: comparisons, BETWEEN, IN, LIKE and CONTAINS.
import { partitionPoint } from "../../data/support/arrays.ts"
import { asBuffer } from "../../data/support/bytes.ts"
import { SATISFIES } from "../../data/schema/comparison.ts"
import type { CqlType } from "../../data/types/cql-type.ts"
import { unpackCollection } from "../../data/types/collections.ts"
import { unpackTuple } from "../../data/types/tuples.ts"
import { typeName } from "../../data/types/type-name.ts"
import { InvalidRequestError } from "../errors.ts"
import { commonType } from "../functions/common-type.ts"
import { inViews, revised, underSql, usesFullRanges } from "../functions/semantics.ts"
import { isArrayType, unpackArray } from "../functions/sql/arrays.ts"
import { revisedOrder } from "../functions/sql/sort-keys.ts"
import { asciiLower } from "../functions/sql/text-functions.ts"
import { lowerCase } from "../functions/text-functions.ts"
import type { ComparisonOperator } from "../language/ast-relations.ts"
import type { Selectable } from "../language/ast-terms.ts"
import { withoutParentheses } from "../language/conditions.ts"
import { referencesDuration } from "../values/types.ts"
import { testType } from "../values/value-compatibility.ts"
import type { Expression, Scope } from "./select-expression.ts"
import { type LikeMatcher, likeMatcher } from "./sql-like.ts"
import { type Test, type Truth, combine } from "./sql-logic.ts"
import {
  type OperandCompiler,
  comparedOperand,
  comparedOperands,
  described,
  oncePerRequest,
  operandBeside,
  operandOfType,
  peerOperands,
} from "./sql-operands.ts"
import { INTERVAL_ORDER, type Order, TEXT, orderOf } from "./sql-types.ts"

type Value = Uint8Array | null
type Typed = Pick<Expression, "name" | "type">
type Comparison = (a: Value, b: Value) => Truth

/** A value and the operands that it is compared with. */
export interface Comparisons {
  readonly subject: Expression
  readonly others: readonly Expression[]
  /** For each of `others`, a function that evaluates it and compares the subject's value with it. */
  readonly tests: readonly ((value: Value, scope: Scope) => Truth)[]
}

/** Compares the first node with each of the others. Where `operators` has no entry, the operator is `=`. */
export function compileComparisons(
  nodes: readonly Selectable[],
  operators: readonly ComparisonOperator[],
  compiler: OperandCompiler,
): Comparisons {
  const [subject, ...others] = comparedOperands(nodes, compiler) as [Expression, ...Expression[]]
  const compile = hasRow(nodes, compiler) ? rowComparison : comparison
  const tests = others.map((other, at) => {
    const compare = compile(operators[at] ?? "=", subject, other, compiler)
    return (value: Value, scope: Scope): Truth => compare(value, other.evaluate(scope))
  })
  return { subject, others, tests }
}

/** Compiles a comparison, or the two of BETWEEN. */
export function comparisonTest(
  nodes: readonly Selectable[],
  operators: readonly ComparisonOperator[],
  compiler: OperandCompiler,
): Test {
  return combined(false, compileComparisons(nodes, operators, compiler))
}

/** Compiles IS DISTINCT FROM, for which a null equals only another null, also within a row. */
export function distinctTest(nodes: readonly Selectable[], compiler: OperandCompiler): Test {
  const [first, second] = nodes.map(withoutParentheses)
  const areRows =
    first?.kind === "tuple" && second?.kind === "tuple" && first.elements.length === second.elements.length
  if (areRows && revised(compiler.context, "IS DISTINCT FROM of rows", () => true) !== null) {
    const tests = first.elements.map((field, at) => distinctTest([field, second.elements[at] as Selectable], compiler))
    return (scope) => tests.some((test) => test(scope))
  }
  const [left, right] = comparedOperands(nodes, compiler) as [Expression, Expression]
  const differs = comparison("!=", left, right, compiler)
  return (scope) => {
    const a = left.evaluate(scope)
    const b = right.evaluate(scope)
    return differs(a, b) ?? a !== b
  }
}

/** A row is null if all its fields are, and not null if none is. The caller negates the result for IS NOT NULL. */
export function nullTest(written: Selectable, isNegated: boolean, compiler: OperandCompiler): Test {
  const node = withoutParentheses(written)
  const fields = revised(compiler.context, "IS NULL of a row", () => (node.kind === "tuple" ? node.elements : null))
  const operands = (fields ?? [written]).flatMap((each) => peerOperands([each], compiler))
  return (scope) => combine(isNegated, operands, (operand) => operand.evaluate(scope) === null)
}

export function inTest(nodes: readonly Selectable[], compiler: OperandCompiler): Test {
  const comparisons = compileComparisons(nodes, [], compiler)
  const { subject, others } = comparisons
  const isSortable = others.every(({ term, type }) => term !== undefined && testType(type, subject.type) === "exact")
  if (!isSortable || hasRow(nodes, compiler)) return combined(true, comparisons)
  return searchTest(subject, others, (scope) => others.map((other) => other.evaluate(scope)), compiler)
}

/** Compiles `a IN ?`. */
export function inListTest(nodes: readonly Selectable[], compiler: OperandCompiler): Test {
  const subject = compiler.compile(nodes[0] as Selectable)
  const list = operandBeside(nodes[1] as Selectable, { kind: "list", element: subject.type, frozen: false }, compiler)
  const elements = oncePerRequest([list], (scope): readonly Value[] => {
    const value = list.evaluate(scope)
    return value === null ? [null] : unpackCollection(asBuffer(value))
  })
  if (!hasRow(nodes, compiler)) return searchTest(subject, [list], elements, compiler)
  const equals = rowComparison("=", subject, subject, compiler)
  return (scope) => {
    const row = subject.evaluate(scope)
    return combine(true, elements(scope), (element) => equals(row, element))
  }
}

export function likeTest(nodes: readonly Selectable[], ignoresCase: boolean, compiler: OperandCompiler): Test {
  const operands = nodes.map((node) => operandOfType(node, TEXT, "An operand of LIKE", compiler))
  const [subject, ...pattern] = operands as [Expression, ...Expression[]]
  const constant = compiler.terms[pattern[0]?.term ?? -1]?.constant
  const hasBackslash = pattern.length === 1 && constant?.includes("\\") !== false
  const escape = underSql(compiler.context, "LIKE without ESCAPE", () => (hasBackslash ? "\\" : null)) ?? ""
  const fold = ignoresCase ? caseFolding(compiler) : undefined
  // An invalid constant pattern fails the statement, even if there are no rows.
  matcherOf(
    pattern.map(({ term }) => compiler.terms[term ?? -1]?.constant ?? null),
    escape,
    fold,
  )
  const matcher = oncePerRequest(pattern, (scope) =>
    matcherOf(
      pattern.map((part) => part.evaluate(scope)),
      escape,
      fold,
    ),
  )
  return (scope) => {
    const value = subject.evaluate(scope)
    return value === null ? null : (matcher(scope)?.(asBuffer(value).toString()) ?? null)
  }
}

function caseFolding({ context }: OperandCompiler): (text: string) => string {
  return context.semantics !== "sql" || usesFullRanges(context) ? lowerCase : asciiLower
}

export function containsTest(
  collection: Expression,
  node: Selectable,
  isKey: boolean,
  compiler: OperandCompiler,
): Test {
  const { type, name } = collection
  if (type.kind !== "map" && (isKey || (type.kind !== "list" && type.kind !== "set")))
    throw new InvalidRequestError(`Cannot use CONTAINS${isKey ? " KEY" : ""} on ${described(collection)}`)
  const element = type.kind !== "map" ? type.element : isKey ? type.key : type.value
  const wanted = comparedOperand(node, element, compiler)
  const order = checkedOrder({ name: `an element of ${name}`, type: element }, wanted, compiler)
  const isSearched = (at: number): boolean => type.kind !== "map" || at % 2 === (isKey ? 0 : 1)
  const isArray = revised(compiler.context, "= ANY", () => isArrayType(type) || null) !== null
  return (scope) => {
    const whole = collection.evaluate(scope)
    const value = wanted.evaluate(scope)
    if (whole !== null && isArray)
      return combine(true, unpackArray(element, whole), (part) => part && value && order(part, value) === 0)
    if (whole === null || value === null) return null
    return unpackCollection(asBuffer(whole)).some((part, at) => isSearched(at) && order(part, value) === 0)
  }
}

function combined(decisive: boolean, { subject, tests }: Comparisons): Test {
  return (scope) => {
    const value = subject.evaluate(scope)
    return value === null ? null : combine(decisive, tests, (test) => test(value, scope))
  }
}

/** IN by binary search. REQUIRES: `valuesOf` reads only `terms`, and returns values of the subject's type. */
function searchTest(
  subject: Expression,
  terms: readonly Expression[],
  valuesOf: (scope: Scope) => readonly Value[],
  compiler: OperandCompiler,
): Test {
  const order = checkedOrder(subject, subject, compiler)
  const listOf = oncePerRequest(terms, (scope) => {
    const values = valuesOf(scope)
    return { sorted: values.filter((value) => value !== null).sort(order), hasNull: values.includes(null) }
  })
  return (scope) => {
    const value = subject.evaluate(scope)
    if (value === null) return null
    const { sorted, hasNull } = listOf(scope)
    const found = sorted[partitionPoint(sorted, (each) => order(each, value) < 0)]
    if (found !== undefined && order(found, value) === 0) return true
    return hasNull ? null : false
  }
}

function comparison(operator: ComparisonOperator, left: Typed, right: Typed, compiler: OperandCompiler): Comparison {
  const equality = checkedOrder(left, right, compiler)
  const order = operator === "=" || operator === "!=" ? equality : ordering(left, right, equality, compiler)
  if (order === null)
    throw new InvalidRequestError(`Cannot use ${operator} on ${described(left)}: durations have no order`)
  const satisfies = SATISFIES[operator]
  return (a, b) => (a === null || b === null ? null : satisfies(order(a, b)))
}

function ordering(left: Typed, right: Typed, equality: Order, { context }: OperandCompiler): Order | null {
  const type = commonType(left.type, right.type)
  const byKeys = type?.kind === "native" ? revisedOrder(type, context) : null
  if (byKeys !== null) return (a, b) => byKeys(a, 0, a.length, b, 0, b.length)
  if (!referencesDuration(left.type)) return equality
  return inViews(context, () => (isDuration(left) ? INTERVAL_ORDER : null))
}

/** Whether any node is a row such as `(a, b)`. A null in a row is unknown, whereas in a stored tuple it sorts first. */
function hasRow(nodes: readonly Selectable[], compiler: OperandCompiler): boolean {
  const areLiterals = nodes.every((node) => compiler.isLiteral(node))
  return nodes.some((node) => withoutParentheses(node).kind === "tuple" && (areLiterals || !compiler.isLiteral(node)))
}

function rowComparison(operator: ComparisonOperator, left: Typed, right: Typed, compiler: OperandCompiler): Comparison {
  const [first, second] = [left.type, right.type]
  if (first.kind !== "tuple" || second.kind !== "tuple" || first.elements.length !== second.elements.length)
    throw incomparable(left, right)
  const fields = first.elements.map((type, at) => {
    const a = { name: `a part of ${left.name}`, type }
    const b = { name: `a part of ${right.name}`, type: second.elements[at] as CqlType }
    return { at, equals: comparison("=", a, b, compiler), holds: comparison(operator, a, b, compiler) }
  })
  return (leftRow, rightRow) => {
    if (leftRow === null || rightRow === null) return null
    const a = unpackTuple(asBuffer(leftRow))
    const b = unpackTuple(asBuffer(rightRow))
    const test = ({ at, holds }: (typeof fields)[number]): Truth => holds(a[at] ?? null, b[at] ?? null)
    if (operator === "=" || operator === "!=") return combine(operator === "!=", fields, test)
    const deciding = fields.find(({ at, equals }) => equals(a[at] ?? null, b[at] ?? null) !== true)
    return deciding === undefined ? SATISFIES[operator](0) : test(deciding)
  }
}

function checkedOrder(left: Typed, right: Typed, { context }: OperandCompiler): Order {
  const order = orderOf(left.type, right.type, context.functions, context)
  if (order === null) throw incomparable(left, right)
  return underSql(context, "comparisons of durations", () => (isDuration(left) ? INTERVAL_ORDER : null)) ?? order
}

function isDuration({ type }: Typed): boolean {
  return typeName(type) === "duration"
}

function incomparable(left: Typed, right: Typed): InvalidRequestError {
  const types = [left, right].map(({ type }) => typeName(type))
  const cure =
    types.includes("timeuuid") && types.some((name) => name === "timestamp" || name === "date")
      ? ": put the time in min_timeuuid() or max_timeuuid(), or the timeuuid in to_timestamp()"
      : ""
  return new InvalidRequestError(`Cannot compare ${described(left)} with ${described(right)}${cure}`)
}

function matcherOf(
  parts: readonly Value[],
  defaultEscape: string,
  fold?: (text: string) => string,
): LikeMatcher | null {
  if (!parts.every((part) => part !== null)) return null
  const [pattern = "", escape = defaultEscape] = parts.map((part) => asBuffer(part).toString())
  return likeMatcher(pattern, escape, fold)
}
