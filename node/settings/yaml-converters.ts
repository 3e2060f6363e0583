// The building blocks of the tables that convert settings of cassandra.yaml to options of `belvedere node`.
//
// Cassandra accepts wider ranges than most options do. A value that is valid there is moved into the option's range,
// with a warning, so that the file still starts a node.
import { SIZE_UNITS, TIME_UNITS, inUnit } from "../../data/support/units.ts"
import { type Section, booleanOf, integerOf, textOf } from "./yaml-values.ts"

export interface Context {
  /** The name of the setting in the file, for messages. */
  readonly setting: string
  /** All settings of the file, by their current names. */
  readonly file: Section
  /** Logs a line of its own at startup. */
  readonly warn: (message: string) => void
  /** Counts the setting among those that have no effect. */
  readonly ignore: () => void
}

/**
 * Converts a setting to command-line arguments, or to none if the value asks for the default behaviour. Throws an Error
 * that explains why the value is invalid.
 */
export interface Convert {
  (value: unknown, context: Context): readonly string[]
  /** What the setting does. Only for a setting without an option, whose help text would say so. */
  readonly description?: string
}

/** The lowest and highest value of an option. */
type Range = readonly [min: number, max: number]

const MEBIBYTE = 1024 ** 2

export function described(description: string, convert: Convert): Convert {
  return Object.assign((value: unknown, context: Context) => convert(value, context), { description })
}

export function text(option: string): Convert {
  return (value, { setting }) => [option, textOf(value, setting)]
}

export function choice(option: string, choices: readonly string[]): Convert {
  return (value, { setting }) => {
    const chosen = textOf(value, setting).trim().toLowerCase()
    if (!choices.includes(chosen)) throw new Error(`${setting} must be one of ${choices.join(", ")}`)
    return [option, chosen]
  }
}

export function flag({ yes, no }: { readonly yes?: string; readonly no?: string }): Convert {
  return (value, { setting }) => {
    const option = booleanOf(value, setting) ? yes : no
    return option === undefined ? [] : [option]
  }
}

export function port(option: string): Convert {
  return (value, { setting }) => {
    const number = integerOf(value, setting)
    if (number < 1 || number > 65535) throw new Error(`${setting} must be from 1 to 65535`)
    return [option, String(number)]
  }
}

export function count(option: string, range: Range): Convert {
  return (value, context) => {
    const number = integerOf(value, context.setting)
    if (number < range[0]) throw new Error(`${context.setting} must be at least ${range[0]}`)
    return [option, within(number, range, "", context)]
  }
}

export function duration(option: string, range: Range): Convert {
  return (value, context) => [
    option,
    within(inUnit(textOf(value, context.setting), context.setting, TIME_UNITS, "10000ms"), range, "ms", context),
  ]
}

/** Converts a size, or a rate if `per` is "/s", to whole mebibytes. */
export function mebibytes(option: string, [min, max]: Range, per = ""): Convert {
  return (value, context) => {
    const size = textOf(value, context.setting)
    const bytes = inUnit(per === "" ? size : size.replace(/\/s$/, ""), context.setting, SIZE_UNITS, `32MiB${per}`)
    // Where 0 is allowed it means no limit, so a small limit must not be rounded down to it.
    return [option, within(bytes / MEBIBYTE, [bytes === 0 ? min : Math.max(min, 1), max], `MiB${per}`, context)]
  }
}

export function kibibytes(option: string, range: Range): Convert {
  return (value, context) => {
    const bytes = inUnit(textOf(value, context.setting), context.setting, SIZE_UNITS, "512KiB")
    return [option, within(bytes / 1024, range, "KiB", context)]
  }
}

/** Wraps the converter of a setting for which zero or a negative value means the default, or no limit. */
export function ifPositive(convert: Convert): Convert {
  return (value, context) => (/^(-\d+|0+)\s*[a-z]*$/i.test(String(value)) ? [] : convert(value, context))
}

function within(wanted: number, [min, max]: Range, unit: string, { setting, warn }: Context): string {
  const used = Math.min(Math.max(wanted, min), max)
  if (used !== wanted) warn(`${setting}: using ${used}${unit}, the ${used === min ? "minimum" : "maximum"}`)
  return String(Math.round(used))
}
