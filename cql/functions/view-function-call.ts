// Support for defining view functions (view-functions.ts). Each takes its signature from the arguments of the call, so
// constants and bind markers never make a call ambiguous.
import { asBuffer } from "../../data/support/bytes.ts"
import type { CqlType } from "../../data/types/cql-type.ts"
import { typeName } from "../../data/types/type-name.ts"
import { Buffer } from "../../runtime/pure.ts"
import { InvalidRequestError } from "../errors.ts"
import { type NumericName, decodeInteger, isInteger, numericName } from "../values/numbers.ts"
import { type CqlFunction, type FunctionArgument, type ScalarFunction, native } from "./function.ts"
import type { SemanticRules } from "./semantics.ts"

export interface Call {
  readonly name: string
  readonly args: readonly FunctionArgument[]
  /** True if the name has the keyspace `system`, as the parser writes it for forms such as EXTRACT. */
  readonly isQualified?: boolean
  /** The rules of the calling expression, for functions that compare values. */
  readonly rules?: SemanticRules
}

/**
 * Returns the function for a call, whose arguments the caller then checks against the signature. Throws
 * InvalidRequestError.
 */
export type ViewFunction = (call: Call) => CqlFunction

/**
 * Returns the function for a call, or null to leave the call to CQL's function of that name. Under 'sql' it must return null
 * wherever that function has PostgreSQL's result, because CREATE warns about all other calls in a view under 'cql'.
 */
export type SqlOverload = (call: Call, rules: SemanticRules) => CqlFunction | null

export const TEXT = native("text")
export const INT = native("int")

/**
 * Defines a function of up to four arguments that returns null if any is null. An empty value counts as null, unless it
 * is a text or a blob.
 */
export function strict(
  { name }: Call,
  argumentTypes: readonly CqlType[],
  returnType: CqlType,
  body: (first: Buffer, second: Buffer, third: Buffer, fourth: Buffer) => Uint8Array | null,
): ScalarFunction {
  const minLengths = argumentTypes.map(minLengthOf)
  const execute: ScalarFunction["execute"] = (args) => {
    if (args.some((arg, index) => arg === null || arg.length < (minLengths[index] as number))) return null
    const [first, second, third, fourth] = (args as Uint8Array[]).map(asBuffer) as [Buffer, Buffer, Buffer, Buffer]
    return body(first, second, third, fourth)
  }
  return { kind: "scalar", name, argumentTypes, returnType, deterministic: true, execute }
}

/** Defines a function that is also called for nulls. An empty value counts as null, as in `strict`. */
export function nonStrict(
  { name }: Call,
  argumentTypes: readonly CqlType[],
  returnType: CqlType,
  body: (values: readonly (Buffer | null)[]) => Uint8Array | null,
): ScalarFunction {
  const minLengths = argumentTypes.map(minLengthOf)
  const execute: ScalarFunction["execute"] = (args) =>
    body(args.map((arg, index) => (arg === null || arg.length < (minLengths[index] as number) ? null : asBuffer(arg))))
  return { kind: "scalar", name, argumentTypes, returnType, deterministic: true, execute }
}

/** Returns the length below which a value of the type counts as null. */
export function minLengthOf(type: CqlType): number {
  return ["text", "ascii", "blob"].includes(typeName(type)) ? 0 : 1
}

/** Makes a statement fail at once if the argument at `index` is a constant for which `check` throws. */
export function checking(index: number, check: (value: Buffer) => unknown, found: ScalarFunction): ScalarFunction {
  return {
    ...found,
    checkArgument(at, value) {
      found.checkArgument?.(at, value)
      if (at === index && value !== null && value.length >= minLengthOf(found.argumentTypes[at] as CqlType))
        check(asBuffer(value))
    },
  }
}

/** Returns the type of a parameter that accepts any integer type. */
export function integerParameter({ args }: Call, index: number): CqlType {
  const name = numericName(args[index]?.type ?? INT)
  return name !== null && isInteger(name) ? native(name) : INT
}

/** Returns the type of a parameter that accepts any number. A bind marker or null gets the type `untyped`. */
export function numberParameter(call: Call, index: number, untyped: NumericName = "double"): NumericName {
  const name = numericName(call.args[index]?.type ?? native(untyped))
  if (name === null) throw wrongArgument(call, index, "a number")
  return name
}

export function wrongArgument({ name, args }: Call, index: number, wanted: string): InvalidRequestError {
  return new InvalidRequestError(
    `Type error: ${args[index]?.text} cannot be passed as argument ${index} of function system.${name}, which must be ${wanted}`,
  )
}

export function checkArgumentCount({ name, args }: Call, min: number): void {
  if (args.length >= min) return
  throw new InvalidRequestError(
    `Invalid number of arguments in call to function system.${name}: at least ${min} required but ${args.length} provided`,
  )
}

/** Decodes an integer of any type. A very large one is approximated, which is sufficient for positions and counts. */
export function integerOf(bytes: Buffer): number {
  return bytes.length === 4 ? bytes.readInt32BE(0) : Number(decodeInteger(bytes))
}

export function encodeInt(value: number): Buffer {
  const out = Buffer.allocUnsafe(4)
  out.writeInt32BE(value)
  return out
}

export function encodeBoolean(value: boolean): Buffer {
  return Buffer.of(Number(value))
}
