// Translates the unary and binary operators of a Java UDF to JavaScript, for numbers (after numeric promotion),
// strings, booleans and references. In the generated code, `J` is the runtime library (runtime.ts), and `imul` and
// `fround` are the Math functions.
import { constantText, constantCode, fold } from "./constants.ts"
import {
  BOOLEAN,
  INT,
  type JavaType,
  type PrimitiveName,
  STRING,
  erasedText,
  isReference,
  isString,
  primitive,
  primitiveOf,
  promoted,
  typeText,
} from "./java-type.ts"
import { JavaError, type JavaNode } from "./syntax.ts"
import { type Value, classes, constantValue, toPrimitive, unboxed } from "./values.ts"

const ARITHMETIC = new Set(["+", "-", "*", "/", "%"])
const BITS = new Set(["&", "|", "^"])
const SHIFTS = new Set(["<<", ">>", ">>>"])
/**
 * Java's length limit for string constants. Longer strings are concatenated at run time, where the sandbox bounds
 * memory.
 */
const MAX_CONSTANT_LENGTH = 65_535
const COMPARISONS = new Set(["<", "<=", ">", ">="])

export function binary(operator: string, left: Value, right: Value, at: JavaNode): Value {
  if (operator === "+" && (isString(left.type) || isString(right.type))) return concatenated(left, right, at)
  if (operator === "==" || operator === "!=") return equality(operator, left, right, at)
  const [a, b] = [primitiveOf(left.type), primitiveOf(right.type)]
  if (a === null || b === null) return rejectOperands(operator, left, right, at)
  if (a === "boolean" && b === "boolean" && (BITS.has(operator) || operator === "&&" || operator === "||"))
    return logical(operator, unboxed(left), unboxed(right))
  if (a === "boolean" || b === "boolean" || operator === "&&" || operator === "||")
    return rejectOperands(operator, left, right, at)
  if (SHIFTS.has(operator))
    return a === "float" || a === "double" || b === "float" || b === "double"
      ? rejectOperands(operator, left, right, at)
      : shift(operator, left, right)
  const type = promoted(a, b)
  if (BITS.has(operator) && (type === "float" || type === "double")) return rejectOperands(operator, left, right, at)
  const [x, y] = [toPrimitive(left, type), toPrimitive(right, type)]
  const folded =
    x.constant === undefined || y.constant === undefined ? undefined : fold(operator, type, x.constant, y.constant)
  const isComparison = COMPARISONS.has(operator)
  if (folded !== undefined) return constantValue(isComparison ? BOOLEAN : primitive(type), folded)
  if (isComparison) return { type: BOOLEAN, code: `(${x.code} ${operator} ${y.code})`, isNonNull: true }
  return {
    type: primitive(type),
    code: ARITHMETIC.has(operator) ? arithmetic(operator, type, x.code, y.code) : `(${x.code} ${operator} ${y.code})`,
    isNonNull: true,
  }
}

function arithmetic(operator: string, type: PrimitiveName, a: string, b: string): string {
  if (type === "double") return `(${a} ${operator} ${b})`
  if (type === "float") return `fround(${a} ${operator} ${b})`
  const isDivision = operator === "/" || operator === "%"
  if (type === "long")
    return isDivision
      ? `J.${operator === "/" ? "divide" : "remainder"}Long(${a}, ${b})`
      : `BigInt.asIntN(64, ${a} ${operator} ${b})`
  if (isDivision) return `J.${operator === "/" ? "divide" : "remainder"}Int(${a}, ${b})`
  return operator === "*" ? `imul(${a}, ${b})` : `(${a} ${operator} ${b} | 0)`
}

/**
 * Translates a shift. The result type depends only on the left operand, and only the low 5 (int) or 6 (long) bits of
 * the right operand are used.
 */
function shift(operator: string, left: Value, right: Value): Value {
  const name = primitiveOf(left.type) as PrimitiveName
  const type = promoted(name, name)
  const value = toPrimitive(left, type)
  const by = toPrimitive(right, "int")
  const folded =
    value.constant === undefined || by.constant === undefined
      ? undefined
      : fold(operator, type, value.constant, by.constant)
  if (folded !== undefined) return constantValue(primitive(type), folded)
  const long = { "<<": "shiftLeft", ">>": "shiftRight", ">>>": "shiftRightUnsigned" }[operator] as string
  const code =
    type === "long"
      ? `J.${long}(${value.code}, ${by.code})`
      : operator === ">>>"
        ? `(${value.code} >>> ${by.code} | 0)`
        : `(${value.code} ${operator} ${by.code})`
  return { type: primitive(type), code, isNonNull: true }
}

function logical(operator: string, left: Value, right: Value): Value {
  const folded =
    left.constant === undefined || right.constant === undefined
      ? undefined
      : fold(operator, "boolean", left.constant, right.constant)
  if (folded !== undefined) return constantValue(BOOLEAN, folded)
  const code = `(${left.code} ${operator} ${right.code})`
  // &, | and ^ evaluate both operands, as in Java, but JavaScript returns a number, so convert it back to a boolean.
  return { type: BOOLEAN, code: BITS.has(operator) ? `(${code} !== 0)` : code, isNonNull: true }
}

