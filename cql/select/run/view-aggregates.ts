// The aggregates in a view's definition, in an order that all nodes agree on. Such a view stores one row for each base
// row. Replicas cache partial aggregates, the aggregates' states over parts of a group (coordinator/views/aggregates).
import { type ClusteringSlice, NO_LIMIT, type ReadCommand } from "../../../data/store/read-command.ts"
import type {
  ColumnDescriptor,
  Schema,
  TableId,
  TableSchema,
  ViewDescriptor,
  ViewGroups,
} from "../../../data/schema/schema.ts"
import type { Token } from "../../../data/ring/topology.ts"
import { GROUP_LEVEL, groupDepth, showsWrittenKey } from "../../../data/views/view-groups.ts"
import { conditionColumn, viewShape } from "../../../data/entries/view-shape.ts"
import type { Buffer } from "../../../runtime/pure.ts"
import { type Selection, compileSelection } from "../../expressions/selection.ts"
import { type SortedCall, isSortedCall } from "../../expressions/sorted-calls.ts"
import { DETERMINISTIC_CONTEXT } from "../../functions/context.ts"
import type { AggregateState } from "../../functions/function.ts"
import { isAddition } from "../../functions/registry.ts"
import { storedRules } from "../../functions/semantics.ts"
import type { GroupCondition, SelectStatement, Selector } from "../../language/ast-dml.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { isListCall } from "../../language/parse-aggregate-calls.ts"
import { parseStored } from "../../language/parse.ts"
import { BindVariables } from "../../terms/bind-variables.ts"
import { columnsIn, expressionCql, nodesIn } from "../../terms/expression-tree.ts"
import type { CompileContext } from "../../terms/term.ts"
import { bareColumns, hasAggregate, havingOf, isViewFunctionCall } from "./select-having.ts"
import { ONE_ROW, type SummarizedSide, findSummarizedSide } from "./summarized-side.ts"
import { hasTotals } from "../../../data/views/view-forms.ts"
import { isTolerant } from "../../../data/views/view-semantics.ts"

export interface Group {
  readonly token: Token
  readonly key: Buffer
  /** The clustering prefix that the group's rows share. */
  readonly prefix: Buffer
}

export type AggregateResult = Pick<AggregateState, "compute">

/** Stands for the view's read condition among the indexes of aggregates, where -1 means none. */
export const READ_CONDITION = -2

/** The row count and aggregate states of a whole group, obtained without reading its rows. */
export interface GroupAggregates {
  readonly rows: number
  /** One state for each aggregate of `viewAggregates`. */
  readonly states: readonly AggregateResult[]
  /** Only for totals: a row that has the key of the group as it was written. */
  readonly firstRow?: Buffer
  /** Only for totals with failed rows: the error of the first of these aggregates whose state has a substitute value. */
  readonly errorAmong?: (indexes: readonly number[]) => Error | undefined
  /** A hash of the visible entries. It is absent with `spans`. */
  readonly fingerprint?: readonly number[]
  /** The next time at which a cell of the group expires. It is reliable only with `ReadCommand.wantsExpiry`. */
  readonly untilSeconds?: number
  /** The estimated memory use. */
  readonly bytes?: number
  /** Only for a command with a level below GROUP_LEVEL, which gets these in clustering order instead of `states`. */
  readonly spans?: readonly SpanAggregates[]
}

export interface SpanAggregates {
  readonly slice: ClusteringSlice
  readonly states: readonly AggregateResult[]
}

/** Receives the responses to commands that request aggregates. It may keep the arguments. */
export interface AggregatesSink {
  /** Receives the aggregates of one group. Null means that they are unavailable, and the group's rows must be read. */
  aggregates(aggregates: GroupAggregates | null): void
  /** Receives the next group of a scan, which may have no rows. Returns false to end the scan. */
  group(group: Group, aggregates: GroupAggregates): boolean
  /** Ends a scan. If it is incomplete, the groups after the last one must be found by reading rows. */
  scanEnded(isComplete: boolean): void
}

interface GroupsDefinition {
  readonly statement: SelectStatement
  /** The expression that computes each column that clients see, by column name. */
  readonly selectors: ReadonlyMap<string, Selectable>
  /** The HAVING conditions, with aliases resolved. */
  readonly having: readonly GroupCondition[]
  /** Every node of `selectors` and of the operands of `having`, except columns. */
  readonly nodes: ReadonlySet<Selectable>
}

