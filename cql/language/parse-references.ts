// Parses references to a transaction's LET variables, such as `row.column[key]`.
import type { Term, Reference } from "./ast-terms.ts"
import { parseTerm } from "./parse-terms.ts"
import type { TokenStream } from "./token-stream.ts"

/** Whether the next tokens are a reference and not a function call. */
export function isReference(stream: TokenStream): boolean {
  return stream.isIdentifier() && !stream.isSymbol("(", stream.isSymbol(".", 1) ? 3 : 1)
}

export function parseReference(stream: TokenStream): Reference {
  const variable = stream.identifier()
  stream.references?.push(variable)
  const path: (string | Term)[] = []
  while (stream.takeSymbol(".")) {
    path.push(stream.identifier())
    while (stream.takeSymbol("[")) {
      path.push(parseTerm(stream))
      stream.expectSymbol("]")
    }
  }
  return { kind: "reference", variable, path }
}

/**
 * Parses the value that a write assigns, which in a transaction may be a reference. `rule` is the name of Cassandra's
 * grammar rule, which appears in the error for a reference elsewhere.
 */
export function parseWrittenValue(stream: TokenStream, rule: string): Term {
  if (!stream.hasTransactionGrammar || !isReference(stream)) return parseTerm(stream)
  const isLast = rule === "insertValue" ? stream.isSymbol(")", 1) : stream.isWord("where", 1)
  if (!isLast && !stream.isSymbol(",", 1) && !stream.isSymbol(".", 1)) return parseTerm(stream)
  if (stream.references === null) throw stream.failedPredicate(rule, "isParsingTxn")
  return parseReference(stream)
}
