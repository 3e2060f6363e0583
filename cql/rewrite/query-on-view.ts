// A SELECT on a table as the SELECT on one of its views that has the same rows, as far as the text of both can tell.
import type { CqlType } from "../../data/cql-type.ts"
import type { ColumnId, ColumnSchema, TableSchema, ViewDescriptor } from "../../data/schema.ts"
import { shownTable } from "../../data/shown-table.ts"
import { keyFormOf } from "../../data/types/key-form.ts"
import { typeName } from "../../data/types/type-name.ts"
import { viewShape } from "../../data/view-shape.ts"
import type { SelectStatement, Selector } from "../language/ast-dml.ts"
import type { Relation } from "../language/ast-relations.ts"
import type { Selectable } from "../language/ast-terms.ts"
import { bareColumns, hasAggregate } from "../select/select-having.ts"
import { columnNode, columnsIn, expressionCql, parseExpression, replaceNodes } from "../select/expression-tree.ts"
import { overBase } from "../schema/view-source.ts"

type ColumnRelation = Extract<Relation, { readonly column: string }>

/** A SELECT with its selectors spelled out and aliased, and relations of single columns only. */
export interface Query extends SelectStatement {
  readonly selectors: readonly Selector[]
  readonly where: readonly ColumnRelation[]
}

export interface QueryOnView {
  readonly statement: Query
  /** Columns of the table whose conditions are left out, since the view does not show them. Its own must say the same. */
  readonly unseen: ReadonlySet<string>
  /** The view has null where an expression of the query would fail on the table. */
  readonly hidesFailures: boolean
}

/** Null: the view lacks rows or columns, or no partition of it is named. The result may yet fail to compile. */
export function queryOnView(query: Query, base: TableSchema, view: TableSchema): QueryOnView | null {
  const { groups, filters } = view.view as ViewDescriptor
  if (!hasAllRows(query, base, view)) return null
  const shown = shownAs(base, view)
  let isComplete = true
  let hidesFailures = false
  const inView = (expression: Selectable): Selectable =>
    replaceNodes(expression, (node) => {
      const column = shown.get(expressionCql(node))
      if (column === undefined && node.kind === "column") isComplete = false
      if (column?.hidesFailures === true) hidesFailures = true
      return column === undefined ? null : columnNode(column.name)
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
      !shown.has(expressionCql(columnNode(relation.column))),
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
    renamed.where.some((each) => each.column === name && (each.kind === "in" || isEquality(each)))
  if (!isComplete || (groups?.isWhole !== true && !view.partitionKey.every(isNamed))) return null
  const statement = groups === undefined ? ofRows(renamed) : isAggregating(query) ? ofGroups(renamed, view) : null
  return statement === null ? null : { statement, unseen: new Set(dropped.map(({ column }) => column)), hidesFailures }
}

export function isAggregating({ selectors, groupBy }: Query): boolean {
  return groupBy.length > 0 || selectors.some(({ selectable }) => hasAggregate(selectable))
}

/** Every column that the view needs a value of has one by the query's conditions, and its keys compare as they would. */
function hasAllRows({ where }: Query, base: TableSchema, view: TableSchema): boolean {
  if (viewShape(view).nonEmpty.length > 0) return false
  const { context, keyColumns } = view.view as ViewDescriptor
  const compared = where.filter(isComparison).map(({ column }) => base.columnByName.get(column) as ColumnSchema)
  const isCompared = (id: ColumnId): boolean => compared.some((column) => column.id === id)
  // A partition with nothing but static cells counts as a row of the table.
  if (base.statics.length > 0 && compared.every(({ kind }) => kind === "partition_key")) return false
  // A filter finds 1.50 by 1.5; a partition key, here or in the table, does not.
  const goesByBytes = ({ id, kind, type }: ColumnSchema): boolean =>
    hasEqualForms(type) && (kind === "partition_key" || keyColumns.slice(0, view.partitionKey.length).includes(id))
  return context.every((pair) => isCompared(pair.base)) && !compared.some(goesByBytes)
}

/** Whether equal values of the type may have different bytes, as 1.5 and 1.50 do. */
export function hasEqualForms(type: CqlType): boolean {
  return keyFormOf(type) !== null && typeName(type) !== "boolean"
}

/** A column of the view, and whether it comes from a computed column, which is null where its expression fails. */
interface ShownColumn {
  readonly name: string
  readonly hidesFailures: boolean
}

/** The view's columns by what they are of the table, as CQL. Computed columns themselves are not among them. */
function shownAs(base: TableSchema, view: TableSchema): ReadonlyMap<string, ShownColumn> {
  const selectors = view.view?.groups?.selectors
  const isComputed = (name: string): boolean => view.columnByName.get(name)?.computed !== undefined
  return new Map(
    shownTable(view)
      .columns.filter(({ computed }) => computed === undefined)
      .map(({ id, name }) => {
        const expression = selectors === undefined ? columnNode(name) : parseExpression(selectors[id] as string)
        const hidesFailures = columnsIn(expression).some(isComputed)
        return [expressionCql(overBase(expression, view, base)), { name, hidesFailures }]
      }),
  )
}

/** A column beside an aggregate shows the first row, which is another one in the view. */
function ofRows(query: Query): Query | null {
  const dependsOnOrder =
    isAggregating(query) && query.selectors.some(({ selectable }) => bareColumns(selectable).length > 0)
  return query.groupBy.length > 0 || dependsOnOrder ? null : query
}

/** The query must have the view's groups: each column of their key is grouped by, or has one value. */
function ofGroups(query: Query, view: TableSchema): Query | null {
  const { partitionKey, clustering } = shownTable(view)
  const key = view.view?.groups?.isWhole === true ? [] : [...partitionKey, ...clustering].map(({ name }) => name)
  const grouped = query.groupBy.map((node) => (node.kind === "column" ? node.name : ""))
  const fixed = query.where.filter(isEquality).map(({ column }) => column)
  if (
    !grouped.every((name) => key.includes(name)) ||
    !key.every((name) => grouped.includes(name) || fixed.includes(name))
  )
    return null
  return { ...query, groupBy: [], isRewritten: true, isTotal: grouped.length === 0 }
}

function isComparison({ kind }: Relation): boolean {
  return kind === "comparison" || kind === "in"
}

export function isEquality(relation: Relation): boolean {
  return relation.kind === "comparison" && relation.operator === "="
}
