// Decides whether release 0.4.0 knows the clauses of a view's query. level-8-syntax.ts does so for its expressions.
import type { Selectable } from "../../../cql/language/ast-terms.ts"
import type { JoinItem, ViewQuery } from "../../../cql/language/ast-view-query.ts"
import { joinsOf, leavesOf, queriesIn, starsOf } from "../../../cql/language/query-tree.ts"
import { nodesIn } from "../../../cql/terms/expression-tree.ts"
import { isProduct } from "../../../cql/views/resolve/direct.ts"
import { hasGroupingSets } from "../../../cql/views/resolve/grouping-sets.ts"
import { usesWindow } from "../../../cql/views/plan/window.ts"

const MAX_TABLES = 8

export function hasLevel8Clauses(definition: ViewQuery): boolean {
  const isLater = (node: Selectable): boolean => "isArray" in node || (node.kind === "field" && node.field === "*")
  return queriesIn(definition).every(isKnownQuery) && !nodesIn(definition as unknown as Selectable).some(isLater)
}

function isKnownQuery(query: ViewQuery): boolean {
  if (!("from" in query)) return "branches" in query
  if (starsOf(query).length > 1 || query.hasDistinctSets === true || hasGroupingSets(query)) return false
  if (query.distinctOn?.some(usesWindow) === true) return false
  const items = leavesOf(query)
  const areKnown = items.every((item, at) =>
    item.form === "call"
      ? at > 0 && item.name === "unnest" && item.arguments.length === 1 && item.alias !== undefined
      : at === 0
        ? !("isLateral" in item)
        : item.windows === undefined,
  )
  return (
    areKnown && items.filter(({ form }) => form !== "call").length <= MAX_TABLES && joinsOf(query).every(isKnownJoin)
  )
}

function isKnownJoin(join: JoinItem): boolean {
  const { right } = join
  if (join.hasParentheses === true) return false
  if (right.form === "call") return isProduct(join)
  // It reads the joins after a comma as part of one chain.
  const isChain = ({ joinType, left }: JoinItem): boolean =>
    ["inner", "left"].includes(joinType) && (left.form !== "join" || isChain(left))
  return right.form !== "join" || (isProduct(join) && join.on === undefined && isChain(right))
}