function equality(operator: string, left: Value, right: Value, at: JavaNode): Value {
  const [a, b] = [primitiveOf(left.type), primitiveOf(right.type)]
  const reject = (): never => {
    throw new JavaError(at, `Incompatible operand types ${typeText(left.type)} and ${typeText(right.type)}`)
  }
  if (left.type.kind === "void" || right.type.kind === "void") return reject()
  if (left.type.kind === "primitive" || right.type.kind === "primitive") {
    if (a === null || b === null || (a === "boolean") !== (b === "boolean")) return reject()
    const type = a === "boolean" ? "boolean" : promoted(a, b)
    const [x, y] = [toPrimitive(left, type), toPrimitive(right, type)]
    const folded =
      x.constant === undefined || y.constant === undefined ? undefined : fold(operator, type, x.constant, y.constant)
    return folded !== undefined
      ? constantValue(BOOLEAN, folded)
      : { type: BOOLEAN, code: `(${x.code} ${operator}= ${y.code})`, isNonNull: true }
  }
  if (!classes().isCastable(left.type, right.type)) return reject()
  const isNullTest = left.type.kind === "null" || right.type.kind === "null"
  if (typeof left.constant === "string" && typeof right.constant === "string")
    return constantValue(BOOLEAN, (left.constant === right.constant) === (operator === "=="))
  // In Java, == compares strings by identity. JavaScript strings have no identity, so the comparison is rejected if
  // both operands could be strings at run time, which includes two of type Object.
  if (!isNullTest && mayBeText(left.type) && mayBeText(right.type))
    throw new JavaError(at, `${operator} between strings is not available in functions: use equals`)
  return { type: BOOLEAN, code: `(${left.code} ${operator}= ${right.code})`, isNonNull: true }
}

const mayBeText = (type: JavaType): boolean => classes().isCastable(type, STRING)

/** Translates string concatenation. A chain is emitted without nested parentheses, so that long chains stay flat. */
function concatenated(left: Value, right: Value, at: JavaNode): Value {
  if (left.type.kind === "void" || right.type.kind === "void") return rejectOperands("+", left, right, at)
  const [a, b] = [left, right].map((value) =>
    value.constant === undefined ? undefined : constantText(value.type, value.constant),
  )
  if (a !== undefined && b !== undefined && a.length + b.length <= MAX_CONSTANT_LENGTH)
    return constantValue(STRING, a + b)
  const before =
    isString(left.type) && left.code.startsWith('("" + ') ? left.code.slice(1, -1) : `"" + ${textCode(left)}`
  return { type: STRING, code: `(${before} + ${textCode(right)})`, isNonNull: true }
}

export function textCode({ type, code, constant }: Value): string {
  const text = constant === undefined ? undefined : constantText(type, constant)
  if (text !== undefined) return constantCode(text)
  if (type.kind !== "primitive") return isString(type) || type.kind === "null" ? code : `J.text(${code})`
  if (type.name === "char") return `String.fromCharCode(${code})`
  return type.name === "float" || type.name === "double" ? `J.${type.name}Text(${code})` : code
}

export function unary(operator: string, operand: Value, at: JavaNode): Value {
  const name = primitiveOf(operand.type)
  const isValidOperand =
    operator === "!"
      ? name === "boolean"
      : name !== null && name !== "boolean" && !(operator === "~" && (name === "float" || name === "double"))
  if (!isValidOperand)
    throw new JavaError(at, `The operator ${operator} is undefined for the argument type(s) ${typeText(operand.type)}`)
  if (operator === "!") {
    const { code, constant } = unboxed(operand)
    return constant === undefined
      ? { type: BOOLEAN, code: `(!${code})`, isNonNull: true }
      : constantValue(BOOLEAN, constant !== true)
  }
  const type = promoted(name as PrimitiveName, name as PrimitiveName)
  const value = toPrimitive(operand, type)
  if (operator === "+") return value
  const isFloating = type === "float" || type === "double"
  // Negate directly instead of subtracting from zero, because -(0.0) is -0.0 while 0.0 - 0.0 is 0.0.
  if (isFloating)
    return value.constant === undefined
      ? { type: value.type, code: `(-${value.code})`, isNonNull: true }
      : constantValue(value.type, -Number(value.constant))
  const zeroOrAllOnes = constantValue(
    value.type,
    type === "long" ? (operator === "~" ? -1n : 0n) : operator === "~" ? -1 : 0,
  )
  return operator === "~" ? binary("^", value, zeroOrAllOnes, at) : binary("-", zeroOrAllOnes, value, at)
}

/**
 * Returns the primitive type of `cond ? a : b` for numeric or boolean operands. Returns null if the expression has a
 * reference type.
 */
export function conditionalType(a: Value, b: Value): JavaType | null {
  const [left, right] = [primitiveOf(a.type), primitiveOf(b.type)]
  if (left === null || right === null) return null
  if (left === right) return isReference(a.type) && isReference(b.type) ? null : primitive(left)
  if (left === "boolean" || right === "boolean") return null
  for (const [value, type] of [
    [a, right],
    [b, left],
  ] as const) {
    if (
      value.constant !== undefined &&
      value.type === INT &&
      ((type === "char" && Number(value.constant) >= 0 && Number(value.constant) < 65536) ||
        (type === "short" && Math.abs(Number(value.constant) + 0.5) < 32768) ||
        (type === "byte" && Math.abs(Number(value.constant) + 0.5) < 128))
    )
      return primitive(type)
  }
  return [left, right].toSorted().join() === "byte,short" ? primitive("short") : primitive(promoted(left, right))
}

function rejectOperands(operator: string, left: Value, right: Value, at: JavaNode): never {
  throw new JavaError(
    at,
    `The operator ${operator} is undefined for the argument type(s) ${[left, right].map(({ type }) => (type.kind === "class" ? erasedText(type).replace(/^.*\./, "") : typeText(type))).join(", ")}`,
  )
}
