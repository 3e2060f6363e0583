// Rows in the form that SQLite has them, and their comparison. Numbers of every type are numbers, a timestamp is its
// milliseconds, a date is 'YYYY-MM-DD', a boolean is 0 or 1, and a collection is JSON.
import type { CqlValue, DecimalValue } from "../../../data/types/operations.ts"
import { typeName } from "../../../data/types/type-name.ts"
import { decodeValue, operationsOf } from "../../../data/types/type-operations.ts"
import type { ClientResult } from "../../../simulation/cluster/simulated-client.ts"
import { DAY_MS } from "../../../simulation/operator/world.ts"

export type Value = string | number | null
export type Row = Readonly<Record<string, Value>>

/** Fractions are compared to this many digits, because SQLite rounds at each step of a calculation. */
const DIGITS = 11

export function rowsOf({ metadata, rows }: Pick<ClientResult, "metadata" | "rows">): Row[] {
  return rows.map((row) =>
    Object.fromEntries(
      metadata!.columns.map(({ name, type }, index) => {
        const bytes = row[index] ?? null
        // A list that a view computes may have nulls, unlike one that a client writes.
        const value = bytes && (type.kind === "list" ? operationsOf(type).decode(bytes) : decodeValue(type, bytes))
        return [name, valueOf(typeName(type), value)]
      }),
    ),
  )
}

function valueOf(type: string, value: CqlValue | null): Value {
  if (value === null || typeof value === "string") return value
  if (type === "date") return new Date(Number(value) * DAY_MS).toISOString().slice(0, 10)
  if (type === "decimal") return Number(`${(value as DecimalValue).unscaled}e${-(value as DecimalValue).scale}`)
  if (typeof value !== "object") return Number(value)
  return JSON.stringify(value, (_, part: unknown) =>
    part instanceof Map ? Object.fromEntries(part) : typeof part === "bigint" ? Number(part) : part,
  )
}

/** A literal that both languages read as this value of the CQL type. */
export function literalOf(value: Value, type: string): string {
  if (typeof value === "string") return `'${value.replaceAll("'", "''")}'`
  return String(type === "boolean" && value !== null ? value === 1 : value)
}

export function rowText(row: Row, names: readonly string[] = Object.keys(row).toSorted()): string {
  const rounded = (value: Value): Value =>
    typeof value === "number" && !Number.isInteger(value) ? Number(value.toPrecision(DIGITS)) : value
  return names.map((name) => `${name}=${literalOf(rounded(row[name] ?? null), "")}`).join(" ")
}

/** Throws an error that starts with `what` and lists the rows that differ. */
export function expectRows(what: string, actual: readonly Row[], expected: readonly Row[], isOrdered = false): void {
  const [found, wanted] = [actual.map((row) => rowText(row)), expected.map((row) => rowText(row))]
  const missing = [...wanted]
  const extra = found.filter((row) => !missing.includes(row) || missing.splice(missing.indexOf(row), 1).length === 0)
  const lines = [...extra.map((row) => `unexpected: ${row}`), ...missing.map((row) => `missing:    ${row}`)]
  if (lines.length > 0) throw new Error([what, ...lines].join("\n  "))
  if (isOrdered && found.some((row, at) => row !== wanted[at]))
    throw new Error([what, "has the order", ...found, "instead of", ...wanted].join("\n  "))
}
