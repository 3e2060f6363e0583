// In a query on a view, `!=` and NOT IN are SQL conditions, which need ALLOW FILTERING. A dialect that has these
// operators for tables does not ask for it where they only leave gaps in a slice, and so neither does it on a view.
import type { TableSchema } from "../../data/schema.ts"
import type { Relation } from "../language/ast-relations.ts"
import { isCqlTerm } from "../language/conditions.ts"

/** Whether the relations fix a prefix of the primary key, and only bound or exclude values of the next column. */
export function isSliceWithGaps(table: TableSchema, relations: readonly Relation[]): boolean {
  const gaps = relations.map(columnWithGaps).find((name) => name !== null)
  const position = table.clustering.findIndex(({ name }) => name === gaps)
  if (position < 0) return false
  const prefix = [...table.partitionKey, ...table.clustering.slice(0, position)]
  const others = relations.filter((each) => (each.kind === "comparison" ? each.column : columnWithGaps(each)) !== gaps)
  const fixed = others.map((each) =>
    each.kind === "in" || (each.kind === "comparison" && each.operator === "=") ? each.column : null,
  )
  return fixed.length === prefix.length && prefix.every(({ name }) => fixed.includes(name))
}

function columnWithGaps(relation: Relation): string | null {
  if (relation.kind !== "predicate" || relation.expression.kind !== "sql") return null
  const { operator, operands, isNegated } = relation.expression
  const [left, ...values] = operands
  const excludes = isNegated === true ? operator === "in" || operator === "inList" : operator === "!="
  return excludes && left?.kind === "column" && values.every(isCqlTerm) ? left.name : null
}
