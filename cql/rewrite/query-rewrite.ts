// Query rewrite: a SELECT that would filter or aggregate a base table is served from a view that has query_rewrite =
// true.
//
// 1. At compile time, the query gets a plan for each view that could serve it. Bind variables and result columns remain
//    those of the base table. If the base table can also serve the query, a new query uses only the plans that
//    rewrite-safety.ts accepts.
// 2. Each request uses the first plan that its values, its consistency level and the view's state allow.
// 3. If there is none, the query runs on the base table, or is rejected as it would be without views.
//
// This covers simple views (data/views/simple-views.ts). A query that fails to compile here may still match any view (cql/matching).
import { MAX_KEY_SIZE } from "../../data/ring/partition-key.ts"
import type { TableSchema, ViewDescriptor } from "../../data/schema/schema.ts"
import { maintenanceOf } from "../../data/views/view-maintenance.ts"
import { baseColumnOf, unwrappedKeyColumns } from "../../data/entries/view-shape.ts"
import { InvalidRequestError, RequestError } from "../errors.ts"
import type { SelectStatement } from "../language/ast-dml.ts"
import type { StandIn, ViewRewrite } from "../plan.ts"
import type { BoundValues } from "../request.ts"
import { SelectPlan } from "../select/run/select-plan.ts"
import { compileSelect } from "../select/select.ts"
import { compileSelection } from "../expressions/selection.ts"
import { hasSqlOrder } from "../select/sql-reads.ts"
import { BindVariables, orderValues } from "../terms/bind-variables.ts"
import { findTable } from "../terms/find-table.ts"
import type { CompileContext } from "../terms/term.ts"
import { columnNode, selectorOf, usesSql } from "../terms/expression-tree.ts"
import { type Comparison, compileComparisons, filterComparisons, impliesAll } from "./implication.ts"
import { type Query, isAggregating, queryOnView } from "./query-on-view.ts"
import { callsLength, differsOnViews, whyUnsafe } from "./rewrite-safety.ts"
import { dialectOf } from "../../data/schema/dialect.ts"
import { WRAPPER_BYTES } from "../../data/entries/wrapped-values.ts"
import { isHidden } from "../../data/schema/logical-schema.ts"
import { compileWithIndexes } from "./view-indexes.ts"
import { isSimpleView } from "../../data/views/simple-views.ts"
import { rewriteOrderOf } from "../../data/views/rewrite-order.ts"
import { stalenessOf, stalenessWarnings } from "./currency.ts"

/**
 * Limits the product of IN lists. A view looks up every combination of their values, whereas a filter tests each row
 * once.
 */
const MAX_KEY_COMBINATIONS = 1024
/** The bytes that each component adds to a key, besides its value. */
const KEY_PART_OVERHEAD_BYTES = 4

/** The original SELECT and the result of compiling it for the base table. */
interface Original {
  readonly query: Query
  /** The plan that defines the bind variables and result columns. If `isAccepted`, it is also the base table's plan. */
  readonly described: SelectPlan
  /** True if the query is valid on the base table. If false, only a view can serve it. */
  readonly isAccepted: boolean
}

/** Receives each view with query_rewrite that cannot serve a query, with the reason. */
export type OnMisfit = (view: TableSchema, reason: string) => void

