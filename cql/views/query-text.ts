// Writes the text that DESCRIBE prints for a query that is split into stages. It is the user's text with the columns of
// each `*` listed, because the view does not gain the columns that its tables gain.
import { quoteIdentifier } from "../../data/types/type-name.ts"
import { assert } from "../../runtime/pure.ts"
import type { CreateViewStatement } from "../language/ast-schema.ts"
import { tokenize } from "../language/lexer.ts"
import { parseViewQuery, queriesIn } from "../language/parse-view-query.ts"
import { TokenStream } from "../language/token-stream.ts"
import { tokenAt } from "../language/tokens.ts"
import { type Binder, starKey } from "./bind/query.ts"

/** These are not reserved, but could be misread at the start of a selector. */
const KEYWORDS = ["case", "distinct"]

export function withoutStars({ queryText: text, isSql }: CreateViewStatement, stars: Binder["stars"]): string {
  assert(text !== undefined, "the parser keeps the text of a query that can need stages")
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
    const ids = stars.get(starKey(query))
    assert(ids !== undefined, "every star was bound")
    const columns = query.join === undefined ? ids.map(quoted) : ids
    const before = text.slice(copied, offset(stream.isSymbol(".", at - 1) ? at - 2 : at))
    copied = offset(at) + 1
    result +=
      before + (/\s$/.test(before) ? "" : " ") + columns.join(", ") + (/\w/.test(text.charAt(copied)) ? " " : "")
  }
  return result + text.slice(copied)
}

function quoted(name: string): string {
  return KEYWORDS.includes(name) ? `"${name}"` : quoteIdentifier(name)
}
