// Parses CREATE and ALTER MATERIALIZED VIEW.
import { SyntaxError } from "../errors.ts"
import type { AlterViewStatement, CreateViewStatement, ViewQuery } from "./ast-schema.ts"
import { parseQualifiedColumn } from "./parse-joins.ts"
import { takeIfExists, takeIfNotExists } from "./parse-modifications.ts"
import { addProperty, parseProperties } from "./parse-properties.ts"
import { parseDataClause, parseRefreshClauses } from "./parse-refresh-clauses.ts"
import { parseColumn, parsePrimaryKey, parseTableProperties } from "./parse-tables.ts"
import { parseQualifiedName, parseTableName } from "./parse-types.ts"
import { TokenStream } from "./token-stream.ts"
import { parseViewQuery, tablesIn } from "./parse-view-query.ts"
import { withAdvice } from "./view-advice.ts"
import { withColumnNames } from "./view-column-list.ts"

/** Parses the rest of a statement after CREATE MATERIALIZED VIEW. */
export function parseCreateView(stream: TokenStream): CreateViewStatement {
  const start = stream.at
  try {
    return parseViewDefinition(stream)
  } catch (error) {
    throw error instanceof SyntaxError ? withAdvice(error, stream, start) : error
  }
}

/** Parses the rest of a statement after ALTER MATERIALIZED VIEW. */
export function parseAlterView(stream: TokenStream): AlterViewStatement {
  const ifExists = takeIfExists(stream)
  const view = parseTableName(stream)
  stream.expectWord("with")
  const properties = parseProperties(stream)
  return { kind: "alterView", view, ifExists, properties }
}

function parseViewDefinition(stream: TokenStream): CreateViewStatement {
  const ifNotExists = takeIfNotExists(stream)
  const view = stream.isSql ? parseQualifiedName(stream, "table") : parseTableName(stream)
  const names = stream.isSql && stream.takeSymbol("(") ? stream.listUntil(")", parseColumn) : null
  const properties = stream.isSql ? parseRefreshClauses(stream) : []
  stream.expectWord("as")
  const start = stream.at
  const written = parseViewQuery(stream)
  const source = stream.sourceSince(start)
  const named = names === null ? source : withColumnNames(source, names)
  const query = names === null ? written : parseViewQuery(new TokenStream(named, true))
  const [baseTable] = query.baseTable.name === "" ? tablesIn(query) : [query.baseTable]
  if (baseTable === undefined) throw new SyntaxError("A materialized view must select from a table: add FROM")
  const parseName = query.join === undefined && !stream.isSql ? parseColumn : parseQualifiedColumn
  const hasKey = stream.isWord("primary") || !(stream.isSql || hasGroups(query))
  if (hasKey) stream.expectWord("primary")
  if (hasKey) stream.expectWord("key")
  const primaryKey = hasKey ? parsePrimaryKey(stream, parseName) : { partitionKey: [], clustering: [] }
  const text = { queryText: named + stream.sourceSince(start).slice(source.length) }
  if (stream.isSql) for (const property of parseDataClause(stream)) addProperty(properties, property)
  const options = parseTableProperties(stream, parseName)
  for (const property of options.properties) addProperty(properties, property)
  // Check for the end here rather than in parse.ts, so that an error about trailing tokens also gets advice
  // (`withAdvice`).
  stream.expectEnd()
  const grammar = stream.isSql ? { isSql: true as const } : {}
  return {
    kind: "createView",
    view,
    ifNotExists,
    ...grammar,
    ...query,
    baseTable,
    ...text,
    primaryKey,
    ...options,
    properties,
  }
}

/** Without the SQL grammar, only these views may omit their PRIMARY KEY. */
function hasGroups({ groupBy, selectors }: ViewQuery): boolean {
  return groupBy.length > 0 || selectors?.some(({ text }) => /\b(count|sum|avg|min|max)\s*\(/i.test(text)) === true
}
