// The form in which queries are lowered and bound. Its names are resolved, so that a clause can be moved without changing its
// meaning: there are no stars, positions or references to the select list, and every column is written `alias.name`.
//
// A direct definition (resolve/direct.ts) may also have OPEN names, which the resolver did not find. The binder looks for
// them among the key columns of stored subqueries. Over a join, such a name may lack its alias.
//
// Invariant: no table has the alias of a table of an enclosing query that it can refer to.
import type { TableId, ViewDescriptor } from "../../../data/schema/schema.ts"
import type { RankingClauses, UnnestClause } from "../../language/ast-view-query.ts"
import type { TableName } from "../../language/ast-dml.ts"
import type { Constant, FunctionNode, Selectable, SubqueryNode } from "../../language/ast-terms.ts"
import { withoutParentheses } from "../../language/conditions.ts"
import { isWindowCall } from "../../language/parse-windows.ts"
import { isNativeAggregate } from "../../select/run/select-having.ts"
import { asOperand, columnNode, isSqlCall, replaceNodes } from "../../terms/expression-tree.ts"
import type { Output } from "../plan/operator.ts"
import { isNative } from "../../functions/registry.ts"

export type Query = Select | UnionAll

export interface Select {
  readonly columns: readonly Output[]
  /** Without sources, the SELECT reads one row. */
  readonly from: readonly Source[]
  readonly where: readonly Selectable[]
  readonly groupBy: readonly Selectable[]
  readonly having: readonly Selectable[]
  readonly ranking: RankingClauses
  /** What the user wrote for each condition, until the SELECT is rewritten (see `Term`). */
  readonly spellings?: Readonly<Record<"where" | "having", readonly (string | undefined)[]>>
  /** Set if a direct definition selects other columns beside `*`. Its added key columns then ignore the table's alias. */
  readonly hasStarAndMore?: true
}

export interface UnionAll {
  readonly branches: readonly Select[]
}

/** An item of FROM, and its join with those before it. A query may refer to those, as after LATERAL. */
export interface Source {
  readonly alias: string
  readonly rows: Table | Query
  /** Its columns are among those of `alias`. */
  readonly unnest?: UnnestClause
  readonly isOuter: boolean
  readonly on: readonly Selectable[]
  readonly using?: readonly string[]
}

/** An item of a FROM that has been resolved, but not yet flattened (lower/flatten.ts). */
export interface Item extends Source {
  /** Set after RIGHT JOIN and FULL JOIN. */
  readonly keepsRight?: true
  /** Set for a join in parentheses. `rows` has its items, which the SELECT still refers to directly. */
  readonly isGroup?: true
  /** Set for an UNNEST that belongs to no table yet. */
  readonly isUnnest?: true
}

export interface Table extends Pick<ViewDescriptor, "order"> {
  readonly table: TableName
  /** The primary key. Null for a view, whose visible columns may not identify a row. */
  readonly key: readonly string[] | null
  /** Set if SQL can find several rows by one key, such as 1.5 and 1.50. */
  readonly hasEqualKeys?: true
  /** The non-frozen collections and user types. */
  readonly multiCell: readonly string[]
}

export interface Reference {
  readonly kind: "field"
  readonly operand: { readonly kind: "column"; readonly name: string }
  readonly field: string
}

/** How a view that is only computed differs from a stored one (cql/preview). */
export interface PreviewRules {
  /** Each view among these gets a result table of its own, which a SELECT on it fills. */
  readonly read: ReadonlySet<TableId>
  /** The views whose keys must not even decide the order of the result. */
  readonly secretKeys: ReadonlySet<TableId>
  /** Such a query is never direct (resolve/direct.ts), so it can name only the columns that its views select. */
  readonly isSelect: boolean
  /** Collects the literals 'now' that have been evaluated, for the statement's `BindVariables`. */
  readonly compileTimes: Constant[]
  /** Returns the query to compile. `names` are those of its columns, which may repeat. */
  rewrite(resolved: Query, names: readonly string[]): Query
}

