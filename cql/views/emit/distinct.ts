// Emits the parts of an aggregate view with count(DISTINCT).
//
// Each different argument gets a hidden part: an aggregate view with the same WHERE and groups, whose rows are sorted by
// the argument within each group. Counting them needs constant memory (cql/functions/distinct-count.ts). Counts that
// differ only in their FILTER share a part. The view itself cannot serve as one, because a part lacks the rows whose
// argument is null.
import { resolveTable } from "../../../data/resolve-schema.ts"
import type { Schema, TableDescriptor, TableSchema, ViewDescriptor, ViewGroups } from "../../../data/schema.ts"
import { InvalidRequestError } from "../../errors.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { allOf, withoutParentheses } from "../../language/conditions.ts"
import type { DistinctCall } from "../../select/distinct-calls.ts"
import { distinctCalls } from "../../select/view-aggregates.ts"
import {
  asOperand,
  callNode,
  columnNode,
  expressionCql,
  replaceColumns,
  selectorOf,
} from "../../terms/expression-tree.ts"
import { rowsOfGroups } from "../place/groups.ts"
import type { Groups, Rows } from "../place/layout.ts"
import { takeName } from "../plan/selection.ts"
import { asPart } from "../stored/dependencies.ts"
import { withGroups } from "./groups.ts"

/** Every write to the table updates each part. */
const MAX_ARGUMENTS = 16

export interface DistinctInput {
  readonly groups: Groups
  readonly from: TableSchema
  readonly schema: Schema
  /** Emits the view with the aggregate view's WHERE that is `offset` places after it. */
  build(rows: Omit<Rows, "where">, offset: number): TableDescriptor
}

interface Counted {
  readonly argument: Selectable
  /** The conditions of each count. */
  readonly filters: Selectable[][]
}

/** Returns the aggregate view, followed by the parts for its distinct counts. Throws InvalidRequestError. */
export function withDistinctParts(table: TableDescriptor, input: DistinctInput): TableDescriptor[] {
  const { keys } = input.groups
  const counted: Counted[] = []
  const distinct = distinctCalls(resolveTable(table)).map((call) => {
    const { value, conditions } = splitCall(call)
    const argument = withoutParentheses(replaceColumns(value, (name) => asOperand(keys.get(name) ?? columnNode(name))))
    const part = indexIn(counted, { argument, filters: [] }, (each) => expressionCql(each.argument))
    const aggregate = indexIn((counted[part] as Counted).filters, conditions, (each) => each.map(expressionCql).join())
    return { part, aggregate }
  })
  if (counted.length === 0) return [table]
  if (counted.length > MAX_ARGUMENTS)
    throw new InvalidRequestError(
      `A materialized view can have at most ${MAX_ARGUMENTS} different arguments of count(DISTINCT): create several views`,
    )
  const hidden = counted.map((each, at) => asPart(partFor(each, at + 1, input), table, `distinct${at + 1}`))
  const view = table.view as ViewDescriptor
  const parts = hidden.map(({ id }) => ({ table: id, base: view.baseTable }))
  return [withGroupsChanged({ ...table, view: { ...view, parts } }, { distinct }), ...hidden]
}

/** `CASE WHEN c THEN x END` counts as x with the filter c. Unlike a key, a filter may test for nulls. */
function splitCall(call: DistinctCall): { value: Selectable; conditions: Selectable[] } {
  const value = withoutParentheses(call.arguments[0] as Selectable)
  const conditions = call.filter === undefined ? [] : [call.filter]
  if (value.kind !== "sql" || value.operator !== "case") return { value, conditions }
  const [condition, result, ...rest] = value.operands as [Selectable, Selectable, ...Selectable[]]
  if (rest.some(({ kind }) => kind !== "null")) return { value, conditions }
  return { value: result, conditions: [...conditions, condition] }
}

function partFor({ argument, filters }: Counted, offset: number, input: DistinctInput): TableDescriptor {
  const { from, schema, groups } = input
  const keys = groups.isWhole ? [] : [...groups.keys]
  const taken = new Set([...from.columnByName.keys(), ...groups.keys.keys()])
  const text = expressionCql(argument)
  const asKey = keys.find(([, node]) => expressionCql(node) === text)?.[0]
  const name = asKey ?? (argument.kind === "column" ? argument.name : takeName(text, "distinct", taken))
  const names = filters.map((_filter, at) => takeName(`count ${at + 1}`, "distinct", taken))
  const selecting = (call: DistinctCall | { kind: "countRows" }): Groups => ({
    ...groups,
    values: filters.map((each, at) =>
      selectorOf(each.length === 0 ? call : { ...call, filter: allOf(each) }, names[at] as string),
    ),
    having: [],
  })
  try {
    const sortedBy = new Map(asKey === undefined ? [[name, argument]] : [])
    const rows = input.build(rowsOfGroups(selecting({ kind: "countRows" }), from, sortedBy), offset)
    const counts = selecting({ ...callNode("count", [columnNode(name)]), isDistinct: true })
    return withGroupsChanged(withGroups(rows, counts, schema), { isSorted: true })
  } catch (error) {
    if (!(error instanceof InvalidRequestError)) throw error
    throw new InvalidRequestError(`count(DISTINCT ${text}) makes its argument part of a view's key. ${error.message}`)
  }
}

function withGroupsChanged(table: TableDescriptor, change: Partial<ViewGroups>): TableDescriptor {
  const view = table.view as ViewDescriptor
  return { ...table, view: { ...view, groups: { ...(view.groups as ViewGroups), ...change }, needsSqlViews: true } }
}

/** Returns the index of the element that has the same text as `item`, which is appended if there is none. */
function indexIn<T>(items: T[], item: T, textOf: (item: T) => string): number {
  const text = textOf(item)
  const index = items.findIndex((each) => textOf(each) === text)
  return index < 0 ? items.push(item) - 1 : index
}
