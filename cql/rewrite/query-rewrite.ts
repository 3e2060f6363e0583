// Query rewrite: a SELECT on a table that would filter or aggregate is answered from a view with query_rewrite = true.
//
// 1. When it is compiled, it gets a plan for each view that could answer it. Variables and result columns stay the table's.
//    A query that the table can answer itself begins only on the plans that rewrite-safety.ts accepts.
// 2. Each request takes the first of them that its values, its consistency level and the view's state allow.
// 3. Else it runs on the table, or is refused as it would be without views.
import { MAX_KEY_SIZE } from "../../data/partition-key.ts"
import type { TableSchema, ViewDescriptor } from "../../data/schema.ts"
import { maintenanceOf } from "../../data/view-maintenance.ts"
import { baseColumnOf } from "../../data/view-shape.ts"
import { InvalidRequestError, RequestError } from "../errors.ts"
import type { SelectStatement } from "../language/ast-dml.ts"
import type { ViewRewrite } from "../plan.ts"
import type { BoundValues } from "../request.ts"
import { SelectPlan } from "../select/select-plan.ts"
import { compileSelect } from "../select/select.ts"
import { compileSelection } from "../select/selection.ts"
import { BindVariables, orderValues } from "../terms/bind-variables.ts"
import { findTable } from "../terms/find-table.ts"
import type { CompileContext } from "../terms/term.ts"
import { columnNode, selectorOf } from "../select/expression-tree.ts"
import { type Comparison, compileComparisons, filterComparisons, impliesAll } from "./implication.ts"
import { type Query, isAggregating, queryOnView } from "./query-on-view.ts"
import { callsToken, isSafeRewrite } from "./rewrite-safety.ts"

/** Several INs are lookups of all their combinations in a view, where the table would test each row once. */
const MAX_KEY_COMBINATIONS = 1024
/** Bytes that a key needs for each value besides the value. */
const KEY_PART_OVERHEAD_BYTES = 4

/** A SELECT on a table, with what the table makes of it. */
interface Original {
  readonly query: Query
  /** Has the variables and the result columns. If `isAccepted`, it is the table's plan. */
  readonly described: SelectPlan
  /** False: only a view can answer. */
  readonly isAccepted: boolean
}

/** As `compileSelect`, with the views that may answer in the table's place. */
export function compileWithRewrites(statement: SelectStatement, context: CompileContext): SelectPlan {
  const table = findTable(statement.table, context)
  const views = table.views.filter((view) => maintenanceOf(view).rewritesQueries === true)
  if (views.length === 0 || !isRewritable(statement, table)) return compileSelect(statement, context)
  const own = attempt(statement, context)
  // What only a view can do is left out, to learn the variables and result columns.
  const described =
    own instanceof SelectPlan ? own : attempt({ ...statement, allowFiltering: true, groupBy: [], orderBy: [] }, context)
  if (!(described instanceof SelectPlan)) throw own
  const query = spelledOut(statement, table, context)
  const needsHelp = !(attempt({ ...statement, allowFiltering: false }, aside(context)) instanceof SelectPlan)
  const hasGroups = ({ view }: TableSchema): boolean => view?.groups !== undefined
  // An aggregate of a user may depend on the order of rows.
  const dependsOnOrder =
    described.definition.selection.aggregates.length > 0 && context.variables.userFunctions.length > 0
  const useful = [
    ...views.filter((view) => hasGroups(view) && isAggregating(query)),
    ...views.filter((view) => !hasGroups(view) && needsHelp),
  ]
  const original: Original = { query, described, isAccepted: own instanceof SelectPlan }
  const rewrites = dependsOnOrder ? [] : useful.flatMap((view) => rewriteTo(view, original, context) ?? [])
  const refusal = own instanceof SelectPlan ? null : own.message
  if (rewrites.length > 0) return new SelectPlan(described.definition, context.variables, { rewrites, refusal })
  if (refusal !== null) throw own
  return described
}

