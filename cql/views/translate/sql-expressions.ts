// Rewrites one node of an expression, so that SQL gives it the type and the values that it had under 'cql'. Its operands have
// been rewritten already. An overflow becomes an error, and so does any failure other than a division by zero.
import type { CqlType } from "../../../data/types/cql-type.ts"
import { typeName } from "../../../data/types/type-name.ts"
import { VARIANCE_FORMS } from "../../functions/variance.ts"
import type { FunctionNode, Selectable } from "../../language/ast-terms.ts"
import { allOf, sqlNode, withoutParentheses } from "../../language/conditions.ts"
import { asOperand, callNode, replaceNodes } from "../../terms/expression-tree.ts"
import { inherit } from "../../terms/inherited-expressions.ts"
import { isInteger, numericName } from "../../values/numbers.ts"
import { isCallOf, isRow } from "../query/query.ts"
import { type ExpressionTypes, isLiteral } from "./expression-types.ts"

type Call = FunctionNode<Selectable>

const ZERO: Selectable = { kind: "constant", type: "integer", text: "0" }
const HALF: Selectable = { kind: "constant", type: "float", text: "0.5" }

/** `hasRows` tells whether an aggregate has at least one row, as it has with GROUP BY. */
export function inSql(written: Selectable, types: ExpressionTypes, hasRows: boolean): Selectable {
  const type = types.typeOf(written, "cql")
  if (type === null || (written.kind === "tuple" && !isRow(written))) return written
  const node = withSameValues(withTypedLiterals(written, types), type, types, hasRows)
  return castTo(node, type, types)
}

/**
 * Whether the operand is a sum that the test rejects both as 0 and as null. It then needs no cast either. REQUIRES: false and
 * null mean the same for the test, as in a condition of HAVING.
 */
export function needsNoZero(test: Selectable, operand: Selectable): boolean {
  if (test.kind !== "sql" || operand !== test.operands[0] || !isCallOf(operand, "sum")) return false
  const [, bound] = test.operands
  const least = bound?.kind === "constant" ? Number(bound.text) : Number.NaN
  return test.operator === ">" ? least >= 0 : [">=", "="].includes(test.operator) && least > 0
}

/** Returns the node itself if SQL gives it this type. */
export function castTo(node: Selectable, type: CqlType, types: ExpressionTypes): Selectable {
  const own = types.typeOf(node, "sql")
  if (own === null || type.kind !== "native" || typeName(own) === typeName(type)) return node
  if (node.kind === "constant") return hinted(node, type)
  const isCut = isWhole(type) && hasFraction(own) && !isCallOf(node, "sum", "coalesce")
  const operand = isCut ? callNode("trunc", [withoutParentheses(node)]) : withoutParentheses(node)
  return { kind: "cast", operand, type: { kind: "native", name: type.name === "float" ? "real" : type.name } }
}

/** CQL computes a literal in the type of the operand beside it. In SQL, 1.5 is a decimal and 1 / 2 is 0. */
function withTypedLiterals(node: Selectable, types: ExpressionTypes): Selectable {
  const operands = operandsOf(node)
  const beside = operands.map((each) => (isLiteral(each) ? null : types.factsOf(each).type)).find(Boolean) ?? null
  const [inCql, sql] = [types.typeOf(node, "cql"), types.typeOf(node, "sql")]
  const changesType = inCql !== null && sql !== null && typeName(inCql) !== typeName(sql) && hasFraction(inCql)
  const isExact = node.kind === "arithmetic" && beside !== null && typeName(beside) === "decimal"
  const isFloat = beside !== null && typeName(beside) === "float"
  return replaceNodes(node, (each) => {
    if (each === node) return null
    const bare = withoutParentheses(each)
    if (!operands.includes(each) || !isLiteral(each)) return each
    // CQL gave an integer one digit after the point, and so the scale of the result.
    if (bare.kind === "constant" && bare.type === "integer" && isExact)
      return { ...bare, type: "float", text: `${bare.text}.0` }
    // SQL would compare the float with a double.
    if (bare.kind === "constant" && bare.type === "float" && isFloat) return asOperand(hinted(bare, beside))
    if (bare.kind === "constant") return changesType && bare.type === "float" ? asOperand(hinted(bare, inCql)) : each
    if (bare.kind !== "arithmetic" || beside === null || !hasFraction(beside) || node.kind !== "sql") return each
    return replaceNodes(each, (part) => (part.kind === "constant" ? asOperand(hinted(part, beside)) : null))
  })
}

