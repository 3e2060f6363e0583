// One SELECT over a join, in the form in which split-query.ts rewrites it: without `*`, positions or references to
// aliases, and with every column under its full name.
import { InvalidRequestError, NeedsStageError } from "../errors.ts"
import type { TableName } from "../language/ast-dml.ts"
import { type CreateViewStatement, QUALIFIER_MARK, type ViewQuery } from "../language/ast-schema.ts"
import type { Selectable } from "../language/ast-terms.ts"
import { conditionOf, conjunctsOf, withoutParentheses } from "../language/conditions.ts"
import { checkExpressionLength } from "../select/computation.ts"
import { columnNode, expressionCql, parseExpression, replaceNodes, selectorOf } from "../terms/expression-tree.ts"
import { isNativeAggregate } from "../select/select-having.ts"
import { aggregates } from "./flat-query-checks.ts"
import { groupTerms, havingConditions } from "./grouped-join.ts"
import { isSameExpression, operandsOf } from "./place/join-keys.ts"
import type { JoinScope } from "./join-scope.ts"
import { withoutJoinStar } from "./join-shorthands.ts"
import { JoinSelection, defaultName, qualifyWith } from "./over-join.ts"
import type { Key } from "./ranked-view.ts"
import { twoColumns } from "./emit/selection.ts"
import { withKeyNames } from "./view-shorthands.ts"
import { asOperand } from "./emit/source.ts"

/** Methods throw InvalidRequestError. */
export interface Stages {
  /** Makes the query a hidden view, and returns the name under which its result can be selected from. */
  store(query: ViewQuery): TableName
  /** REQUIRES: the query selects from a join. */
  scopeOf(query: ViewQuery): JoinScope
}

export type RankingClauses = Pick<ViewQuery, "distinctOn" | "qualify" | "orderBy" | "limit">

export interface ResolvedJoin {
  readonly scope: JoinScope
  readonly columns: ReadonlyMap<string, Selectable>
  readonly where: readonly Selectable[]
  /** If true, `columns` and `having` use the tables only within aggregates, except for the columns in `groupBy`. */
  readonly isGrouped: boolean
  readonly groupBy: readonly string[]
  readonly having: readonly Selectable[]
  readonly ranking: RankingClauses
  readonly key: Key
}

/** `statement` supplies the view's name and key. Throws InvalidRequestError. */
export function resolvedJoin(query: ViewQuery, scope: JoinScope, statement: CreateViewStatement): ResolvedJoin {
  const where = whereOf(query, scope)
  const columns = new Map<string, Selectable>()
  let length = 0
  const resolved = (written: Selectable): Selectable =>
    qualifyWith(written, scope, (node) => {
      if (node.kind !== "column" || scope.tables.some((table) => table.columnByName.has(node.name))) return null
      const aliased = columns.get(node.name)
      if (aliased === undefined) return null
      checkExpressionLength((length += expressionCql(aliased).length))
      return asOperand(aliased)
    })
  for (const { selectable, alias } of selectList(query, scope)) {
    const node = withoutParentheses(resolved(selectable))
    const name = alias ?? defaultName(node, scope)
    if (columns.has(name)) throw twoColumns(statement.view.name, name)
    columns.set(name, node)
  }
  const shown = new JoinSelection(scope, columns)
  const having = havingConditions(query, scope, shown)
  const groupBy = [...groupTerms(query, scope, shown).keys()]
  const ranking = withRankingTerms(query, resolved, (node) => {
    const selected = atPosition(node, [...columns.values()])
    return (node.kind === "column" ? columns.get(node.name) : selected) ?? resolved(node)
  })
  // Without PRIMARY KEY, CLUSTERING ORDER BY may name key columns that have yet to be added.
  const { primaryKey, clusteringOrder } = withKeyNames(statement, (name) =>
    statement.primaryKey.partitionKey.length > 0 || name.includes(QUALIFIER_MARK) ? shown.keyName(name) : name,
  )
  const key = { primaryKey, clusteringOrder }
  const join = { scope, columns: shown.columns, where, isGrouped: aggregates(query), groupBy, having, ranking, key }
  return join.isGrouped ? withoutBareColumns(join, statement.view.name) : join
}

