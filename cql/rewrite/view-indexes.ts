// Gives a query on a view a plan for each of its indexes (schema/view-indexes.ts) that finds the rows by more key columns.
import { MAX_KEY_SIZE } from "../../data/ring/partition-key.ts"
import type { TableSchema } from "../../data/schema/schema.ts"
import { shownTable } from "../../data/schema/shown-table.ts"
import type { ViewIndex } from "../../data/schema/view-descriptor.ts"
import { InvalidRequestError } from "../errors.ts"
import type { SelectStatement } from "../language/ast-dml.ts"
import type { ViewRewrite } from "../plan.ts"
import type { BoundValues } from "../request.ts"
import { withDefaultOrder } from "../select/run/select-order.ts"
import { SelectPlan } from "../select/run/select-plan.ts"
import { compileSelect } from "../select/select.ts"
import { BindVariables, orderValues } from "../terms/bind-variables.ts"
import { columnNode, nodesIn, selectorOf } from "../terms/expression-tree.ts"
import type { CompileContext } from "../terms/term.ts"
import { type Comparison, compileComparisons } from "./implication.ts"
import type { Query } from "./query-on-view.ts"
import { typeName } from "../../data/types/type-name.ts"
import { keyFormOf } from "../../data/types/key-form.ts"

/** A lookup takes every combination of the values, whereas a filter tests each row once. */
const MAX_KEY_COMBINATIONS = 1024

export function compileWithIndexes(statement: SelectStatement, view: TableSchema, context: CompileContext): SelectPlan {
  const plan = compileSelect(statement, context)
  const { where, selection } = plan.definition
  // These depend on the view's own partitions, or on the order of its rows.
  const needsView =
    (rankOf(plan) > 0 &&
      (plan.definition.sort === null || view.partitionKey.some(({ type }) => keyFormOf(type) !== null))) ||
    statement.distinct ||
    statement.groupBy.length > 0 ||
    statement.perPartitionLimit !== null ||
    where.token !== null ||
    callsToken(statement) ||
    (selection.aggregates.length > 0 && context.variables.userFunctions.length > 0)
  // A stored result masks an aggregate with null, which the view itself does not.
  if (needsView || context.hidesMasked === true) return plan
  const names = view.view?.listed ?? shownTable(view).columns.map(({ name }) => name)
  const selectors = statement.selectors ?? names.map((name) => selectorOf(columnNode(name), name))
  const query = { ...withDefaultOrder(statement, view), selectors }
  const rewrites = (view.view?.indexes ?? [])
    .flatMap((index) => rewriteTo(index, query, plan, context) ?? [])
    .filter((each) => rankOf(each.plan) > rankOf(plan))
    .sort((a, b) => rankOf(b.plan) - rankOf(a.plan))
  return rewrites.length === 0
    ? plan
    : new SelectPlan(plan.definition, context.variables, { rewrites, rejection: null })
}

function callsToken({ selectors, where, sortBy = [] }: SelectStatement): boolean {
  const conditions = where.flatMap((each) => (each.kind === "predicate" ? each.expression : []))
  return [...(selectors ?? []).map((each) => each.selectable), ...sortBy.map((each) => each.expression), ...conditions]
    .flatMap(nodesIn)
    .some((node) => node.kind === "function" && node.name.name === "token")
}

/** Prefers a lookup to a scan, then more restricted clustering columns, and then the stored order to a sort. */
function rankOf({ definition: { where, sort, table } }: SelectPlan): number {
  if (where.keys === null || (table.view?.groups ?? table.view?.ranking)?.isWhole === true) return 0
  return 2 * (where.keys.length + where.clustering.length) + (sort === null ? 1 : 0)
}

function rewriteTo(
  index: ViewIndex,
  query: SelectStatement,
  original: SelectPlan,
  context: CompileContext,
): (ViewRewrite & { readonly plan: SelectPlan }) | null {
  const table = context.schema.tableById(index.table ?? 0)
  if (table === null) return null
  const view = shownTable(context.schema.tableById(original.table.id) as TableSchema)
  const names = index.columns.map(({ name }) => name)
  const onKey = query.where.filter(
    (each) => (each.kind === "comparison" || each.kind === "in") && names.includes(each.column),
  ) as Query["where"]
  // The index lacks the rows whose first column is null. Under 'cql' that holds for all of its columns.
  const needed = view.semantics === "sql" ? names.slice(0, 1) : names
  if (!needed.every((name) => onKey.some(({ column }) => column === name))) return null
  // A view with ORDER BY and LIMIT returns its rows in that order, which only the rest of the index's key keeps.
  const isFixed = (name: string): boolean =>
    onKey.some((each) => each.column === name && each.kind === "comparison" && each.operator === "=")
  if (view.view?.ranking?.isWhole === true && !names.every(isFixed)) return null
  const scratch = (): CompileContext => ({ ...context, variables: new BindVariables(), seesHidden: true })
  return unlessInvalid(() => {
    const { definition } = compileSelect({ ...query, table }, scratch())
    const lists = query.where.filter((each) => each.kind === "in" && !names.includes(each.column))
    const comparisonsOf = compileComparisons(view, [...onKey, ...lists], scratch())
    const fits = (values: BoundValues): boolean =>
      areKeys(comparisonsOf(orderValues(values, context.variables.specifications())))
    return {
      plan: new SelectPlan({ ...definition, metadata: original.resultMetadata }, context.variables),
      covers: (values: BoundValues) => unlessInvalid(() => fits(values)) === true,
      index: { ...index, view },
    }
  })
}

/** A filter takes any values. A key has a size limit, and only one of the two floating-point zeros. */
function areKeys(comparisons: readonly Comparison[] | null): boolean {
  if (comparisons === null) return false
  const areUsable = ({ column, values }: Comparison): boolean => {
    const isFloating = ["float", "double"].includes(typeName(column.type))
    const isZero = (value: Uint8Array): boolean => value.every((byte, at) => byte === 0 || (at === 0 && byte === 0x80))
    return values.every(
      (value) => value.length < MAX_KEY_SIZE / 2 / comparisons.length && !(isFloating && isZero(value)),
    )
  }
  const combinations = comparisons.reduce((product, { values }) => product * values.length, 1)
  return combinations <= MAX_KEY_COMBINATIONS && comparisons.every(areUsable)
}

function unlessInvalid<Result>(run: () => Result): Result | null {
  try {
    return run()
  } catch (error) {
    if (error instanceof InvalidRequestError) return null
    throw error
  }
}
