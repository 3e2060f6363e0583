// Formats query results as cqlsh does: values are right-aligned, and strings are quoted only inside collections.
import { types } from "cassandra-driver"
import { maxOf } from "../../data/arrays.ts"

interface ColumnType {
  readonly code: number
  readonly info?: unknown
}

const { dataTypes } = types

export function resultText({
  columns,
  rows,
}: {
  readonly columns: readonly { readonly name: string; readonly type: ColumnType }[]
  readonly rows: readonly types.Row[]
}): string {
  const cells = rows.map((row) => columns.map(({ name, type }) => valueText(row[name], type, false)))
  const widths = columns.map(({ name }, index) =>
    maxOf(
      cells.map((row) => (row[index] as string).length),
      name.length,
    ),
  )
  const line = (texts: readonly string[], pad: (text: string, width: number) => string): string =>
    ` ${texts.map((text, index) => pad(text, widths[index] as number)).join(" | ")}`.trimEnd()
  const lines = cells.map((row) => `${line(row, (text, width) => text.padStart(width))}\n`)
  return `\n${line(
    columns.map(({ name }) => name),
    (text, width) => text.padEnd(width),
  )}\n${widths.map((width) => "-".repeat(width + 2)).join("+")}\n${lines.join("")}\n(${rows.length} rows)\n`
}

function valueText(value: unknown, type: ColumnType, isQuoted: boolean): string {
  if (value === null || value === undefined) return "null"
  const list = (items: Iterable<unknown>, element: ColumnType): string =>
    [...items].map((item) => valueText(item, element, true)).join(", ")
  switch (type.code) {
    case dataTypes.boolean:
      return value === true ? "True" : "False"
    case dataTypes.list:
      return `[${list(value as unknown[], type.info as ColumnType)}]`
    case dataTypes.set:
      return `{${list(value as unknown[], type.info as ColumnType)}}`
    case dataTypes.map: {
      const [key, item] = type.info as [ColumnType, ColumnType]
      return `{${Object.entries(value as object)
        .map(([name, part]) => `${valueText(name, key, true)}: ${valueText(part, item, true)}`)
        .join(", ")}}`
    }
    case dataTypes.udt: {
      const { fields } = type.info as { fields: { name: string; type: ColumnType }[] }
      return `{${fields.map((field) => `${field.name}: ${valueText((value as Record<string, unknown>)[field.name], field.type, true)}`).join(", ")}}`
    }
    case dataTypes.tuple:
      return `(${(type.info as ColumnType[]).map((element, index) => valueText((value as types.Tuple).get(index), element, true)).join(", ")})`
    case dataTypes.timestamp: {
      const text = (value as Date).toISOString()
      const moment = `${text.slice(0, 10)} ${text.slice(11, 23)}000+0000`
      return isQuoted ? `'${moment}'` : moment
    }
    case dataTypes.blob:
      return `0x${(value as Buffer).toString("hex")}`
    case dataTypes.text:
    case dataTypes.varchar:
    case dataTypes.ascii:
      return isQuoted ? `'${(value as string).replaceAll("'", "''")}'` : String(value).replaceAll("\n", "\\n")
    default:
      return String(value)
  }
}
