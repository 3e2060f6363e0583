// Drops the groups that cannot be in a top-N view of totals, before they become rows and entries.
//
// INVARIANT: a read has the same rows, errors and warnings as with all groups. So a group is dropped only if N others
// certainly rank before it, and nothing is dropped if any group could fail or be omitted.
import { isEvaluationFailure } from "../../../cql/expressions/failing-expressions.ts"
import type { AggregateCall } from "../../../cql/expressions/select-expression.ts"
import { KEY_FUNCTIONS, KEY_VALUE } from "../../../cql/functions/key-functions.ts"
import type { Selectable } from "../../../cql/language/ast-terms.ts"
import { groupsDefinition, viewAggregates } from "../../../cql/select/run/view-aggregates.ts"
import { expressionCql } from "../../../cql/terms/expression-tree.ts"
import {
  type NumericName,
  decodeDecimal,
  decodeFloating,
  decodeInteger,
  numericName,
} from "../../../cql/values/numbers.ts"
import { MAX_KEY_SIZE } from "../../../data/ring/partition-key.ts"
import type { ColumnSchema, Schema, TableSchema, ViewDescriptor } from "../../../data/schema/schema.ts"
import { conditionColumn, viewShape } from "../../../data/entries/view-shape.ts"
import type { GroupName, GroupTotals, Total } from "../totals/group-totals.ts"

/** The most that wrappers and sizes add to a value in a key. */
const KEY_OVERHEAD_BYTES = 64
const GROUPS_PER_STEP = 64

export interface TopGroups {
  readonly limit: number
  /** The aggregate that ORDER BY begins with. */
  readonly index: number
  readonly type: NumericName
  readonly isDescending: boolean
  /** Values of at most this size cannot make the ranking's key too long. */
  readonly maxBytes: number
}

type Groups = Pick<GroupTotals, "groups" | "failures">

const plans = new WeakMap<TableSchema, TopGroups | null>()

/** Returns null unless the only reader of this table with totals is a top N by one of its aggregates. */
export function topGroupsOf(source: TableSchema, schema: Schema): TopGroups | null {
  const view = rankingOf(source, schema)
  if (view === null) return null
  if (!plans.has(view)) plans.set(view, planOf(source, view, schema))
  return plans.get(view) ?? null
}

/** Returns the best groups with their ties, and those without a value to rank by. */
export function* topGroups(plan: TopGroups, all: Groups): Generator<void, Groups> {
  if (all.groups.size <= plan.limit || all.failures > 0) return all
  const scores = new Float64Array(all.groups.size)
  let at = 0
  for (const [name, total] of all.groups) {
    const score = scoreOf(plan, name, total)
    if (score === null) return all
    scores[at++] = score
    if (at % GROUPS_PER_STEP === 0) yield
  }
  // NaN sorts last, and is never greater. So its groups stay, and all do if it is the threshold.
  const threshold = scores.toSorted()[plan.limit - 1] as number
  const groups = new Map<GroupName, Total>()
  at = 0
  for (const [name, total] of all.groups) if (!((scores[at++] as number) > threshold)) groups.set(name, total)
  return { groups, failures: 0 }
}

/**
 * A lower score ranks first. Rounding can only make more ties. Returns NaN for a group with a null, and null for one
 * that could fail, warn or be omitted.
 */
function scoreOf(plan: TopGroups, name: GroupName, { states, failures }: Total): number | null {
  if (failures !== null || name.length > plan.maxBytes) return null
  try {
    const values = states.map((state) => state.compute())
    if (values.some((value) => value !== null && value.length > plan.maxBytes)) return null
    if (values.includes(null)) return Number.NaN
    return (plan.isDescending ? -1 : 1) * numberOf(plan.type, values[plan.index] as Uint8Array)
  } catch (error) {
    if (isEvaluationFailure(error)) return null
    throw error
  }
}

function numberOf(type: NumericName, value: Uint8Array): number {
  if (type === "float" || type === "double") return decodeFloating(type, value)
  if (type !== "decimal") return Number(decodeInteger(value))
  const { unscaled, scale } = decodeDecimal(value)
  return Number(`${unscaled}e${-scale}`)
}

/** Returns the view that the table is a stage of, if that view gives each of its groups a rank and shows the first. */
function rankingOf(source: TableSchema, schema: Schema): TableSchema | null {
  const view = schema.tableById(source.view?.innerOf ?? 0)
  const { ranking, join, union, groups, baseTable = 0 } = view?.view ?? {}
  if (view === null || ranking?.limit === undefined || ranking.isWhole !== true) return null
  if (ranking.function === "dense_rank" || (ranking.calls ?? join ?? union ?? groups) !== undefined) return null
  if (schema.tableById(baseTable)?.descriptor.stage?.source !== source.id || ranking.orderColumns === 0) return null
  const { filters, nulls, nonEmpty, unnest, computed } = viewShape(view)
  if (filters.length + nonEmpty.length > 0 || (nulls ?? unnest ?? conditionColumn(view.descriptor)) !== null)
    return null
  return [...computed.values()].every(({ sources }) => sources.length === 0) ? view : null
}

function planOf(source: TableSchema, view: TableSchema, schema: Schema): TopGroups | null {
  const { ranking, baseTable, keyColumns } = view.view as ViewDescriptor
  const { partition, clustering } = source.keyForms
  // Groups with equal keys such as 1.5 and 1.50 are merged later.
  if (source.view?.groups === undefined || (partition ?? clustering) !== null) return null
  const { selectors, having } = groupsDefinition(source)
  if (having.length > 0 || conditionColumn(source.descriptor) !== null) return null
  const { aggregates } = viewAggregates(source, schema)
  const calls = aggregates.map(({ node }) => expressionCql(node))
  const indexOf = (node: Selectable): number => calls.indexOf(expressionCql(unwrapped(node)))
  // Any other expression could fail for a group that is dropped.
  if (![...selectors.values()].every((node) => unwrapped(node).kind === "column" || indexOf(node) >= 0)) return null
  const { columnById } = schema.tableById(baseTable) as TableSchema
  const order = keyColumns.slice(view.partitionKey.length).map((id) => selectors.get(columnById[id]?.name ?? ""))
  // A group whose unwrapped key is null would get no rank.
  if (order.some((node) => node === undefined || (node.kind === "function" && node.name.name === KEY_VALUE)))
    return null
  const index = indexOf(order[0] as Selectable)
  const type = index < 0 ? null : numericName((aggregates[index] as AggregateCall).function.returnType)
  if (type === null) return null
  const isDescending = (view.clustering[0] as ColumnSchema).reversed
  const maxBytes = MAX_KEY_SIZE / order.length - KEY_OVERHEAD_BYTES
  return { limit: ranking?.limit as number, index, type, isDescending, maxBytes }
}

/** Removes the calls that wrap a value for a key or unwrap it, which keep its order and cannot fail. */
function unwrapped(node: Selectable): Selectable {
  const isKeyCall = node.kind === "function" && KEY_FUNCTIONS.has(node.name.name) && node.arguments.length === 1
  return isKeyCall ? unwrapped(node.arguments[0] as Selectable) : node
}
