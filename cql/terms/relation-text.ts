// Formats a WHERE relation for error messages.
import { quoteIdentifier } from "../../data/types/type-name.ts"
import type { Relation } from "../language/ast-relations.ts"
import { termText } from "./term-text.ts"

type Comparison = Extract<Relation, { readonly operator: string; readonly value: unknown }>
type TupleList = Extract<Relation, { readonly kind: "tupleIn" | "tupleNotIn" }>

export function relationText(relation: Comparison | TupleList): string {
  if ("operator" in relation) return `${leftText(relation)} ${relation.operator} ${termText(relation.value)}`
  const { columns, values } = relation
  const list = values.kind === "marker" ? termText(values.marker) : `(${values.values.map(termText).join(", ")})`
  return `(${columns.join(", ")}) ${operatorText(relation)} ${list}`
}

const OPERATORS = {
  in: "IN",
  tupleIn: "IN",
  notIn: "NOT IN",
  tupleNotIn: "NOT IN",
  contains: "CONTAINS",
  notContains: "NOT CONTAINS",
  like: "LIKE",
  isNotNull: "IS NOT",
  customIndex: "expr",
  predicate: "an expression",
} as const

export function operatorText(relation: Relation): string {
  if ("operator" in relation) return "isBetween" in relation ? "BETWEEN" : relation.operator
  return OPERATORS[relation.kind] + ("key" in relation && relation.key ? " KEY" : "")
}

function leftText(relation: Comparison): string {
  switch (relation.kind) {
    case "comparison":
      return quoteIdentifier(relation.column)
    case "element":
      return `${quoteIdentifier(relation.column)}[${termText(relation.key)}]`
    case "token":
      return `token(${relation.columns.map(quoteIdentifier).join(", ")})`
    case "tupleComparison":
      return `(${relation.columns.map(quoteIdentifier).join(", ")})`
  }
}
