// Translates a SELECT on a base table into an equivalent SELECT on one of its views. This file makes the checks that
// need only the query and the view definition; checks on bound values are in implication.ts.
import type { CqlType } from "../../data/types/cql-type.ts"
import type { ColumnId, ColumnSchema, TableSchema, ViewDescriptor } from "../../data/schema/schema.ts"
import { shownTable } from "../../data/schema/shown-table.ts"
import { keyFormOf } from "../../data/types/key-form.ts"
import { quoteIdentifier, typeName } from "../../data/types/type-name.ts"
import { unwrappedKeyColumns, viewShape } from "../../data/entries/view-shape.ts"
import type { SelectStatement, Selector } from "../language/ast-dml.ts"
import type { Relation } from "../language/ast-relations.ts"
import type { CastNode, Selectable } from "../language/ast-terms.ts"
import { bareColumns, isCassandraAggregate, isViewFunctionCall } from "../select/run/select-having.ts"
import {
  columnNode,
  columnsIn,
  expressionCql,
  isSqlExpression,
  nodesIn,
  parseExpression,
  replaceNodes,
} from "../terms/expression-tree.ts"
import { overBase } from "../views/stored/source.ts"
import { underSemantics } from "../../data/schema/resolve-schema.ts"
import { wrappedIn } from "../views/plan/nullable-keys.ts"

type ColumnRelation = Extract<Relation, { readonly column: string }>

/** A normalized SELECT: all selectors are explicit and aliased, and every relation is on a single column. */
export interface Query extends SelectStatement {
  readonly selectors: readonly Selector[]
  readonly where: readonly ColumnRelation[]
}

export interface QueryOnView {
  readonly statement: Query
  /**
   * The base columns whose conditions were dropped because the view does not expose them. The caller must check that
   * the view's filters imply those conditions.
   */
  readonly unseen: ReadonlySet<string>
  /** True if the view may return null where an expression of the query would fail on the base table. */
  readonly hidesFailures: boolean
}

const OTHER_GROUPS = "it does not have the query's groups"
/** The rule of `asOnTable`. */
const SQL_AGGREGATES =
  "; a lookup uses only counts, exact sums of columns, and minima and maxima of exact numbers, texts and times"

/** Translates the query, or returns why the view cannot serve it. The translated statement may still fail to compile. */
export function queryOnView(query: Query, base: TableSchema, view: TableSchema): QueryOnView | string {
  const { groups, filters } = view.view as ViewDescriptor
  const incomplete = whyRowsMayBeMissing(query, base, view)
  if (incomplete !== null) return incomplete
  const exposedColumns = viewColumnsByExpression(base, view)
  const missing = new Set<string>()
  let hidesFailures = false
  const inView = (expression: Selectable): Selectable =>
    replaceNodes(expression, (node) => {
      // On the table, a name such as `length` means a user-defined function, and in the view a native one.
      const column = nodesIn(node).some(isViewFunctionCall) ? undefined : exposedColumns.get(expressionCql(node))
      if (column === undefined && node.kind === "column") missing.add(quoteIdentifier(node.name))
      if (column?.hidesFailures === true) hidesFailures = true
      return column?.node ?? null
    })
  const nameInView = (column: string): string =>
    (inView(columnNode(column)) as Extract<Selectable, { kind: "column" }>).name
  const compared = filters
    .filter(({ operator }) => operator !== "IS NOT NULL")
    .map(({ column }) => base.columnById[column]?.name)
  const dropped = query.where.filter(
    (relation) =>
      isComparison(relation) &&
      compared.includes(relation.column) &&
      !exposedColumns.has(expressionCql(columnNode(relation.column))),
  )
  const renamed: Query = {
    ...query,
    table: { keyspace: view.keyspace, name: view.name },
    selectors: query.selectors.map((selector) => ({ ...selector, selectable: inView(selector.selectable) })),
    where: query.where
      .filter((relation) => !dropped.includes(relation))
      .map((relation) => ({ ...relation, column: nameInView(relation.column) })),
    groupBy: query.groupBy.map(inView),
    orderBy: query.orderBy.map((ordering) => ({ ...ordering, column: nameInView(ordering.column) })),
  }
  const isNamed = ({ name }: ColumnSchema): boolean =>
    renamed.where.some((each) => each.column === valueName(view, name) && (each.kind === "in" || isEquality(each)))
  const caveat = groups !== undefined && view.semantics === "sql" ? SQL_AGGREGATES : ""
  if (missing.size > 0) return `it lacks a column or an aggregate for ${[...missing].join(", ")}${caveat}`
  if (groups?.isWhole !== true && !view.partitionKey.every(isNamed))
    return "the query does not restrict its whole partition key by = or IN"
  const statement = groups === undefined ? forRowView(renamed) : forGroupedView(renamed, view)
  if (typeof statement === "string") return statement
  return { statement, unseen: new Set(dropped.map(({ column }) => column)), hidesFailures }
}

