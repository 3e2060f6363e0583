// Splits text into CSV records with Papa Parse, and tracks their line numbers.
//
// Papa Parse knows doubled quotes, but not cqlsh's escape character, and it does not tell "" from an empty field. Those
// sequences are therefore masked by lone surrogates, which decoded text cannot contain, and restored in the parsed
// fields. A mask is as long as its sequence, so offsets in the masked text are valid in the original.
import Papa from "papaparse"
import { DIRECTIVE, cellStart, inPattern } from "./csv-writer.ts"
import { NOTE_PREFIX } from "./rejects-file.ts"
import type { CsvRecord } from "./csv-record.ts"

/** Longer records are rejected, so that a quote that is never closed cannot make the reader buffer the whole file. */
export const MAX_RECORD_LENGTH = 64 * 1024 * 1024

const FIRST_MASK = 0xdc00
const NOTHING = String.fromCharCode(FIRST_MASK)
const MASKS = /[\udc00-\udc05]/gu
/** Inside a quoted field, it is restored to one quote, as the escape sequence of a quote is. */
const TWO_QUOTES = "\udc02\udc00"
const NONE: readonly number[] = []
const MALFORMED =
  "A quoted field is not closed, or has an unescaped quote. If quotes are ordinary text, set QUOTE to an unused character"

export interface Dialect {
  /** One character. If a space follows it, one space after each delimiter is optional, and no part of the field. */
  readonly delimiter: string
  readonly quote: string
  /** "\n" also accepts CRLF. */
  readonly newline: "\n" | "\r"
  readonly escape: string | null
  /**
   * If false, the escape character is ordinary text unless it starts one of the `defaultEscapes`. It is also text in an
   * unquoted field that is valid JSON only as it stands.
   */
  readonly escapesAll: boolean
}

/** Returns the pattern of a character that COPY TO may have escaped. It follows the escape character. */
export function defaultEscapes({ delimiter, quote }: Pick<Dialect, "delimiter" | "quote">): string {
  const formula = `[=+@-](?<=${cellStart(delimiter, quote)}\\s*..)`
  const directive = `(?<=(?:^|[\\r\\n])${inPattern(quote)}?.)(?=${DIRECTIVE}).`
  return `[\\\\${inPattern(quote + delimiter.charAt(0))}]|${formula}|${directive}`
}

export class CsvReader {
  dialect: Dialect
  /** True once a field has lost its escapes although it was valid JSON with them too. */
  hasAmbiguousJson = false
  #pending = ""
  #line = 1
  /** An incomplete record is parsed again when it has doubled in length, which keeps the total work linear. */
  #retryLength = 0

  constructor(dialect: Dialect) {
    this.dialect = dialect
  }

