// Adds advice to the error of a view definition that parses, but uses SQL that views lack.
import type { KeyspaceDescriptor } from "../../data/schema.ts"
import { InvalidRequestError } from "../errors.ts"
import type { CreateViewStatement } from "../language/ast-schema.ts"
import type { Selectable } from "../language/ast-terms.ts"
import { exampleFor, refusalOf } from "../language/view-advice.ts"
import { nodesIn } from "../terms/expression-tree.ts"

const UNDEFINED_KEYWORD = /^Undefined column name (rownum|sys\w+)\b/

/** Runs `compile`, and explains the InvalidRequestError that it throws. */
export function explainingRefusals(
  statement: CreateViewStatement,
  keyspace: KeyspaceDescriptor,
  compile: () => void,
): void {
  try {
    compile()
  } catch (error) {
    if (!(error instanceof InvalidRequestError)) throw error
    // An unknown aggregate can first cause an error about grouping, so the refusal replaces the message.
    const refusal = refusalOf(foreignNames(statement, keyspace, error.message))
    if (refusal !== undefined) throw new InvalidRequestError(refusal)
    const example = exampleFor(error.message)
    throw example === undefined ? error : new InvalidRequestError(`${error.message}. ${example}`)
  }
}

/** Lists the calls that are not user-defined, and an undefined column that is a keyword such as SYSDATE. */
function foreignNames(
  statement: CreateViewStatement,
  { functions = [], aggregates = [] }: KeyspaceDescriptor,
  message: string,
): string {
  const defined = new Set([...functions, ...aggregates].map(({ name }) => name))
  const calls = nodesIn(statement as unknown as Selectable).flatMap((node) =>
    node.kind === "function" && !defined.has(node.name.name) ? `${node.name.name} ( )` : [],
  )
  return ` ${calls.join(" ")} ${UNDEFINED_KEYWORD.exec(message)?.[1] ?? ""} `
}
