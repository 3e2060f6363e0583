// Parses the parts of a view's FROM that turn one row into several: UNNEST, hop() and tumble().
import { SyntaxError } from "../errors.ts"
import type { UnnestClause, ViewQuery } from "./ast-schema.ts"
import type { Selectable } from "./ast-terms.ts"
import { takeColumnNames, takeLastAlias } from "./parse-joins.ts"
import { parseSelectable } from "./parse-selectables.ts"
import { parseQualifiedName } from "./parse-types.ts"
import type { TokenStream } from "./token-stream.ts"

/** Parses `{, | CROSS JOIN} UNNEST(...) AS e`, or a JOIN with `ON true`. Otherwise returns null, and consumes nothing. */
export function takeUnnest(stream: TokenStream): UnnestClause | null {
  const start = stream.at
  const hasOn = stream.takeWord("join") || stream.takeWords("inner", "join")
  if (hasOn || stream.takeSymbol(",") || stream.takeWords("cross", "join")) {
    stream.takeWord("lateral")
    const clause = stream.takeWord("unnest") && stream.takeSymbol("(") ? parseUnnest(stream) : null
    if (clause !== null && hasOn && !(stream.takeWord("on") && isTrue(parseSelectable(stream))))
      throw new SyntaxError("JOIN UNNEST needs ON true: write any other condition in WHERE")
    if (clause !== null) return clause
  }
  stream.reset(start)
  return null
}

function isTrue(node: Selectable): boolean {
  return node.kind === "constant" && node.type === "boolean" && node.text.toLowerCase() === "true"
}

function parseUnnest(stream: TokenStream): UnnestClause {
  const argument = parseSelectable(stream)
  stream.expectSymbol(")")
  const hasOrdinality = stream.takeWords("with", "ordinality")
  const { alias } = takeLastAlias(stream)
  if (alias === undefined) throw new SyntaxError("UNNEST needs a name for its elements")
  return { argument, hasOrdinality, alias, names: takeColumnNames(stream).columnNames ?? [alias] }
}

/** Parses hop() or tumble(). Otherwise returns null, and consumes nothing. */
export function takeWindows(stream: TokenStream): Pick<ViewQuery, "baseTable" | "alias" | "unnest"> | null {
  if (!(stream.isWord("hop") || stream.isWord("tumble")) || !stream.isSymbol("(", 1)) return null
  const isSliding = stream.next() === "hop"
  stream.expectSymbol("(")
  const baseTable = parseQualifiedName(stream, "table")
  const nextArgument = (): UnnestClause["argument"] => {
    stream.expectSymbol(",")
    return parseSelectable(stream)
  }
  const [argument, slide] = [nextArgument(), nextArgument()]
  const hop = { slide, size: isSliding ? nextArgument() : slide }
  stream.expectSymbol(")")
  const unnest = { argument, hasOrdinality: false, names: ["window_start", "window_end"], hop }
  return { baseTable, unnest, ...takeLastAlias(stream) }
}
