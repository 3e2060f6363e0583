// Formats terms as text, either for display or as CQL that can be parsed again.
import { quoteIdentifier } from "../../data/types/type-name.ts"
import { Buffer } from "../../runtime/pure.ts"
import type { FunctionName, Term, TypeNode } from "../language/ast-terms.ts"
import { typeNodeText } from "../values/types.ts"
import { inHashOrder } from "./hash-order.ts"

/** Formats a term for error messages and result column names. Quotes inside strings are not escaped. */
export function termText(term: Term): string {
  return textOf(term, { isCql: false, fields: hashedFields })
}

/** Like `termText`, for a term that is itself a selector. UDT fields keep their written order. */
export function selectedText(term: Term): string {
  return textOf(term, { isCql: false, fields: asGiven })
}

/** Formats a term as CQL that parses back to the same term. */
export function termCql(term: Term): string {
  return textOf(term, { isCql: true, fields: asGiven })
}

/** Formats a function's name as CQL. `token` is a reserved word, but needs no quotes here. */
export function functionNameCql({ keyspace, name }: FunctionName): string {
  return (keyspace === null ? "" : `${quoteIdentifier(keyspace)}.`) + (name === "token" ? name : quoteIdentifier(name))
}

export function castTypeText(type: TypeNode): string {
  return type.kind === "list" ? `${typeNodeText(type.element)}[]` : typeNodeText(type)
}

/** Negates the CQL text of an operand. Two minus signs in a row would begin a comment. */
export function negatedCql(operand: string): string {
  return operand.startsWith("-") ? `- ${operand}` : `-${operand}`
}

type Fields = Extract<Term, { readonly kind: "udt" }>["fields"]

interface TextStyle {
  /** Whether to quote and escape the text so that it can be parsed again. */
  readonly isCql: boolean
  readonly fields: (fields: Fields) => Fields
}

const plainName = ({ keyspace, name }: FunctionName): string => (keyspace === null ? name : `${keyspace}.${name}`)
const asGiven = (fields: Fields): Fields => fields

function textOf(term: Term, style: TextStyle): string {
  const text = (part: Term): string => textOf(part, style)
  switch (term.kind) {
    case "constant":
      if (term.type !== "string") return term.text
      return style.isCql ? quoteString(term.text) : `'${term.text}'`
    case "null":
      return "NULL"
    case "reference":
      return (
        term.variable + term.path.map((step) => (typeof step === "string" ? `.${step}` : `[${text(step)}]`)).join("")
      )
    case "marker":
      return term.isParameter === true ? `:"${term.name}"` : "?"
    case "list":
      return `[${term.elements.map(text).join(", ")}]`
    case "set":
      return `{${term.elements.map(text).join(", ")}}`
    case "map":
      return `{${term.entries.map(({ key, value }) => `${text(key)}: ${text(value)}`).join(", ")}}`
    case "udt":
      return `{${style
        .fields(term.fields)
        .map(({ name, value }) => `${style.isCql ? quoteIdentifier(name) : name}: ${text(value)}`)
        .join(", ")}}`
    case "tuple":
      return `(${term.elements.map(text).join(", ")})`
    case "function":
      return `${style.isCql ? functionNameCql(term.name) : plainName(term.name)}(${term.arguments.map(text).join(", ")})`
    case "typeHint":
      if (typeNodeText(term.type) === "timestamptz") return `CAST(${text(term.operand)} AS timestamptz)`
      return `(${typeNodeText(term.type)})${text(term.operand)}`
    case "cast":
      return `CAST(${text(term.operand)} AS ${castTypeText(term.type)})`
    case "arithmetic":
      return `${text(term.left)} ${term.operator} ${text(term.right)}`
    case "negation":
      return style.isCql ? negatedCql(text(term.operand)) : `-${text(term.operand)}`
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