export type Subquery = SubqueryNode<Query>
type Replace = (node: Selectable) => Selectable

export function selectOf(parts: Partial<Select>): Select {
  return { columns: [], from: [], where: [], groupBy: [], having: [], ranking: {}, ...parts }
}

export function sourceOf(alias: string, rows: Source["rows"]): Source {
  return { alias, rows, isOuter: false, on: [] }
}

export function columnsOf(query: Query): readonly Output[] {
  return "branches" in query ? (query.branches[0] as Select).columns : query.columns
}

export function mapBranches(query: Query, replace: (select: Select) => Select): Query {
  return "branches" in query ? { branches: query.branches.map(replace) } : replace(query)
}

/** Returns the items, including those within groups. */
export function sourcesIn(items: readonly Item[]): Source[] {
  return items.flatMap((item) => (item.isGroup ? sourcesIn((item.rows as Select).from) : item))
}

/** Selects all columns of a query. Constants are repeated, because they take their type from their use. */
export function selectFrom(alias: string, query: Query): Select {
  const columns = columnsOf(query).map(({ name, node }) => ({
    name,
    node: "columns" in query && ["constant", "null"].includes(node.kind) ? node : reference(alias, name),
  }))
  return selectOf({ columns, from: [sourceOf(alias, query)] })
}

export function reference(alias: string, name: string): Selectable {
  return { kind: "field", operand: columnNode(alias), field: name }
}

export function isReference(node: Selectable): node is Reference {
  return node.kind === "field" && node.operand.kind === "column"
}

/** Whether the node is `(a, b, ...)`. */
export function isRow(node: Selectable): node is Extract<Selectable, { kind: "tuple" }> {
  return node.kind === "tuple" && node.elements.length > 1
}

export function isCallOf<Name extends string>(
  node: Selectable,
  ...names: Name[]
): node is FunctionNode<Selectable> & { name: { name: Name } } {
  return node.kind === "function" && node.name.keyspace === null && names.includes(node.name.name as Name)
}

/** Returns the expression with `alias.name` as `name`. */
export function withoutTables(root: Selectable): Selectable {
  return replaceOwn(root, (node) => (isReference(node) ? columnNode(node.field) : null))
}

/** Equal expressions have the same key. */
export function keyOf(node: Selectable): string {
  return JSON.stringify(withoutParentheses(node))
}

/** Replaces the expressions of one SELECT, but not those of the queries in its FROM. */
export function mapSelect(select: Select, replace: Replace): Select {
  const from = select.from.map(({ unnest, on, ...source }) => ({
    ...source,
    on: on.map(replace),
    ...(unnest === undefined ? {} : { unnest: { ...unnest, argument: replace(unnest.argument) } }),
  }))
  const [where, groupBy] = [select.where.map(replace), select.groupBy.map(replace)]
  return { ...mapResults(select, replace), from, where, groupBy }
}

/** Replaces the expressions that are evaluated after any grouping. */
export function mapResults({ spellings: _, ...select }: Select, replace: Replace): Select {
  const { distinctOn, qualify, orderBy } = select.ranking
  const columns = select.columns.map(({ name, node }) => ({ name, node: replace(node) }))
  const ranking = {
    ...select.ranking,
    ...(distinctOn && { distinctOn: distinctOn.map(replace) }),
    ...(qualify && { qualify: replace(qualify) }),
    ...(orderBy && { orderBy: orderBy.map((key) => ({ ...key, expression: replace(key.expression) })) }),
  }
  return { ...select, columns, having: select.having.map(replace), ranking }
}

export function resultsOf(select: Select): Selectable[] {
  const nodes: Selectable[] = []
  mapResults(select, (node) => (nodes[nodes.length] = node))
  return nodes
}

