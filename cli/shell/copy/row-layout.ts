// Assigns the fields of a file's records to columns: by name if the file has a header, and otherwise by position.
import { typeName } from "../../../data/types/type-name.ts"
import type { Column } from "../../client/response.ts"
import { CopyError } from "./copy-context.ts"
import type { CopyOptions } from "./copy-options.ts"
import type { CopyTable } from "./copy-table.ts"
import type { CsvRecord } from "./csv-record.ts"
import { type FieldParser, fieldParser } from "./parse-field.ts"
import { fail } from "./parse-scalar.ts"

const MAX_SHOWN_LENGTH = 100
/** What R, MySQL, pandas and spreadsheets write for a missing value. */
const NULL_MARKERS = /^(?:#?n\/?a|<na>|\\n|null|nil|none|nan|nat|-)$/i

interface Target {
  readonly index: number
  readonly column: Column
  readonly isKey: boolean
  readonly parse: FieldParser
}

export class RowLayout {
  /** The name of each field. A field without a name must be empty. */
  readonly names: readonly string[]
  /** The columns to write, in the order of the values that `convert` returns. */
  readonly columns: readonly Column[]
  /** Values of the last converted record that were probably misread. */
  readonly warnings: { readonly column: string; readonly message: string }[] = []
  readonly #table: CopyTable
  readonly #options: CopyOptions
  readonly #targets: readonly Target[]
  readonly #unnamed: readonly number[]

  /** Throws CopyError. */
  constructor(names: readonly string[], table: CopyTable, options: CopyOptions) {
    this.names = names
    this.#table = table
    this.#options = options
    this.#unnamed = names.flatMap((name, index) => (name === "" ? [index] : []))
    this.#targets = names.flatMap((name, index) => {
      if (name === "" || findName(name, options.skipColumns) !== undefined) return []
      const column = table.columns.get(name)
      if (column === undefined) throw new CopyError(`Invalid column name ${name}`)
      if (names.indexOf(name) !== index) throw new CopyError(`Column ${name} is listed twice`)
      const warn = (message: string): void => void this.warnings.push({ column: name, message })
      const parse = fieldParser(column.type, { ...options, warn })
      return [{ index, column, isKey: table.primaryKey.includes(name), parse }]
    })
    this.columns = this.#targets.map(({ column }) => column)
    const missing = table.primaryKey.find((key) => !this.columns.some(({ name }) => name === key))
    if (missing !== undefined) throw new CopyError(`Primary key column '${missing}' missing or skipped`)
  }

  /** Serializes the fields of a record. Throws an Error with the reason to reject it. */
  convert({ fields, emptyStrings }: CsvRecord): (Buffer | null)[] {
    if (fields.length !== this.names.length) fail(this.#lengthError(fields.length))
    for (const index of this.#unnamed) if (fields[index]?.trim() !== "") fail(`Field ${index + 1} has no column name`)
    this.warnings.length = 0
    let nullKey = null as string | null
    const values = this.#targets.map(({ index, column, isKey, parse }) => {
      const text = fields[index] as string
      try {
        const value = parse(text, text === "" && emptyStrings.includes(index))
        if (value === null && isKey) nullKey ??= column.name
        return value
      } catch (error) {
        const shown = text.length > MAX_SHOWN_LENGTH ? `${text.slice(0, MAX_SHOWN_LENGTH).toWellFormed()}...` : text
        const reason = (error as Error).message.slice(0, 2 * MAX_SHOWN_LENGTH)
        const advice = NULL_MARKERS.test(text.trim()) ? `. If it stands for null, set NULL = '${text.trim()}'` : ""
        return fail(
          `Failed to parse '${shown}' for column ${column.name} (${typeName(column.type)}): ${reason}${advice}`,
        )
      }
    })
    if (nullKey === null || this.isStaticRow(values)) return values
    const advice = " If you want to insert empty strings, consider using the WITH NULL=<marker> option for COPY."
    return fail(`Cannot insert null value for primary key column '${nullKey}'.${this.#options.nullText ? "" : advice}`)
  }

  #lengthError(length: number): string {
    const advice =
      length > this.names.length
        ? "Quote a value that has the delimiter, or list the file's columns and name the extra ones in SKIPCOLS"
        : "If the file has fewer columns, list them after the table's name"
    return `Invalid row length ${length} should be ${this.names.length}: the columns are ${this.names.join(", ")}. ${advice}`
  }

  accepts(record: CsvRecord): boolean {
    try {
      this.convert(record)
      return true
    } catch {
      return false
    }
  }

  /** True for what COPY TO writes for a partition that has static values and no rows. */
  isStaticRow(values: readonly (Buffer | null)[]): boolean {
    const { partitionKey, statics } = this.#table
    const present = statics.length === 0 ? [] : this.columns.filter((_, index) => values[index] !== null)
    const keys = present.filter(({ name }) => !statics.includes(name))
    return (
      present.length > keys.length &&
      keys.length === partitionKey.length &&
      keys.every(({ name }) => partitionKey.includes(name))
    )
  }

  /** Returns the name that each field stands for: "" if it is blank, and undefined if it is not in this layout. */
  namesIn(fields: readonly string[]): (string | undefined)[] {
    const known = this.names.concat(this.#options.skipColumns)
    return fields.map((field) => (field.trim() === "" ? "" : findName(field.trim(), known)))
  }

  /** True if the fields are names of this layout, and include the primary key. */
  isHeader(fields: readonly string[]): boolean {
    const names = this.namesIn(fields)
    return !names.includes(undefined) && this.#table.primaryKey.every((key) => names.includes(key))
  }
}

/** Finds an exact match, or else the only name that differs in case, spaces, hyphens or underscores. */
function findName(text: string, names: readonly string[]): string | undefined {
  if (names.includes(text)) return text
  const fold = (name: string): string => name.toLowerCase().replace(/[\s_-]/g, "")
  const similar = new Set(names.filter((name) => fold(name) === fold(text)))
  return similar.size === 1 ? [...similar][0] : undefined
}
