import type { CqlType } from "../../../data/cql-type.ts"
import { DEFAULT_DISPLAY, type DisplayOptions } from "../../shell/display/display-options.ts"
import { valueText } from "../../shell/display/value-text.ts"

const MAX_LENGTH = 10_000

/** Formats a value as the shell does, and shortens one that is too long for a page. */
export function shownValue(type: CqlType, bytes: Buffer, options: DisplayOptions = DEFAULT_DISPLAY): string {
  const text = valueText(type, bytes, options)
  return text.length <= MAX_LENGTH
    ? text
    : `${text.slice(0, MAX_LENGTH).toWellFormed()}… (${bytes.length} bytes in all)`
}
