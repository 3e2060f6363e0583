// Parses `WITH name AS (SELECT ...), ... SELECT ...`. Each use of a name becomes a subquery in FROM or JOIN. A named
// query sees the names before it, and they hide tables that are written without a keyspace.
import { SyntaxError } from "../errors.ts"
import type { TableName } from "./ast-dml.ts"
import type { ViewQuery } from "./ast-schema.ts"
import { takeColumnNames } from "./parse-joins.ts"
import { queriesIn, withSubqueries } from "./query-tree.ts"
import type { TokenStream } from "./token-stream.ts"
import { TOKEN } from "./tokens.ts"

type Parse = (stream: TokenStream) => ViewQuery
type Lookup = (table: TableName) => ViewQuery | undefined

/** Bounds the result, which doubles with each query that uses the previous one twice. */
const MAX_SELECTS = 64

/** Parses what follows WITH. */
export function parseWith(stream: TokenStream, parseSubquery: Parse, parseBody: Parse): ViewQuery {
  const queries = new Map<string, ViewQuery>()
  const unused = new Set<string>()
  const lookup: Lookup = ({ keyspace, name }) => {
    if (keyspace !== null) return undefined
    unused.delete(name)
    return queries.get(name)
  }
  do {
    const name = stream.identifier()
    if (queries.has(name)) throw new SyntaxError(`WITH defines ${name} twice: rename one`)
    const names = takeColumnNames(stream)
    stream.expectWord("as")
    // These hints do not affect the result.
    if (!stream.takeWords("not", "materialized")) stream.takeWord("materialized")
    queries.set(name, bounded(inlined({ ...parseSubquery(stream), ...names }, lookup)))
    unused.add(name)
  } while (stream.takeSymbol(","))
  const query = bounded(inlined(parseBody(stream), lookup))
  const [first] = unused
  // If the query stopped at a syntax error, the name may be used after it. The caller reports that error.
  const isComplete = stream.kind() !== TOKEN.word || stream.isWord("primary") || stream.isWord("with")
  if (first !== undefined && isComplete)
    throw new SyntaxError(`WITH defines ${first}, but no later query selects from it: remove it`)
  return query
}

function inlined(written: ViewQuery, lookup: Lookup): ViewQuery {
  const query = withSubqueries(written, (each) => inlined(each, lookup))
  const source = (table: TableName, subquery: ViewQuery | undefined): ViewQuery | undefined =>
    subquery === undefined ? lookup(table) : inlined(subquery, lookup)
  const { baseTable, join } = query
  if (query.unionAll !== undefined) {
    const unionAll = query.unionAll.map((branch) => inlined(branch, lookup))
    return { ...query, unionAll, baseTable: (unionAll[0] as ViewQuery).baseTable }
  }
  if (join === undefined) {
    const subquery = source(baseTable, query.subquery)
    if (subquery === undefined) return query
    const name = query.subquery === undefined ? { alias: baseTable.name } : {}
    return { ...name, ...query, subquery, baseTable: subquery.baseTable }
  }
  const steps = join.steps.map((step) => {
    const subquery = source(step.table, step.subquery)
    const alias = step.alias ?? (step.subquery === undefined ? step.table.name : null)
    return subquery === undefined ? step : { ...step, subquery, alias, table: subquery.baseTable }
  })
  const leftSubquery = source(baseTable, join.leftSubquery)
  if (leftSubquery === undefined) return { ...query, join: { ...join, steps } }
  const leftAlias = join.leftAlias ?? (join.leftSubquery === undefined ? baseTable.name : null)
  return { ...query, baseTable: leftSubquery.baseTable, join: { ...join, steps, leftSubquery, leftAlias } }
}

function bounded(query: ViewQuery): ViewQuery {
  if (queriesIn(query).length <= MAX_SELECTS) return query
  throw new SyntaxError(`WITH expands to more than ${MAX_SELECTS} queries: make some of them views of their own`)
}
