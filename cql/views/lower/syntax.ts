// Writes a lowered query as the syntax tree that the binder reads.
import type { JoinStep, ViewQuery } from "../../language/ast-schema.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { TRUE_NODE, allOf } from "../../language/conditions.ts"
import { expressionCql } from "../../terms/expression-tree.ts"
import { type Query, type Select, type Source, mapResults, selectOf } from "./query.ts"

export function syntaxOf(query: Query): ViewQuery {
  if (!("branches" in query)) return syntaxOfSelect(query)
  const unionAll = query.branches.map(syntaxOf)
  return { selectors: null, baseTable: (unionAll[0] as ViewQuery).baseTable, unionAll, where: [], groupBy: [] }
}

function syntaxOfSelect({ columns, from, where, groupBy, having, ranking }: Select): ViewQuery {
  const [{ table, alias, subquery }, ...steps] = from.map(stepOf) as [Step, ...Step[]]
  const { unnest } = from[0] as Source
  const conditions = having.map((operand) => ({
    operand,
    operator: "=" as const,
    values: [TRUE_NODE],
    text: expressionCql(operand),
  }))
  return {
    selectors: columns.map(({ name, node }) => ({ selectable: node, alias: name, text: expressionCql(node) })),
    baseTable: table,
    ...(steps.length === 0
      ? { alias, ...(subquery && { subquery }), ...(unnest && { unnest }) }
      : { join: { leftAlias: alias, ...(subquery && { leftSubquery: subquery }), steps } }),
    where: where.map((expression) => ({ kind: "predicate", expression })),
    groupBy: groupBy.map(asTerm),
    ...(having.length > 0 && { having: conditions }),
    ...mapResults(selectOf({ ranking }), asTerm).ranking,
    keepsNulls: true,
  }
}

type Step = JoinStep & { readonly alias: string }

function stepOf({ alias, rows, isOuter, on }: Source): Step {
  const step = { alias, isOuter, on: on.length === 0 ? null : allOf(on) }
  if ("table" in rows) return { ...step, table: rows.table }
  const subquery = syntaxOf(rows)
  return { ...step, table: subquery.baseTable, subquery }
}

/** An integer would be read as a position in the select list. */
function asTerm(node: Selectable): Selectable {
  return node.kind === "constant" ? { kind: "tuple", elements: [node] } : node
}
