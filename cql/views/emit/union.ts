// CREATE MATERIALIZED VIEW with UNION ALL, or on a view that has it.
//
// Each branch is stored as an ordinary view: the first in the union's own table, and the others in hidden parts. A
// query on a union is pushed into each branch as a view on a view, and so is again a union. Its groups or ranking then
// apply to the merged rows. A union in FROM works the same way, but its own branches are not stored.
import { pushAll } from "../../../data/arrays.ts"
import { resolveTable } from "../../../data/resolve-schema.ts"
import type {
  KeyspaceDescriptor,
  Schema,
  TableDescriptor,
  TableId,
  ViewDescriptor,
  WrittenView,
} from "../../../data/schema.ts"
import { quoteIdentifier } from "../../../data/types/type-name.ts"
import { CorrectableError, InvalidRequestError, NeedsStageError, RequestError, problemOf } from "../../errors.ts"
import type { CreateViewStatement, ViewQuery } from "../../language/ast-schema.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { tablesIn } from "../../language/parse-view-query.ts"
import { columnsIn, selectorOf } from "../../terms/expression-tree.ts"
import { findTable } from "../../catalog/edit.ts"
import { levelsOf } from "../flat-query-checks.ts"
import { type Branch, branchOf, unionColumns } from "../union-branches.ts"
import { type KeyedColumns, completedKey, constantsOf } from "../place/union-key.ts"
import { combinedBranches } from "./union-layout.ts"
import { checkAliases, selects } from "../unselected-keys.ts"
import { correctedView, unionText, viewText } from "./correction.ts"
import { storedParts } from "../stored/dependencies.ts"
import { rowKeyOf } from "./source.ts"

/** Every read of the view reads each branch. */
const MAX_BRANCHES = 16
const NO_KEY = { partitionKey: [], clustering: [] }

export interface CompiledView {
  /** The view, followed by its hidden parts. */
  readonly views: TableDescriptor[]
  readonly warnings: readonly string[]
}

export interface UnionContext {
  readonly keyspace: KeyspaceDescriptor
  readonly schema: Schema
  readonly id: TableId
  readonly selectedFrom: (name: string) => TableDescriptor
  /** Compiles a view that does not involve a union. */
  readonly compile: (
    statement: CreateViewStatement,
    from: TableDescriptor,
    keyspace: KeyspaceDescriptor,
    id: TableId,
  ) => CompiledView
}

export function involvesUnion(query: ViewQuery, keyspace: KeyspaceDescriptor): boolean {
  return (
    levelsOf(query).some(({ unionAll }) => unionAll !== undefined) ||
    tablesIn(query).some(({ name }) => findTable(keyspace, name)?.view?.union !== undefined)
  )
}

/** Throws InvalidRequestError. REQUIRES: `involvesUnion`. */
export function unionView(statement: CreateViewStatement, context: UnionContext): CompiledView {
  if (statement.unionAll !== undefined) return ofBranches(statement, statement.unionAll, context)
  const levels = levelsOf(statement)
  if (levels.some(({ join }) => join !== undefined))
    throw new InvalidRequestError("A materialized view cannot join a UNION ALL: create a view that joins each branch")
  const queries = levels.at(-1)?.unionAll
  return queries === undefined ? onView(statement, context) : onSubquery(statement, queries, context)
}

function ofBranches(
  statement: CreateViewStatement,
  queries: readonly ViewQuery[],
  context: UnionContext,
): CompiledView {
  if (queries.length > MAX_BRANCHES)
    throw new InvalidRequestError(
      `UNION ALL cannot have more than ${MAX_BRANCHES} branches (got ${queries.length}): create several views`,
    )
  const branches = queries.map((query, at) =>
    branchOf(withQuery(statement, query), at === 0, context.selectedFrom(query.baseTable.name), context.schema),
  )
  const columns = unionColumns(branches, context.schema)
  const build = (keyed: KeyedColumns, { clusteringOrder, properties }: CreateViewStatement): CompiledView => {
    checkKeyHasValues(keyed, branches)
    const definitions = branches.map(({ query, table }, at) => {
      const selectors = keyed.columns.map(({ name, nodes }) => selectorOf(nodes[at] as Selectable, name))
      return [
        { ...withQuery(statement, query), selectors, primaryKey: keyed.primaryKey, clusteringOrder, properties },
        table,
      ] as const
    })
    return combined(definitions, context)
  }
  const { primaryKey } = statement
  if (primaryKey.partitionKey.length === 0) return build(completedKey(branches, columns, primaryKey), statement)
  return withCorrection(
    () => build({ columns, primaryKey }, statement),
    (problem) => {
      const keyed = completedKey(branches, columns, primaryKey)
      const corrected = withCompleteOrder({ ...statement, primaryKey: keyed.primaryKey })
      return new CorrectableError(problem, unionText(corrected, queries, build(keyed, corrected).views))
    },
  )
}

function checkKeyHasValues({ columns, primaryKey }: KeyedColumns, branches: readonly Branch[]): void {
  const key = [...primaryKey.partitionKey, ...primaryKey.clustering]
  for (const column of columns.filter(({ name }) => key.includes(name))) {
    const { values } = constantsOf(column, branches)
    const branch = column.nodes.findIndex((node, at) => columnsIn(node).length === 0 && values[at] === null)
    if (branch >= 0)
      throw new InvalidRequestError(
        `Key column ${column.name} is null in branch ${branch + 1} of UNION ALL, which would have no rows: select a constant instead`,
      )
  }
}

