// Rewrites the shorthands of a view definition into the form that is compiled and that DESCRIBE prints: qualified
// columns lose their table, and positions in GROUP BY become the selectors that they stand for.
import type { TableSchema } from "../../data/schema.ts"
import { InvalidRequestError } from "../errors.ts"
import type { Relation } from "../language/ast-relations.ts"
import { type CreateViewStatement, QUALIFIER_MARK, type ViewQuery } from "../language/ast-schema.ts"
import type { Selectable } from "../language/ast-terms.ts"
import { relationsOf } from "../language/conditions.ts"
import {
  columnNode,
  expressionCql,
  parseExpression,
  replaceNodes,
  selectorName,
  withoutQualifier,
} from "../terms/expression-tree.ts"
import { hasAggregate } from "../select/select-having.ts"

/** `from` is the first table or view in FROM. Throws InvalidRequestError. */
export function withoutShorthands(statement: CreateViewStatement, from: TableSchema): CreateViewStatement {
  const { join, alias } = statement
  if (join !== undefined) {
    const tables = [join.leftAlias ?? from.name, ...join.steps.map((step) => step.alias ?? step.table.name)]
    return { ...statement, where: rewritten(statement.where, (node) => withQualifiedNames(node, tables)) }
  }
  // If a column is named like its table, `t.f` is a field of that column.
  const isField = alias === undefined && from.columnByName.get(from.name)?.type.kind === "udt"
  const plain = withPlainKey(isField ? statement : unqualified(statement, alias ?? from.name), alias ?? from.name)
  return { ...plain, groupBy: plain.groupBy.map((node) => withoutPosition(node, plain)) }
}

/** Returns the name under which the statement selects a column of FROM, or null if it does not. */
export function selectedName({ selectors }: CreateViewStatement, column: string): string | null {
  if (selectors === null) return column
  const found = selectors.find(({ selectable }) => selectable.kind === "column" && selectable.name === column)
  return found === undefined ? null : selectorName(found)
}

function unqualified(statement: CreateViewStatement, table: string): CreateViewStatement {
  return withExpressions(statement, (node) => withoutQualifier(node, table))
}

/** Applies `plain`, which removes qualifiers, to the expressions of one SELECT. */
export function withExpressions<Query extends ViewQuery>(
  statement: Query,
  plain: (node: Selectable) => Selectable,
): Query {
  const { distinctOn, qualify, orderBy } = statement
  // Other texts stay as they were written, because default column names are derived from them.
  const isQualified = (node: Selectable): boolean => expressionCql(plain(node)) !== expressionCql(node)
  const plainText = (text: string): string => expressionCql(plain(parseExpression(text)))
  const selectors = statement.selectors?.map((each) =>
    isQualified(each.selectable)
      ? { ...each, selectable: plain(each.selectable), text: expressionCql(plain(each.selectable)) }
      : each,
  )
  const having = statement.having?.map((each) =>
    isQualified(each.operand) ? { ...each, operand: plain(each.operand), text: plainText(each.text) } : each,
  )
  return {
    ...statement,
    selectors: selectors ?? null,
    where: rewritten(statement.where, plain),
    groupBy: statement.groupBy.map(plain),
    ...(having === undefined ? {} : { having }),
    ...(distinctOn === undefined ? {} : { distinctOn: distinctOn.map(plain) }),
    ...(qualify === undefined ? {} : { qualify: plain(qualify) }),
    ...(orderBy === undefined
      ? {}
      : { orderBy: orderBy.map((key) => ({ ...key, expression: plain(key.expression) })) }),
  }
}

/** Removes the qualifier `table` from PRIMARY KEY and CLUSTERING ORDER BY. */
export function withPlainKey(statement: CreateViewStatement, table: string): CreateViewStatement {
  return withKeyNames(statement, (name) => {
    const [qualifier, column] = name.split(QUALIFIER_MARK)
    if (column === undefined) return name
    if (qualifier === table) return selectedName(statement, column) ?? column
    throw new InvalidRequestError(`Undefined column name ${qualifier}.${column}: the table in FROM is called ${table}`)
  })
}

export function withKeyNames(statement: CreateViewStatement, plain: (name: string) => string): CreateViewStatement {
  const { partitionKey, clustering } = statement.primaryKey
  return {
    ...statement,
    primaryKey: { partitionKey: partitionKey.map(plain), clustering: clustering.map(plain) },
    clusteringOrder: statement.clusteringOrder.map((each) => ({ ...each, column: plain(each.column) })),
  }
}

/** The parser reads `t.a = 1` as a predicate on a field. Once `t.a` is a column, it is an ordinary relation. */
function rewritten(where: readonly Relation[], rewrite: (node: Selectable) => Selectable): Relation[] {
  return where.flatMap((each) => (each.kind === "predicate" ? relationsOf(rewrite(each.expression)) : [each]))
}

function withQualifiedNames(expression: Selectable, tables: readonly string[]): Selectable {
  return replaceNodes(expression, (node) =>
    node.kind === "field" && node.operand.kind === "column" && tables.includes(node.operand.name)
      ? columnNode(node.operand.name + QUALIFIER_MARK + node.field)
      : null,
  )
}

function withoutPosition(node: Selectable, { selectors }: CreateViewStatement): Selectable {
  if (node.kind !== "constant" || !/^-?\d+$/.test(expressionCql(node))) return node
  const selector = selectors?.[Number(node.text) - 1]
  if (selector === undefined) throw new InvalidRequestError(`GROUP BY position ${node.text} is not in the select list`)
  return hasAggregate(selector.selectable) ? selector.selectable : columnNode(selectorName(selector))
}
