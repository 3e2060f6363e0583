// Parses UNION ALL in a view definition, and refuses the other set operators.
import { pushAll } from "../../data/arrays.ts"
import { SyntaxError } from "../errors.ts"
import type { ViewQuery } from "./ast-schema.ts"
import { parseSelectable } from "./parse-selectables.ts"
import { parseRankingClauses } from "./parse-windows.ts"
import type { TokenStream } from "./token-stream.ts"

const GROUPED = "SELECT x FROM (SELECT x, 1 AS side FROM a UNION ALL SELECT x, 2 FROM b) GROUP BY x"
const REFUSALS = {
  union: "UNION without ALL: write SELECT DISTINCT x FROM (SELECT x FROM a UNION ALL SELECT x FROM b)",
  intersect: `INTERSECT: write ${GROUPED} HAVING min(side) = 1 AND max(side) = 2`,
  except: `EXCEPT: write ${GROUPED} HAVING max(side) = 1`,
}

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
    if (stream.isWord(word)) throw new SetOperatorError(`Materialized views cannot have ${refusal}`)
  const [first] = branches as [ViewQuery]
  if (branches.length === 1) return first
  const ranking = isEnclosed ? parseRankingClauses(stream, parseSelectable) : takeFinalOrder(branches)
  const all = { selectors: null, baseTable: first.baseTable, where: [], groupBy: [] }
  const union = { ...all, unionAll: branches }
  return Object.keys(ranking).length === 0 ? union : { ...all, subquery: union, ...ranking }
}

/** A syntax error that already has its advice. */
export class SetOperatorError extends SyntaxError {}

function takeFinalOrder(branches: ViewQuery[]): Pick<ViewQuery, "orderBy" | "limit"> {
  const { orderBy, limit, ...last } = branches.pop() as ViewQuery
  branches.push(last)
  return { ...(orderBy === undefined ? {} : { orderBy }), ...(limit === undefined ? {} : { limit }) }
}
