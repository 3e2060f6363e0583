// Splits text into CSV records with Papa Parse, and tracks their line numbers.
//
// Papa Parse knows doubled quotes, but not cqlsh's escape character. Each escape sequence is therefore masked by lone
// surrogates, which decoded text cannot contain, and restored in the parsed fields. A mask is as long as its sequence,
// so offsets in the masked text are valid in the original.
import Papa from "papaparse"
import { inPattern } from "./csv-writer.ts"

/** Longer records are rejected, so that a quote that is never closed cannot make the reader buffer the whole file. */
export const MAX_RECORD_LENGTH = 64 * 1024 * 1024

const FIRST_MASK = 0xdc00
const MASKS = /[\udc00-\udc05]/gu

export interface Dialect {
  readonly delimiter: string
  readonly quote: string
  /** "\n" also accepts CRLF. */
  readonly newline: "\n" | "\r"
  readonly escape: string | null
  /**
   * If false, the escape character is ordinary text unless it precedes itself, a quote or a delimiter. It is also text
   * in an unquoted field that is valid JSON only as it stands.
   */
  readonly escapesAll: boolean
}

export interface CsvRecord {
  readonly line: number
  readonly fields: string[]
  /** Set if the quotes are malformed. The only field is then the text of the line. */
  readonly problem: string | null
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
    const original = this.#pending
    const masked = this.#mask(original)
    let at = 0
    for (;;) {
      const { length, isMalformed } = this.#parse(masked.slice(at), masked !== original, isLast, records)
      at += length
      if (!isMalformed && original.length - at < MAX_RECORD_LENGTH) break
      // Only the first line is rejected, because a stray quote would otherwise take the following rows with it.
      const end = original.indexOf(this.dialect.newline, at) + 1 || original.length
      const fields = [original.slice(at, end).replace(/\r?\n?$/, "")]
      records.push({ line: this.#line++, fields, problem: "A quoted field is not closed, or has an unescaped quote" })
      at = end
    }
    this.#pending = original.slice(at)
    this.#retryLength = Math.min(2 * this.#pending.length, MAX_RECORD_LENGTH)
    return records
  }

  /** Adds records up to the first that is incomplete or malformed, and returns the length of their text. */
  #parse(text: string, isMasked: boolean, isLast: boolean, records: CsvRecord[]) {
    const { delimiter, quote, newline } = this.dialect
    const originals = ["", ...this.#specials()]
    const restore = (mask: string): string => originals[mask.charCodeAt(0) - FIRST_MASK] as string
    let length = 0
    let isMalformed = false
    const step = ({ data, errors, meta }: Papa.ParseStepResult<string[][]>): void => {
      isMalformed = errors.length > 0
      if (isMalformed) return parser.abort()
      if (meta.cursor === length) return
      const fields = data[0] as string[]
      const last = fields.at(-1) as string
      if (last.endsWith("\r")) {
        // The CR belongs to the line break, unless the field is quoted.
        const start = meta.cursor - last.length - (text[meta.cursor - 1] === "\n" ? 1 : 0)
        if (text.startsWith(last, start) && (start === length || text[start - 1] === delimiter))
          fields[fields.length - 1] = last.slice(0, -1)
      }
      const restored = isMasked ? fields.map((field) => field.replace(MASKS, restore)) : fields
      records.push({ line: this.#line++, fields: restored, problem: null })
      for (const field of restored)
        for (let at = field.indexOf(newline); at !== -1; at = field.indexOf(newline, at + 1)) this.#line++
      length = meta.cursor
    }
    const parser = new Papa.Parser({ delimiter, quoteChar: quote, newline, fastMode: false, step })
    parser.parse(text, 0, !isLast)
    return { length, isMalformed }
  }

  #mask(text: string): string {
    const { escape, escapesAll, quote, delimiter } = this.dialect
    if (escape === null || !text.includes(escape)) return text
    const specials = this.#specials()
    const escaped = escapesAll ? "[^]" : `[${inPattern(specials.slice(0, 3).join(""))}]`
    const sequences = new RegExp(`${inPattern(escape)}(${escaped})`, "g")
    const mask = (part: string): string =>
      part.replace(sequences, (_, character: string) => {
        const index = specials.indexOf(character)
        return String.fromCharCode(FIRST_MASK, index === -1 ? character.charCodeAt(0) : FIRST_MASK + 1 + index)
      })
    if (escapesAll || quote !== '"') return mask(text)
    const inField = `[^${inPattern(delimiter)}\\r\\n]`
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
    return [this.dialect.escape ?? "", this.dialect.quote, this.dialect.delimiter, "\n", "\r"]
  }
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
