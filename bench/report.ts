// Output helpers. A benchmark prints one JSON line per measurement as it goes, and then a table of all of them.
import { appendFileSync } from "node:fs"

export type Row = Readonly<Record<string, string | number | boolean | null>>

/**
 * Prints a Markdown table whose columns are the keys of the first row. If BENCH_ROWS names a file, the rows are also
 * appended to it as lines of JSON.
 */
export function printTable(rows: readonly Row[]): void {
  const file = process.env["BENCH_ROWS"]
  if (file !== undefined) appendFileSync(file, rows.map((row) => `${JSON.stringify(row)}\n`).join(""))
  const columns = Object.keys(rows[0] ?? {})
  const texts = rows.map((row) => columns.map((column) => cell(row[column] ?? null)))
  const widths = columns.map((column, index) => Math.max(column.length, ...texts.map((text) => text[index]!.length)))
  const line = (cells: readonly string[]): string =>
    `| ${cells.map((text, index) => (index === 0 ? text.padEnd(widths[index]!) : text.padStart(widths[index]!))).join(" | ")} |`
  console.log(line(columns))
  console.log(
    `|${widths.map((width, index) => (index === 0 ? "-".repeat(width + 2) : `${"-".repeat(width + 1)}:`)).join("|")}|`,
  )
  for (const text of texts) console.log(line(text))
}

/** Returns the median. For an even number of values, this is the lower of the two middle ones. */
export function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[Math.floor((values.length - 1) / 2)] ?? Number.NaN
}

function cell(value: Row[string]): string {
  if (value === null || Number.isNaN(value)) return ""
  if (typeof value !== "number") return String(value)
  return value >= 1000 ? Math.round(value).toLocaleString("en-US") : value.toFixed(2)
}
