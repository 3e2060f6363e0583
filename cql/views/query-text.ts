// Writes the text that DESCRIBE prints for a query that is split into stages (split-query.ts). It is the user's text with
// the columns of each `*` listed, because the view does not gain the columns that its tables gain.
import { resolveTable } from "../../data/resolve-schema.ts"
import { quoteIdentifier } from "../../data/types/type-name.ts"
import type { CreateViewStatement, ViewQuery } from "../language/ast-schema.ts"
import { tokenize } from "../language/lexer.ts"
import { parseViewQuery, queriesIn } from "../language/parse-view-query.ts"
import { TokenStream } from "../language/token-stream.ts"
import { tokenAt } from "../language/tokens.ts"
import { expressionCql, selectorName } from "../terms/expression-tree.ts"
import type { JoinScope } from "./join-scope.ts"
import { selectList } from "./resolved-join.ts"
import { unnestedView } from "./unnested-view.ts"
import type { ViewDraft } from "./draft.ts"

/** These are not reserved, but could be misread at the start of a selector. */
const KEYWORDS = ["case", "distinct"]

/** Throws InvalidRequestError. `scopeOf` resolves a SELECT over a join, as it was written. */
export function withoutStars(
  { queryText: text = "", isSql, ...statement }: CreateViewStatement,
  draft: ViewDraft,
  scopeOf: (query: ViewQuery) => JoinScope,
): string {
  const { kind, view, ifNotExists, primaryKey, clusteringOrder, compactStorage, properties } = statement
  const clauses = { kind, view, ifNotExists, primaryKey, clusteringOrder, compactStorage, properties }
  const [stream, tokens] = [new TokenStream(text, isSql), tokenize(text, isSql)]
  const offset = (at: number): number => tokenAt(tokens, at).start
  // The text is parsed as a whole, because a name in FROM may be defined by WITH.
  stream.marksStars = true
  const byStar = new Map(queriesIn(parseViewQuery(stream)).map((query) => [query.starAt, query]))
  stream.reset(0)
  let [result, copied] = ["", 0]
  for (let at = 0; at < stream.count; at++) {
    const query = byStar.get(at)
    // The columns of a subquery are fixed by its own select list.
    if (query === undefined || query.subquery !== undefined) continue
    const columns = query.join === undefined ? ofTable({ ...query, ...clauses }, draft) : ofJoin(query, scopeOf(query))
    const before = text.slice(copied, offset(stream.isSymbol(".", at - 1) ? at - 2 : at))
    copied = offset(at) + 1
    result +=
      before + (/\s$/.test(before) ? "" : " ") + columns.join(", ") + (/\w/.test(text.charAt(copied)) ? " " : "")
  }
  return result + text.slice(copied)
}

function ofTable(query: CreateViewStatement, draft: ViewDraft): string[] {
  const table = draft.source(query.baseTable.name)
  const { selectors } = unnestedView({ ...query, selectors: null }, table, draft.schema).statement
  const names = selectors?.map(selectorName) ?? resolveTable(table).columns.map(({ name }) => name)
  return names.map((name) => (KEYWORDS.includes(name) ? `"${name}"` : quoteIdentifier(name)))
}

function ofJoin(query: ViewQuery, scope: JoinScope): string[] {
  return selectList({ ...query, selectors: null }, scope).map(({ selectable }) => expressionCql(selectable))
}
