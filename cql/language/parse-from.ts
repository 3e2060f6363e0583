// Parses what follows FROM in a view definition: a table or subquery, and then any joins and UNNESTs.
import { SyntaxError } from "../errors.ts"
import type { JoinStep, LaterUnnest, ViewQuery } from "./ast-schema.ts"
import { type SubqueryParser, takeAlias, takeColumnNames, takeJoin, takeLastAlias } from "./parse-joins.ts"
import { parseQualifiedName, parseTableName } from "./parse-types.ts"
import { takeUnnest, takeWindows } from "./parse-unnest.ts"
import { isWindowClause } from "./parse-windows.ts"
import type { TokenStream } from "./token-stream.ts"

export type From = Pick<
  ViewQuery,
  "baseTable" | "subquery" | "alias" | "join" | "unnest" | "laterUnnests" | "hasNoFrom"
>

export function parseFrom(stream: TokenStream, parseSubquery: SubqueryParser): From {
  const windows = stream.isSql ? takeWindows(stream) : null
  if (windows !== null) return withLaterItems(stream, windows, parseSubquery)
  if (stream.isSql && stream.isSymbol("(")) {
    const [query, named] = [parseSubquery(stream), takeLastAlias(stream)]
    const subquery = { ...query, ...takeColumnNames(stream) }
    return withLaterItems(stream, { baseTable: query.baseTable, subquery, ...named }, parseSubquery)
  }
  const start = stream.at
  const baseTable = parseQualifiedName(stream, "table")
  const isFollowedBySql = stream.isSymbol(")") || isWindowClause(stream)
  const alias = takeAlias(stream)
  const from = withLaterItems(stream, { baseTable, ...(alias !== null && { alias }) }, parseSubquery)
  if ((from.join ?? from.unnest) !== undefined) return from
  // The alias may have been the first word of a clause. A plain table is parsed as in CQL, for its errors.
  stream.reset(start)
  if (!stream.isSql || (alias === null && !isFollowedBySql)) return { baseTable: parseTableName(stream) }
  return { baseTable: parseQualifiedName(stream, "table"), ...takeLastAlias(stream) }
}

/** The CQL grammar allows only one join. */
function withLaterItems(stream: TokenStream, first: From, parseSubquery: SubqueryParser): From {
  const steps: JoinStep[] = []
  const unnests: LaterUnnest[] = first.unnest === undefined ? [] : [{ joins: 0, clause: first.unnest }]
  for (let hasComma = false; stream.isSql || steps.length === 0;) {
    hasComma ||= stream.isSymbol(",")
    const clause = stream.isSql ? takeUnnest(stream) : null
    if (clause !== null) {
      unnests.push({ joins: steps.length, clause })
      continue
    }
    const step = takeJoin(stream, parseSubquery)
    if (step === null) break
    // A comma binds more loosely than JOIN, which matters only here.
    if (hasComma && step.keepsRight === true)
      throw new SyntaxError(
        "Materialized views cannot have RIGHT JOIN or FULL JOIN after a comma: move the tables before the comma to the end of FROM",
      )
    steps.push(step)
  }
  const unnest = unnests[0]?.joins === 0 ? unnests.shift()?.clause : undefined
  const unnested = { ...(unnest && { unnest }), ...(unnests.length > 0 && { laterUnnests: unnests }) }
  if (steps.length === 0) return { ...first, ...unnested }
  const { baseTable, alias = null, subquery } = first
  return { baseTable, join: { leftAlias: alias, ...(subquery && { leftSubquery: subquery }), steps }, ...unnested }
}
