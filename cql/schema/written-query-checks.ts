// Checks of a view's query that cannot be made once it has been rewritten.
import { InvalidRequestError } from "../errors.ts"
import { isStateFunction } from "../functions/partial-states.ts"
import type { ViewQuery } from "../language/ast-schema.ts"
import { nodesIn } from "../select/expression-tree.ts"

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
  const joined = [join?.leftSubquery, ...(join?.steps ?? []).map(({ subquery }) => subquery)]
  for (const each of [query.subquery, ...(query.unionAll ?? []), ...joined])
    if (each !== undefined) checkWrittenQuery(each)
}
