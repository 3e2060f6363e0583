// Completes the descriptor of a top-N view (place/ranking.ts) with the rank, the columns that are computed from it, and
// the conditions on ranked rows. None of them stores cells.
import { isMultiCell } from "../../../data/cql-type.ts"
import { resolveTable, underSemantics } from "../../../data/resolve-schema.ts"
import type {
  ColumnDescriptor,
  ColumnId,
  Schema,
  TableDescriptor,
  TableSchema,
  ViewDescriptor,
  ViewJoin,
  ViewRanking,
  WrittenView,
} from "../../../data/schema.ts"
import { rowsTable } from "../../../data/shown-table.ts"
import { nativeType } from "../../../data/types/type-name.ts"
import { baseColumnOf } from "../../../data/view-shape.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { allOf } from "../../language/conditions.ts"
import { isRankingCall } from "../../language/parse-windows.ts"
import { checkedType, computationOf } from "../../select/computation.ts"
import { columnNode, expressionCql, parseExpression, replaceNodes } from "../../terms/expression-tree.ts"
import { freeze } from "../../values/types.ts"
import { checkColumnName, hiddenName } from "../../catalog/columns.ts"
import type { Layout, Rank } from "../place/layout.ts"
import { qualifiedCql } from "../plan/join.ts"
import { withKeyPrefixByValue } from "../stored/keys-by-value.ts"
import { withMasksOf } from "../stored/masks.ts"
import { asConjunct, checkBoolean } from "./predicates.ts"
import { baseWithElements, overBase, userFunctionNames } from "../stored/source.ts"

interface RankScope {
  /** The columns of the rows to rank, by their names in resolved expressions. */
  readonly sources: ReadonlyMap<string, ColumnId>
  readonly resolve?: (node: Selectable) => Selectable
  /** Formats an expression for DESCRIBE. */
  readonly textOf: (node: Selectable) => string
}

type Content = Pick<ColumnDescriptor, "type" | "computed">

/** `rows` is the view that stores the rows. Throws InvalidRequestError. */
export function withRanking(rows: TableDescriptor, rank: Rank, from: TableSchema, schema: Schema): TableDescriptor {
  const { baseTable, unnest } = rows.view as ViewDescriptor
  const base = baseWithElements(underSemantics(schema.tableById(baseTable) as TableSchema, from.semantics), unnest)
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

/** The ranking of a join refers to the joined rows, not to the side that the view's own table stores. */
export function withJoinRanking(
  table: TableDescriptor,
  { selectors: selected }: Layout,
  rank: Rank,
  schema: Schema,
): TableDescriptor {
  const view = table.view as ViewDescriptor
  const rows = rowsTable(resolveTable(table))
  const sources = rank.inputs.map((fullName) => {
    const selector = selected?.find(({ selectable }) => selectable.kind === "column" && selectable.name === fullName)
    const column = rows.columnByName.get(selector?.alias ?? fullName)
    // A computed column cannot be the source of another. This one only copies its own source.
    return [fullName, (column?.computed?.sources[0] ?? column?.id) as number] as const
  })
  const ranked = rankColumns(rows.descriptor, rank, { sources: new Map(sources), textOf: qualifiedCql }, schema)
  const columns = ranked.columns.map((column) =>
    rank.hidden.has(column.name)
      ? { ...column, name: hiddenName("rank", column.name), hidden: "source" as const }
      : column,
  )
  const written = view.written as WrittenView
  const selectors = [...written.selectors.filter(({ name }) => !rank.hidden.has(name)), ...ranked.selectors]
  const join = { ...(view.join as ViewJoin), columns }
  return { ...table, view: { ...view, join, written: { ...written, selectors }, ranking: ranked.ranking } }
}

/** Returns the columns of `table` followed by the new ones, and the selectors of the latter. Throws InvalidRequestError. */
function rankColumns(
  table: TableDescriptor,
  rank: Rank,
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
