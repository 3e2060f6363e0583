// Separates the data rows of COPY FROM's sources from headers, empty rows and the rows that SKIPROWS and MAXROWS
// exclude. As in cqlsh, both options count across files, and MAXROWS includes the skipped rows.
import { CopyError } from "./copy-context.ts"
import type { CopyOptions } from "./copy-options.ts"
import type { CopyTable } from "./copy-table.ts"
import type { CsvRecord } from "./csv-reader.ts"
import { COLUMNS_NOTE, NOTE_PREFIX } from "./rejects-file.ts"
import { RowLayout } from "./row-layout.ts"

/** A header may follow a title, but is not looked for after this line. */
const LAST_HEADER_LINE = 20

export class RowSelector {
  /** The layout of the current source. */
  layout: RowLayout
  skipped = 0
  readonly #stated: RowLayout
  readonly #hasColumnList: boolean
  readonly #table: CopyTable
  readonly #options: CopyOptions
  #notify: (message: string) => void = () => {}
  #counted = 0
  #state: "start" | "beforeRows" | "rows" | "rejects" = "start"

  /** `stated` has the columns that the statement lists, or else all columns. */
  constructor(stated: RowLayout, hasColumnList: boolean, table: CopyTable, options: CopyOptions) {
    this.layout = this.#stated = stated
    this.#hasColumnList = hasColumnList
    this.#table = table
    this.#options = options
  }

  get isFinished(): boolean {
    return this.#counted >= this.#options.maxRows
  }

  beginSource(notify: (message: string) => void): void {
    this.layout = this.#stated
    this.#state = "start"
    this.#notify = notify
  }

  /** Returns true for a data row. Throws CopyError if a header contradicts the statement. */
  select({ fields, line }: CsvRecord): boolean {
    if (fields[0] === COLUMNS_NOTE && (this.#state === "start" || this.#state === "rejects")) {
      this.#state = "rejects"
      this.layout = new RowLayout(fields.slice(1), this.#table, this.#options)
      return false
    }
    const isEmpty = this.#isEmpty(fields)
    if (this.#state === "rejects") return !isEmpty && fields[0]?.startsWith(NOTE_PREFIX) !== true
    if (this.#state === "start" && !isEmpty) {
      this.#state = "beforeRows"
      if (this.#options.hasHeader) {
        this.#readHeader(fields)
        return false
      }
    }
    if (this.skipped < this.#options.skipRows) {
      if (this.#options.hasHeader && this.#state === "beforeRows" && this.#isFullHeader(fields)) this.#adopt(fields)
      this.skipped++
      this.#counted++
      return false
    }
    if (isEmpty || (this.#state === "beforeRows" && this.#readLateHeader(fields, line))) return false
    this.#counted++
    return true
  }

  #isEmpty(fields: readonly string[]): boolean {
    if (fields.length === 1) return (this.layout.names.length > 1 ? fields[0]?.trim() : fields[0]) === ""
    // With a NULL marker, a row of empty strings can be data.
    return fields.every((field) => field === "") && !this.layout.accepts(fields)
  }

  #readHeader(fields: readonly string[]): void {
    const stated = this.#stated
    if (this.#hasColumnList ? this.#isFullHeader(fields) : stated.isHeader(fields)) return this.#adopt(fields)
    const names = stated.namesIn(fields)
    const isMisplaced = names.some((name, index) => name !== undefined && name !== "" && name !== stated.names[index])
    if (isMisplaced)
      throw new CopyError(
        `the header (${fields.join(", ")}) does not match the columns (${stated.names.join(", ")}). List the ` +
          "columns in the file's order, name extra ones in SKIPCOLS, or replace HEADER by SKIPROWS = 1 to ignore it.",
      )
    if (!names.some(Boolean) && stated.accepts(fields))
      this.#notify("the first row names no column, but is skipped because HEADER is true.")
  }

  /** Handles a header that HEADER did not announce, or that follows a title. Returns true if the record is one. */
  #readLateHeader(fields: readonly string[], line: number): boolean {
    const isValid = this.layout.accepts(fields)
    const isHeader = this.#isFullHeader(fields)
    if (isValid || line >= LAST_HEADER_LINE) this.#state = "rows"
    if (!isHeader) return false
    if (isValid && !this.#options.hasHeader) {
      this.#notify(`line ${line} looks like a header, but is imported because HEADER is not true.`)
      return false
    }
    this.#notify(`line ${line} is read as the header.`)
    this.#adopt(fields)
    return true
  }

  #isFullHeader(fields: readonly string[]): boolean {
    const names = this.#stated.namesIn(fields)
    return this.#stated.isHeader(fields) && this.#stated.columns.every(({ name }) => names.includes(name))
  }

  #adopt(header: readonly string[]): void {
    const names = this.#stated.namesIn(header) as string[]
    this.#state = "rows"
    if (names.join("\0") === this.#stated.names.join("\0")) return
    this.layout = new RowLayout(names, this.#table, this.#options)
    this.#notify(`the columns follow the header: ${this.layout.columns.map(({ name }) => name).join(", ")}.`)
  }
}
