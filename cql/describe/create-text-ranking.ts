// Formats the ranking of a top-N view. DESCRIBE prints every spelling as one SELECT with QUALIFY. The window is not
// stored, because it follows from the view's key.
import type { ColumnSchema, TableSchema, WrittenView } from "../../data/schema.ts"
import type { Selectable, Window } from "../language/ast-terms.ts"
import { isRankingCall } from "../language/parse-windows.ts"
import { columnNode, expressionCql, parseExpression, replaceNodes } from "../terms/expression-tree.ts"

export interface RankingText {
  readonly selectors: WrittenView["selectors"]
  readonly qualify: string
}

/** Returns null unless `view` is a top-N view. `from` is the table or view that it selects from. */
export function rankingText(from: TableSchema, view: TableSchema): RankingText | null {
  const { ranking, written, join } = view.view ?? {}
  if (ranking === undefined || written === undefined) return null
  const texts = new Map(written.selectors.map(({ name, text }) => [name, text]))
  const expressionOf = ({ name }: ColumnSchema): Selectable => parseExpression(texts.get(name) as string)
  const over: Window = {
    partitionBy: ranking.isWhole === true ? [] : view.partitionKey.map(expressionOf),
    orderBy: view.clustering
      .slice(0, ranking.orderColumns)
      .map((column) => ({ expression: expressionOf(column), descending: column.reversed })),
  }
  const call: Selectable = { kind: "function", name: { keyspace: null, name: ranking.function }, arguments: [], over }
  const rank = view.columnById[ranking.column] as ColumnSchema
  // In QUALIFY, a column of FROM takes precedence over an alias. `from` is only the first table of a join.
  const isShadowed = from.columnByName.has(rank.name) || written.unnest?.names.includes(rank.name) === true
  const reference =
    rank.hidden === null && !isShadowed && (join ?? view.view?.union) === undefined ? columnNode(rank.name) : call
  const generated = ranking.isWhole === true ? view.partitionKey[0]?.name : null
  const conditions = [`${ranking.function}() <= ${ranking.limit}`, ranking.filterText ?? []].flat()
  return {
    selectors: written.selectors.flatMap(({ name, text }) =>
      name === generated ? [] : { name, text: withRank(text, call) },
    ),
    qualify: withRank(conditions.join(" AND "), reference),
  }
}

function withRank(text: string, rank: Selectable): string {
  return expressionCql(replaceNodes(parseExpression(text), (node) => (isRankingCall(node) ? rank : null)))
}
