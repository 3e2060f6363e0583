// A term as text: for people, and for the parser.
import { Buffer } from "../../runtime/pure.ts"
import type { Term } from "../language/ast-terms.ts"
import { typeNodeText } from "../values/types.ts"
import { inHashOrder } from "./hash-order.ts"

/** As messages and the names of result columns have it: a quotation mark within a string is not doubled there. */
export function termText(term: Term): string {
  return textOf(term, { quote: plainQuotes, fields: hashedFields })
}

/** As `termText`, of what is itself selected: its fields stay in their order. */
export function selectedText(term: Term): string {
  return textOf(term, { quote: plainQuotes, fields: asGiven })
}

/** As CQL, which reads back as the same term. */
export function termCql(term: Term): string {
  return textOf(term, { quote: quoteString, fields: asGiven })
}

type Fields = Extract<Term, { readonly kind: "udt" }>["fields"]

interface Manner {
  readonly quote: (string: string) => string
  readonly fields: (fields: Fields) => Fields
}

const plainQuotes = (string: string): string => `'${string}'`
const asGiven = (fields: Fields): Fields => fields

function textOf(term: Term, manner: Manner): string {
  const text = (part: Term): string => textOf(part, manner)
  switch (term.kind) {
    case "constant":
      return term.type === "string" ? manner.quote(term.text) : term.text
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
      return `{${manner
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

/** A string constant. */
export function quoteString(text: string): string {
  return `'${text.replaceAll("'", "''")}'`
}

/** Cassandra keeps the fields of a literal in a hash table of Java's, and shows them as they lie there. */
function hashedFields(fields: Fields): Fields {
  return inHashOrder(fields, ({ name }) =>
    Buffer.from(name).reduceRight((sum, byte) => (Math.imul(31, sum) + ((byte << 24) >> 24)) | 0, 1),
  )
}
