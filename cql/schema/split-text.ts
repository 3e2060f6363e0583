// Writes the text that DESCRIBE prints for a query that is split into stages (split-query.ts). It is the user's text with
// the columns of each `*` listed, because the view does not gain the columns that its tables gain.
import { resolveTable } from "../../data/resolve-schema.ts"
import { quoteIdentifier } from "../../data/types/type-name.ts"
import type { CreateViewStatement, ViewQuery } from "../language/ast-schema.ts"
import { tokenize } from "../language/lexer.ts"
import { parseViewQuery } from "../language/parse-view-query.ts"
import { TokenStream } from "../language/token-stream.ts"
import { TOKEN, tokenAt } from "../language/tokens.ts"
import { expressionCql, selectorName } from "../select/expression-tree.ts"
import type { JoinScope } from "./join-scope.ts"
import { selectList } from "./resolved-join.ts"
import { unnestedView } from "./unnested-view.ts"
import type { ViewDraft } from "./view-draft.ts"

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
  let [result, copied, select] = ["", 0, 0]
  for (let at = 0; at < stream.count; at++) {
    if (stream.isWord("select", at)) select = at
    if (!stream.isSymbol("*", at) || !(stream.isSymbol(",", at + 1) || stream.isWord("from", at + 1))) continue
    const query = parseViewQuery(new TokenStream(text.slice(offset(select), offset(endOfSelect(stream, at))), isSql))
    // The columns of a subquery are fixed by its own select list.
    if (query.subquery !== undefined) continue
    const columns = query.join === undefined ? ofTable({ ...query, ...clauses }, draft) : ofJoin(query, scopeOf(query))
    const before = text.slice(copied, offset(stream.isSymbol(".", at - 1) ? at - 2 : at))
    copied = offset(at) + 1
    result +=
      before + (/\s$/.test(before) ? "" : " ") + columns.join(", ") + (/\w/.test(text.charAt(copied)) ? " " : "")
  }
  return result + text.slice(copied)
}

/** Returns the index of the first token after the SELECT that has the token `from` in its select list. */
function endOfSelect(stream: TokenStream, from: number): number {
  for (let at = from, depth = 0; ; at++) {
    if (stream.isSymbol("(", at)) depth++
    if (stream.isSymbol(")", at)) depth--
    const isUnion = depth === 0 && stream.isWord("union", at) && stream.isWord("all", at + 1)
    if (depth < 0 || isUnion || stream.kind(at) === TOKEN.end) return at
  }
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
