// Formats terms as text, either for display or as CQL that can be parsed again.
import { Buffer } from "../../runtime/pure.ts"
import type { Term } from "../language/ast-terms.ts"
import { typeNodeText } from "../values/types.ts"
import { inHashOrder } from "./hash-order.ts"

/** Formats a term for error messages and result column names. Quotes inside strings are not escaped. */
export function termText(term: Term): string {
  return textOf(term, { quote: plainQuotes, fields: hashedFields })
}

/** Like `termText`, for a term that is itself a selector. UDT fields keep their written order. */
export function selectedText(term: Term): string {
  return textOf(term, { quote: plainQuotes, fields: asGiven })
}

/**
 * Formats a term as CQL, escaping the quotes in strings so that it can be parsed again. Field and function names are
 * not quoted.
 */
export function termCql(term: Term): string {
  return textOf(term, { quote: quoteString, fields: asGiven })
}

type Fields = Extract<Term, { readonly kind: "udt" }>["fields"]

interface TextStyle {
  readonly quote: (string: string) => string
  readonly fields: (fields: Fields) => Fields
}

const plainQuotes = (string: string): string => `'${string}'`
const asGiven = (fields: Fields): Fields => fields

function textOf(term: Term, style: TextStyle): string {
  const text = (part: Term): string => textOf(part, style)
  switch (term.kind) {
    case "constant":
      return term.type === "string" ? style.quote(term.text) : term.text
    case "null":
      return "NULL"
    case "marker":
      return "?"
    case "list":
      return `[${term.elements.map(text).join(", ")}]`
    case "set":
      return `{${term.elements.map(text).join(", ")}}`
    case "map":
      return `{${term.entries.map(({ key, value }) => `${text(key)}: ${text(value)}`).join(", ")}}`
    case "udt":
      return `{${style
        .fields(term.fields)
        .map(({ name, value }) => `${name}: ${text(value)}`)
        .join(", ")}}`
    case "tuple":
      return `(${term.elements.map(text).join(", ")})`
    case "function":
      return `${term.name.keyspace === null ? "" : term.name.keyspace + "."}${term.name.name}(${term.arguments.map(text).join(", ")})`
    case "typeHint":
      return `(${typeNodeText(term.type)})${text(term.operand)}`
    case "cast":
      return `CAST(${text(term.operand)} AS ${typeNodeText(term.type)})`
    case "arithmetic":
      return `${text(term.left)} ${term.operator} ${text(term.right)}`
    case "negation":
      return `-${text(term.operand)}`
  }
}

/** Formats text as a CQL string literal. */
export function quoteString(text: string): string {
  return `'${text.replaceAll("'", "''")}'`
}

/** Orders the fields of a UDT literal as Cassandra prints them, which is the iteration order of a Java HashMap. */
function hashedFields(fields: Fields): Fields {
  return inHashOrder(fields, ({ name }) =>
    Buffer.from(name).reduceRight((sum, byte) => (Math.imul(31, sum) + ((byte << 24) >> 24)) | 0, 1),
  )
}
