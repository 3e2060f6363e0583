// Turns VALUES and the functions that return rows, in FROM or in the select list, into UNNESTs of lists.
import { InvalidRequestError } from "../../errors.ts"
import { setFunctionOf } from "../../functions/sql/set-functions.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import type { CallItem } from "../../language/ast-view-query.ts"
import { TRUE_NODE, sqlNode } from "../../language/conditions.ts"
import { isWindowCall } from "../../language/parse-windows.ts"
import { callNode, expressionCql, replaceColumns } from "../../terms/expression-tree.ts"
import type { Output } from "../plan/operator.ts"
import type { Context } from "../query/context.ts"
import {
  type Item,
  type Select,
  hasOwn,
  isAggregateCall,
  isCallOf,
  isGrouped,
  isReference,
  isUnknownCall,
  keyOf,
  mapResults,
  reference,
  replaceOwn,
  resultsOf,
  selectOf,
  sourceOf,
} from "../query/query.ts"
import { integer, integers } from "./set-operators.ts"
import { unnestItem, withIndependentUnnests } from "./unnests.ts"
import { ARRAY_ELEMENT } from "../../language/sql-symbols.ts"
import { withSpanOf } from "../../language/source-spans.ts"

type Call = Extract<Selectable, { kind: "function" }>

interface CallRows {
  readonly source: Item
  readonly columns: readonly Output[]
  /** For a row of several columns, this is null only where an outer join found none. */
  readonly presence: Selectable
}

/** Each column is one CASE over the number of the row. */
export const MAX_VALUES_ROWS = 250

export function isSetCall(node: Selectable): node is Call {
  return isCallOf(node, "unnest") ? node.arguments.length === 1 : setFunctionOf(node) !== null
}

/** Returns the item for a function in FROM, whose arguments are resolved, and its columns before any renaming. */
export function callItem(item: CallItem, context: Context): CallRows {
  const { fields, ...untyped } = item
  if (fields !== undefined) {
    const objects = item.name.endsWith("set") ? item.name.replace("to_recordset", "array_elements") : "coalesce"
    const { source, columns, presence } = callItem({ ...untyped, name: objects }, context)
    const object = (): Selectable => (columns[0] as Output).node
    return {
      source,
      presence,
      columns: [
        ...fields.map((each) => ({ name: each.name, node: replaceColumns(each.value, object) })),
        ...columns.slice(1),
      ],
    }
  }
  const { name, arguments: args, hasOrdinality, alias = name, columnNames = [alias] } = item
  const call = withSpanOf(item, callNode(name, args))
  if (name === "unnest" && args.length === 1) {
    const names = hasOrdinality && columnNames.length === 1 ? [...columnNames, "ordinality"] : columnNames
    const source = unnestItem({ argument: args[0] as Selectable, hasOrdinality, names }, context)
    const columns = names.map((each) => ({ name: each, node: reference(source.alias, each) }))
    return { source, columns, presence: (columns.at(-1) as Output).node }
  }
  const calls = name === "unnest" ? args.map((each) => callNode(name, [each])) : [call]
  if (calls.length === 0 || !calls.every(isSetCall)) {
    if (isUnknownCall(call)) throw new InvalidRequestError(`Unknown function '${name}'`, call)
    const columns = [
      { name: alias, node: call },
      ...(hasOrdinality ? [{ name: "ordinality", node: asBigint(integer(1)) }] : []),
    ]
    const found = context.name("found")
    const source = sourceOf(
      context.name("value"),
      selectOf({ columns: [...columns, { name: found, node: TRUE_NODE }] }),
    )
    return {
      source,
      presence: reference(source.alias, found),
      columns: columns.map((each) => ({ name: each.name, node: reference(source.alias, each.name) })),
    }
  }
  const { source, elements, position } = inStep(calls, context)
  const columns = calls.flatMap((each, at) => {
    const element = elements[at] as Selectable
    return (
      setFunctionOf(each)?.columns.map((column) => ({ name: column.name ?? alias, node: column.of(element) })) ?? {
        name,
        node: element,
      }
    )
  })
  return {
    source,
    presence: position,
    columns: hasOrdinality ? [...columns, { name: "ordinality", node: asBigint(position) }] : columns,
  }
}

/** REQUIRES: all rows have the same length. */
export function valuesQuery(rows: readonly (readonly Selectable[])[], context: Context): Select {
  const first = (rows[0] as Selectable[]).map((node, at) => ({ name: `column${at + 1}`, node }))
  if (rows.length === 1) return selectOf({ columns: first })
  const name = context.name("row")
  const source = unnestItem({ argument: integers([...rows.keys()]), names: [name], hasOrdinality: false }, context)
  const columns = first.map((column, at) => {
    const cases = rows.flatMap((row, number) => [integer(number), row[at] as Selectable])
    return { ...column, node: sqlNode("caseOf", [reference(source.alias, name), ...cases]) }
  })
  return withIndependentUnnests(selectOf({ columns, from: [source] }), context)
}

