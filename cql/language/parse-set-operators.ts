// Parses UNION, INTERSECT and EXCEPT in a view definition. INTERSECT binds more tightly than the other two.
import type { RankingClauses, SetOperation, SetOperator, ViewQuery } from "./ast-view-query.ts"
import { parseSelectable } from "./parse-selectables.ts"
import { parseRankingClauses } from "./parse-windows.ts"
import type { TokenStream } from "./token-stream.ts"
import { checkTreeDepth } from "./tree-depth.ts"

type Parse = (stream: TokenStream) => ViewQuery

/** Parses one or more SELECTs, each optionally in parentheses. A final ORDER BY and LIMIT apply to all of them. */
export function parseSetOperators(stream: TokenStream, parseSelect: Parse, parseEnclosed: Parse): ViewQuery {
  let count = 0
  let order: RankingClauses = {}
  const parseBranch = (): ViewQuery => {
    const isEnclosed = stream.isSymbol("(")
    const query = isEnclosed ? parseEnclosed(stream) : parseSelect(stream)
    const isLast = !["union", "intersect", "except"].some((word) => stream.isWord(word))
    const isClosed = isEnclosed || !("from" in query)
    if (isLast && isClosed) order = parseRankingClauses(stream, parseSelectable)
    if (count++ === 0 || !isLast || isClosed) return query
    const { orderBy, limit, ...rest } = query
    order = { ...(orderBy === undefined ? {} : { orderBy }), ...(limit === undefined ? {} : { limit }) }
    return rest
  }
  const query = parseChain(stream, ["union", "except"], () => parseChain(stream, ["intersect"], parseBranch))
  if (Object.keys(order).length === 0) return query
  if (stream.hasManyLinks) checkTreeDepth(order)
  return { selectors: [{ starOf: null }], from: { form: "query", query }, where: [], groupBy: [], ...order }
}

function parseChain(stream: TokenStream, words: readonly string[], parseOperand: () => ViewQuery): ViewQuery {
  let query = parseOperand()
  let depth = 0
  while (words.some((word) => stream.isWord(word))) {
    const word = stream.next()
    const operator = (!stream.takeWord("distinct") && stream.takeWord("all") ? `${word} all` : word) as SetOperator
    const next = combined(operator, query, parseOperand())
    if (next.branches[0] === query) {
      stream.enter()
      depth++
    }
    query = next
  }
  while (depth-- > 0) stream.leave()
  return query
}

/** A union lists the branches of the unions within it, unless that would keep the duplicates that those remove. */
function combined(setOperator: SetOperator, left: ViewQuery, right: ViewQuery): SetOperation {
  const listed = setOperator.startsWith("union") ? ["union all", setOperator] : []
  const branches = [left, right].flatMap((query) =>
    "branches" in query && listed.includes(query.setOperator) ? query.branches : query,
  )
  return { setOperator, branches }
}
