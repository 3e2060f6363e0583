import { jsonName, jsonText } from "../../../cql/values/value-text.ts"
import { labelledKeyColumns } from "../../../data/entries/view-elements.ts"
import { unwrappedValue } from "../../../data/entries/wrapped-values.ts"
import { unwrappedName, unwrappedType } from "../../../data/schema/logical-columns.ts"
import type { ColumnSchema, TableSchema } from "../../../data/schema/schema.ts"

/** Returns the first values of a view's key as a JSON object. A column that can be null is shown without its wrapper. */
export function keyText(view: TableSchema, values: readonly (Buffer | null)[]): string {
  const columns = labelledKeyColumns(view)
  const fields = values.map((value, index) => {
    const { name, type } = columns[index] as ColumnSchema
    const inner = unwrappedType(type)
    if (inner === null) return `${jsonName(name)}: ${jsonText(type, value)}`
    return `${jsonName(unwrappedName(name))}: ${jsonText(inner, value && unwrappedValue(value))}`
  })
  return `{${fields.join(", ")}}`
}
