import { Buffer } from "../../runtime/pure.ts"
import { nativeType } from "../../data/types/type-name.ts"
import { jsonName, jsonText } from "../values/value-text.ts"
import type { Expression } from "./select-expression.ts"
import { asBuffer } from "../../data/bytes.ts"
import { checkRowBytes } from "./result-size.ts"

/** Returns the expression for SELECT JSON: a single text column that holds all selected columns as a JSON object. */
export function jsonRow(columns: readonly { readonly expression: Expression; readonly name: string }[]): Expression {
  const members = columns.map(({ expression, name }) => ({ expression, label: jsonName(name) }))
  return {
    type: nativeType("text"),
    name: "[json]",
    evaluate: (scope) => {
      let length = 0
      const texts = members.map(({ expression, label }) => {
        const value = expression.evaluate(scope)
        const text = `${label}: ${jsonText(expression.type, value === null ? null : asBuffer(value))}`
        checkRowBytes((length += text.length))
        return text
      })
      return Buffer.from(`{${texts.join(", ")}}`)
    },
  }
}
