// CREATE MATERIALIZED VIEW with a ranking over a join, or with a join in a subquery. It is a join whose partitions are
// those of the ranking, and whose clustering starts with its order (join-prefix.ts). Readers number the joined rows.
import { resolveTable } from "../../data/resolve-schema.ts"
import type { Schema, TableDescriptor, ViewDescriptor, ViewJoin, WrittenView } from "../../data/schema.ts"
import { rowsTable } from "../../data/shown-table.ts"
import { NeedsStageError } from "../errors.ts"
import type { CreateViewStatement, JoinClause } from "../language/ast-schema.ts"
import { relationsOf } from "../language/conditions.ts"
import { checkedType } from "../select/computation.ts"
import { columnNode } from "../terms/expression-tree.ts"
import { checkFlattenable } from "./flat-query-checks.ts"
import { type Ranking, flatQuery, usesRank } from "./flat-query.ts"
import { JoinPrefix } from "./place/join-prefix.ts"
import { type JoinScope, qualifiedCql } from "./join-scope.ts"
import { JoinSelection, type OverJoin, asWritten } from "./over-join.ts"
import { type RankDefinition, rankColumns, rankInputs } from "./emit/ranking.ts"
import { rankLimit } from "./place/rank-limit.ts"
import { type Key, checkWrittenKey } from "./ranked-view.ts"
import { hiddenName } from "./emit/columns.ts"
import { withKeyNames, withPlainKey } from "./view-shorthands.ts"

/** `join` is that of the innermost FROM. Throws InvalidRequestError. */
export function flatJoin(written: CreateViewStatement, join: JoinClause, scope: JoinScope, schema: Schema): OverJoin {
  checkFlattenable(written)
  const statement = written.alias === undefined ? written : withPlainKey(written, written.alias)
  const { kind, view, ifNotExists, baseTable, compactStorage, properties, primaryKey, clusteringOrder } = statement
  const { ranking, qualify, columns, where } = flatQuery(statement, scope.both, view.name, scope)
  const unranked = [...columns].filter(([, node]) => !usesRank(node))
  const rows = new JoinSelection(scope, unranked, columns.keys())
  const definition: CreateViewStatement = {
    kind,
    view,
    ifNotExists,
    baseTable,
    compactStorage,
    properties,
    primaryKey,
    clusteringOrder,
    join,
    isSql: true,
    selectors: rows.selectors,
    where: where.flatMap((node) => relationsOf(asWritten(node, scope))),
    groupBy: [],
  }
  if (ranking === null) return { definition, finish: (table) => table }
  const { limit, rest } = rankLimit(qualify)
  const { orderColumns, ...key } = addKey(rows, ranking, new JoinPrefix(definition, scope), scope)
  checkWrittenKey(
    withKeyNames(definition, (name) => rows.keyName(name)),
    key,
  )
  const rank: RankDefinition = {
    ranking: { function: ranking.function, limit, orderColumns },
    columns: new Map([...columns].filter(([, node]) => usesRank(node))),
    conditions: rest,
  }
  const visible = new Set(rows.columns.keys())
  const inputs = new Map(rankInputs(rank).map((name) => [name, rows.select(columnNode(name), name)]))
  return {
    definition: { ...definition, ...key, selectors: rows.selectors },
    finish: (table) => withJoinRanking(table, rank, inputs, visible, schema),
  }
}

/** Derives the view's key, and adds its unselected columns to `rows`. */
function addKey(
  rows: JoinSelection,
  { partitionBy, orderBy }: Ranking,
  prefix: JoinPrefix,
  scope: JoinScope,
): Key & { orderColumns: number } {
  // Determined terms are omitted, so no later step would report their mistakes.
  for (const node of [...partitionBy, ...orderBy.map(({ expression }) => expression)])
    if (node.kind !== "column") checkedType(node, scope.both, [])
  const partitionKey = partitionBy.filter((node) => prefix.addJoinKey(node)).map((node) => rows.select(node))
  if (partitionKey.length === 0 || partitionBy.some((node) => prefix.addClustering(node)))
    throw new NeedsStageError(
      "A materialized view can rank a join only within its join key: " +
        `write PARTITION BY ${prefix.keyText} or DISTINCT ON (${prefix.keyText})`,
    )
  const order = orderBy.filter(({ expression }) => prefix.addClustering(expression))
  const terms = order.map(({ expression }) => expression)
  const ties = prefix.complete(terms, "rank").map(({ fullName }) => columnNode(fullName))
  const clusteringOrder = [...terms, ...ties].map((node, index) => ({
    column: rows.select(node),
    descending: order[index]?.descending ?? false,
  }))
  const clustering = clusteringOrder.map(({ column }) => column)
  return { primaryKey: { partitionKey, clustering }, clusteringOrder, orderColumns: order.length }
}

/** `inputs` maps the full names in `rank` to columns of the join. Those that are not `visible` become hidden. */
function withJoinRanking(
  table: TableDescriptor,
  rank: RankDefinition,
  inputs: ReadonlyMap<string, string>,
  visible: ReadonlySet<string>,
  schema: Schema,
): TableDescriptor {
  const view = table.view as ViewDescriptor
  const rows = rowsTable(resolveTable(table))
  const sources = [...inputs].map(([fullName, name]) => {
    const column = rows.columnByName.get(name)
    // A computed column cannot be the source of another. This one only copies its own source.
    return [fullName, (column?.computed?.sources[0] ?? column?.id) as number] as const
  })
  const ranked = rankColumns(rows.descriptor, rank, { sources: new Map(sources), textOf: qualifiedCql }, schema)
  const added = new Set([...inputs.values()].filter((name) => !visible.has(name)))
  const columns = ranked.columns.map((column) =>
    added.has(column.name) ? { ...column, name: hiddenName("rank", column.name), hidden: "source" as const } : column,
  )
  const written = view.written as WrittenView
  const selectors = [...written.selectors.filter(({ name }) => !added.has(name)), ...ranked.selectors]
  const join = { ...(view.join as ViewJoin), columns }
  return { ...table, view: { ...view, join, written: { ...written, selectors }, ranking: ranked.ranking } }
}
