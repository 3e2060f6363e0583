// Parses the parts of a view's FROM that turn one row into several: UNNEST, hop() and tumble().
import { SyntaxError } from "../errors.ts"
import type { UnnestClause, ViewQuery } from "./ast-schema.ts"
import { takeLastAlias } from "./parse-joins.ts"
import { parseSelectable } from "./parse-selectables.ts"
import { parseQualifiedName } from "./parse-types.ts"
import type { TokenStream } from "./token-stream.ts"

type From = Pick<ViewQuery, "baseTable" | "alias" | "join" | "unnest">

/** Parses what follows FROM. Returns null, and consumes nothing, if it has neither UNNEST nor windows. */
export function parseUnnestedFrom(stream: TokenStream): From | null {
  if (!stream.isSql) return null
  if ((stream.isWord("hop") || stream.isWord("tumble")) && stream.isSymbol("(", 1)) return parseWindows(stream)
  const start = stream.at
  const table = { baseTable: parseQualifiedName(stream, "table"), ...takeLastAlias(stream) }
  const unnest = takeUnnest(stream)
  if (unnest !== null) return { ...table, unnest }
  stream.reset(start)
  return null
}

/** Parses `, UNNEST(...) AS e` after a table or subquery. Returns null, and consumes nothing, if there is none. */
export function takeUnnest(stream: TokenStream): UnnestClause | null {
  const start = stream.at
  if (stream.takeSymbol(",") || stream.takeWords("cross", "join")) {
    stream.takeWord("lateral")
    if (stream.takeWord("unnest") && stream.takeSymbol("(")) return parseUnnest(stream)
  }
  stream.reset(start)
  return null
}

function parseUnnest(stream: TokenStream): UnnestClause {
  const argument = parseSelectable(stream)
  stream.expectSymbol(")")
  const hasOrdinality = stream.takeWords("with", "ordinality")
  const { alias } = takeLastAlias(stream)
  if (alias === undefined) throw new SyntaxError("UNNEST needs a name for its elements")
  if (!stream.takeSymbol("(")) return { argument, hasOrdinality, alias, names: [alias] }
  const names = stream.list(() => stream.identifier())
  stream.expectSymbol(")")
  return { argument, hasOrdinality, alias, names }
}

function parseWindows(stream: TokenStream): From {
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