function onView(statement: CreateViewStatement, context: UnionContext): CompiledView {
  const union = context.selectedFrom(statement.baseTable.name)
  const branches = storedParts(context.keyspace, union)
  return withCorrection(
    () => pushedDown(statement, branches, union.name, context),
    (problem) => {
      const corrected = withCompleteOrder(correctedView(statement, resolveTable(union)))
      const [first] = pushedDown(corrected, branches, union.name, context).views
      return statement.subquery === undefined
        ? new CorrectableError(problem, viewText(corrected, first?.view as ViewDescriptor))
        : new InvalidRequestError(`${problem}. ${keyAdvice(union)}`)
    },
  )
}

function onSubquery(
  statement: CreateViewStatement,
  queries: readonly ViewQuery[],
  context: UnionContext,
): CompiledView {
  const { keyspace, id } = context
  const { views: inner } = ofBranches(withQuery(statement, statement), queries, { ...context, id: id + queries.length })
  const unstored = inner.map((branch) => ({ ...branch, name: `${branch.name}$from` }))
  const scope = { ...context, keyspace: { ...keyspace, tables: [...keyspace.tables, ...unstored] } }
  const query = withoutUnion(statement)
  const isSelected = (name: string): boolean =>
    selects(queries[0] as ViewQuery, name, (table) => hasColumn(context.selectedFrom(table), name))
  checkAliases(query, (_, name) => hasColumn(inner[0] as TableDescriptor, name) && !isSelected(name))
  const { views, warnings } = withCorrection(
    () => pushedDown(query, unstored, "subquery", scope),
    (problem) => {
      const union = inner[0] as TableDescriptor
      pushedDown(withCompleteOrder(correctedView(query, resolveTable(union))), unstored, "subquery", scope)
      return new InvalidRequestError(`${problem}. ${keyAdvice(union)}`)
    },
  )
  const withTexts = views.map((part, at) => {
    const view = part.view as ViewDescriptor
    const { written, whereClause } = (inner[at] as TableDescriptor).view as ViewDescriptor
    const outer = { selectors: (view.written as WrittenView).selectors, whereClause: view.whereClause }
    return { ...part, view: { ...view, whereClause, written: { ...(written as WrittenView), outer } } }
  })
  return { views: withTexts, warnings }
}

function hasColumn({ columns }: TableDescriptor, name: string): boolean {
  return columns.some((column) => column.name === name)
}

/** Compiles a query for each branch of the union that it knows as `name`. */
function pushedDown(
  statement: CreateViewStatement,
  branches: readonly TableDescriptor[],
  name: string,
  context: UnionContext,
): CompiledView {
  return combined(
    branches.map((branch) => [statement, { ...branch, name }]),
    context,
  )
}

function combined(
  definitions: readonly (readonly [CreateViewStatement, TableDescriptor])[],
  { keyspace, id, compile }: UnionContext,
): CompiledView {
  const warnings: string[] = []
  const branches = definitions.map(([statement, from], at) => {
    const properties = statement.properties.filter(({ name }) => at === 0 || name !== "id")
    const compiled = compile({ ...statement, properties }, from, keyspace, id + at)
    if (compiled.views.length > 1)
      throw new InvalidRequestError(
        "A materialized view cannot have count(DISTINCT) over UNION ALL: group by its argument too, and count the groups when reading",
      )
    pushAll(warnings, compiled.warnings)
    return compiled.views[0] as TableDescriptor
  })
  return { views: combinedBranches(branches, keyspace), warnings: [...new Set(warnings)] }
}

/** If `build` fails and `advise` succeeds, the advice joins the error. It replaces any for a single branch. */
function withCorrection(build: () => CompiledView, advise: (problem: string) => InvalidRequestError): CompiledView {
  try {
    return build()
  } catch (error) {
    if (!(error instanceof InvalidRequestError) || error instanceof NeedsStageError) throw error
    let refusal = new InvalidRequestError(problemOf(error))
    try {
      refusal = advise(refusal.message)
    } catch (other) {
      if (!(other instanceof RequestError)) throw other
    }
    throw refusal
  }
}

function keyAdvice(union: TableDescriptor): string {
  return `Select the union's key (${rowKeyOf(resolveTable(union)).map(quoteIdentifier).join(", ")}), and include it in PRIMARY KEY`
}

function withCompleteOrder(statement: CreateViewStatement): CreateViewStatement {
  const { clusteringOrder: given, primaryKey } = statement
  const clusteringOrder = primaryKey.clustering.map(
    (column) => given.find((each) => each.column === column) ?? { column, descending: false },
  )
  return given.length === 0 ? statement : { ...statement, clusteringOrder }
}

/** Returns a statement for a view of the same name, without a key or options. */
function withQuery(
  { kind, view, ifNotExists, compactStorage }: CreateViewStatement,
  query: ViewQuery,
): CreateViewStatement {
  return {
    ...query,
    kind,
    view,
    ifNotExists,
    compactStorage,
    isSql: true,
    primaryKey: NO_KEY,
    clusteringOrder: [],
    properties: [],
  }
}

/** Removes the innermost level, so that the query selects from a branch directly. */
function withoutUnion<Query extends ViewQuery>(query: Query): Query {
  const { subquery, ...rest } = query
  return subquery === undefined || subquery.unionAll !== undefined
    ? (rest as Query)
    : { ...query, subquery: withoutUnion(subquery) }
}
