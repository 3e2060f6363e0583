// PostgreSQL's functions on texts and arrays, with the collation "C", in which only ASCII letters have a case. A list or a
// set is an array.
import { asBuffer } from "../../../data/bytes.ts"
import type { CqlType } from "../../../data/cql-type.ts"
import { packCollection, unpackNullable } from "../../../data/types/collections.ts"
import { typeName } from "../../../data/types/type-name.ts"
import { Buffer, md5 } from "../../../runtime/pure.ts"
import { addedCast } from "../added-casts.ts"
import { castFunction } from "../cast.ts"
import { type ScalarFunction, scalar } from "../function.ts"
import { charLength, checkSize, concat } from "../string-functions.ts"
import {
  type Call,
  type SqlOverload,
  INT,
  TEXT,
  type ViewFunction,
  encodeInt,
  integerOf,
  integerParameter,
  strict,
  wrongArgument,
} from "../view-function-call.ts"
import { sqlCast } from "./casts.ts"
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
  ["string_to_array", (call) => strict(call, [TEXT, TEXT], TEXT_LIST, stringToArray)],
])

/** The functions whose namesakes in CQL have other results. */
export const SQL_TEXT_FUNCTIONS: ReadonlyMap<string, SqlOverload> = new Map<string, SqlOverload>([
  ["lower", mapping(asciiLower)],
  ["upper", mapping(asciiUpper)],
  ["concat", (call) => (isPrintedAsInCql(call) ? null : concat(call, false, printer))],
  ["concat_ws", (call) => (isPrintedAsInCql(call) ? null : concat(call, true, printer))],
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
  if (typeName(type) !== "boolean") return sqlCast(type, TEXT) ?? addedCast(type, TEXT)
  return scalar("boolout", [type], TEXT, ([value]) => Buffer.from(value?.[0] === 0 ? "f" : "t"))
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

function arrayParameter(call: Call): Extract<CqlType, { kind: "list" | "set" }> {
  const type = call.args[0]?.type ?? TEXT_LIST
  if (type.kind === "list" || type.kind === "set") return type
  throw wrongArgument(call, 0, "a list or a set")
}

function arrayLength(array: Buffer, dimension: Buffer): Buffer | null {
  const length = array.readInt32BE(0)
  return length === 0 || integerOf(dimension) !== 1 ? null : encodeInt(length)
}

function arrayToString(call: Call): ScalarFunction {
  const type = arrayParameter(call)
  const print = printer(type.element, `An element of ${call.args[0]?.text}`)
  const execute: ScalarFunction["execute"] = ([array = null, separator = null], context) => {
    if (array === null || array.length === 0 || separator === null) return null
    const texts = unpackNullable(asBuffer(array)).map((element) => print.execute([element], context))
    const parts = texts.flatMap((text) => (text === null ? [] : [separator, text])).slice(1)
    const size = parts.reduce((sum, { length }) => sum + length, 0)
    checkSize(call.name, size, [array])
    return Buffer.concat(parts, size)
  }
  return {
    kind: "scalar",
    name: call.name,
    argumentTypes: [type, TEXT],
    returnType: TEXT,
    deterministic: true,
    execute,
  }
}

function stringToArray(text: Buffer, delimiter: Buffer): Buffer {
  const parts = text.length === 0 ? [] : delimiter.length === 0 ? [text] : text.toString().split(delimiter.toString())
  checkSize("string_to_array", 4 * parts.length, [text])
  return packCollection(
    parts.length,
    parts.map((part) => Buffer.from(part)),
  )
}