export function isAggregating({ selectors, groupBy }: Query): boolean {
  return groupBy.length > 0 || selectors.some(({ selectable }) => nodesIn(selectable).some(isCassandraAggregate))
}

/**
 * Returns null if the view cannot be missing a matching row: the query's conditions guarantee a value for every column
 * that the view requires to be non-null, and key lookups in the view match the same values as the query does.
 */
function whyRowsMayBeMissing({ where }: Query, base: TableSchema, view: TableSchema): string | null {
  // The view omits rows in which a non-frozen collection or UDT is null, and no comparison rules those out.
  if (viewShape(view).nonEmpty.length > 0) return "it omits the rows in which a collection or user type is null"
  // `context` lists the base columns that the view adds to its key or filters on. It omits rows where one is null.
  const { context } = view.view as ViewDescriptor
  const keyColumns = unwrappedKeyColumns(view.view as ViewDescriptor)
  const compared = where.filter(isComparison).map(({ column }) => base.columnByName.get(column) as ColumnSchema)
  const isCompared = (id: ColumnId): boolean => compared.some((column) => column.id === id)
  // A partition with only static cells yields a result row on the base table, but has no row in the view.
  if (base.statics.length > 0 && compared.every(({ kind }) => kind === "partition_key"))
    return "it omits the partitions that have only static cells"
  // A filter for 1.5 matches 1.50, but partition keys, in the view or in the table, are compared by bytes.
  const isComparedByBytes = ({ id, kind, type }: ColumnSchema): boolean =>
    hasEqualForms(type) && (kind === "partition_key" || keyColumns.slice(0, view.partitionKey.length).includes(id))
  const open = context.find((pair) => !isCompared(pair.base))
  if (open !== undefined)
    return `the query does not restrict ${quoteIdentifier(base.columnById[open.base]?.name ?? "")}, which is in the view's key or conditions`
  const inexact = compared.find(isComparedByBytes)
  return inexact === undefined
    ? null
    : `a partition key compares the bytes of ${quoteIdentifier(inexact.name)}, not its value`
}

/** Whether equal values of the type may have different bytes, as 1.5 and 1.50 do. */
export function hasEqualForms(type: CqlType): boolean {
  return keyFormOf(type) !== null && typeName(type) !== "boolean"
}

/**
 * A column of the view. `hidesFailures` is true if it derives from a computed column, which is null when its expression
 * fails.
 */
interface ExposedColumn {
  readonly node: Selectable
  readonly hidesFailures: boolean
}

/**
 * Maps CQL expressions over the base table to the view columns that expose them. Computed columns themselves are
 * excluded, and so are SQL expressions: in a query on a table, their names can only mean user-defined functions.
 */
