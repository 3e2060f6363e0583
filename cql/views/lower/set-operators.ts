// Replaces UNION, INTERSECT and EXCEPT with groups of a UNION ALL. A row's group tells which branches have it. With ALL,
// each branch first numbers its equal rows, so that the nth copy in one meets the nth copy in the other.
import { InvalidRequestError } from "../../errors.ts"
import type { SetOperator } from "../../language/ast-view-query.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { sqlNode } from "../../language/conditions.ts"
import { callNode, parseExpression } from "../../terms/expression-tree.ts"
import { type Output, nodesOf } from "../plan/operator.ts"
import type { Context } from "../query/context.ts"
import { type Query, type Select, columnsOf, isReference, reference, selectFrom } from "../query/query.ts"

/** Throws InvalidRequestError. */
export function combinedQuery(operator: SetOperator, queries: readonly Query[], context: Context): Query {
  const counts = queries.map((query) => columnsOf(query).length)
  if (new Set(counts).size > 1)
    throw new InvalidRequestError(
      `The branches of ${operator.toUpperCase()} must select the same number of columns (got ${counts.join(", ")}): select NULL for those that a branch lacks`,
    )
  const names = columnsOf(queries[0] as Query).map(({ name }) => name)
  const sides = queries.map((query) =>
    branchesOf(query).map((branch) => ({
      ...branch,
      columns: branch.columns.map(({ node }, at) => ({ name: names[at] as string, node })),
    })),
  )
  if (operator === "union all") return { branches: sides.flat() }
  const [alias, side, copy] = [context.name("set"), context.name("side"), context.name("copy")]
  const isAll = operator.endsWith("all")
  const branches = sides.flatMap((selects, at) => {
    const rows = isAll ? [numbered(selects, copy, context)] : selects
    return operator === "union" ? rows : rows.map((each) => selecting(each, { name: side, node: integer(at) }))
  })
  const all = selectFrom(alias, { branches })
  const columns = all.columns.slice(0, names.length)
  const has = (aggregate: string, at: number): Selectable =>
    sqlNode("=", [callNode(aggregate, [reference(alias, side)]), integer(at)])
  const having =
    operator === "union" ? [] : operator.startsWith("except") ? [has("max", 0)] : [has("min", 0), has("max", 1)]
  return { ...all, columns, groupBy: [...nodesOf(columns), ...(isAll ? [reference(alias, copy)] : [])], having }
}

export function branchesOf(query: Query): readonly Select[] {
  return "branches" in query ? query.branches : [query]
}

export function integer(value: number): Selectable {
  return parseExpression(String(value))
}

export function integers(values: readonly number[]): Selectable {
  return parseExpression(`(frozen<list<int>>) [${values.join(", ")}]`)
}

function numbered(branches: readonly Select[], name: string, context: Context): Select {
  const rows = selectFrom(context.name("rows"), branches.length === 1 ? (branches[0] as Select) : { branches })
  const node = {
    ...callNode("row_number", []),
    over: { partitionBy: nodesOf(rows.columns).filter(isReference), orderBy: [] },
  }
  return selecting(rows, { name, node })
}

function selecting(select: Select, column: Output): Select {
  return { ...select, columns: [...select.columns, column] }
}
