// Parses the values of compaction sub-options, with Cassandra's error messages. Several parsers differ only in their
// message. Unlike Java's, integers have no upper limit, because a stored schema may have any.
import { parseJavaInteger } from "../support/java-integer.ts"

/** A table's `compaction` option has a value that cannot be used. */
export class CompactionOptionError extends Error {
  override readonly name = "CompactionOptionError"
}

/** Returns the value of one sub-option, or throws CompactionOptionError. */
export type Parser<T> = (text: string, name: string) => T

/** One of the unified strategy's `scaling_parameters`. */
export interface LevelOptions {
  /** The ratio of the level's highest density to its lowest. */
  readonly fanout: number
  /** The number of overlapping SSTables that triggers a compaction. */
  readonly threshold: number
}

export const BYTE_UNITS = ["B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"]

export function refuse(message: string): never {
  throw new CompactionOptionError(message)
}

function numberOf(text: string): number | null {
  return text.trim() === "" || Number.isNaN(Number(text)) ? null : Number(text)
}

/** `tooSmall` returns the message for a value below `min`. */
export function integer(min: number, tooSmall: Parser<string>, javaType: string = "int"): Parser<number> {
  return (text, name) => {
    if (!/^[+-]?\d+$/.test(text)) refuse(`${text} is not a parsable ${javaType} (base10) for ${name}`)
    return Number(text) < min ? refuse(tooSmall(text, name)) : Number(text)
  }
}

export function boolean(invalid: Parser<string>): Parser<boolean> {
  return (text, name) => (/^(true|false)$/i.test(text) ? text.toLowerCase() === "true" : refuse(invalid(text, name)))
}

export function oneOf<T>(values: Readonly<Record<string, T>>): Parser<T> {
  return (text, name) =>
    Object.hasOwn(values, text) ? (values[text] as T) : refuse(`${text} is not valid for ${name}`)
}

export const positive = (javaType: string): Parser<number> =>
  integer(1, (text, name) => `Invalid configuration, ${name} should be positive: ${text}`, javaType)

export const largerThanZero: Parser<number> = integer(
  1,
  (text, name) => `${name} must be larger than 0, but was ${text}`,
)

export const plainBoolean: Parser<boolean> = boolean(
  (text, name) => `${name} should either be 'true' or 'false', not ${text}`,
)

export const float: Parser<number> = (text, name) =>
  numberOf(text) ?? refuse(`${text} is not a parsable float for ${name}`)

/** The value may have a fraction. The message says "int" anyway, because Cassandra's does. */
export const tombstoneThreshold: Parser<number> = (text, name) => {
  const number = numberOf(text) ?? refuse(`${text} is not a parsable int (base10) for ${name}`)
  return number < 0 ? refuse(`${name} must be greater than 0, but was ${number.toFixed(6)}`) : number
}

export const fileThreshold: Parser<number> = (text, name) =>
  parseJavaInteger(text) ?? refuse(`Invalid value ${text} for '${name}' compaction sub-option - must be an integer`)

/** Like Cassandra's, the parse error quotes the fallback value 1 instead of the given value. */
export const fanout: Parser<number> = (text, name) =>
  parseJavaInteger(text) === null ? refuse(`1 is not a parsable int (base10) for ${name}`) : largerThanZero(text, name)

export const growth: Parser<number> = (text, name) => {
  const number = numberOf(text) ?? refuse(`${name} is not a valid number between 0 and 1: For input string: "${text}"`)
  return number < 0 || number > 1 ? refuse(`${name} ${text} must be between 0 and 1`) : number
}

export const overlapInclusion: Parser<"NONE" | "SINGLE" | "TRANSITIVE"> = (text) =>
  (["NONE", "SINGLE", "TRANSITIVE"] as const).find((method) => method === text.toUpperCase()) ??
  refuse(`Invalid overlap inclusion method ${text}. The valid options are [NONE, SINGLE, TRANSITIVE].`)

/** Converts a size such as "1.5 GiB" to bytes. */
function bytesOf(text: string): number | null {
  const [, number, unit = ""] = /^(\d+(?:\.\d+)?)\s*((?:[KMGTPE]i)?B)$/.exec(text) ?? []
  return number === undefined ? null : Number(number) * 1024 ** BYTE_UNITS.indexOf(unit)
}

export const byteSize: Parser<number> = (text, name) =>
  bytesOf(text) ?? refuse(`${name} ${text} is not a valid size in bytes: ${text} does not end in unit B`)

/** "auto" sets no minimum. */
export const minimumSize: Parser<number> = (text, name) =>
  text.toLowerCase() === "auto" ? 0 : (bytesOf(text) ?? refuse(`${text} is not a valid size in bytes for ${name}`))

/** As a number, T4 is 2, L10 is -8, and N is 0. */
export const scaling: Parser<readonly LevelOptions[]> = (text) =>
  text.split(",").map((each) => {
    const parameter = each.trim()
    if (!/^(N|L\d+|T\d+|[+-]?\d+)$/.test(parameter))
      refuse(`Scaling parameter ${parameter} must match N|L[0-9]+|T[0-9]+|[+-]?[0-9]+`)
    const value = parameter === "N" ? 0 : Number(parameter.replace(/^[LT]/, ""))
    const ratio = /^[LT]/.test(parameter) ? value : 2 + Math.abs(value)
    if (ratio < 2) refuse(`Fan factor cannot be lower than 2 in ${parameter}`)
    return { fanout: ratio, threshold: parameter.startsWith("L") || value < 0 ? 2 : ratio }
  })
