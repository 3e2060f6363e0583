// Compiles what a SELECT on a top-N view needs besides its own clauses.
import type { InternalSizes } from "../../data/internal-sizes.ts"
import type { ColumnSchema, TableSchema, ViewRanking } from "../../data/schema.ts"
import { WHOLE_TABLE_KEY } from "../../data/view-groups.ts"
import { InvalidRequestError } from "../errors.ts"
import type { SelectStatement } from "../language/ast-dml.ts"
import type { Relation } from "../language/ast-relations.ts"
import { columnsTestedBy } from "../terms/expression-tree.ts"
import { ReadCondition } from "./read-condition.ts"
import type { SourceQuery } from "./select-definition.ts"

export interface RankingPlan {
  readonly table: TableSchema
  readonly ranking: ViewRanking
  /** Rows that fail this take no rank. */
  readonly condition: ReadCondition | null
  /** Rows that fail this keep their rank, but are not shown. */
  readonly filter: ReadCondition | null
  /** Whether the query reads the rank, so that rows need a cell for it. */
  readonly readsRank: boolean
  readonly sizes: InternalSizes
}

/** REQUIRES: the table is a top-N view. */
export function rankingPlan({ table, selection, filterColumns, sizes }: SourceQuery): RankingPlan {
  const ranking = table.view?.ranking as ViewRanking
  const filter = ranking.filter === undefined ? null : (table.columnById[ranking.filter] as ColumnSchema)
  return {
    table,
    ranking,
    sizes,
    condition: ReadCondition.of(table),
    filter: filter === null ? null : new ReadCondition(table, filter),
    readsRank: [...selection.fetched, ...filterColumns].some(
      (column) => column.id === ranking.column || column.computed?.sources.includes(ranking.column) === true,
    ),
  }
}

/**
 * Rewrites a query on a top-N view in terms of its key: a view without PARTITION BY has only one partition, and the
 * order of the ranks is the clustering order. Other queries are returned unchanged.
 */
export function selectOfRanked(query: SelectStatement, table: TableSchema): SelectStatement {
  const ranking = table.view?.ranking
  if (ranking === undefined) return query
  const key = table.partitionKey.map(({ name }) => name)
  const onKey = query.where.filter((relation) => columnsTestedBy(relation).some((name) => key.includes(name)))
  const value = { kind: "constant", type: "string", text: WHOLE_TABLE_KEY } as const
  const scope: Relation = { kind: "comparison", column: key[0] as string, operator: "=", value }
  const where = ranking.isWhole === true && onKey.length === 0 ? [scope, ...query.where] : query.where
  const orderBy = query.orderBy.flatMap((ordering) => {
    if (ordering.ann !== null || table.columnByName.get(ordering.column)?.id !== ranking.column) return [ordering]
    const isOnePartition = key.every((name) =>
      where.some((each) => each.kind === "comparison" && each.column === name && each.operator === "="),
    )
    if (!isOnePartition || query.orderBy.length > 1)
      throw new InvalidRequestError(
        `ORDER BY ${ordering.column} is only supported without other columns, and when the partition key is restricted by an EQ`,
      )
    const [first] = table.clustering
    if (first === undefined) return []
    // A hidden column cannot be named.
    if (first.hidden !== null) return [ordering]
    return [{ column: first.name, descending: first.reversed !== ordering.descending, ann: null }]
  })
  return { ...query, where, orderBy, allowFiltering: query.allowFiltering || slicesByRank(where, table, ranking) }
}

/** Whether WHERE names its partitions and tests the rank, but no other regular column. The view's limit bounds that read. */
function slicesByRank(where: readonly Relation[], table: TableSchema, ranking: ViewRanking): boolean {
  const named = where.flatMap((each) =>
    each.kind === "in" || (each.kind === "comparison" && each.operator === "=") ? each.column : [],
  )
  const regulars = where
    .flatMap(columnsTestedBy)
    .flatMap((name) => table.columnByName.get(name) ?? [])
    .filter(({ kind }) => kind === "regular")
  const testsRank = regulars.length > 0 && regulars.every(({ id }) => id === ranking.column)
  return testsRank && table.partitionKey.every(({ name }) => named.includes(name))
}
