// Splits a SELECT that both aggregates and ranks: the groups are stored, and the rest ranks them (split-query.ts).
import { InvalidRequestError } from "../errors.ts"
import type { Selector } from "../language/ast-dml.ts"
import type { ViewQuery } from "../language/ast-schema.ts"
import type { Selectable } from "../language/ast-terms.ts"
import { withoutParentheses } from "../language/conditions.ts"
import {
  columnNode,
  expressionCql,
  parseExpression,
  replaceNodes,
  selectorName,
  selectorOf,
  withoutQualifier,
} from "../terms/expression-tree.ts"
import { bareColumns, hasAggregate, isNativeAggregate } from "../select/select-having.ts"
import { takeName } from "./place/derived-key.ts"
import { usesRank } from "./flat-query.ts"
import { isSameExpression } from "./place/join-keys.ts"
import { propagatesNull, rejectsNull } from "./plan/null-inputs.ts"
import { type Stages, atPosition, isAmong, withRankingTerms } from "./resolved-join.ts"
import { rankingTerms } from "./split-warnings.ts"
import { withExpressions } from "./view-shorthands.ts"

/** Throws InvalidRequestError. */
export function overStoredGroups(
  written: ViewQuery,
  stages: Stages,
  view: string,
): { rest: ViewQuery; warnings: string[] } {
  if (written.selectors === null || written.hasStar === true)
    throw new InvalidRequestError("A materialized view with aggregates cannot select *: list the columns")
  const scope = written.join === undefined ? null : stages.scopeOf(written)
  const tables = scope?.aliases ?? [
    written.alias ?? written.baseTable.name,
    ...(written.unnest?.alias === undefined ? [] : [written.unnest.alias]),
  ]
  const plain = (node: Selectable): Selectable => tables.reduce((each, table) => withoutQualifier(each, table), node)
  const query = scope === null ? withExpressions(written, plain) : written
  const nameOf = (node: Selectable): string =>
    selectorName({ selectable: plain(node), alias: null, text: expressionCql(plain(node)) })
  const selected = (query.selectors ?? []).map((each) => ({ ...each, alias: each.alias ?? nameOf(each.selectable) }))
  const stored = selected.filter(({ selectable }) => !usesRank(selectable))
  const taken = new Set(selected.map(({ alias }) => alias))
  const groupBy = query.groupBy.map((node) => {
    const position = atPosition(node, selected)
    return position === undefined ? node : columnNode(position.alias)
  })
  const isAlias = (node: Selectable): boolean =>
    node.kind === "column" && selected.some(({ alias }) => alias === node.name)
  // As in SQL, a column takes precedence over an alias, unless its bare name is a whole term of ORDER BY.
  const overGroups = (expression: Selectable): Selectable =>
    replaceNodes(expression, (original) => {
      const node = scope === null ? plain(original) : original
      if (node.kind === "constant" || usesRank(node)) return null
      const found = stored.find(({ selectable }) =>
        isSameExpression(isAlias(node) ? plain(selectable) : selectable, node),
      )
      if (found !== undefined) return columnNode(found.alias)
      if (isAlias(original)) return node
      const isWhole = isNativeAggregate(node) || (hasAggregate(node) && bareColumns(node).length === 0)
      if (!isWhole && plain(node).kind !== "column" && !isAmong(node, groupBy)) return null
      const alias = takeName(nameOf(node), "group", taken)
      stored.push({ selectable: withoutParentheses(node), alias, text: expressionCql(withoutParentheses(node)) })
      return columnNode(alias)
    })
  const selectors = selected.map(({ selectable, alias }) =>
    selectorOf(usesRank(selectable) ? overGroups(selectable) : columnNode(alias), alias),
  )
  const ranking = withRankingTerms(written, overGroups, (node) =>
    isAlias(node) ? node : (atPosition(node, selectors)?.selectable ?? overGroups(node)),
  )
  const terms = rankingTerms(
    selectors.map(({ selectable }) => selectable),
    ranking,
  )
  const ranked = stored.filter(({ alias }) => terms.some((term) => propagatesNull(term, alias)))
  const { distinctOn: _on, qualify: _qualify, orderBy: _order, limit: _limit, ...groups } = query
  const baseTable = stages.store({ ...groups, selectors: stored, groupBy })
  // These conditions change nothing, and replace the advice to write them with the advice below.
  const where = ranked.map(({ alias }) => ({ kind: "isNotNull" as const, column: alias }))
  const warnings = ranked
    .filter((each) => mayBeNull(each, { ...query, groupBy }))
    .map(
      ({ text }) =>
        `Materialized view '${view}' leaves out groups in which ${text} is null: they have no rank. Write HAVING ${text} IS NOT NULL to confirm`,
    )
  return { rest: { selectors, baseTable, where, groupBy: [], ...ranking }, warnings }
}

function mayBeNull(selector: Selector, { groupBy, having = [] }: ViewQuery): boolean {
  const { selectable } = selector
  const name = selectorName(selector)
  if (isAmong(selectable, groupBy) || isAmong(columnNode(name), groupBy) || selectable.kind === "countRows")
    return false
  if (selectable.kind === "function" && ["count", "sum", "avg", "coalesce"].includes(selectable.name.name)) return false
  const named = (node: Selectable): Selectable | null => (isSameExpression(node, selectable) ? columnNode(name) : null)
  return !having.some(({ text }) => rejectsNull(replaceNodes(parseExpression(text), named), name))
}