function withSameValues(node: Selectable, type: CqlType, types: ExpressionTypes, hasRows: boolean): Selectable {
  if (node.kind === "arithmetic" && ["/", "%"].includes(node.operator))
    return { ...node, right: nullIfZero(node.right, types) }
  if (isCallOf(node, "mod", "div"))
    return { ...node, arguments: node.arguments.map((each, at) => (at === 0 ? each : nullIfZero(each, types))) }
  if (node.kind === "sql" && ["like", "ilike"].includes(node.operator) && node.operands.length === 2) {
    const pattern = withoutParentheses(node.operands[1] as Selectable)
    const noEscape: Selectable = { kind: "constant", type: "string", text: "" }
    const isPlain = pattern.kind === "constant" && !pattern.text.includes("\\")
    return isPlain ? node : { ...node, operands: [...node.operands, noEscape] }
  }
  if (node.kind === "cast" && node.type.kind === "native" && numericName(type) !== null) {
    const from = types.factsOf(node.operand).type
    // SQL keeps only 6 or 15 digits.
    if (typeName(type) === "decimal" && types.differs(node)) return inherit({ node, semantics: "cql" }, "sql")
    const operand = isWhole(type) && from !== null && hasFraction(from) ? truncated(node.operand) : node.operand
    return { ...node, operand, type: node.type.name === "float" ? { kind: "native", name: "real" } : node.type }
  }
  const call = node.kind === "function" ? withSameResult(node, type, types, hasRows) : null
  if (call !== null) return call
  // SQL has no way to format a value as CQL does, or to drop the nulls of a list that it builds. Its case
  // mappings differ only where those of CQL were wrong.
  const isFormatted = ["text", "ascii"].includes(typeName(type)) && !isCallOf(node, "lower", "upper", "initcap")
  const needsCql = isFormatted ? types.differs(node) : node.kind === "list" && !isLiteral(node)
  return needsCql ? inherit({ node, semantics: "cql" }, "sql") : node
}

/** Returns null if the function needs no rule of its own. */
function withSameResult(call: Call, type: CqlType, types: ExpressionTypes, hasRows: boolean): Selectable | null {
  const { name } = call.name
  const [argument, ...others] = call.arguments
  if (argument === undefined || others.length > 0) return null
  const { type: from, isNullable } = types.factsOf(argument)
  const named = (other: string, operand = argument): Call => ({
    ...call,
    name: { ...call.name, name: other },
    arguments: [operand],
  })
  const row = withoutParentheses(argument)
  if (name === "count" && call.isDistinct === true && isRow(row)) {
    const tests = row.elements.flatMap((each) =>
      types.factsOf(each).isNullable ? sqlNode("isNull", [each], true) : [],
    )
    return tests.length === 0 ? call : { ...call, filter: allOf([...(call.filter ? [call.filter] : []), ...tests]) }
  }
  if (from === null || numericName(from) === null) return null
  if (name === "sum" || name === "avg") {
    const mayBeEmpty = isNullable || call.filter !== undefined || (call.over ? call.over.frame !== undefined : !hasRows)
    const typed = castTo(call, type, types)
    return mayBeEmpty ? callNode("coalesce", [types.note(typed, { type, isNullable: true }), ZERO]) : typed
  }
  if (VARIANCE_FORMS.has(name) && types.differs(call))
    return named(name, { kind: "cast", operand: argument, type: { kind: "native", name: "double" } })
  if (["round", "floor", "ceil", "ceiling"].includes(name) && isWhole(from)) return asOperand(argument)
  // CQL rounds a half up, and SQL to the even number.
  if (name === "round" && typeName(from) !== "decimal")
    return callNode("floor", [{ kind: "arithmetic", operator: "+", left: asOperand(argument), right: HALF }])
  return name === "log" ? named("ln") : null
}

function nullIfZero(divisor: Selectable, types: ExpressionTypes): Selectable {
  const { type } = types.factsOf(divisor)
  if (isLiteral(divisor) || type === null || numericName(type) === null) return divisor
  return types.note(callNode("nullif", [withoutParentheses(divisor), ZERO]), { type, isNullable: true })
}

function operandsOf(node: Selectable): readonly Selectable[] {
  if (node.kind === "arithmetic") return [node.left, node.right]
  return node.kind === "sql" ? node.operands : node.kind === "function" ? node.arguments : []
}

function truncated(node: Selectable): Selectable {
  return isCallOf(node, "trunc", "round", "floor", "ceil", "ceiling")
    ? node
    : callNode("trunc", [withoutParentheses(node)])
}

function hinted(constant: Selectable, type: CqlType): Selectable {
  return { kind: "typeHint", type: { kind: "native", name: typeName(type) }, operand: constant }
}

function isWhole(type: CqlType): boolean {
  const name = numericName(type)
  return name !== null && isInteger(name)
}

function hasFraction(type: CqlType): boolean {
  return numericName(type) !== null && !isWhole(type)
}
