// Resolves the operators, casts and literals of an expression: under the semantics 'sql' to PostgreSQL's, then to CQL's,
// and then to those that views add under both semantics.
import type { CqlType } from "../../data/types/cql-type.ts"
import { nativeType, typeName } from "../../data/types/type-name.ts"
import type { Buffer } from "../../runtime/pure.ts"
import { InvalidRequestError } from "../errors.ts"
import { addedCast, parseSqlInterval, textParser } from "../functions/added-casts.ts"
import { type ArithmeticOperator, negate } from "../functions/arithmetic.ts"
import { castFunction } from "../functions/cast.ts"
import type { ScalarFunction } from "../functions/function.ts"
import { intervalNegation, intervalOperation } from "../functions/interval-operations.ts"
import { jsonSubtraction } from "../functions/json/edit-functions.ts"
import { inJsonForm } from "../functions/json/parse-document.ts"
import { type Operation, findOperation } from "../functions/operations.ts"
import { type SemanticRules, inViews, revised, underSql } from "../functions/semantics.ts"
import { addressCast } from "../functions/sql/address-casts.ts"
import { isArrayType } from "../functions/sql/arrays.ts"
import { sqlCast } from "../functions/sql/casts.ts"
import { compositeCast } from "../functions/sql/composite-casts.ts"
import { arrayInput } from "../functions/sql/composite-text.ts"
import { sqlNegation, sqlOperation } from "../functions/sql/operators.ts"
import { LOCAL_TIMESTAMP, hasTimeZone } from "../functions/time/local-times.ts"
import { isTimeType, parseSqlTime } from "../functions/time/time-input.ts"
import { timeCast, timeLiteral, timeOperation } from "../functions/time/time-operators.ts"
import { fixedZone } from "../functions/time/zone-names.ts"
import type { Constant, Term, TypeNode } from "../language/ast-terms.ts"
import { withExplicitHours } from "../language/interval-syntax.ts"
import { jsonFormOf } from "../values/json-type.ts"
import { preferredType, testConstant } from "../values/literals.ts"
import { numericName } from "../values/numbers.ts"

/** Returns null if there is no such operation. */
export function operationFor(
  operator: ArithmeticOperator,
  left: CqlType,
  right: CqlType,
  rules: SemanticRules,
): Operation | null {
  const name = `${typeName(left)} ${operator} ${typeName(right)}`
  const found =
    revised(rules, name, () => timeOperation(operator, left, right)) ??
    underSql(rules, name, () => sqlOperation(operator, left, right)) ??
    findOperation(operator, left, right) ??
    inViews(rules, () => intervalOperation(operator, left, right)) ??
    revised(rules, name, () => (operator === "-" ? jsonSubtraction(left, right) : null))
  const isLocal = found !== null && hasTimeZone(found.type) && ![left, right].some(hasTimeZone)
  return revised(rules, name, () => (isLocal ? { ...found, type: LOCAL_TIMESTAMP } : null)) ?? found
}

/** Returns an operation that ignores its second operand, or null if the type cannot be negated. */
export function negationFor(type: CqlType, rules: SemanticRules): Operation | null {
  const [name, number] = [`-${typeName(type)}`, numericName(type)]
  if (number === null) return inViews(rules, () => intervalNegation(type))
  return underSql(rules, name, () => sqlNegation(type)) ?? { type, calculate: (value) => negate(value, number) }
}

/** Throws an InvalidRequestError that names `operand` if there is no such cast. */
export function castFor(from: CqlType, to: CqlType, operand: string, rules: SemanticRules): ScalarFunction {
  const name = `CAST(${typeName(from)} AS ${typeName(to)})`
  return (
    revised(rules, name, () =>
      compositeCast(from, to, (part, target) => castFor(part, target, `An element of ${operand}`, rules)),
    ) ??
    revised(rules, name, () => timeCast(from, to) ?? addressCast(from, to)) ??
    underSql(rules, name, () => sqlCast(from, to)) ??
    inViews(rules, () => addedCast(from, to)) ??
    castFunction(from, to, operand)
  )
}

/** Returns the type that a CAST names. PostgreSQL's `float` is a double, and its `real` is CQL's float. */
export function castTarget(type: TypeNode, rules: SemanticRules): TypeNode {
  if (type.kind === "list") return { kind: "list", element: castTarget(type.element, rules) }
  if (type.kind !== "native") return type
  if (type.name.startsWith("json") && rules.semantics !== "sql")
    throw new InvalidRequestError(`A cast to ${type.name} needs an extended view or PREVIEW`)
  const name = underSql(rules, "CAST AS float", () => (type.name === "float" ? "double" : null))
  return { kind: "native", name: name ?? (type.name === "real" ? "float" : type.name) }
}

/** Returns the type of a constant that does not take one from its context. */
export function constantType(constant: Constant, rules: SemanticRules): CqlType {
  const own = preferredType(constant)
  const isNumeric = own === "varint" || (own === "double" && /\d/.test(constant.text))
  return nativeType(underSql(rules, "decimal literals", () => (isNumeric ? "decimal" : null)) ?? own)
}

/** In SQL a string can be a literal of any type. Returns its parser where CQL does not allow that, and otherwise null. */
export function literalParser(
  constant: Constant,
  type: CqlType,
  rules: SemanticRules,
): ((text: string) => Buffer) | null {
  if (constant.type === "string" && jsonFormOf(type) === "jsonb") return (text) => inJsonForm(text, "jsonb")
  if (constant.type === "string" && isTimeType(type)) {
    const value = revised(rules, "literals of times", () => timeLiteral(constant, type, rules))
    return value && (() => value)
  }
  if (constant.type !== "string" || testConstant(constant, type) !== "none") return null
  if (isArrayType(type)) return revised(rules, "array literals", () => arrayInput(type))
  if (typeName(type) !== "duration") return rules.semantics === "sql" ? textParser(type) : null
  const lacksHours = withExplicitHours(constant.text) !== constant.text
  return (
    revised(rules, "interval literals", () => (lacksHours ? parseSqlInterval : null)) ??
    inViews(rules, () => textParser(type))
  )
}

/** Returns the type of a string in arithmetic, as in `at + '1 day'`. Returns null for other terms, and for text. */
export function stringOperandType(
  term: Term,
  operator: ArithmeticOperator,
  other: CqlType,
  rules: SemanticRules,
): CqlType | null {
  if (term.kind === "marker" && term.isParameter === true) {
    if (operator === "+" && typeName(other) === "timestamp") return nativeType("duration")
    return (operator === "*" || operator === "/") && typeName(other) === "duration" ? nativeType("double") : null
  }
  if (term.kind !== "constant" || term.type !== "string") return null
  if (numericName(other) !== null) return rules.semantics === "sql" ? other : null
  const isTime = ["timestamp", "date", "time", "duration"].includes(typeName(other))
  const isSpelled = (): boolean =>
    isTimeType(other) && revised(rules, "literals of times", () => parseSqlTime(term.text, other, fixedZone)) !== null
  // As in PostgreSQL, `at - '...'` subtracts another time, unless the string cannot be one.
  const isSameType = operator === "-" && (/^\d+(?:-\d+-|:)/.test(term.text) || isSpelled())
  return inViews(rules, () => (!isTime ? null : isSameType ? other : nativeType("duration")))
}
