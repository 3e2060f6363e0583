// Recognizes the views and statements that Cassandra would accept, which keep its rules.
import type { ColumnDescriptor, TableDescriptor, ViewDescriptor } from "../../../data/schema/schema.ts"
import type { Dialect } from "../../../data/schema/dialect.ts"
import { conditionColumn } from "../../../data/entries/view-shape.ts"
import { RequestError, orRefusal } from "../../errors.ts"
import type { CreateViewStatement } from "../../language/ast-schema.ts"
import type { SelectQuery } from "../../language/ast-view-query.ts"
import { conditionOf } from "../../language/conditions.ts"
import { parseStatement } from "../../language/parse.ts"
import { storedRelations } from "../../language/parse-relations.ts"
import { selectorsOf, starsOf } from "../../language/query-tree.ts"
import { columnsIn, selectorName } from "../../terms/expression-tree.ts"

/** Returns true if Cassandra would accept the view, that is, it uses none of Belvedere's view extensions. */
export function isCassandraView(table: TableDescriptor, base: TableDescriptor): boolean {
  if (hasExpressions(table) || base.stage !== undefined) return false
  const { view, columns } = table
  const { groups, join, partOf, maintenance, semantics, newKeyColumns, filters, whereClause } = view as ViewDescriptor
  if ((groups ?? join ?? partOf ?? maintenance ?? semantics) !== undefined || newKeyColumns.length > 1) return false
  const baseKey = new Set(base.columns.filter(isInKey).map(({ id }) => id))
  if (!filters.every(({ column }) => baseKey.has(column))) return false
  const restricted = new Set(storedRelations(whereClause).map(({ column }) => column.text))
  return columns.filter(isInKey).every(({ name }) => restricted.has(name))
}

/** Whether the statement selects columns of one table under their own names, and gives them a key, in CQL's grammar. */
export function onlySelectsColumns({ isSql, query, primaryKey }: CreateViewStatement): boolean {
  if (isSql === true || primaryKey.partitionKey.length === 0) return false
  const select = query as SelectQuery
  return (
    select.from?.form === "table" &&
    select.groupBy.length === 0 &&
    select.having === undefined &&
    selectorsOf(select).every(({ selectable, alias }) => selectable.kind === "column" && alias === null)
  )
}

/**
 * Whether a CREATE statement, parsed in the grammar of `dialect`, needs no extension. `find` returns its table in FROM.
 * REQUIRES: the statement has no options, and is valid with the extensions.
 */
export function isCassandraStatement(
  text: string,
  find: (name: string) => TableDescriptor | undefined,
  dialect?: Dialect,
): boolean {
  const statement = orRefusal(() => parseStatement(text, undefined, dialect) as CreateViewStatement)
  if (statement instanceof RequestError || !onlySelectsColumns(statement)) return false
  const base = find(statement.baseTable.name)
  if (base?.view !== null || base.stage !== undefined) return false
  const query = statement.query as SelectQuery
  const key = [...statement.primaryKey.partitionKey, ...statement.primaryKey.clustering]
  const baseKey = base.columns.filter(isInKey).map(({ name }) => name)
  const namesIn = (where: SelectQuery["where"]): string[] => where.map(conditionOf).flatMap(columnsIn)
  const [selected, restricted] = [selectorsOf(query).map(selectorName), namesIn(query.where)]
  return (
    key.filter((name) => !baseKey.includes(name)).length <= 1 &&
    baseKey.every((name) => key.includes(name)) &&
    key.every((name) => restricted.includes(name) && (starsOf(query).length > 0 || selected.includes(name))) &&
    namesIn(query.where.filter(({ kind }) => kind !== "isNotNull")).every((name) => baseKey.includes(name))
  )
}

export function hasExpressions(table: TableDescriptor): boolean {
  return (table.view?.written ?? table.view?.computed ?? conditionColumn(table)) !== null
}

export function isInKey({ kind }: ColumnDescriptor): boolean {
  return kind === "partition_key" || kind === "clustering"
}
