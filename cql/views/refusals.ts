// Adds advice to the error of a view definition that parses, but uses SQL that views lack.
import type { KeyspaceDescriptor } from "../../data/schema.ts"
import { InvalidRequestError } from "../errors.ts"
import type { CreateViewStatement } from "../language/ast-schema.ts"
import type { Selectable } from "../language/ast-terms.ts"
import { exampleFor, refusalOf, type Word } from "../language/view-advice.ts"
import { callNode, nodesIn, isSqlCall } from "../terms/expression-tree.ts"
import { isNative, isNonDeterministic } from "../functions/registry.ts"
import { position } from "../language/syntax-error.ts"
import { spanOf, withSpanOf } from "../language/source-spans.ts"
import { typeNodeText } from "../values/types.ts"
import { tokenize } from "../language/lexer.ts"
import { leavesOf, queriesIn } from "../language/query-tree.ts"
import { isSetCall } from "./lower/set-calls.ts"
import { CURRENT_TIMESTAMP, clockCall, clockKeyword } from "../language/clock-calls.ts"

const UNDEFINED_KEYWORD = /^Undefined column name (rownum|sys\w+)\b/
const UNKNOWN_FUNCTION = /^Unknown function '?(?:\w+\.)?([^' ]+)/
const MISUSED_FUNCTION =
  /(?:(?:of|call to) function (?:system\.)?|aggregate function \(got |cannot select |^(?=\w+\(\) ))(\w+)/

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
    const nodes = [...nodesIn(statement as unknown as Selectable), ...callsInFrom(statement)]
    const source = [statement.query, ...nodes].map(spanOf).find((span) => span !== undefined)?.source ?? ""
    // An unknown aggregate can first cause an error about grouping, so the refusal replaces the message.
    const refusal = refusalOf([...foreignCalls(nodes, keyspace), ...undefinedKeywords(error.message, source)], source)
    if (refusal !== undefined) throw new InvalidRequestError(refusal)
    const message = located(error.message, nodes, statement.isSql === true)
    const example = exampleFor(error.message)
    if (example === undefined && message === error.message) throw error
    throw new InvalidRequestError(example === undefined ? message : `${message}. ${example}`)
  }
}

function callsInFrom({ query }: CreateViewStatement): Selectable[] {
  // A function that returns rows is valid in FROM, so an error about it means a call elsewhere.
  const calls = queriesIn(query)
    .flatMap(leavesOf)
    .flatMap((item) =>
      item.form === "call" && item.fields === undefined ? withSpanOf(item, callNode(item.name, item.arguments)) : [],
    )
  return calls.filter((call) => !isSetCall(call))
}

/** Lists the calls that are not user-defined. */
function foreignCalls(nodes: readonly Selectable[], { functions = [], aggregates = [] }: KeyspaceDescriptor): Word[] {
  const defined = new Set([...functions, ...aggregates].map(({ name }) => name))
  return nodes.flatMap((node) => {
    const start = spanOf(node)?.start ?? 0
    return node.kind === "function" && !defined.has(node.name.name) ? { text: `${node.name.name} ( )`, start } : []
  })
}

/** Finds an undefined column that is a keyword elsewhere, such as SYSDATE. */
function undefinedKeywords(message: string, source: string): Word[] {
  const keyword = UNDEFINED_KEYWORD.exec(message)?.[1]
  return keyword === undefined ? [] : tokenize(source, true).list.filter(({ text }) => text === keyword)
}

/** Adds the position of the first use of the function, operator or cast that the message is about. */
function located(message: string, nodes: readonly Selectable[], isSql: boolean): string {
  const unknown = UNKNOWN_FUNCTION.exec(message)?.[1]
  // Cassandra has the other messages too, for the WHERE clause of a definition in CQL.
  if (/\bline \d+:/.test(message) || !(isSql || /^(Unknown function '|Materialized)/.test(message))) return message
  const isMeant = (node: Selectable): boolean => {
    if (message.includes("changes continuously"))
      return (node.kind === "column" ? clockKeyword(node.name) : clockCall(node)) === CURRENT_TIMESTAMP
    if (node.kind === "column") return message.includes(`the zone's rules (got ${node.name}`)
    if (node.kind === "sql") return message.startsWith(`The operator ${node.operator} `)
    if (node.kind === "cast") return message.includes(`cannot be cast to ${typeNodeText(node.type)}`)
    if (node.kind !== "function") return false
    const { keyspace, name } = node.name
    if (message.includes("cannot call non-deterministic"))
      return isNonDeterministic(node.name) && message.includes(`${name}(`)
    if (message.includes("cannot call user-defined"))
      return (
        (keyspace === null ? !isNative(name) && !isSqlCall(node) : keyspace !== "system") &&
        message.includes(`${name}(`)
      )
    return name === (unknown ?? MISUSED_FUNCTION.exec(message)?.[1])
  }
  const span = nodes
    .filter(isMeant)
    .map(spanOf)
    .find((each) => each !== undefined)
  return span === undefined ? message : `${message} (at ${position(span.source, span.start)})`
}