/** Like `compileSelect`, but adds plans for the views that can serve the query instead of the base table. */
export function compileWithRewrites(
  statement: SelectStatement,
  context: CompileContext,
  onMisfit?: OnMisfit,
): SelectPlan {
  const table = findTable(statement.table, context)
  if (table.view?.indexes !== undefined) return compileWithIndexes(statement, table, context)
  const enabled = table.definedViews.filter((view) => maintenanceOf(view).rewritesQueries === true && !isHidden(view))
  const views = enabled.filter((view) => isSimpleView(view.descriptor))
  for (const view of enabled)
    if (!views.includes(view)) onMisfit?.(view, "it answers only queries that the table refuses and that match its own")
  const withoutViews = (reason: string): SelectPlan => {
    for (const view of views) onMisfit?.(view, reason)
    return compileSelect(statement, context)
  }
  if (views.length === 0) return compileSelect(statement, context)
  const obstacle = queryObstacle(statement, table, context)
  if (obstacle !== null) return withoutViews(obstacle)
  const basePlanOrError = tryCompile(statement, context)
  // If the base table rejects the query, compile a relaxed form of it to determine the bind variables and result
  // columns.
  const described =
    basePlanOrError instanceof SelectPlan
      ? basePlanOrError
      : tryCompile({ ...statement, allowFiltering: true, groupBy: [], orderBy: [] }, context)
  if (!(described instanceof SelectPlan) || described.definition.where.predicate !== null)
    return withoutViews("the query's conditions are not plain comparisons of columns")
  const query = normalizeQuery(statement, table, context)
  // A view without aggregates is worth using only if the base table cannot serve the query without ALLOW FILTERING.
  const failsWithoutFiltering = !(
    tryCompile({ ...statement, allowFiltering: false }, scratchContext(context)) instanceof SelectPlan
  )
  // A user-defined aggregate may depend on the order of rows, which differs in a view.
  const dependsOnOrder =
    described.definition.selection.aggregates.length > 0 && context.variables.userFunctions.length > 0
  const original: Original = { query, described, isAccepted: basePlanOrError instanceof SelectPlan }
  const attempt = (view: TableSchema): ViewRewrite | string => {
    if (hasGroups(view) && !isAggregating(query)) return "it has groups, and the query does not aggregate"
    if (!hasGroups(view) && !failsWithoutFiltering) return "the table answers the query without filtering"
    return dependsOnOrder
      ? "a user-defined function may depend on the order of rows"
      : rewriteTo(view, original, context)
  }
  const costOf = (view: TableSchema): number => 2 * stalenessOf(view, context.schema) + Number(!hasGroups(view))
  const preferred = views.toSorted((a, b) => costOf(a) - costOf(b) || rewriteOrderOf(a) - rewriteOrderOf(b))
  const rewrites = preferred.flatMap((view) => {
    const result = attempt(view)
    if (typeof result === "string") onMisfit?.(view, result)
    return typeof result === "string" ? [] : result
  })
  const rejection = basePlanOrError instanceof SelectPlan ? null : basePlanOrError.message
  if (rewrites.length > 0) return new SelectPlan(described.definition, context.variables, { rewrites, rejection })
  return rejection === null && table.view === null ? described : compileSelect(statement, context)
}

function hasGroups({ view }: TableSchema): boolean {
  return view?.groups !== undefined
}

/** Returns why no simple view can serve the query, or null if one might. */
function queryObstacle(statement: SelectStatement, table: TableSchema, context: CompileContext): string | null {
  const { distinct, perPartitionLimit, limit, orderBy, having, where, selectors, groupBy, indexHints } = statement
  const expressions = [...(selectors ?? []).map(({ selectable }) => selectable), ...groupBy]
  if (table.descriptor.compact === true) return "the table has COMPACT STORAGE"
  if (hasSqlOrder(statement) || having !== undefined || (table.view !== null && expressions.some(usesSql)))
    return "the query has HAVING, or an expression or order that only views allow"
  if (distinct || perPartitionLimit !== null) return "DISTINCT and PER PARTITION LIMIT refer to the table's partitions"
  if (limit !== null && orderBy.length === 0) return "LIMIT without ORDER BY depends on the table's order of rows"
  if (where.some(differsOnViews)) return "LIKE and negations match other rows on a view"
  const columns = where.flatMap((each) => ("column" in each && each.kind !== "isNotNull" ? each.column : []))
  if (columns.length < where.length) return "the query's conditions are not plain comparisons of columns"
  const usesIndex =
    orderBy.some(({ ann }) => ann !== null) || table.indexes.some(({ column }) => columns.includes(column.name))
  if (indexHints !== undefined || usesIndex) return "the query uses an index, which may compare values differently"
  const countsUnits = dialectOf(context.functions).hasLengthAndFormatFunctions && callsLength(statement)
  return countsUnits ? "length() counts characters differently on a view" : null
}

/**
 * Makes all selectors explicit and aliases them, so that SELECT JSON has the same keys on a view as on the base table.
 */
function normalizeQuery(statement: SelectStatement, table: TableSchema, context: CompileContext): Query {
  const { columns } = compileSelection(table, { ...statement, json: false }, { ...scratchContext(context), table })
  const selectors = columns.map(({ name }, index) => ({
    ...(statement.selectors?.[index] ?? selectorOf(columnNode(name), name)),
    alias: name,
  }))
  return { ...statement, selectors, where: statement.where as Query["where"] }
}

