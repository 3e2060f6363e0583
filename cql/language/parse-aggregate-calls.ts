// Parses the parts of SQL's aggregate calls that CQL lacks:
//
//   f([DISTINCT] a, ... [ORDER BY keys])
//   f(a, ...) WITHIN GROUP (ORDER BY key)
import { SyntaxError } from "../errors.ts"
import type { AggregateOrder, FunctionNode, Selectable } from "./ast-terms.ts"
import type { TokenStream } from "./token-stream.ts"

type Call = FunctionNode<Selectable>
type Parse = (stream: TokenStream) => Selectable

const LISTS = /^(array|string|jsonb?(_object)?)_agg$/
const ORDERED_SETS = /^(percentile(_cont|_disc|\$values)|mode)$/
const IGNORE_DUPLICATES = /^(min|max|bool_and|bool_or|every)$/
const HAVE_DISTINCT = /^(count|sum|avg|variance|var_(pop|samp)|stddev(_pop|_samp)?)$/

/** Whether the node calls array_agg, string_agg or an aggregate that builds JSON. */
export function isListCall(node: Selectable): boolean {
  return node.kind === "function" && isNamed(node, LISTS)
}

/** Whether the node calls an aggregate whose ORDER BY is written in WITHIN GROUP. */
export function isOrderedSetCall(node: Selectable): boolean {
  return node.kind === "function" && isNamed(node, ORDERED_SETS)
}

/** Parses what follows the last argument of a call in SQL, including its ")". */
export function finishCall(stream: TokenStream, call: Call, isDistinct: boolean, parse: Parse): Call {
  const { name } = call.name
  let orderBy = stream.isWord("order") ? parseOrder(stream, parse) : undefined
  if (orderBy !== undefined && !isListCall(call))
    throw new SyntaxError(
      `${name} cannot have ORDER BY among its arguments: only array_agg, string_agg and the JSON aggregates can`,
    )
  stream.expectSymbol(")")
  if (stream.takeWords("within", "group")) {
    if (!isOrderedSetCall(call))
      throw new SyntaxError(`${name} cannot have WITHIN GROUP: only percentile_cont, percentile_disc and mode can`)
    stream.expectSymbol("(")
    orderBy = parseOrder(stream, parse)
    if (orderBy.length > 1) throw new SyntaxError(`WITHIN GROUP of ${name} takes one expression in ORDER BY`)
    stream.expectSymbol(")")
  }
  const ordered = orderBy === undefined ? call : { ...call, orderBy }
  if (!isDistinct || isNamed(call, IGNORE_DUPLICATES)) return ordered
  if (isNamed(call, HAVE_DISTINCT) || isListCall(call)) return { ...ordered, isDistinct: true }
  throw new SyntaxError(
    `${name}(DISTINCT ...) is not supported: create a materialized view with SELECT DISTINCT, and apply ${name} when reading it`,
  )
}

function parseOrder(stream: TokenStream, parse: Parse): AggregateOrder[] {
  stream.expectWord("order")
  stream.expectWord("by")
  return stream.list(() => {
    const expression = parse(stream)
    const descending = stream.takeWord("desc")
    if (!descending) stream.takeWord("asc")
    const nullsFirst = stream.takeWords("nulls", "first") || (!stream.takeWords("nulls", "last") && descending)
    return { expression, descending, nullsFirst }
  })
}

function isNamed({ name: { keyspace, name } }: Call, pattern: RegExp): boolean {
  return (keyspace ?? "system") === "system" && pattern.test(name)
}