function viewColumnsByExpression(base: TableSchema, view: TableSchema): ReadonlyMap<string, ExposedColumn> {
  const selectors = view.view?.groups?.selectors
  const isComputed = (name: string): boolean => view.columnByName.get(name)?.computed !== undefined
  return new Map(
    shownTable(view)
      .columns.filter(({ computed }) => computed === undefined)
      .flatMap(({ id, name }) => {
        const key = view.view?.wrappedColumns?.find(({ column }) => column === name)?.key
        const expression =
          selectors === undefined
            ? columnNode(name)
            : key === undefined
              ? parseExpression(selectors[id] as string)
              : columnNode(key)
        const hidesFailures = columnsIn(expression).some(isComputed)
        const inherited = overBase(expression, view, underSemantics(base, view.semantics))
        const onTable = (key === undefined ? null : wrappedIn(inherited)) ?? inherited
        const node = view.semantics === "sql" ? asOnTable(name, onTable, base) : columnNode(name)
        return node === null || isSqlExpression(onTable)
          ? []
          : [[expressionCql(onTable), { node, hidesFailures }] as const]
      }),
  )
}

/**
 * Returns an expression over the column `name` of a view under 'sql' that has the value of its `definition` in a query on
 * the table, or null if there is none. There a sum keeps its type, and is 0 without values.
 */
function asOnTable(name: string, definition: Selectable, base: TableSchema): Selectable | null {
  if (definition.kind === "column" || definition.kind === "countRows") return columnNode(name)
  if (definition.kind !== "function" || definition.arguments[0]?.kind !== "column") return null
  const type = typeName((base.columnByName.get(definition.arguments[0].name) as ColumnSchema).type)
  const [call, isExact] = [definition.name.name, /^(\w*int|decimal)$/.test(type)]
  if (call === "sum" && isExact) {
    const cast = parseExpression(`CAST(coalesce(${quoteIdentifier(name)}, 0) AS ${type})`) as CastNode<Selectable>
    return { ...cast, narrowsSum: true }
  }
  const isSortedAlike = isExact || ["text", "ascii", "date", "time", "timestamp"].includes(type)
  return call === "count" || (["min", "max"].includes(call) && isSortedAlike) ? columnNode(name) : null
}

/** Returns the column by which queries restrict this key column, which may be its wrapper. */
function valueName({ view }: TableSchema, name: string): string {
  return view?.wrappedColumns?.find(({ key }) => key === name)?.column ?? name
}

/**
 * Finishes the translation for a view without GROUP BY. A plain column selected next to an aggregate shows the first
 * row's value, and the view has a different first row, so such a query is not rewritten.
 */
function forRowView(query: Query): Query | string {
  if (query.groupBy.length > 0) return OTHER_GROUPS
  const dependsOnOrder =
    isAggregating(query) && query.selectors.some(({ selectable }) => bareColumns(selectable).length > 0)
  return dependsOnOrder ? "a column beside an aggregate shows the first row, and the view has another order" : query
}

/**
 * Finishes the translation for a view with GROUP BY. The query must have the same groups as the view: each of the
 * view's key columns is either grouped by or restricted to one value.
 */
function forGroupedView(query: Query, view: TableSchema): Query | string {
  const { partitionKey, clustering } = shownTable(view)
  const key =
    view.view?.groups?.isWhole === true ? [] : [...partitionKey, ...clustering].map(({ name }) => valueName(view, name))
  const grouped = query.groupBy.map((node) => (node.kind === "column" ? node.name : ""))
  const fixed = query.where.filter(isEquality).map(({ column }) => column)
  if (
    !grouped.every((name) => key.includes(name)) ||
    !key.every((name) => grouped.includes(name) || fixed.includes(name))
  )
    return OTHER_GROUPS
  return { ...query, groupBy: [], isRewritten: true, isTotal: grouped.length === 0 }
}

function isComparison({ kind }: Relation): boolean {
  return kind === "comparison" || kind === "in"
}

export function isEquality(relation: Relation): boolean {
  return relation.kind === "comparison" && relation.operator === "="
}