/** Returns the command that requests the aggregates of one group. */
export function aggregateCommand(table: TableSchema, { token, key, prefix }: Group, nowSeconds: number): ReadCommand {
  return {
    table,
    nowSeconds,
    target: { kind: "partition", token, key },
    reversed: false,
    limit: NO_LIMIT,
    perPartitionLimit: NO_LIMIT,
    slices: [{ start: prefix, startInclusive: true, end: prefix, endInclusive: true }],
    after: null,
    aggregateLevel: GROUP_LEVEL,
  }
}

const definitions = new WeakMap<ViewDescriptor, GroupsDefinition>()

/** Returns the parsed definition of a view, which is cached. REQUIRES: the view has groups. */
export function groupsDefinition(table: TableSchema): GroupsDefinition {
  const view = table.view as ViewDescriptor
  const groups = view.groups as ViewGroups
  let definition = definitions.get(view)
  if (definition === undefined) {
    const having = groups.having === undefined ? "" : ` HAVING ${groups.having}`
    const statement = parseStored(`SELECT ${groups.selectors.join(", ")} FROM t${having}`) as SelectStatement
    const selectors = (statement.selectors as readonly Selector[]).map((selector, index) => ({
      ...selector,
      alias: (groups.columns[index] as ColumnDescriptor).name,
    }))
    const byName = new Map(
      selectors.map(({ alias, selectable }, index) => [
        alias,
        typed(selectable, groups.columns[index] as ColumnDescriptor),
      ]),
    )
    const conditions = havingOf({ ...statement, selectors })
    const nodes = [...byName.values(), ...conditions.map(({ operand }) => operand)].flatMap(nodesIn)
    for (const node of [...nodes, ...conditions.flatMap(({ values }) => values).flatMap(nodesIn)]) markCall(node, view)
    const computing = new Set(nodes.filter(({ kind }) => kind !== "column"))
    definition = { statement, selectors: byName, having: conditions, nodes: computing }
    definitions.set(view, definition)
  }
  return definition
}

/** Returns the sorted calls in the order of `ViewGroups.distinct`. REQUIRES: the view has groups. */
export function sortedCalls(view: TableSchema): SortedCall[] {
  return [...groupsDefinition(view).nodes].filter(isSortedCall)
}

/** A constant would take its type from the expression that a query puts around it, so it is cast to that of its column. */
function typed(operand: Selectable, { type }: ColumnDescriptor): Selectable {
  if (type.kind !== "native" || hasAggregate(operand) || columnsIn(operand).length > 0) return operand
  return { kind: "cast", operand, type: { kind: "native", name: type.name === "float" ? "real" : type.name } }
}

/** Makes a call resolve to the same function in every query, whichever functions users create later. */
function markCall(node: Selectable, { needsSqlViews, groups }: ViewDescriptor): void {
  if (node.kind !== "function") return
  // In a view without `needsSqlViews`, floor(x) and round(x, digits) are user-defined overloads, and lower(s) may be one.
  const mayBeOfUser =
    needsSqlViews !== true && (isViewFunctionCall(node) || (isAddition(node.name) && groups?.callsNative !== true))
  Object.assign(node.name, { view: mayBeOfUser ? "query" : "definition" })
}

/**
 * Compiles the view's selection for its stored rows. All its aggregates are native, so their states are
 * Accumulators. Sorted calls are left to their parts, and `collectsRows` calls to the coordinator. REQUIRES: the view has
 * groups and no join, or is a summarized side. With `substitutes`, `afterFailure` applies to each expression.
 */
export function viewAggregates(view: TableSchema, schema: Schema, substitutes = false): Selection {
  const owner = view.view?.groups === undefined ? (schema.tableById(view.view?.partOf as TableId) as TableSchema) : view
  const { statement, having, nodes } = groupsDefinition(owner)
  const context = {
    ...(substitutes && { viewNodes: nodes }),
    schema,
    keyspace: null,
    table: view,
    variables: new BindVariables(),
    functions: DETERMINISTIC_CONTEXT,
    allowsSql: true,
    semantics: view.semantics,
    ...storedRules(owner.view ?? {}),
  }
  if (owner.view?.join !== undefined) {
    const { calls } = summarizedSide(owner, schema) as SummarizedSide
    const selectors = calls.map((selectable) => ({ selectable, alias: null, text: "" }))
    return compileSelection(view, { ...statement, selectors }, context)
  }
  const operands = having.map(({ operand }) => operand)
  // This counts the rows that meet the read condition (`CachePlan.hasCondition`).
  if (conditionColumn(view.descriptor) !== null) operands.push({ kind: "countRows" })
  if (view.view?.groups?.isSorted === true) return compileSelection(view, statement, { ...context, viewNodes: nodes })
  const selection = compileSelection(view, statement, context, operands)
  return {
    ...selection,
    aggregates: selection.aggregates.filter(({ node }) => !isSortedCall(node) && !collectsRows(node)),
  }
}

