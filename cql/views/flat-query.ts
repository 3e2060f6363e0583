// Merges a view's query and its subqueries into one level over the table, view or join in the innermost FROM. DISTINCT ON,
// LIMIT and ranking functions all become one ranking, with conditions before and after it.
//
// In the result, a call of the ranking function without OVER stands for the rank.
import { pushAll } from "../../data/arrays.ts"
import type { TableSchema } from "../../data/schema.ts"
import { quoteIdentifier } from "../../data/types/type-name.ts"
import { InvalidRequestError, NeedsStageError } from "../errors.ts"
import type { ViewQuery } from "../language/ast-schema.ts"
import type { Selectable, Window } from "../language/ast-terms.ts"
import { conditionOf, conjunctsOf, withoutParentheses } from "../language/conditions.ts"
import { type RankingFunction, isRankingCall } from "../language/parse-windows.ts"
import { checkTreeDepth } from "../language/tree-depth.ts"
import { checkExpressionLength, checkedType } from "../select/computation.ts"
import {
  columnNode,
  expressionCql,
  nodesIn,
  parseExpression,
  replaceColumns,
  replaceNodes,
  selectorName,
  withoutQualifier,
} from "../terms/expression-tree.ts"
import { undefinedColumn } from "../terms/find-table.ts"
import type { JoinScope } from "./join-scope.ts"
import { withoutJoinStar } from "./join-shorthands.ts"
import { defaultName, qualifyWith } from "./over-join.ts"
import { twoColumns } from "./emit/selection.ts"
import { asOperand } from "./emit/source.ts"

export interface Ranking extends Window {
  readonly function: RankingFunction
}

export interface FlatQuery {
  readonly columns: ReadonlyMap<string, Selectable>
  /** The conditions that select the rows to rank. */
  readonly where: readonly Selectable[]
  readonly ranking: Ranking | null
  /** The conditions on ranked rows. */
  readonly qualify: readonly Selectable[]
}

/** For a join, `from` is `join.both`. Throws InvalidRequestError. REQUIRES: `checkFlattenable` accepts the query. */
export function flatQuery(query: ViewQuery, from: TableSchema, view: string, join?: JoinScope): FlatQuery {
  const names = join?.columns.map(({ fullName }) => fullName) ?? from.columns.map(({ name }) => name)
  const columns = new Map(names.map((name) => [name, columnNode(name)]))
  const input =
    query.subquery === undefined
      ? { columns, where: [], ranking: null, qualify: [] }
      : flatQuery(query.subquery, from, view, join)
  if (join === undefined || query.subquery !== undefined) return new QueryLevel(query, input, from).flatten(view)
  return new QueryLevel(withoutJoinStar(query, join), input, from, join).flatten(view)
}

export function usesRank(node: Selectable): boolean {
  return nodesIn(node).some(isRankingCall)
}

/** Resolves the clauses of one SELECT against its flattened FROM. */
class QueryLevel {
  readonly #query: ViewQuery
  readonly #input: FlatQuery
  readonly #from: TableSchema
  /** Set if this level selects from a join. */
  readonly #join: JoinScope | undefined
  readonly #columns = new Map<string, Selectable>()
  readonly #usedNames = new Set<string>()
  #ranking: Ranking | null = null

  constructor(query: ViewQuery, input: FlatQuery, from: TableSchema, join?: JoinScope) {
    this.#join = join
    this.#query = query
    this.#input = input
    this.#from = from
  }

