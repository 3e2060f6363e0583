// PostgreSQL's functions on texts and arrays. A list or a set is an array.
import type { CqlType } from "../../../data/types/cql-type.ts"
import { typeName } from "../../../data/types/type-name.ts"
import { Buffer, md5 } from "../../../runtime/pure.ts"
import { addedCast } from "../added-casts.ts"
import { castFunction } from "../cast.ts"
import type { ScalarFunction } from "../function.ts"
import { usesFullRanges } from "../semantics.ts"
import { charLength, checkSize, concat } from "../string-functions.ts"
import { initialCapitals } from "../text-functions.ts"
import {
  type Call,
  INT,
  type SqlOverload,
  TEXT,
  type ViewFunction,
  encodeInt,
  integerOf,
  integerParameter,
  nonStrict,
  strict,
} from "../view-function-call.ts"
import { arrayParameter, packArray, unpackArray } from "./arrays.ts"
import { sqlCast } from "./casts.ts"
import { outputOf, revisedOutputOf, unrevisedOutputOf } from "./composite-text.ts"
import { sqlError } from "./errors.ts"

const TEXT_LIST: CqlType = { kind: "list", element: TEXT, frozen: true }

/** The functions that CQL lacks, which views have under both semantics. */
export const ADDED_TEXT_FUNCTIONS: ReadonlyMap<string, ViewFunction> = new Map<string, ViewFunction>([
  ["character_length", charLength],
  ["initcap", mapping((text) => asciiLower(text).replaceAll(/(?<![A-Za-z0-9])[a-z]/g, asciiUpper))],
  ["reverse", mapping((text) => Array.from(text).reverse().join(""))],
  ["md5", mapping((text) => md5(Buffer.from(text)).toString("hex"))],
  ["ascii", (call) => strict(call, [TEXT], INT, (text) => encodeInt(text.toString("utf8", 0, 4).codePointAt(0) ?? 0))],
  ["chr", (call) => strict(call, [integerParameter(call, 0)], TEXT, character)],
  ["lpad", (call) => pad(call, true)],
  ["rpad", (call) => pad(call, false)],
  ["repeat", (call) => strict(call, [TEXT, integerParameter(call, 1)], TEXT, repeat)],
  ["translate", (call) => strict(call, [TEXT, TEXT, TEXT], TEXT, translate)],
  ["cardinality", (call) => strict(call, [arrayParameter(call)], INT, (array) => encodeInt(array.readInt32BE(0)))],
  ["array_length", (call) => strict(call, [arrayParameter(call), INT], INT, arrayLength)],
  ["array_to_string", arrayToString],
  ["string_to_array", strictStringToArray],
  ["overlay", overlay],
])

/** The functions whose namesakes in CQL have other results. */
export const SQL_TEXT_FUNCTIONS: ReadonlyMap<string, SqlOverload> = new Map<string, SqlOverload>([
  ["lower", (call, rules) => (usesFullRanges(rules) ? null : mapping(asciiLower)(call))],
  ["upper", (call, rules) => (usesFullRanges(rules) ? null : mapping(asciiUpper)(call))],
  ["initcap", (call, rules) => (usesFullRanges(rules) ? mapping(initialCapitals)(call) : null)],
  ["concat", (call) => (isPrintedAsInCql(call) ? null : concat(call, false, printer))],
  ["concat_ws", (call) => (isPrintedAsInCql(call) ? null : concat(call, true, printer))],
])

/** The functions that print times, addresses, arrays or rows differently from release 0.4.0. */
export const REVISED_TEXT_FUNCTIONS: ReadonlyMap<string, SqlOverload> = new Map<string, SqlOverload>([
  ["concat", (call) => (hasRevisedOutput(call) ? concat(call, false, outputFunction) : null)],
  ["concat_ws", (call) => (hasRevisedOutput(call) ? concat(call, true, outputFunction) : null)],
  ["array_to_string", (call) => revisedOutputOf(arrayParameter(call).element) && arrayToString(call, outputOf)],
])

export function asciiLower(text: string): string {
  return text.replaceAll(/[A-Z]+/g, (letters) => letters.toLowerCase())
}

function asciiUpper(text: string): string {
  return text.replaceAll(/[a-z]+/g, (letters) => letters.toUpperCase())
}

function mapping(map: (text: string) => string): (call: Call) => ScalarFunction {
  return (call) => strict(call, [TEXT], TEXT, (text) => Buffer.from(map(text.toString())))
}

/** Returns PostgreSQL's output function for the type where CQL's cast to text differs from it. */
function sqlPrinter(type: CqlType): ScalarFunction | null {
  if (typeName(type) !== "boolean" && type.kind === "native") return sqlCast(type, TEXT) ?? addedCast(type, TEXT)
  return outputFunction(type)
}

function hasRevisedOutput({ args }: Call): boolean {
  return args.some(({ type }) => type !== null && (type.kind !== "native" || revisedOutputOf(type) !== null))
}

