// The files that a result can be exported to. A file is written in parts, one for each page of rows.
import { unparse } from "papaparse/papaparse.min.js"
import type { ExactRow } from "../../cli/local/console/query-responses.ts"

export interface ExportFormat {
  readonly label: string
  readonly note: string
  readonly extension: string
  start(columns: readonly string[]): string
  /** REQUIRES: there is at least one row. */
  rows(rows: readonly ExactRow[], isFirst: boolean): string
  readonly end: string
}

/** Matches a value that a spreadsheet would evaluate, unless it is a plain negative number. */
const FORMULA = /^(?!-\d+(\.\d+)?(e[+-]?\d+)?$)(\s*[=+\-@＝＋－＠]|[\t\r\n])/i
/** Excel needs this to read a file as UTF-8. */
const BYTE_ORDER_MARK = "\ufeff"

export const EXPORT_FORMATS: readonly ExportFormat[] = [
  { label: "CSV for spreadsheets", note: "An apostrophe keeps =1+1 as text.", ...csv(BYTE_ORDER_MARK, FORMULA) },
  { label: "CSV for programs", note: "Values are unchanged.", ...csv("", false) },
  {
    label: "JSON",
    note: "An array with one object for each row.",
    extension: "json",
    start: () => "[",
    rows: (rows, isFirst) => (isFirst ? "" : ",") + rows.map(({ json }) => `\n  ${json}`).join(","),
    end: "\n]\n",
  },
]

function csv(prefix: string, escapeFormulae: RegExp | false): Omit<ExportFormat, "label" | "note"> {
  // Quotes distinguish an empty string from null. Some spreadsheets also split at semicolons and tabs.
  const quotes = (value: string): boolean => /^$|[;\t]/.test(value)
  const lines = (rows: readonly ExactRow["texts"][]): string => `${unparse(rows, { escapeFormulae, quotes })}\r\n`
  return {
    extension: "csv",
    start: (columns) => prefix + lines([columns]),
    rows: (rows) => lines(rows.map(({ texts }) => texts)),
    end: "",
  }
}