/** Not what speaks of the table's partitions or of the order of its rows; nor what an index compares, perhaps in its own way. */
function isRewritable(
  { distinct, perPartitionLimit, limit, orderBy, having, where }: SelectStatement,
  table: TableSchema,
): boolean {
  if (distinct || perPartitionLimit !== null || having !== undefined || table.descriptor.compact === true) return false
  if ((limit !== null && orderBy.length === 0) || orderBy.some(({ ann }) => ann !== null)) return false
  return where.every(
    (relation) => "column" in relation && !table.indexes.some(({ column }) => column.name === relation.column),
  )
}

/** Aliases keep the keys of SELECT JSON what they are on the table. */
function spelledOut(statement: SelectStatement, table: TableSchema, context: CompileContext): Query {
  const { columns } = compileSelection(table, { ...statement, json: false }, { ...aside(context), table })
  const selectors = columns.map(({ name }, index) => ({
    ...(statement.selectors?.[index] ?? selectorOf(columnNode(name), name)),
    alias: name,
  }))
  return { ...statement, selectors, where: statement.where as Query["where"] }
}

function rewriteTo(view: TableSchema, original: Original, context: CompileContext): ViewRewrite | null {
  const { query, described, isAccepted } = original
  const base = described.table
  const descriptor = view.view as ViewDescriptor
  const found = queryOnView(query, base, view)
  if (found === null) return null
  const { statement, unseen, hidesFailures } = found
  const ofView = filterComparisons(base, descriptor.filters)
  // Conditions on what the view's own WHERE compares need no ALLOW FILTERING: the query has to repeat them.
  const repeated = view.regulars.filter(({ id }) =>
    ofView.some(({ column }) => column.id === baseColumnOf(descriptor, id)),
  )
  const others = statement.where.filter(({ column }) => !repeated.some(({ name }) => name === column))
  const onView = (select: SelectStatement): SelectPlan | InvalidRequestError =>
    attempt(select, { ...aside(context), tokenTable: base })
  const plan = onView({ ...statement, allowFiltering: true })
  if (!(plan instanceof SelectPlan) || !(onView({ ...statement, where: others }) instanceof SelectPlan)) return null
  // The query speaks of rows: an aggregate or an order that is left over must not be applied to groups.
  if (plan.definition.across !== null) return null
  const pair = { query, onTable: described.definition, onView: plan.definition }
  // The totals that replicas keep were computed with the view's own token().
  const figureIndexes = callsToken(query) ? null : plan.definition.figureIndexes
  const comparisonsOf = compileComparisons(base, query.where, aside(context))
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
    plan: new SelectPlan({ ...plan.definition, figureIndexes, metadata: described.resultMetadata }, context.variables),
    covers: isAccepted ? unlessInvalid(covers) : covers,
    onlyResumes: isAccepted && (hidesFailures || !isSafeRewrite(pair)),
  }
}

/** Whether the values make keys of the view that are neither too long nor too many. A filter has no such limits. */
function fitsKeys(comparisons: readonly Comparison[], { keyColumns }: ViewDescriptor): boolean {
  let combinations = 1
  let keyBytes = 0
  for (const { column, values } of comparisons) {
    if (!keyColumns.includes(column.id)) continue
    combinations *= values.length
    keyBytes += KEY_PART_OVERHEAD_BYTES + values.reduce((longest, { length }) => Math.max(longest, length), 0)
  }
  return combinations <= MAX_KEY_COMBINATIONS && keyBytes <= MAX_KEY_SIZE
}

/** Leaves invalid values to the table's plan, which decides which of several errors is reported. */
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

function attempt(statement: SelectStatement, context: CompileContext): SelectPlan | InvalidRequestError {
  try {
    return compileSelect(statement, context)
  } catch (error) {
    if (error instanceof InvalidRequestError) return error
    throw error
  }
}

/** For compiling something whose names the client is not told. */
function aside(context: CompileContext): CompileContext {
  return { ...context, variables: new BindVariables() }
}
