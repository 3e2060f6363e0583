// Turns the column list of `CREATE MATERIALIZED VIEW v (a, b) AS ...` into aliases. It rewrites the query's text,
// because DESCRIBE may print that.
import { quoteIdentifier } from "../../data/types/type-name.ts"
import { SyntaxError } from "../errors.ts"
import type { Selector } from "./ast-dml.ts"
import { parseDistinct, parseSelectList, parseSubquery } from "./parse-view-query.ts"
import { TokenStream } from "./token-stream.ts"
import { TOKEN } from "./tokens.ts"

/** REQUIRES: `query` has been parsed without error. Throws SyntaxError. */
export function withColumnNames(query: string, names: readonly string[]): string {
  const stream = new TokenStream(query, true)
  for (let depth = 0; depth > 0 || !stream.takeWord("select"); stream.next()) {
    if (
      stream.kind() === TOKEN.end ||
      (depth === 0 && ["union", "intersect", "except"].some((word) => stream.isWord(word)))
    )
      throw refusal("cannot apply to a query in parentheses")
    depth += Number(stream.isSymbol("(")) - Number(stream.isSymbol(")"))
  }
  stream.parseSubquery = parseSubquery
  parseDistinct(stream)
  const before = stream.sourceSince(0)
  const { selectors, hasStar } = parseSelectList(stream)
  const after = query.slice(stream.sourceSince(0).length)
  if (selectors === null || hasStar === true) throw refusal("cannot apply to *")
  if (selectors.length !== names.length) throw refusal(`has ${names.length} names for ${selectors.length} columns`)
  if (new Set(names).size < names.length) throw refusal("repeats a name")
  // Unlike the names of a column list, aliases are visible within the query, so they must not change what it refers to.
  const uses = countNames([before + after, ...selectors.map(({ text }) => text)].join(" "))
  const list = names.map((name, at) => {
    const { selectable, alias, text } = selectors[at] as Selector
    const own = countNames(text)
    const isSame = name === (alias ?? (selectable.kind === "column" ? selectable.name : null))
    const used = [name, alias ?? name].find((each) => uses.get(each) !== own.get(each))
    if (!isSame && used !== undefined) throw refusal(`cannot add or remove the name ${used}, which the query also uses`)
    return `${text} AS ${quoteIdentifier(name)}`
  })
  return `${before} ${list.join(", ")} ${after.trimStart()}`
}

/** Counts the identifiers that could refer to an alias. */
function countNames(text: string): Map<string, number> {
  const counts = new Map<string, number>()
  for (const stream = new TokenStream(text, true); stream.kind() !== TOKEN.end; stream.next()) {
    if (stream.takeSymbol(".") || stream.isSymbol("(", 1) || !stream.isIdentifier()) continue
    counts.set(stream.text(), (counts.get(stream.text()) ?? 0) + 1)
  }
  return counts
}

function refusal(problem: string): SyntaxError {
  return new SyntaxError(`The column list of a materialized view ${problem}: name the columns with AS instead`)
}
