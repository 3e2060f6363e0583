// Completes the descriptor of a top-N view (ranked-view.ts) with the rank, the columns that are computed from it, and
// the conditions on ranked rows. None of them stores cells.
import { isMultiCell } from "../../../data/cql-type.ts"
import { resolveTable } from "../../../data/resolve-schema.ts"
import type {
  ColumnDescriptor,
  ColumnId,
  Schema,
  TableDescriptor,
  TableSchema,
  ViewDescriptor,
  ViewRanking,
  WrittenView,
} from "../../../data/schema.ts"
import { nativeType } from "../../../data/types/type-name.ts"
import { baseColumnOf } from "../../../data/view-shape.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { allOf } from "../../language/conditions.ts"
import { isRankingCall } from "../../language/parse-windows.ts"
import { checkedType, computationOf } from "../../select/computation.ts"
import { columnNode, columnsIn, expressionCql, parseExpression, replaceNodes } from "../../terms/expression-tree.ts"
import { freeze } from "../../values/types.ts"
import { checkColumnName } from "../../catalog/columns.ts"
import { withKeyPrefixByValue } from "../stored/keys-by-value.ts"
import { hiddenName } from "./columns.ts"
import { withMasksOf } from "../stored/masks.ts"
import { asConjunct, checkBoolean } from "./predicates.ts"
import { baseWithElements, overBase, userFunctionNames } from "./source.ts"

/** Expressions are over the columns of FROM and the rank, as in flat-query.ts. */
export interface RankDefinition {
  readonly ranking: Pick<ViewRanking, "function" | "limit" | "orderColumns" | "isWhole">
  /** The selected columns that depend on the rank. */
  readonly columns: ReadonlyMap<string, Selectable>
  /** The conditions on ranked rows, besides the limit. */
  readonly conditions: readonly Selectable[]
}

interface RankScope {
  /** The columns of the rows to rank, by their names in resolved expressions. */
  readonly sources: ReadonlyMap<string, ColumnId>
  readonly resolve?: (node: Selectable) => Selectable
  /** Formats an expression for DESCRIBE. */
  readonly textOf: (node: Selectable) => string
}

type Content = Pick<ColumnDescriptor, "type" | "computed">

/** Returns the columns of FROM that the view must store for `withRanking`. */
export function rankInputs({ columns, conditions }: RankDefinition): string[] {
  return [...new Set([...columns.values(), ...conditions].flatMap(columnsIn))]
}

/** `rows` is the view that stores the rows. Throws InvalidRequestError. */
export function withRanking(
  rows: TableDescriptor,
  rank: RankDefinition,
  from: TableSchema,
  schema: Schema,
): TableDescriptor {
  const { baseTable, unnest } = rows.view as ViewDescriptor
  const base = baseWithElements(schema.tableById(baseTable) as TableSchema, unnest)
  const rankedBy = resolveTable(rows).partitionKey.length + rank.ranking.orderColumns
  const table = withKeyPrefixByValue(rows, base.descriptor, rankedBy, "source")
  const view = table.view as ViewDescriptor
  const sources = new Map<string, ColumnId>()
  for (const { id } of table.columns) {
    const name = base.columnById[baseColumnOf(view, id) ?? -1]?.name
    if (name !== undefined && !sources.has(name)) sources.set(name, id)
  }
  const scope: RankScope = { sources, resolve: (node) => overBase(node, from, base), textOf: expressionCql }
  const { columns, ranking, selectors } = rankColumns(table, rank, scope, schema)
  const written = view.written as WrittenView
  return withMasksOf(base.descriptor, {
    ...table,
    columns,
    nextColumnId: columns.length,
    view: { ...view, written: { ...written, selectors: [...written.selectors, ...selectors] }, ranking },
  })
}

/** Returns the columns of `table` followed by the new ones, and the selectors of the latter. Throws InvalidRequestError. */
export function rankColumns(
  table: TableDescriptor,
  rank: RankDefinition,
  { sources, resolve = (node) => node, textOf }: RankScope,
  schema: Schema,
): { columns: ColumnDescriptor[]; ranking: ViewRanking; selectors: WrittenView["selectors"] } {
  const columns = [...table.columns]
  const add = (name: string | null, content: Content): ColumnDescriptor => {
    const id = columns.length
    const naming =
      name === null ? { name: hiddenName("rank", String(id)), hidden: "rank" as const } : { name, hidden: null }
    if (name !== null) checkColumnName(name)
    columns.push({ id, ...naming, kind: "regular", position: -1, reversed: false, ...content })
    return columns[id] as ColumnDescriptor
  }
  const [rankName = null] = [...rank.columns].find(([, node]) => isRankingCall(node)) ?? []
  const column = add(rankName, { type: nativeType("bigint") })
  const compile = compilerFor(table, column, sources, schema)
  for (const [name, node] of rank.columns) if (name !== rankName) add(name, compile(resolve(node)))
  let ranking: ViewRanking = { ...rank.ranking, column: column.id }
  if (rank.conditions.length > 0) {
    const condition = allOf(rank.conditions.map(asConjunct))
    const filter = add(null, compile(resolve(condition)))
    checkBoolean(filter.type, textOf(condition))
    ranking = { ...ranking, filter: filter.id, filterText: textOf(condition) }
  }
  return { columns, ranking, selectors: [...rank.columns].map(([name, node]) => ({ name, text: textOf(node) })) }
}

/** Returns a function that compiles an expression over `sources` and the rank into a computed column of `table`. */
function compilerFor(
  table: TableDescriptor,
  rank: ColumnDescriptor,
  sources: RankScope["sources"],
  schema: Schema,
): (node: Selectable) => Content {
  let rankName = rank.hidden === null ? rank.name : "rank"
  while (sources.has(rankName)) rankName += "_"
  const columnByName = new Map<string, ColumnDescriptor>([[rankName, { ...rank, name: rankName, hidden: null }]])
  const scope = { ...resolveTable(table), columnByName }
  for (const [name, id] of sources)
    columnByName.set(name, { ...(scope.columnById[id] as ColumnDescriptor), name, hidden: null })
  return (expression) => {
    const named = replaceNodes(expression, (node) => (isRankingCall(node) ? columnNode(rankName) : null))
    // Nodes evaluate the stored text, so it must fit the parser's limits.
    const type = checkedType(parseExpression(expressionCql(named)), scope, userFunctionNames(schema, table.keyspace))
    return { type: isMultiCell(type) ? freeze(type) : type, computed: computationOf(named, scope) }
  }
}
