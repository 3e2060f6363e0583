// Parses UNION, INTERSECT and EXCEPT in a view definition. INTERSECT binds more tightly than the other two.
import type { ViewQuery } from "./ast-schema.ts"
import { parseSelectable } from "./parse-selectables.ts"
import { parseRankingClauses } from "./parse-windows.ts"
import type { TokenStream } from "./token-stream.ts"

type Parse = (stream: TokenStream) => ViewQuery
type Order = Pick<ViewQuery, "orderBy" | "limit">
type SetOperator = NonNullable<ViewQuery["setOperator"]> | "union all"

/** Parses one or more SELECTs, each optionally in parentheses. A final ORDER BY and LIMIT apply to all of them. */
export function parseSetOperators(stream: TokenStream, parseSelect: Parse, parseEnclosed: Parse): ViewQuery {
  let count = 0
  let order: Order = {}
  const parseBranch = (): ViewQuery => {
    const isEnclosed = stream.isSymbol("(")
    const query = isEnclosed ? parseEnclosed(stream) : parseSelect(stream)
    const isLast = !["union", "intersect", "except"].some((word) => stream.isWord(word))
    if (isLast && isEnclosed) order = parseRankingClauses(stream, parseSelectable)
    if (count++ === 0 || !isLast || isEnclosed) return query
    const { orderBy, limit, ...rest } = query
    order = { ...(orderBy === undefined ? {} : { orderBy }), ...(limit === undefined ? {} : { limit }) }
    return rest
  }
  const query = parseChain(stream, ["union", "except"], () => parseChain(stream, ["intersect"], parseBranch))
  return Object.keys(order).length === 0 ? query : { ...allRowsOf(query), subquery: query, ...order }
}

function parseChain(stream: TokenStream, words: readonly string[], parseOperand: () => ViewQuery): ViewQuery {
  let query = parseOperand()
  let depth = 0
  while (words.some((word) => stream.isWord(word))) {
    const word = stream.next()
    const operator = (!stream.takeWord("distinct") && stream.takeWord("all") ? `${word} all` : word) as SetOperator
    const next = combined(operator, query, parseOperand())
    if (next.unionAll?.[0] === query) {
      stream.enter()
      depth++
    }
    query = next
  }
  while (depth-- > 0) stream.leave()
  return query
}

/** A union lists the branches of the unions within it, unless that would keep the duplicates that those remove. */
function combined(operator: SetOperator, left: ViewQuery, right: ViewQuery): ViewQuery {
  const unionAll = [left, right].flatMap((query) => {
    const inner = query.setOperator ?? "union all"
    const isListed = operator.startsWith("union") && (inner === "union all" || inner === operator)
    return (isListed ? query.unionAll : undefined) ?? query
  })
  return { ...allRowsOf(left), unionAll, ...(operator === "union all" ? {} : { setOperator: operator }) }
}

function allRowsOf({ baseTable }: ViewQuery): ViewQuery {
  return { selectors: null, baseTable, where: [], groupBy: [] }
}
