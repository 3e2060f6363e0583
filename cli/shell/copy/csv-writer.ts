// Formats CSV records as cqlsh does. Its dialect escapes a quote without quoting the field, which no CSV library for
// Node.js writes.
import type { CopyOptions } from "./copy-options.ts"

/** Returns a function that formats one record, including its CRLF. */
export function recordFormatter(options: CopyOptions): (fields: readonly string[]) => string {
  const [delimiter, quote, escape] = [options.delimiter ?? ",", options.quote, options.escape ?? "\\"]
  const escaped = new RegExp(`[${inPattern(quote + escape)}]`, "g")
  // A spreadsheet may split at several delimiters, and the rest of the field could be a formula.
  const delimiters = options.escapesFormulas ? `${delimiter},;\t` : delimiter
  // Without quotes, U+FEFF at the start of a file would be read as a byte order mark.
  const quoted = new RegExp(`^\\ufeff|[\\r\\n${inPattern(escape === quote ? delimiters + quote : delimiters)}]`)
  const format = (field: string): string => {
    const text = field.replace(escaped, (character) => escape + character)
    return quoted.test(field) ? quote + text + quote : text
  }
  return (fields) => `${fields.map(format).join(delimiter) || quote + quote}\r\n`
}

/** Escapes the characters for a regular expression, inside or outside a character class. */
export function inPattern(characters: string): string {
  return characters.replace(/[^]/g, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`)
}
