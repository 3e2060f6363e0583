// CREATE MATERIALIZED VIEW with UNNEST, hop() or tumble().
//
// The view is compiled like any other, against a FROM that has one row for each element: the element's columns are
// added, and its path extends the primary key. Groups, rankings and subqueries therefore need no cases of their own.
import { isMultiCell } from "../../data/cql-type.ts"
import { resolveTable } from "../../data/resolve-schema.ts"
import type { ColumnDescriptor, Schema, TableDescriptor, TableSchema } from "../../data/schema.ts"
import { quoteIdentifier } from "../../data/types/type-name.ts"
import { ELEMENT_PATH, ELEMENT_VALUE } from "../../data/view-shape.ts"
import { InvalidRequestError } from "../errors.ts"
import { type CreateViewStatement, QUALIFIER_MARK, type UnnestClause, type ViewQuery } from "../language/ast-schema.ts"
import type { Selectable } from "../language/ast-terms.ts"
import { columnNode, expressionCql, replaceNodes, selectorOf } from "../terms/expression-tree.ts"
import { checkColumnName } from "../catalog/columns.ts"
import { WINDOW_END, elementsOf } from "./bind/element-columns.ts"
import { withExpressions, withKeyNames } from "./view-shorthands.ts"
import { type Unnesting, ViewSource } from "./emit/source.ts"

export interface UnnestedView {
  readonly statement: CreateViewStatement
  readonly from: TableDescriptor
  readonly unnesting: Unnesting | null
}

/** `table` is the table or view in the innermost FROM. Throws InvalidRequestError. */
export function unnestedView(statement: CreateViewStatement, table: TableDescriptor, schema: Schema): UnnestedView {
  let inner: ViewQuery = statement
  while (inner.subquery !== undefined) inner = inner.subquery
  if (inner.unnest === undefined) return { statement, from: table, unnesting: null }
  const source = new ViewSource(resolveTable(table), schema, null)
  const alias = inner.alias ?? table.name
  const clause = { ...inner.unnest, argument: unqualified(inner.unnest.argument, inner, source.from) }
  const { type } = checkedArgument(clause, source)
  const { columns, ...hop } = elementsOf(clause, type)
  const from = widened(source.from, columns)
  const collection = isMultiCell(type) && clause.argument.kind === "column" ? clause.argument.name : null
  const rewritten = <Query extends ViewQuery>(query: Query): Query =>
    query.subquery === undefined
      ? plainQuery(query, clause, resolveTable(from), collection)
      : { ...query, subquery: rewritten(query.subquery) }
  return {
    statement: withKeyNames(rewritten(statement), (name) => {
      const [qualifier, column] = name.split(QUALIFIER_MARK)
      return column !== undefined && qualifier === clause.alias ? alias + QUALIFIER_MARK + column : name
    }),
    from,
    unnesting: {
      ...hop,
      columns: columns.filter(({ id }) => id !== WINDOW_END).toSorted((a, b) => a.id - b.id),
      written: { argument: expressionCql(clause.argument), names: clause.names },
    },
  }
}

function checkedArgument({ argument, names }: UnnestClause, source: ViewSource): ColumnDescriptor {
  const { from, base } = source
  if (from.view?.unnest !== undefined)
    throw new InvalidRequestError(
      `Materialized view '${from.name}' already has UNNEST or windows, and a view can have only one: ` +
        "select from its table, or group by floor(time, 10s) for windows that do not overlap",
    )
  if (base.descriptor.nextColumnId > WINDOW_END)
    throw new InvalidRequestError(`UNNEST and windows need a table with at most ${WINDOW_END} columns`)
  for (const [at, name] of names.entries()) {
    checkColumnName(name)
    if (from.columnByName.has(name) || names.indexOf(name) < at)
      throw new InvalidRequestError(
        `FROM has two columns ${quoteIdentifier(name)}: choose another name, or select from a view that renames the column`,
      )
  }
  const column = source.resolve(argument, "")
  const inputs = source.sourcesOf(column.id)
  if (inputs.length === 0 && from.view?.isBranch === true)
    throw new InvalidRequestError(
      `UNNEST and windows cannot use ${expressionCql(argument)}, which is a constant in a branch of UNION ALL: use them inside the other branches`,
    )
  if (inputs.length === 0 || inputs.some(({ kind }) => kind === "static"))
    throw new InvalidRequestError(
      `UNNEST and windows cannot use a constant or a static column (got ${expressionCql(argument)}): use a regular column`,
    )
  return column
}

function widened({ descriptor, clustering }: TableSchema, elements: readonly ColumnDescriptor[]): TableDescriptor {
  const added = elements.map((column): ColumnDescriptor =>
    column.id === ELEMENT_PATH ? { ...column, kind: "clustering", position: clustering.length } : column,
  )
  return { ...descriptor, columns: [...descriptor.columns, ...added], nextColumnId: ELEMENT_VALUE + 1 }
}

/** Removes qualifiers and expands `*`. `collection` is the non-frozen column that is unnested, which views cannot store. */
function plainQuery<Query extends ViewQuery>(
  query: Query,
  { names, isOutsideStar }: UnnestClause,
  from: TableSchema,
  collection: string | null,
): Query {
  const { hasStar, ...plain } = withExpressions(query, (node) => unqualified(node, query, from))
  const starred = (plain.selectors === null || hasStar === true ? from.columns : [])
    .filter(({ name }) => name !== collection && !(isOutsideStar === true && names.includes(name)))
    .map(({ name }) => selectorOf(columnNode(name), name))
  const where = plain.where.filter((each) => each.kind !== "isNotNull" || each.column !== collection)
  return { ...(plain as Query), where, selectors: [...starred, ...(plain.selectors ?? [])] }
}

/** If a column of a user type is named like a qualifier, `t.f` is a field of that column. */
function unqualified(expression: Selectable, { alias, unnest }: ViewQuery, from: TableSchema): Selectable {
  return replaceNodes(expression, (node) => {
    if (node.kind !== "field" || node.operand.kind !== "column") return null
    const { name } = node.operand
    const isQualifier = name === (alias ?? from.name) || (name === unnest?.alias && unnest.names.includes(node.field))
    return isQualifier && from.columnByName.get(name)?.type.kind !== "udt" ? columnNode(node.field) : null
  })
}
