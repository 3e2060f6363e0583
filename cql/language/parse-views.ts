// Parses CREATE and ALTER MATERIALIZED VIEW.
import { quoteIdentifier } from "../../data/types/type-name.ts"
import { SyntaxError } from "../errors.ts"
import type { AlterViewStatement, CreateViewStatement, Property } from "./ast-schema.ts"
import type { SelectQuery } from "./ast-view-query.ts"
import { parseCqlQuery } from "./parse-cql-query.ts"
import { takeColumnNames } from "./parse-from.ts"
import { takeIfExists, takeIfNotExists } from "./parse-modifications.ts"
import { addProperty, parseProperties } from "./parse-properties.ts"
import { parseDataClause, parseRefreshClauses } from "./parse-refresh-clauses.ts"
import { parseColumn, parsePrimaryKey, parseTableProperties } from "./parse-tables.ts"
import { parseQualifiedName, parseTableName } from "./parse-types.ts"
import type { TokenStream } from "./token-stream.ts"
import { parseViewQuery } from "./parse-view-query.ts"
import { withAdvice } from "./view-advice.ts"
import { leavesOf, selectorsOf, tablesIn } from "./query-tree.ts"
import { spanned } from "./source-spans.ts"
import type { PreviewStatement } from "./ast.ts"
import { parseLimitAndOffset } from "./parse-select-order.ts"

/** Parses the rest of a statement after CREATE MATERIALIZED VIEW. */
export function parseCreateView(stream: TokenStream): CreateViewStatement {
  return parseWithAdvice(stream, parseViewDefinition)
}

/** Parses the query after PREVIEW as the definition of a view. */
export function parsePreviewQuery(stream: TokenStream): Pick<PreviewStatement, "definition" | "clauses"> {
  const clauses = {}
  stream.leavesBoundLimit = true
  const view = { keyspace: null, name: "preview" }
  const definition = parseWithAdvice(stream, () => parseViewBody(stream, { view, ifNotExists: false }, [], clauses))
  if (definition.properties.some(({ name }) => name !== "semantics"))
    throw new SyntaxError("PREVIEW stores nothing, so its only options are semantics and CLUSTERING ORDER BY")
  return { definition: { ...definition, view: { ...view, keyspace: definition.baseTable.keyspace } }, clauses }
}

function parseWithAdvice(stream: TokenStream, parse: typeof parseViewDefinition): CreateViewStatement {
  const start = stream.at
  try {
    return parse(stream)
  } catch (error) {
    throw error instanceof SyntaxError ? withAdvice(error, stream, start) : error
  }
}

/** Parses the rest of a statement after ALTER MATERIALIZED VIEW. */
export function parseAlterView(stream: TokenStream): AlterViewStatement {
  const ifExists = takeIfExists(stream)
  const view = stream.isSql ? parseQualifiedName(stream, "table") : parseTableName(stream)
  if (stream.takeWords("rename", "to"))
    return { kind: "alterView", view, ifExists, properties: [], renameTo: stream.nameOf("table") }
  const clauses = parseRefreshClauses(stream, "alter")
  if (!stream.isSql || stream.isWord("with")) {
    stream.expectWord("with")
    for (const property of parseProperties(stream)) addProperty(clauses.properties, property)
  }
  return { kind: "alterView", view, ifExists, ...clauses }
}

function parseViewDefinition(stream: TokenStream): CreateViewStatement {
  const ifNotExists = takeIfNotExists(stream)
  const view = stream.isSql ? parseQualifiedName(stream, "table") : parseTableName(stream)
  const names = stream.isSql ? takeColumnNames(stream) : {}
  const { properties, ...ignored } = parseRefreshClauses(stream, "create")
  stream.expectWord("as")
  return parseViewBody(stream, { view, ifNotExists, ...names, ...ignored }, properties)
}

function parseViewBody(
  stream: TokenStream,
  head: Pick<CreateViewStatement, "view" | "ifNotExists" | "columnNames" | "ignoredClauses">,
  properties: Property[],
  boundLimit?: object,
): CreateViewStatement {
  const start = stream.at
  stream.isInView = true
  const query = spanned(stream, start, stream.isSql ? parseViewQuery(stream) : parseCqlQuery(stream))
  if (boundLimit !== undefined && stream.isSql && !("limit" in query))
    Object.assign(boundLimit, parseLimitAndOffset(stream))
  // CQL has no subqueries, and its expressions may still be too deep to search for any.
  const [baseTable] = stream.isSql
    ? tablesIn(query)
    : leavesOf(query).flatMap((item) => (item.form === "table" ? item.table : []))
  if (baseTable === undefined) throw new SyntaxError("A materialized view must select from a table: add FROM")
  const qualifiedKeys: CreateViewStatement["qualifiedKeys"][number][] = []
  const parseName = (): string => {
    const table = parseColumn(stream)
    if (!(stream.isSql || leavesOf(query).length > 1) || !stream.takeSymbol(".")) return table
    const column = stream.identifier()
    const name = [table, column].map(quoteIdentifier).join(".")
    qualifiedKeys.push({ name, table, column })
    return name
  }
  const hasKey = stream.isWord("primary") || !(stream.isSql || hasGroups(query as SelectQuery))
  if (hasKey) stream.expectWord("primary")
  if (hasKey) stream.expectWord("key")
  const primaryKey = hasKey ? parsePrimaryKey(stream, parseName) : { partitionKey: [], clustering: [] }
  const text = { queryText: stream.sourceSince(start) }
  if (stream.isSql) for (const property of parseDataClause(stream)) addProperty(properties, property)
  const options = parseTableProperties(stream, parseName)
  for (const property of options.properties) addProperty(properties, property)
  // Check for the end here rather than in parse.ts, so that an error about trailing tokens also gets advice
  // (`withAdvice`).
  stream.expectEnd()
  const grammar = stream.isSql ? { isSql: true as const } : {}
  return {
    kind: "createView",
    ...head,
    ...grammar,
    query,
    baseTable,
    ...text,
    qualifiedKeys,
    primaryKey,
    ...options,
    properties,
  }
}

/** Without the SQL grammar, only these views may omit their PRIMARY KEY. */
function hasGroups(query: SelectQuery): boolean {
  return query.groupBy.length > 0 || selectorsOf(query).some(({ text }) => /\b(count|sum|avg|min|max)\s*\(/i.test(text))
}