/**
 * Takes one step toward moving the calls from the select list to FROM, and returns null if there are none. As in
 * PostgreSQL, they apply after windows, and after the groups that they are not a term of. Throws InvalidRequestError.
 */
export function withCallsInFrom(select: Select, context: Context): Select | null {
  const [ofTerms, ofResults] = [innermostCalls(select.groupBy), innermostCalls(resultsOf(select))]
  const calls = ofTerms.length > 0 ? ofTerms : ofResults
  if (calls.length === 0) return null
  const { distinctOn } = select.ranking
  const isLate = isGrouped(select) || resultsOf(select).some((node) => hasOwn(node, isWindowCall))
  if (ofTerms.length === 0 && distinctOn !== undefined)
    throw new InvalidRequestError(
      `Materialized views cannot select ${calls[0]?.name.name}() together with DISTINCT ON: move it to FROM`,
      calls[0],
    )
  if (ofTerms.length === 0 && isLate) return overComputedRows(select, context)
  const { source, elements } = inStep(calls, context)
  const values = new Map(calls.map((call, at) => [keyOf(call), onlyColumn(call, elements[at] as Selectable)]))
  const replace = (root: Selectable): Selectable =>
    replaceOwn(root, (node) => (isSetCall(node) ? (values.get(keyOf(node)) ?? null) : null))
  return { ...mapResults(select, replace), groupBy: select.groupBy.map(replace), from: [...select.from, source] }
}

/** Several calls return their rows side by side, and the shorter ones are padded with nulls. */
function inStep(
  calls: readonly Call[],
  context: Context,
): { source: Item; elements: Selectable[]; position: Selectable } {
  const lists = calls.map((call) => setFunctionOf(call)?.elements ?? (call.arguments[0] as Selectable))
  const longest = callNode(
    "greatest",
    lists.map((list) => callNode("cardinality", [list])),
  )
  const argument = (
    lists.length === 1 ? lists[0] : setFunctionOf(callNode("generate_series", [integer(1), longest]))?.elements
  ) as Selectable
  // A set has no positions.
  const isCollection = calls.length === 1 && calls[0]?.name.name === "unnest"
  const columns = isCollection
    ? { names: ["element"], hasOrdinality: false }
    : ({ names: ["element", "position"], hasOrdinality: true, isKeyedByRow: true } as const)
  const source = unnestItem({ argument, ...columns }, context)
  const key = reference(source.alias, "element")
  const elements = lists.length === 1 ? [key] : lists.map((list) => callNode(ARRAY_ELEMENT, [list, key]))
  return { source, elements, position: reference(source.alias, "position") }
}

function asBigint(operand: Selectable): Selectable {
  return { kind: "cast", operand, type: { kind: "native", name: "bigint" } }
}

function innermostCalls(roots: readonly Selectable[]): Call[] {
  const calls = new Map<string, Call>()
  const collect = (node: Selectable): null => {
    if (isSetCall(node) && !node.arguments.some((each) => hasOwn(each, isSetCall))) calls.set(keyOf(node), node)
    return null
  }
  for (const root of roots) replaceOwn(root, collect)
  return [...calls.values()]
}

function onlyColumn(call: Call, element: Selectable): Selectable {
  const [column, other] = setFunctionOf(call)?.columns ?? []
  if (other === undefined) return column?.of(element) ?? element
  throw new InvalidRequestError(
    `Materialized views cannot select ${call.name.name}(), which returns several columns: move it to FROM`,
    call,
  )
}

/** Moves the groups and windows into a subquery, and leaves the calls above it. */
function overComputedRows(select: Select, context: Context): Select {
  const alias = context.name("rows")
  const columns = new Map<string, Output>()
  const { qualify, ...order } = select.ranking
  const lifted = (root: Selectable): Selectable =>
    replaceOwn(root, (node) => {
      const isComputed = (each: Selectable): boolean => isAggregateCall(each) || isWindowCall(each)
      if (hasOwn(node, isSetCall) && isComputed(node))
        throw new InvalidRequestError(
          `An aggregate or window function cannot contain a function that returns rows (got ${expressionCql(node)}): move the latter to FROM`,
        )
      if (hasOwn(node, isSetCall)) return null
      if (!hasOwn(node, (each) => isComputed(each) || isReference(each) || each.kind === "subquery")) return node
      const column = columns.get(keyOf(node)) ?? { name: context.name("value"), node }
      columns.set(keyOf(node), column)
      return reference(alias, column.name)
    })
  const outer = mapResults(selectOf({ columns: select.columns, ranking: order }), lifted)
  if (columns.size === 0) lifted({ kind: "countRows" })
  return {
    ...outer,
    from: [sourceOf(alias, { ...select, columns: [...columns.values()], ranking: { ...(qualify && { qualify }) } })],
  }
}
