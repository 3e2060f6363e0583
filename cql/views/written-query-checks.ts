// Checks of a view's query that cannot be made once it has been rewritten.
import { InvalidRequestError } from "../errors.ts"
import { isStateFunction } from "../functions/partial-states.ts"
import type { ViewQuery } from "../language/ast-schema.ts"
import { withoutParentheses } from "../language/conditions.ts"
import { expressionCql, nodesIn, replaceNodes, withoutQualifier } from "../terms/expression-tree.ts"
import { isNativeAggregate } from "../select/select-having.ts"

/** Throws InvalidRequestError. */
export function checkWrittenQuery(query: ViewQuery): void {
  const { selectors, groupBy, having = [], distinctOn = [], orderBy = [], qualify, join } = query
  const terms = [...groupBy, ...distinctOn, ...orderBy.map(({ expression }) => expression)]
  // The syntax tree does not record where in the list the star was.
  for (const node of query.hasStar === true ? terms : []) {
    if (node.kind === "constant" && node.type === "integer")
      throw new InvalidRequestError(`Position ${node.text} is not in a select list without *: name the column`)
  }
  const mayAggregate = [
    ...(selectors ?? []).map(({ selectable }) => selectable),
    ...having.flatMap(({ operand, values }) => [operand, ...values]),
    ...terms,
    ...(qualify === undefined ? [] : [qualify]),
  ]
  // Only split-aggregates.ts may call the aggregates of partial states.
  for (const node of mayAggregate.flatMap(nodesIn)) {
    if (node.kind === "function" && isStateFunction(node.name))
      throw new InvalidRequestError(`Unknown function '${node.name.name}'`)
  }
  if (join === undefined) checkQualifiedGroups(query, query.alias ?? query.baseTable.name)
  if (query.unnest?.alias !== undefined) checkQualifiedGroups(query, query.unnest.alias)
  const joined = [join?.leftSubquery, ...(join?.steps ?? []).map(({ subquery }) => subquery)]
  for (const each of [query.subquery, ...(query.unionAll ?? []), ...joined])
    if (each !== undefined) checkWrittenQuery(each)
}

/** Without a join, `t.a` is compiled as `a`, which in GROUP BY and HAVING would mean an alias of that name. */
function checkQualifiedGroups({ selectors, groupBy, having = [] }: ViewQuery, table: string): void {
  const terms = groupBy.map(withoutParentheses).filter((node) => withoutQualifier(node, table).kind === "column")
  for (const expression of [...terms, ...having.map(({ operand }) => operand)]) {
    replaceNodes(expression, (node) => {
      if (isNativeAggregate(node)) return node
      if (node.kind !== "field" || node.operand.kind !== "column" || node.operand.name !== table) return null
      const named = selectors?.find((each) => each.alias === node.field)?.selectable ?? node
      const plain = withoutParentheses(withoutQualifier(named, table))
      if (plain.kind === "column" && plain.name === node.field) return node
      throw new InvalidRequestError(
        `A view column of the same name hides ${expressionCql(node)} in GROUP BY or HAVING: give it another name`,
      )
    })
  }
}
