// Detects the parts of a file's CSV dialect that the options leave open.
import type { CopyOptions } from "./copy-options.ts"
import { CsvReader, type Dialect } from "./csv-reader.ts"
import { inPattern } from "./csv-writer.ts"

const DELIMITERS = [",", ";", "\t", "|"]
const SAMPLE_LENGTH = 65_536
const SAMPLE_RECORDS = 50

/**
 * Decides whether backslashes are escapes, as in cqlsh's files, or text, as in a spreadsheet's. cqlsh writes a backslash
 * only before a backslash or a quote, and never doubles a quote. A file that does otherwise is a spreadsheet's, unless
 * it also has an escaped quote in the middle of a field.
 */
export class BackslashUse {
  readonly #sequences: RegExp
  readonly #doubledQuote: RegExp
  #hasBackslash = false
  #hasEscapedQuote = false
  #isUnlikeCqlsh = false

  constructor({ delimiter, quote }: Pick<Dialect, "delimiter" | "quote">) {
    const [d, q] = [inPattern(delimiter), inPattern(quote)]
    this.#sequences = new RegExp(`\\\\(?:\\\\|(${q}(?=[^${d}${q}\\r\\n]))|([^${d}${q}]))`, "g")
    this.#doubledQuote = new RegExp(`[^${d}${q}\\\\\\r\\n]${q}${q}`)
  }

  get isText(): boolean {
    return this.#hasBackslash && this.#isUnlikeCqlsh && !this.#hasEscapedQuote
  }

  /** `lines` must not end in the middle of a line. */
  observe(lines: string): void {
    this.#isUnlikeCqlsh ||= this.#doubledQuote.test(lines)
    if (!lines.includes("\\")) return
    this.#hasBackslash = true
    for (const [, escapedQuote, other] of lines.matchAll(this.#sequences)) {
      this.#hasEscapedQuote ||= escapedQuote !== undefined
      this.#isUnlikeCqlsh ||= other !== undefined
    }
  }
}

/** Returns the delimiter that a first line such as `sep=;` declares, as Excel reads it. */
export function declaredDelimiter(head: string): string | null {
  return /^"?sep=([^\r\n"])"?[,;\t]*[\r\n]/i.exec(head)?.[1] ?? null
}

/** Returns the dialect of a file that starts with `head`. `fit` rates how well a record suits the table. */
export function detectDialect(head: string, options: CopyOptions, fit: (fields: string[]) => number): Dialect {
  const sample = head.slice(0, SAMPLE_LENGTH)
  const { quote, escape } = options
  // It is not yet known whether backslashes escape quotes, so both readings must agree.
  const hasOnlyCr = [sample, sample.replace(/\\./g, "")].every((text) => {
    const unquoted = text.split(quote).filter((_, index) => index % 2 === 0)
    return !unquoted.some((part) => part.includes("\n")) && unquoted.some((part) => part.includes("\r"))
  })
  const dialectWith = (delimiter: string): Dialect => ({
    delimiter,
    quote,
    newline: hasOnlyCr && !/^[^\r]*\r$/.test(sample) ? "\r" : "\n",
    escape: escape === quote ? null : (escape ?? "\\"),
    escapesAll: escape !== null,
  })
  const known = declaredDelimiter(head) ?? options.delimiter
  if (known !== null) return dialectWith(known)
  let best = { dialect: dialectWith(","), score: 0 }
  for (const dialect of DELIMITERS.filter((delimiter) => delimiter !== quote).map(dialectWith)) {
    const records = new CsvReader(dialect).read(sample, true).slice(0, SAMPLE_RECORDS)
    const score = records.reduce((sum, { fields }) => sum + fit(fields), 0)
    if (score > best.score) best = { dialect, score }
  }
  return best.dialect
}