/** Rewrites QUALIFY with `condition`, and the terms of ORDER BY and DISTINCT ON with `term`. */
export function withRankingTerms(
  { distinctOn, qualify, orderBy, limit }: RankingClauses,
  condition: (node: Selectable) => Selectable,
  term = condition,
): RankingClauses {
  return {
    ...(distinctOn === undefined ? {} : { distinctOn: distinctOn.map(term) }),
    ...(qualify === undefined ? {} : { qualify: condition(qualify) }),
    ...(orderBy === undefined ? {} : { orderBy: orderBy.map((key) => ({ ...key, expression: term(key.expression) })) }),
    ...(limit === undefined ? {} : { limit }),
  }
}

/** Returns the conditions that every joined row meets. */
export function innerConditions({ scope, where }: Pick<ResolvedJoin, "scope" | "where">): Selectable[] {
  return [...scope.on.flatMap((conjuncts, side) => (scope.isOuter(side) ? [] : conjuncts)), ...where]
}

/** Returns the operands of each equality between two tables, in the order of FROM. */
export function equalities(conditions: readonly Selectable[], scope: JoinScope): [Selectable, Selectable][] {
  return conditions.flatMap((conjunct) => {
    const pair = operandsOf(conjunct, scope)
    return pair === null ? [] : [[pair[0].node, pair[1].node]]
  })
}

/** Whether the terms include the whole primary key of one table. */
export function coversKey(terms: readonly Selectable[], side: number, scope: JoinScope): boolean {
  const key = scope.columns.filter((each) => each.side === side && each.column.position >= 0)
  return key.every(({ fullName }) => isAmong(columnNode(fullName), terms))
}

/** Returns the item of the select list that a term such as the 2 of `ORDER BY 2` refers to. */
export function atPosition<T>(term: Selectable, list: readonly T[]): T | undefined {
  return term.kind === "constant" && term.type === "integer" ? list[Number(term.text) - 1] : undefined
}

export function isAmong(node: Selectable, nodes: readonly Selectable[]): boolean {
  return nodes.some((each) => isSameExpression(each, node))
}

export function callNode(name: string, args: readonly Selectable[]): Extract<Selectable, { kind: "function" }> {
  return { kind: "function", name: { keyspace: null, name }, arguments: args }
}

/** Of two columns that are joined with each other, `*` has the first. */
export function selectList(query: ViewQuery, scope: JoinScope): NonNullable<ViewQuery["selectors"]> {
  try {
    return withoutJoinStar(query, scope).selectors ?? []
  } catch (error) {
    // The tables have no common key.
    if (!(error instanceof NeedsStageError)) throw error
  }
  const where = whereOf(query, scope)
  const repeated = equalities([...scope.on.flat(), ...where], scope).flatMap(([a, b]) => (a.kind === "column" ? b : []))
  const starred = scope.columns.filter(({ fullName }) => !isAmong(columnNode(fullName), repeated))
  return [
    ...starred.map(({ fullName, column }) => selectorOf(parseExpression(fullName), column.name)),
    ...(query.selectors ?? []),
  ]
}

function whereOf({ where }: ViewQuery, scope: JoinScope): Selectable[] {
  return where.flatMap((relation) => conjunctsOf(scope.qualify(conditionOf(relation))))
}

/** A value that is the same throughout a group, such as a column of a table that is grouped by its key, is its min(). */
function withoutBareColumns(join: ResolvedJoin, view: string): ResolvedJoin {
  const { scope, groupBy } = join
  const terms = groupBy.map((name) => join.columns.get(name) as Selectable)
  const equal = equalities(innerConditions(join), scope).filter((pair) => pair.some((node) => isAmong(node, terms)))
  const known = [...terms, ...equal.flat()]
  const aggregated = (expression: Selectable): Selectable =>
    replaceNodes(expression, (node) => {
      if (isNativeAggregate(node)) return node
      if (isAmong(node, known)) return callNode("min", [node])
      if (node.kind !== "column") return null
      if (coversKey(known, scope.named(node.name).side, scope)) return callNode("min", [node])
      throw new InvalidRequestError(
        `${node.name} must be in the GROUP BY of materialized view '${view}', or within an aggregate function`,
      )
    })
  const columns = [...join.columns].map(
    ([name, node]) => [name, groupBy.includes(name) ? node : aggregated(node)] as const,
  )
  return { ...join, columns: new Map(columns), having: join.having.map(aggregated) }
}