function outputFunction(type: CqlType): ScalarFunction {
  const print = outputOf(type)
  return strict({ name: "output", args: [] }, [type], TEXT, (value) => Buffer.from(print(value)))
}

function printer(type: CqlType, operand: string): ScalarFunction {
  return sqlPrinter(type) ?? castFunction(type, TEXT, operand)
}

function isPrintedAsInCql({ args }: Call): boolean {
  return args.every(({ type }) => type === null || sqlPrinter(type) === null)
}

function character(bytes: Buffer): Buffer {
  const code = integerOf(bytes)
  if (code > 0 && code <= 0x10ffff && (code < 0xd800 || code > 0xdfff)) return Buffer.from(String.fromCodePoint(code))
  throw sqlError("program_limit_exceeded", "requested character is not valid")
}

function pad(call: Call, isLeft: boolean): ScalarFunction {
  const types = [TEXT, integerParameter(call, 1), ...(call.args.length > 2 ? [TEXT] : [])]
  return strict(call, types, TEXT, (text, bytes, fill = Buffer.from(" ")) => {
    const length = Math.max(integerOf(bytes), 0)
    checkSize(call.name, length, [text])
    const [kept, filler] = [Array.from(text.toString()).slice(0, length), Array.from(fill.toString())]
    const padding = Array.from({ length: length - kept.length }, (_, at) => filler[at % filler.length] ?? "")
    return Buffer.from((isLeft ? [...padding, ...kept] : [...kept, ...padding]).join(""))
  })
}

function repeat(text: Buffer, count: Buffer): Buffer {
  const size = text.length === 0 ? 0 : text.length * Math.max(integerOf(count), 0)
  checkSize("repeat", size, [text])
  return size === 0 ? Buffer.alloc(0) : Buffer.alloc(size, text)
}

function translate(text: Buffer, from: Buffer, to: Buffer): Buffer {
  const targets = Array.from(to.toString())
  // The first occurrence of a character counts.
  const map = new Map(Array.from(from.toString(), (each, at) => [each, targets[at] ?? ""] as const).reverse())
  const result = Buffer.from(Array.from(text.toString(), (each) => map.get(each) ?? each).join(""))
  checkSize("translate", result.length, [text])
  return result
}

function arrayLength(array: Buffer, dimension: Buffer): Buffer | null {
  const length = array.readInt32BE(0)
  return length === 0 || integerOf(dimension) !== 1 ? null : encodeInt(length)
}

/** Null elements are skipped, unless a third argument gives their text. */
function arrayToString(call: Call, printerOf = unrevisedOutputOf): ScalarFunction {
  const type = arrayParameter(call)
  const print = printerOf(type.element)
  return nonStrict(
    call,
    call.args.length > 2 ? [type, TEXT, TEXT] : [type, TEXT],
    TEXT,
    ([array, separator, ofNull]) => {
      if (!array || !separator) return null
      const texts = unpackArray(type.element, array).map((each) => (each === null ? ofNull : Buffer.from(print(each))))
      const parts = texts.flatMap((text) => (text ? [separator, text] : [])).slice(1)
      const size = parts.reduce((sum, { length }) => sum + length, 0)
      checkSize(call.name, size, [array])
      return Buffer.concat(parts, size)
    },
  )
}

/** A null delimiter separates all characters. The parts that equal a third argument become null. */
export function stringToArray(call: Call): ScalarFunction {
  return nonStrict(
    call,
    call.args.length > 2 ? [TEXT, TEXT, TEXT] : [TEXT, TEXT],
    TEXT_LIST,
    ([bytes, delimiter, ofNull]) => {
      if (!bytes) return null
      const [text, nullText] = [bytes.toString(), ofNull?.toString()]
      const parts =
        !delimiter || text === ""
          ? Array.from(text)
          : delimiter.length === 0
            ? [text]
            : text.split(delimiter.toString())
      checkSize(call.name, 4 * parts.length, [bytes])
      return packArray(
        TEXT,
        parts.map((part) => (part === nullText ? null : Buffer.from(part))),
      )
    },
  )
}

/** Outside 'sql', a null delimiter gives null. */
function strictStringToArray(call: Call): ScalarFunction {
  const found = stringToArray(call)
  return { ...found, execute: (values, context) => (values[1] === null ? null : found.execute(values, context)) }
}

function overlay(call: Call): ScalarFunction {
  const types = [TEXT, TEXT, integerParameter(call, 2), ...(call.args.length > 3 ? [integerParameter(call, 3)] : [])]
  return strict(call, types, TEXT, (text, placed, position, count?: Buffer) => {
    const [characters, start] = [Array.from(text.toString()), integerOf(position) - 1]
    if (start < 0) throw sqlError("invalid_parameter_value", "the position of OVERLAY must be positive")
    const end = start + (count === undefined ? Array.from(placed.toString()).length : integerOf(count))
    const result = Buffer.from(
      characters.slice(0, start).join("") + placed.toString() + characters.slice(Math.max(end, 0)).join(""),
    )
    checkSize(call.name, result.length, [text])
    return result
  })
}
