// Parses literals and folds constants for the translation of Java UDFs to JavaScript (translate.ts). Constants use the
// run-time representation, in which a long is a bigint and a char is its character code.
import type { JavaType, PrimitiveName } from "./java-type.ts"
import { primitiveOf } from "./java-type.ts"
import { JavaError, type JavaNode } from "./syntax.ts"

export type Constant = number | bigint | string | boolean

const ESCAPES: Readonly<Record<string, string>> = { b: "\b", t: "\t", n: "\n", f: "\f", r: "\r", s: " " }

/** Returns the value of a string or char literal, without its quotes and with its escape sequences decoded. */
export function unescaped(node: JavaNode): string {
  return node.text
    .slice(1, -1)
    .replaceAll(/\\(u+([0-9a-fA-F]{4})|[0-3]?[0-7]{1,2}|[\s\S])/g, (_, escape: string, code: string | undefined) => {
      if (code !== undefined) return String.fromCharCode(Number.parseInt(code, 16))
      if (/^[0-7]/.test(escape)) return String.fromCharCode(Number.parseInt(escape, 8))
      const found = ESCAPES[escape] ?? (/["'\\]/.test(escape) ? escape : undefined)
      if (found === undefined)
        throw new JavaError(node, "Invalid escape sequence (valid ones are  \\b  \\t  \\n  \\f  \\r  \\\"  \\'  \\\\ )")
      return found
    })
}

/**
 * Parses an int or long literal. `isNegative` means that a minus sign precedes it; the minimum value of a type is in
 * range only with that sign.
 */
export function integerLiteral(
  node: JavaNode,
  isNegative: boolean,
): { readonly type: "int" | "long"; readonly value: Constant } {
  const text = node.text.replaceAll("_", "").toLowerCase()
  const type = text.endsWith("l") ? "long" : "int"
  const digits = text.replace(/l$/, "")
  const isDecimal = /^(?:0|[1-9]\d*)$/.test(digits)
  if (/^0[89]|^0[0-7]+[89]/.test(digits))
    throw new JavaError(node, `The literal ${node.text} of type ${type} is out of range`)
  const size = BigInt(/^0\d/.test(digits) ? `0o${digits.slice(1)}` : digits)
  const bits = type === "int" ? 32 : 64
  const max = isDecimal ? 2n ** BigInt(bits - 1) - (isNegative ? 0n : 1n) : 2n ** BigInt(bits) - 1n
  // Cassandra's message also ends with a space.
  if (size > max) throw new JavaError(node, `The literal ${node.text} of type ${type} is out of range `)
  const value = BigInt.asIntN(bits, isNegative ? -size : size)
  return { type, value: type === "int" ? Number(value) : value }
}

export function floatingLiteral(node: JavaNode): { readonly type: "float" | "double"; readonly value: number } {
  const text = node.text.replaceAll("_", "").toLowerCase()
  if (text.startsWith("0x"))
    throw new JavaError(node, "Hexadecimal floating point literals are not available in functions")
  const type = text.endsWith("f") ? "float" : "double"
  const value = Number(text.replace(/[fd]$/, ""))
  return { type, value: type === "float" ? Math.fround(value) : value }
}

/** Returns the constant as JavaScript source. */
export function constantCode(value: Constant): string {
  if (typeof value === "string") return JSON.stringify(value)
  if (typeof value === "bigint") return value < 0n ? `(${value}n)` : `${value}n`
  if (typeof value === "boolean") return String(value)
  return value < 0 || Object.is(value, -0) ? `(${Object.is(value, -0) ? "-0" : value})` : String(value)
}

const SMALL: Readonly<Partial<Record<PrimitiveName, readonly [number, number]>>> = {
  byte: [-128, 127],
  short: [-32768, 32767],
  char: [0, 65535],
  int: [-(2 ** 31), 2 ** 31 - 1],
}

/** Whether a constant of type int or narrower can be assigned to `type` without a cast. */
export function fits(value: Constant, type: PrimitiveName): boolean {
  const range = SMALL[type]
  return range !== undefined && typeof value === "number" && value >= range[0] && value <= range[1]
}

export function convertConstant(value: Constant, to: PrimitiveName): Constant {
  if (typeof value === "boolean" || typeof value === "string") return value
  if (to === "double") return Number(value)
  // A bigint of more than 53 bits would be rounded twice here, so the caller converts such constants at run time.
  if (to === "float") return Math.fround(Number(value))
  const whole = typeof value === "bigint" ? value : truncated(value, to === "long" ? 64 : 32)
  if (to === "long") return whole
  if (to === "char") return Number(BigInt.asUintN(16, whole))
  return Number(BigInt.asIntN(to === "byte" ? 8 : to === "short" ? 16 : 32, whole))
}

function truncated(value: number, bits: number): bigint {
  if (Number.isNaN(value)) return 0n
  const [min, max] = [-(2n ** BigInt(bits - 1)), 2n ** BigInt(bits - 1) - 1n]
  if (value >= Number(max)) return max
  return value <= Number(min) ? min : BigInt(Math.trunc(value))
}

/**
 * Evaluates a binary operator on constants that have already been converted to `type`. Returns undefined if the
 * operation must be left to run time, as for a division by zero.
 */
export function fold(operator: string, type: PrimitiveName, left: Constant, right: Constant): Constant | undefined {
  switch (operator) {
    case "==":
      return left === right
    case "!=":
      return left !== right
    case "<":
      return left < right
    case "<=":
      return left <= right
    case ">":
      return left > right
    case ">=":
      return left >= right
    default:
  }
  if (typeof left === "boolean" || typeof right === "boolean")
    return foldBoolean(operator, left === true, right === true)
  if (type === "float" || type === "double") return foldFloating(operator, type, Number(left), Number(right))
  const bits = type === "int" ? 32 : 64
  const [a, b] = [BigInt(left), BigInt(right)]
  const shift = b & BigInt(bits - 1)
  const operations: Readonly<Record<string, () => bigint>> = {
    "+": () => a + b,
    "-": () => a - b,
    "*": () => a * b,
    "/": () => a / b,
    "%": () => a % b,
    "&": () => a & b,
    "|": () => a | b,
    "^": () => a ^ b,
    "<<": () => a << shift,
    ">>": () => a >> shift,
    ">>>": () => BigInt.asUintN(bits, a) >> shift,
  }
  if ((operator === "/" || operator === "%") && b === 0n) return undefined
  const result = operations[operator]?.()
  if (result === undefined) return undefined
  const wrapped = BigInt.asIntN(bits, result)
  return type === "int" ? Number(wrapped) : wrapped
}

function foldBoolean(operator: string, left: boolean, right: boolean): boolean | undefined {
  if (operator === "&" || operator === "&&") return left && right
  if (operator === "|" || operator === "||") return left || right
  return operator === "^" ? left !== right : undefined
}

function foldFloating(operator: string, type: PrimitiveName, a: number, b: number): number | undefined {
  const result =
    operator === "+"
      ? a + b
      : operator === "-"
        ? a - b
        : operator === "*"
          ? a * b
          : operator === "/"
            ? a / b
            : operator === "%"
              ? a % b
              : undefined
  return result !== undefined && type === "float" ? Math.fround(result) : result
}

/**
 * Converts a constant to a string for concatenation. Returns undefined for float and double, which are formatted at run
 * time.
 */
export function constantText(type: JavaType, value: Constant): string | undefined {
  const name = primitiveOf(type)
  if (name === "float" || name === "double") return undefined
  return name === "char" ? String.fromCharCode(value as number) : String(value)
}
