// Parses UNION ALL in a view definition, and refuses the other set operators.
import { pushAll } from "../../data/arrays.ts"
import { SyntaxError } from "../errors.ts"
import type { ViewQuery } from "./ast-schema.ts"
import { parseSelectable } from "./parse-selectables.ts"
import { parseRankingClauses } from "./parse-windows.ts"
import type { TokenStream } from "./token-stream.ts"

const REFUSALS = { union: "UNION without ALL", intersect: "INTERSECT", except: "EXCEPT" }

/** Parses one or more SELECTs, each optionally in parentheses. A final ORDER BY and LIMIT apply to all of them. */
export function parseUnion(stream: TokenStream, parseSelect: (stream: TokenStream) => ViewQuery): ViewQuery {
  const branches: ViewQuery[] = []
  let isEnclosed: boolean
  do {
    isEnclosed = stream.takeSymbol("(")
    stream.enter()
    const query = isEnclosed ? parseUnion(stream, parseSelect) : parseSelect(stream)
    stream.leave()
    if (isEnclosed) stream.expectSymbol(")")
    pushAll(branches, query.unionAll ?? [query])
  } while (stream.takeWords("union", "all"))
  for (const [word, refusal] of Object.entries(REFUSALS))
    if (stream.isWord(word)) throw new SyntaxError(`Materialized views cannot have ${refusal}: group a UNION ALL`)
  const [first] = branches as [ViewQuery]
  if (branches.length === 1) return first
  const ranking = isEnclosed ? parseRankingClauses(stream, parseSelectable) : takeFinalOrder(branches)
  const all = { selectors: null, baseTable: first.baseTable, where: [], groupBy: [] }
  const union = { ...all, unionAll: branches }
  return Object.keys(ranking).length === 0 ? union : { ...all, subquery: union, ...ranking }
}

function takeFinalOrder(branches: ViewQuery[]): Pick<ViewQuery, "orderBy" | "limit"> {
  const { orderBy, limit, ...last } = branches.pop() as ViewQuery
  branches.push(last)
  return { ...(orderBy === undefined ? {} : { orderBy }), ...(limit === undefined ? {} : { limit }) }
}
