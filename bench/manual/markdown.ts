// Formats the rows of benchmarks for the manual.
import type { Row } from "../report.ts"

/** By heading: the name of a row's field, or a function that computes the cell. */
export type Columns = Readonly<Record<string, string | ((row: Row) => Row[string] | undefined)>>

/** Throws if a cell has no source, as when a benchmark has renamed a field. */
export function table(rows: readonly Row[], columns: Columns): string {
  const cells = rows.map((row) =>
    Object.entries(columns).map(([heading, source]) => {
      const value = typeof source === "string" ? row[source] : source(row)
      if (value === undefined) throw new Error(`"${heading}" is missing in ${JSON.stringify(row)}`)
      return value
    }),
  )
  const headings = Object.keys(columns)
  const rule = headings.map((_, at) => (cells.some((row) => typeof row[at] === "number") ? "---:" : "---"))
  const line = (values: readonly Row[string][]): string => `| ${values.map(text).join(" | ")} |`
  return [line(headings), `|${rule.join("|")}|`, ...cells.map(line)].join("\n")
}

/** Numbers get two significant digits, since a second run seldom confirms a third. */
export function text(value: Row[string]): string {
  return typeof value === "number"
    ? value.toLocaleString("en-US", { maximumSignificantDigits: 2 })
    : String(value ?? "")
}

/** Returns the first row with these values. */
export function rowWith(rows: readonly Row[], wanted: Row): Row {
  const found = rows.find((row) => Object.entries(wanted).every(([name, value]) => row[name] === value))
  if (found === undefined) throw new Error(`no result has ${JSON.stringify(wanted)}`)
  return found
}

/** Chooses rows by one field, and gives each a `label`. */
export function labelled(rows: readonly Row[], field: string, labels: Readonly<Record<string, string>>): Row[] {
  return Object.entries(labels).map(([value, label]) => ({ ...rowWith(rows, { [field]: value }), label }))
}