/** Whether the node is an aggregate whose result is as large as its group, so that caching it would save nothing. */
export function collectsRows(node: Selectable): boolean {
  return isListCall(node) && !("isDistinct" in node)
}

/** Returns false if partial aggregates would be wrong, or no faster than reading rows. */
export function hasPartialAggregates(view: TableSchema): boolean {
  return partialAggregatesObstacle(view) === null
}

function partialAggregatesObstacle(view: TableSchema): string | null {
  if (hasTotals(view)) return null
  // The replicas cache no placeholders.
  if (isTolerant(view)) return "failures are replaced with placeholders"
  if (groupDepth(view) === view.clustering.length) return ONE_ROW
  // With conditions on two collections, two hidden versions of an entry can merge into a visible one, which
  // fingerprints would not reveal.
  if (viewShape(view).nonEmpty.length > 1) return "IS NOT NULL tests two collections: test only one"
  const nodes = view.view?.groups === undefined ? [] : [...groupsDefinition(view).nodes]
  const readsTtl = nodes.some((node) => node.kind === "cellAttribute" && node.attribute === "ttl")
  return readsTtl ? "ttl() changes every second: remove it" : null
}

/**
 * Returns, for each aggregate of a SELECT on the view, its index in `viewAggregates`, or -1 for a sorted call.
 * Returns null if partial aggregates cannot serve the query. REQUIRES: the view has groups.
 */
export function aggregateIndexes(
  view: TableSchema,
  querySelection: Selection,
  { schema, hidesMasked, tokenTable }: CompileContext,
): readonly number[] | null {
  if (!hasPartialAggregates(view)) return null
  // The group shows the key of its first row that meets the read condition, which only reading its rows can find.
  if (conditionColumn(view.descriptor) !== null && showsWrittenKey(view) && !hasTotals(view)) return null
  // This client must get aggregates of the masked values, but the replicas aggregate the real ones.
  if (hidesMasked === true && querySelection.fetched.some(({ mask }) => mask !== undefined)) return null
  // In a query that was rewritten from the base table, token() is that table's, but the replicas compute the view's.
  const nodes = querySelection.aggregates.flatMap(({ node }) => nodesIn(node))
  if (tokenTable !== undefined && nodes.some((node) => node.kind === "function" && node.name.name === "token"))
    return null
  const cached = viewAggregates(view, schema).aggregates.map(({ node }) => node)
  if (hasBareColumns(view)) return null
  const indexes = querySelection.aggregates.map(({ node }) => cached.map(expressionCql).indexOf(expressionCql(node)))
  return querySelection.aggregates.some(({ node }, at) => indexes[at] === -1 && !isSortedCall(node)) ? null : indexes
}

/** A stored view may have `sum(a) + b`, which needs the b of the group's first row. */
export function hasBareColumns(view: TableSchema): boolean {
  const key = new Set([...view.partitionKey, ...view.clustering.slice(0, groupDepth(view))].map(({ name }) => name))
  return [...groupsDefinition(view).selectors.values()].flatMap(bareColumns).some((name) => !key.has(name))
}

/** Returns null unless the view has groups of a join, which the cached aggregates of one side can supply. */
export function summarizedSide(view: TableSchema, schema: Schema): SummarizedSide | null {
  if (view.view?.groups === undefined || view.view.join === undefined) return null
  const found = summarizedSideOrObstacle(view, schema)
  return typeof found === "string" ? null : found
}

/** Returns the side, or the reason that EXPLAIN gives. REQUIRES: the view has groups and a join. */
export function summarizedSideOrObstacle(view: TableSchema, schema: Schema): SummarizedSide | string {
  const { selectors, having } = groupsDefinition(view)
  const found = findSummarizedSide(view, [...selectors.values(), ...having.map(({ operand }) => operand)], schema)
  return typeof found === "string" ? found : (partialAggregatesObstacle(found.table) ?? found)
}

/** Like `aggregateIndexes`, for the groups of a join. An aggregate with -1 is computed from one joined row. */
export function sideAggregateIndexes(
  view: TableSchema,
  { aggregates, fetched }: Selection,
  { schema, hidesMasked }: CompileContext,
): { readonly side: number; readonly indexes: readonly number[] } | null {
  const found = summarizedSide(view, schema)
  if (found === null || (hidesMasked === true && fetched.some(({ mask }) => mask !== undefined))) return null
  const cached = viewAggregates(found.table, schema).aggregates.map(({ node }) => expressionCql(node))
  return { side: found.side, indexes: aggregates.map(({ node }) => cached.indexOf(expressionCql(node))) }
}
