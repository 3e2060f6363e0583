// Parses the CHECK clause of a column. Names and operands are validated in cql/constraints/.
import { SyntaxError } from "../errors.ts"
import type { Term } from "./ast-terms.ts"
import type { ComparisonOperator } from "./ast-relations.ts"
import type { WrittenConstraint } from "./ast-schema.ts"
import { parseOperator } from "./parse-relations.ts"
import { parseTerm } from "./parse-terms.ts"
import type { TokenStream } from "./token-stream.ts"

const OPERATORS: readonly ComparisonOperator[] = ["=", "!=", "<", "<=", ">", ">="]

/** Parses an optional CHECK clause. Returns an empty list if there is none. */
export function parseConstraints(stream: TokenStream): WrittenConstraint[] {
  if (!stream.dialect.hasConstraints || !stream.takeWord("check")) return []
  const constraints = [parseConstraint(stream)]
  while (stream.takeWord("and")) constraints.push(parseConstraint(stream))
  return constraints
}

function parseConstraint(stream: TokenStream): WrittenConstraint {
  if (stream.takeWords("not", "null")) return { name: "not_null", argumentCount: null, comparison: null }
  const name = stream.identifier()
  const argumentCount = stream.takeSymbol("(") ? stream.listUntil(")", parseArgument).length : null
  if (!OPERATORS.some((operator) => stream.isSymbol(operator))) return { name, argumentCount, comparison: null }
  return { name, argumentCount, comparison: { operator: parseOperator(stream), operand: parseTerm(stream) } }
}

function parseArgument(stream: TokenStream): Term {
  if (stream.isIdentifier() && !stream.isSymbol("(", 1))
    throw new SyntaxError("Constraint function parameters need to be strings.")
  return parseTerm(stream)
}
