// A view stores its expressions as text, so the compiler checks them as they are parsed back from that text. This file
// gives the calls, casts and operators of such a copy their positions in the statement (language/source-spans.ts).
import type { Selectable } from "../language/ast-terms.ts"
import { spanOf, withSpanOf } from "../language/source-spans.ts"
import { expressionCql, nodesIn, parseExpression } from "./expression-tree.ts"

/** Parses a text that spells the node, or contains it. Throws SyntaxError. */
export function reparsed(node: Selectable, text: string = expressionCql(node)): Selectable {
  const copy = parseExpression(text)
  copySpans([node], [copy])
  return copy
}

/** Pairs the uses of each operation in order. Where an alias hides some of them, it pairs those with equal texts. */
export function copySpans(originals: readonly Selectable[], copies: readonly Selectable[]): void {
  const copiedUses = Map.groupBy(copies.flatMap(nodesIn), operationOf)
  for (const [operation, uses] of Map.groupBy(originals.flatMap(nodesIn), operationOf)) {
    if (operation === null || !uses.some(spanOf)) continue
    const copied = copiedUses.get(operation) ?? []
    const byText = copied.length === uses.length ? null : Map.groupBy(uses, expressionCql)
    for (const [at, copy] of copied.entries()) {
      const original = byText === null ? uses[at] : byText.get(expressionCql(copy))?.[0]
      if (original !== undefined) withSpanOf(original, copy)
    }
  }
}

function operationOf(node: Selectable): string | null {
  if (node.kind === "column") return `column ${node.name}`
  if (node.kind === "function") return `${node.name.name}()`
  return node.kind === "sql" ? node.operator : node.kind === "cast" ? node.kind : null
}