  flatten(view: string): FlatQuery {
    const [query, input, columns] = [this.#query, this.#input, this.#columns]
    const join = this.#join
    if (query.selectors === null || query.hasStar === true)
      for (const [name, node] of input.columns) columns.set(name, node)
    for (const { selectable, alias } of query.selectors ?? []) {
      const plain = this.#unqualified(selectable)
      const name =
        alias ??
        (join === undefined
          ? selectorName({ selectable: plain, alias, text: expressionCql(plain) })
          : defaultName(plain, join))
      const node = this.#resolved(selectable)
      if (expressionCql(columns.get(name) ?? node) !== expressionCql(node)) throw twoColumns(view, name)
      columns.set(name, node)
    }
    const where = query.where.map((relation) => this.#resolved(conditionOf(relation)))
    const qualify = query.qualify === undefined ? [] : conjunctsOf(this.#resolved(query.qualify))
    if (query.qualify !== undefined && this.#ranking === null)
      throw new InvalidRequestError("QUALIFY needs a ranking function in the same SELECT: write the condition in WHERE")
    pushAll(qualify, this.#limits())
    this.#checkUnusedColumns()
    if (input.ranking !== null) return { ...input, columns, qualify: [...input.qualify, ...where] }
    if (where.some(usesRank))
      throw new InvalidRequestError("WHERE applies before rows are ranked: write the condition on the rank in QUALIFY")
    return { columns, where: [...input.where, ...where], ranking: this.#ranking, qualify }
  }

  /** The view omits the subquery's unused columns, so no later step would report their mistakes. */
  #checkUnusedColumns(): void {
    for (const [name, node] of this.#input.columns) {
      const isUsed = this.#usedNames.has(name) || this.#columns.get(name) === node
      if (!isUsed && node.kind !== "column" && !usesRank(node)) checkedType(node, this.#from, [])
    }
  }

  /** Turns DISTINCT ON or LIMIT into a ranking, and returns the conditions on its rank. */
  #limits(): Selectable[] {
    const { distinctOn, orderBy = [], limit, qualify } = this.#query
    if (distinctOn === undefined && limit === undefined) return []
    if (qualify !== undefined || (distinctOn !== undefined && limit !== undefined)) throw twoRankings()
    const { count = 1, offset = 0, withTies = false } = limit ?? {}
    const name = withTies ? "rank" : "row_number"
    this.#rankBy(name, {
      partitionBy: (distinctOn ?? []).map((node) => this.#output(node)),
      orderBy: orderBy.map((key) => ({ ...key, expression: this.#output(key.expression) })),
    })
    return [`${name}() <= ${count + offset}`, ...(offset > 0 ? [`${name}() > ${offset}`] : [])].map(parseExpression)
  }

  #rankBy(name: RankingFunction, window: Window): void {
    const partitionBy = window.partitionBy.map(withoutParentheses)
    const orderBy = window.orderBy.map((key) => ({ ...key, expression: withoutParentheses(key.expression) }))
    const ranking = { function: name, partitionBy, orderBy }
    const isSame = JSON.stringify(this.#ranking ?? ranking) === JSON.stringify(ranking)
    if (this.#input.ranking !== null || !isSame) throw twoRankings()
    this.#ranking = ranking
  }

  /** Resolves a term of ORDER BY or DISTINCT ON, where a name or a position refers to the select list first. */
  #output(node: Selectable): Selectable {
    if (node.kind === "column") return this.#columns.get(node.name) ?? this.#resolved(node)
    if (node.kind !== "constant" || node.type !== "integer") return this.#resolved(node)
    const { selectors, hasStar } = this.#query
    const selector = hasStar === true ? undefined : selectors?.[Number(node.text) - 1]
    if (selector !== undefined) return this.#resolved(selector.selectable)
    throw new InvalidRequestError(`Position ${node.text} is not in a select list without *: name the column`)
  }

  /** Rewrites an expression over the innermost FROM. A name is a column of the input, or else an alias. */
  #resolved(written: Selectable): Selectable {
    const plain = this.#unqualified(written)
    for (const node of nodesIn(plain)) {
      if (isRankingCall(node) && node.over === undefined)
        throw new InvalidRequestError(`${expressionCql(node)} needs a window: add OVER (PARTITION BY ... ORDER BY ...)`)
    }
    // Each level of subqueries can multiply the size of an expression.
    let length = 0
    const expanded = replaceColumns(plain, (name) => {
      const node = this.#input.columns.get(name) ?? this.#columns.get(name)
      if (node === undefined) throw this.#undefined(name)
      this.#usedNames.add(name)
      if (node.kind !== "column") checkExpressionLength((length += expressionCql(node).length))
      return plain.kind === "column" ? node : asOperand(node)
    })
    checkTreeDepth(expanded)
    return replaceNodes(expanded, (node) => {
      if (!isRankingCall(node)) return null
      const { over, ...call } = node
      if (over !== undefined) this.#rankBy(node.name.name, over)
      return call
    })
  }

  #unqualified(node: Selectable): Selectable {
    const join = this.#join
    if (join !== undefined) {
      const isAlias = (name: string): boolean =>
        this.#columns.has(name) && !join.tables.some((table) => table.columnByName.has(name))
      return qualifyWith(node, join, (each) => (each.kind === "column" && isAlias(each.name) ? each : null))
    }
    const { alias, subquery } = this.#query
    const { name, columnByName } = this.#from
    // If a column is named like its table, `t.f` is a field of that column.
    if (alias === undefined && (subquery !== undefined || columnByName.get(name)?.type.kind === "udt")) return node
    return withoutQualifier(node, alias ?? name)
  }

  #undefined(name: string): Error {
    if (this.#query.subquery === undefined) return undefinedColumn(name, this.#from)
    return new InvalidRequestError(`Undefined column name ${quoteIdentifier(name)}: the subquery does not select it`)
  }
}

function twoRankings(): InvalidRequestError {
  return new NeedsStageError(
    "A materialized view can rank its rows only once: keep one of DISTINCT ON, LIMIT and the ranking functions, " +
      "and use LIMIT when reading, or create a view for each ranking",
  )
}
