// Resolves the clauses of one SELECT, by the rules under "Names" in docs/views/create.md.
import { InvalidRequestError } from "../../errors.ts"
import type { GroupCondition } from "../../language/ast-dml.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import type { RankingClauses, SelectQuery } from "../../language/ast-view-query.ts"
import { TRUE_NODE, conditionOf, conjunctsOf } from "../../language/conditions.ts"
import { joinsOf, starsOf } from "../../language/query-tree.ts"
import { expressionCql } from "../../terms/expression-tree.ts"
import { flattened } from "../lower/flatten.ts"
import { type Select, isRow, keyOf } from "../query/query.ts"
import { mergesSubquery } from "./column-names.ts"
import { From } from "./from.ts"
import { groupingSetsOf, hasGroupingSets } from "./grouping-sets.ts"
import type { Resolved, Resolver, Use } from "./resolver.ts"
import { type Level, type Scope, unqualified } from "./scope.ts"
import { SelectList } from "./select-list.ts"
import { mayPrintRows } from "./whole-rows.ts"
import { hasStarAndMore } from "./direct.ts"
import { reparsed } from "../../terms/reparse.ts"

/** Throws InvalidRequestError. */
export function resolveSelect(query: SelectQuery, outer: Scope, use: Use, resolver: Resolver): Resolved {
  const { context } = resolver
  const isPositional = usesPositions(query, use)
  const from = new From(query.from, outer, { isPositional, isMerged: mergesSubquery(query) }, resolver)
  const { level } = from
  const list = new SelectList(query, [level, ...outer], { ...use, isPositional }, resolver)
  const where = query.where.map((each) => list.expression(conditionOf(each)))
  const sets = hasGroupingSets(query) ? groupingSetsOf(query, list.groupTerm) : null
  const terms = query.groupBy.flatMap((node) => (isRow(node) ? node.elements : node))
  const groupBy = sets === null ? terms.map(list.groupTerm) : [...new Set(sets.flat())]
  const positions = sets && sets.map((set) => set.map((term) => groupBy.indexOf(term)))
  const having = (query.having ?? []).map((each) => list.expression(havingOf(each)))
  const ranking = rankingOf(query, list, use)
  const select: Select = {
    columns: list.columns,
    from: from.items(),
    where,
    groupBy,
    having: context.isDirect ? having : having.flatMap(conjunctsOf),
    ranking,
    ...(context.isDirect && { spellings: spellingsOf(query, level, list, having) }),
    ...(context.isDirect && hasStarAndMore(query) && { hasStarAndMore: true }),
  }
  return {
    rows: flattened(select, positions, query.isDistinct === true, context),
    names: list.names,
    level,
    selected: list.columns,
  }
}

/** Whether the result depends on the order of the columns in FROM. */
function usesPositions(query: SelectQuery, { isPositional }: Use): boolean {
  const { groupBy, distinctOn = [], orderBy = [] } = query
  const terms = [...groupBy, ...distinctOn, ...orderBy.map(({ expression }) => expression)]
  if (starsOf(query).length > 0 && (isPositional || terms.some(({ kind }) => kind === "constant"))) return true
  return mayPrintRows(query) || joinsOf(query).some(({ columnNames }) => columnNames !== undefined)
}

/** A condition in CQL's form has its parts apart. */
export function havingOf({ operand, values, text }: GroupCondition): Selectable {
  return values[0] === TRUE_NODE ? operand : reparsed(operand, text)
}

function rankingOf(
  { distinctOn, orderBy, limit, qualify, isDistinct }: SelectQuery,
  list: SelectList,
  use: Use,
): RankingClauses {
  const ranking = {
    ...(distinctOn && { distinctOn: distinctOn.map(list.orderTerm) }),
    ...(orderBy && { orderBy: orderBy.map((key) => ({ ...key, expression: list.orderTerm(key.expression) })) }),
    ...(limit && { limit }),
    ...(qualify && { qualify: list.expression(qualify) }),
  }
  const isSelected = (term: Selectable): boolean => list.columns.some(({ node }) => keyOf(node) === keyOf(term))
  if (
    isDistinct &&
    limit === undefined &&
    use.isOutermost &&
    ranking.orderBy?.every(({ expression }) => isSelected(expression)) === false
  )
    throw new InvalidRequestError("for SELECT DISTINCT, ORDER BY expressions must appear in select list")
  return ranking
}

function spellingsOf(
  query: SelectQuery,
  level: Level,
  list: SelectList,
  having: readonly Selectable[],
): NonNullable<Select["spellings"]> {
  const isJoin = level.aliases.length > 1
  return {
    where: isJoin ? [] : query.where.map((each) => expressionCql(unqualified(conditionOf(each), level))),
    having: (query.having ?? []).map((each, at) => {
      const plain = unqualified(havingOf(each), level)
      if (expressionCql(plain) === expressionCql(havingOf(each))) return each.text
      // Without its qualifier, a name may mean an alias.
      return !isJoin && keyOf(list.expression(plain)) === keyOf(having[at] as Selectable)
        ? expressionCql(plain)
        : undefined
    }),
  }
}