/** Returns the rewrite, or why the view cannot serve the query. */
function rewriteTo(view: TableSchema, original: Original, context: CompileContext): ViewRewrite | string {
  const { query, described, isAccepted } = original
  const base = described.table
  const descriptor = view.view as ViewDescriptor
  const found = queryOnView(query, base, view)
  if (typeof found === "string") return found
  const { statement, unseen, hidesFailures } = found
  const ofView = filterComparisons(base, descriptor.filters)
  // Conditions on columns that the view itself filters on do not need ALLOW FILTERING, because the query has to repeat
  // them.
  const repeated = view.regulars.filter(({ id }) =>
    ofView.some(({ column }) => column.id === baseColumnOf(descriptor, id)),
  )
  const others = statement.where.filter(({ column }) => !repeated.some(({ name }) => name === column))
  const isTransaction =
    base.descriptor.transactionalMode === "full" &&
    described.definition.where.keys !== null &&
    query.subscription === undefined
  const standIn: StandIn = {
    warnings: stalenessWarnings(view, context.schema),
    needs: isTransaction ? "transaction" : null,
  }
  const onView = (select: SelectStatement): SelectPlan | InvalidRequestError =>
    tryCompile(select, { ...scratchContext(context), tokenTable: base, standIn })
  const plan = onView({ ...statement, allowFiltering: true })
  const unfiltered = plan instanceof SelectPlan ? onView({ ...statement, where: others }) : plan
  if (!(plan instanceof SelectPlan) || !(unfiltered instanceof SelectPlan))
    return `it would refuse the query: ${(unfiltered as InvalidRequestError).message}`
  // The query is about base rows, so a remaining aggregate must not be applied across the view's groups.
  if (plan.definition.across !== null) return "it lacks an aggregate of the query"
  // A condition that did not reach the wrapper of its column would test a total only after it has been computed.
  if (plan.definition.where.keys === null || (statement.isTotal === true && plan.definition.groupFilter !== null))
    return "its key does not serve the query's conditions"
  const pair = { query, onTable: described.definition, onView: plan.definition }
  const danger = isAccepted ? whyUnsafe(pair, hidesFailures) : null
  if (danger !== null) return danger
  const comparisonsOf = compileComparisons(base, query.where, scratchContext(context))
  const covers = (values: BoundValues): boolean => {
    const ofQuery = comparisonsOf(orderValues(values, context.variables.specifications()))
    if (ofQuery === null || (isAccepted && !fitsKeys(ofQuery, descriptor))) return false
    return (
      impliesAll(ofQuery, ofView) &&
      impliesAll(
        ofView,
        ofQuery.filter(({ column }) => unseen.has(column.name)),
      )
    )
  }
  return {
    plan: new SelectPlan({ ...plan.definition, metadata: described.resultMetadata }, context.variables),
    covers: isAccepted ? unlessInvalid(covers) : covers,
  }
}

/**
 * Returns true if the values produce view keys that are neither too long nor too many. A filter on the base table has
 * no such limits.
 */
function fitsKeys(comparisons: readonly Comparison[], view: ViewDescriptor): boolean {
  const keyColumns = unwrappedKeyColumns(view)
  let combinations = 1
  let keyBytes = 0
  for (const { column, values } of comparisons) {
    if (!keyColumns.includes(column.id)) continue
    combinations *= values.length
    if (!view.keyColumns.includes(column.id)) keyBytes += WRAPPER_BYTES
    keyBytes += KEY_PART_OVERHEAD_BYTES + values.reduce((longest, { length }) => Math.max(longest, length), 0)
  }
  return combinations <= MAX_KEY_COMBINATIONS && keyBytes <= MAX_KEY_SIZE
}

/**
 * Makes `covers` return false for invalid values, so that the base table's plan decides which of several errors is
 * reported.
 */
function unlessInvalid(covers: ViewRewrite["covers"]): ViewRewrite["covers"] {
  return (values) => {
    try {
      return covers(values)
    } catch (error) {
      if (error instanceof RequestError) return false
      throw error
    }
  }
}

/** Compiles a query under CQL's rules for ORDER BY and filtering. Returns the error instead of throwing it. */
export function tryCompile(statement: SelectStatement, context: CompileContext): SelectPlan | InvalidRequestError {
  try {
    return compileSelect(statement, { ...context, needsKeyAccess: true })
  } catch (error) {
    if (error instanceof InvalidRequestError) return error
    throw error
  }
}

/** Returns a context for a trial compilation, whose bind variables do not affect the metadata sent to the client. */
export function scratchContext(context: CompileContext): CompileContext {
  return { ...context, variables: new BindVariables() }
}