  /** Returns the records that `text` completes. */
  read(text: string, isLast: boolean): CsvRecord[] {
    this.#pending += text
    const records: CsvRecord[] = []
    if (!isLast && this.#pending.length < this.#retryLength) return records
    const { newline } = this.dialect
    const original = this.#pending
    const masked = this.#maskEmptyStrings(this.#maskSpaces(this.#maskEscapes(original)))
    const limit = isLast || original.length >= MAX_RECORD_LENGTH ? original.length : original.lastIndexOf(newline) + 1
    let at = 0
    // After a stray quote, Papa Parse searches all the text that it has. It gets a window of whole lines, which starts
    // small after each malformed record and then doubles.
    for (let window = limit; at < limit;) {
      const end = original.indexOf(newline, at + window) + 1 || limit
      const isEnd = isLast && end === limit
      const { length, isMalformed } = this.#parse(masked.slice(at, end), masked !== original, isEnd, records)
      window = 2 * (end - at)
      at += length
      if (isMalformed || end - at >= MAX_RECORD_LENGTH) {
        at = this.#rejectLine(original, at, records)
        window = 0
      } else if (end === limit) break
    }
    this.#pending = original.slice(at)
    this.#retryLength = Math.min(2 * this.#pending.length, MAX_RECORD_LENGTH)
    return records
  }

  /** Only the first line is rejected, because a stray quote would otherwise take the following rows with it. */
  #rejectLine(text: string, at: number, records: CsvRecord[]): number {
    const end = text.indexOf(this.dialect.newline, at) + 1 || text.length
    const fields = [text.slice(at, end).replace(/\r?\n?$/, "")]
    records.push({ line: this.#line++, fields, emptyStrings: NONE, isNote: false, problem: MALFORMED })
    return end
  }

  /** Adds records up to the first that is incomplete or malformed, and returns the length of their text. */
  #parse(text: string, isMasked: boolean, isLast: boolean, records: CsvRecord[]) {
    const { quote, newline } = this.dialect
    const delimiter = this.dialect.delimiter.charAt(0)
    const originals = ["", ...this.#specials()]
    const unmask = (mask: string): string => originals[mask.charCodeAt(0) - FIRST_MASK] as string
    const restore = (field: string): string => (isEmptyString(field) ? "" : field.replace(MASKS, unmask))
    let length = 0
    let isMalformed = false as boolean
    const step = ({ data, errors, meta }: Papa.ParseStepResult<string[][]>): void => {
      isMalformed = errors.length > 0
      if (isMalformed) return parser.abort()
      if (meta.cursor === length) return
      const parsed = data[0] as string[]
      const last = parsed.at(-1) as string
      if (last.endsWith("\r")) {
        // The CR belongs to the line break, unless the field is quoted.
        const start = meta.cursor - last.length - (text[meta.cursor - 1] === "\n" ? 1 : 0)
        if (text.startsWith(last, start) && (start === length || text[start - 1] === delimiter))
          parsed[parsed.length - 1] = last.slice(0, -1)
      }
      const fields = isMasked ? parsed.map(restore) : parsed
      const emptyStrings = isMasked ? parsed.flatMap((field, index) => (isEmptyString(field) ? index : [])) : NONE
      const isNote = (parsed[0] as string).startsWith(NOTE_PREFIX)
      records.push({ line: this.#line++, fields, emptyStrings, isNote, problem: null })
      for (const field of fields)
        for (let at = field.indexOf(newline); at !== -1; at = field.indexOf(newline, at + 1)) this.#line++
      length = meta.cursor
    }
    const parser = new Papa.Parser({ delimiter, quoteChar: quote, newline, fastMode: false, step })
    const unfinished = parser.parse(text, 0, !isLast) as Papa.ParseResult<string[]>
    return { length, isMalformed: isMalformed || unfinished.errors.length > 0 }
  }

  /** Masks the space after each delimiter that is outside quotes, if the dialect has such spaces. */
  #maskSpaces(text: string): string {
    const { delimiter, quote } = this.dialect
    if (delimiter.length === 1) return text
    const [d, q] = [inPattern(delimiter.charAt(0)), inPattern(quote)]
    const quoted = `(?<=^|[\\r\\n${d}])( ?)${q}([^${q}]*(?:${q}${q}[^${q}]*)*)${q}(?= *(?:$|[\\r\\n${d}]))`
    return text.replace(new RegExp(`${quoted}|(?<=${d}) `, "g"), (all, space?: string, content?: string) => {
      if (space === undefined) return NOTHING
      return space === "" ? all : content === "" ? NOTHING + TWO_QUOTES : quote + NOTHING + content + quote
    })
  }

  #maskEmptyStrings(text: string): string {
    const { delimiter, quote } = this.dialect
    if (!text.includes(quote + quote)) return text
    const border = `[\\r\\n${inPattern(delimiter.charAt(0))}]`
    const quotes = inPattern(quote + quote)
    return text.replace(new RegExp(`${quotes}(?<=(?:^|${border})..)(?=$|${border})`, "g"), TWO_QUOTES)
  }

  #maskEscapes(text: string): string {
    const { escape, escapesAll, quote, delimiter } = this.dialect
    if (escape === null || !text.includes(escape)) return text
    const specials = this.#specials()
    const escaped = escapesAll ? "[^]" : defaultEscapes(this.dialect)
    const sequences = new RegExp(`${inPattern(escape)}(${escaped})`, "g")
    const mask = (part: string): string =>
      part.replace(sequences, (_, character: string) => {
        const index = specials.indexOf(character)
        return String.fromCharCode(FIRST_MASK, index === -1 ? character.charCodeAt(0) : FIRST_MASK + 1 + index)
      })
    if (escapesAll || quote !== '"') return mask(text)
    const inField = `[^${inPattern(delimiter.charAt(0))}\\r\\n]`
    const bracketedField = new RegExp(`(?<!${inField})( *[[{]${inField}*[\\]}])(?!${inField})`)
    const keepsEscapes = (field: string): boolean => {
      if (!isJson(field)) return false
      // PostgreSQL and MySQL double the backslashes of a field, but leave its quotes alone.
      const unescaped = field.replace(sequences, "$1")
      if (unescaped === field || !isJson(unescaped)) return true
      this.hasAmbiguousJson = true
      return false
    }
    return text
      .split(bracketedField)
      .map((part, index) => (!part.includes(escape) || (index % 2 === 1 && keepsEscapes(part)) ? part : mask(part)))
      .join("")
  }

  #specials(): string[] {
    return [this.dialect.escape ?? "", this.dialect.quote, this.dialect.delimiter.charAt(0), "\n", "\r"]
  }
}

function isEmptyString(masked: string): boolean {
  return masked === TWO_QUOTES || masked === NOTHING + TWO_QUOTES
}

function isJson(text: string): boolean {
  // This rules out cqlsh's fields without the cost of an exception.
  if (!/[^\\]"/.test(text)) return false
  try {
    JSON.parse(text)
    return true
  } catch {
    return false
  }
}