/** Like `replaceNodes`, but within a subquery it visits only the operand of ANY. `replaceQuery` gets the rest. */
export function replaceOwn(
  root: Selectable,
  replace: (node: Selectable) => Selectable | null,
  replaceQuery = (query: Query): Query => query,
): Selectable {
  return replaceNodes(root, (node) => {
    const replaced = replace(node)
    if (replaced !== null) return node === root ? replaced : asOperand(replaced)
    if (node.kind !== "subquery") return null
    const { test } = node
    const query = replaceQuery(node.query as Query)
    if (typeof test !== "object") return { ...node, query }
    return { ...node, query, test: { ...test, operand: replaceOwn(test.operand, replace, replaceQuery) } }
  })
}

/** Whether a node that `replaceOwn` visits passes the test. */
export function hasOwn(root: Selectable, test: (node: Selectable) => boolean): boolean {
  let isFound = false
  replaceOwn(root, (node) => {
    isFound ||= test(node)
    return isFound ? node : null
  })
  return isFound
}

export function hasSubquery(node: Selectable): boolean {
  return hasOwn(node, ({ kind }) => kind === "subquery")
}

export function isAggregateCall(node: Selectable): boolean {
  return isNativeAggregate(node) && !isWindowCall(node)
}

/** Such a function might return several rows, so its call must be refused even if its value is unused. */
export function isUnknownCall(node: Selectable): boolean {
  return node.kind === "function" && !isSqlCall(node) && !isWindowCall(node) && !isNative(node.name.name)
}

export function isGrouped(select: Select): boolean {
  const { groupBy, having } = select
  return groupBy.length + having.length > 0 || resultsOf(select).some((node) => hasOwn(node, isAggregateCall))
}

export function isRanked(select: Select): boolean {
  const { distinctOn, limit } = select.ranking
  return (distinctOn ?? limit) !== undefined || resultsOf(select).some((node) => hasOwn(node, isWindowCall))
}

/** Replaces the references to tables outside the expression. A null keeps the reference. */
export function replaceReferences(root: Selectable, replace: (node: Reference) => Selectable | null): Selectable {
  return replaceOwn(
    root,
    (node) => (isReference(node) ? (replace(node) ?? node) : null),
    (query) => replaceOuter(query, replace),
  )
}

/** Replaces the references to tables outside the query. */
export function replaceOuter<Q extends Query>(query: Q, replace: (node: Reference) => Selectable | null): Q {
  if ("branches" in query) return { ...query, branches: query.branches.map((each) => replaceOuter(each, replace)) }
  const from = query.from.map((source, at) => {
    if ("table" in source.rows) return source
    const earlier = query.from.slice(0, at)
    return { ...source, rows: replaceOuter(source.rows, (node) => (isIn(node, earlier) ? null : replace(node))) }
  })
  const ofOuter = (node: Reference): Selectable | null => (isIn(node, from) ? null : replace(node))
  return mapSelect({ ...query, from }, (node) => replaceReferences(node, ofOuter)) as Q
}

/** Returns the distinct references to tables outside an expression or a query. */
export function referencesOf(part: Selectable | Source["rows"]): Reference[] {
  const found = new Map<string, Reference>()
  const add = (node: Reference): null => {
    found.set(keyOf(node), node)
    return null
  }
  if ("kind" in part) replaceReferences(part, add)
  else if (!("table" in part)) replaceOuter(part, add)
  return [...found.values()]
}

/** Returns the names of the columns of one source that the SELECT uses, also within its other sources. */
export function usedColumns(select: Select, alias: string): string[] {
  const from = select.from.map((each) => (each.alias === alias ? { ...each, alias: "", rows: selectOf({}) } : each))
  return referencesOf({ ...select, from }).flatMap(({ operand, field }) => (operand.name === alias ? field : []))
}

export function isIn({ operand }: Reference, from: readonly Source[]): boolean {
  return from.some(({ alias }) => alias === operand.name)
}
