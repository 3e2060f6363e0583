// Names the columns that have no alias. They follow PostgreSQL: `sum(total)` is `sum`, and `at::date` is `at`.
// A name that would repeat is instead made of the words of the expression.
import type { Selector } from "../../language/ast-dml.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import type { SelectQuery } from "../../language/ast-view-query.ts"
import { conditionOf, conjunctsOf, withoutParentheses } from "../../language/conditions.ts"
import { selectorsOf } from "../../language/query-tree.ts"
import { expressionCql, selectorName } from "../../terms/expression-tree.ts"
import type { Output } from "../plan/operator.ts"
import { takeName } from "../plan/selection.ts"
import { usesWindow } from "../plan/window.ts"
import type { Context } from "../query/context.ts"
import { keyOf, reference, referencesOf, replaceOwn } from "../query/query.ts"
import { hasGroups, hasStarAndMore } from "./direct.ts"
import type { Use } from "./resolver.ts"
import { type Level, unqualified } from "./scope.ts"
import { ARRAY_ELEMENT, ARRAY_SLICE } from "../../language/sql-symbols.ts"

/** Gives every selector an alias, and the text that a view over one table can store for it. */
export function namedSelectors(
  query: SelectQuery,
  level: Level,
  starred: readonly Output[],
  use: Use,
  { isDirect }: Context,
): Selector[] {
  const isLater = isDirect && (use.branch ?? 0) > 0
  const selectors = isLater ? selectorsOf(query) : withSqlNames(selectorsOf(query), starred)
  const isSpelled = isDirect && isNamedAsWritten(query, level, use)
  const taken = new Set(selectors.flatMap(({ alias }) => alias ?? []))
  return selectors.map(({ selectable, alias, text: written }) => {
    const plain = unqualified(selectable, level)
    const printed = expressionCql(plain)
    const text = level.aliases.length > 1 || printed === expressionCql(selectable) ? written : printed
    const name = selectorName({ selectable: plain, alias, text: isSpelled ? text : printed }) || "column"
    return { selectable, text, alias: isLater && alias === null ? takeName(name, "next", taken) : name }
  })
}

/** Whether a subquery in this SELECT's FROM can be merged into it. */
export function mergesSubquery(query: SelectQuery): boolean {
  return query.from?.form === "query" && query.from.windows === undefined && !aggregates(query)
}

/**
 * Whether the words are those of the user's text, rather than of the normalized one: `x::int` is called `x_int` or
 * `cast_x_as_int`. That is so where one stored view has the SELECT as it was written.
 */
function isNamedAsWritten(query: SelectQuery, level: Level, { isMerged }: Use): boolean {
  const { from } = query
  if (ranks(query)) return false
  if (aggregates(query)) return level.aliases.length === 1
  if (isMerged === true || from === null) return false
  if (level.aliases.length > 1) return hasCommonKey(query, level)
  if (from.form === "join" || "windows" in from) return true
  const isStored = from.form !== "query" || !("from" in from.query) || (aggregates(from.query) && !ranks(from.query))
  return isStored && !hasStarAndMore(query)
}

function aggregates(query: SelectQuery): boolean {
  return query.isDistinct === true || hasGroups(query)
}

function ranks(query: SelectQuery): boolean {
  return (
    (query.distinctOn ?? query.qualify ?? query.limit) !== undefined ||
    selectorsOf(query).some(({ selectable }) => usesWindow(selectable))
  )
}

/** Whether no equality joins the tables, or a chain of them joins all on one value. */
function hasCommonKey({ where }: SelectQuery, { aliases, columns, ranges, conditions = [] }: Level): boolean {
  const resolved = (node: Selectable): Selectable | null =>
    node.kind === "column"
      ? (columns.find(({ name }) => name === node.name)?.node ?? null)
      : node.kind === "field" && node.operand.kind === "column" && ranges.has(node.operand.name)
        ? reference(node.operand.name, node.field)
        : null
  const tablesOf = (nodes: readonly Selectable[]): number =>
    new Set(nodes.flatMap(referencesOf).map(({ operand }) => operand.name)).size
  let chains: Selectable[][] = []
  for (const node of [...conditions, ...where.map((each) => replaceOwn(conditionOf(each), resolved))].flatMap(
    conjunctsOf,
  )) {
    if (
      node.kind !== "sql" ||
      node.operator !== "=" ||
      tablesOf([node]) !== 2 ||
      node.operands.some((each) => tablesOf([each]) !== 1)
    )
      continue
    const keys = node.operands.map(keyOf)
    const joined = chains.filter((chain) => chain.some((each) => keys.includes(keyOf(each))))
    chains = [...chains.filter((chain) => !joined.includes(chain)), [...joined.flat(), ...node.operands]]
  }
  return chains.length === 0 || chains.some((chain) => tablesOf(chain) === aliases.length)
}

/** A view cannot have two columns of one name, so where PostgreSQL would repeat one, the later column keeps CQL's name. */
function withSqlNames(selectors: readonly Selector[], starred: readonly Output[]): Selector[] {
  const isPlain = ({ selectable }: Selector): boolean => selectable.kind === "column" || selectable.kind === "field"
  const taken = new Set([
    ...starred.map(({ name }) => name),
    ...selectors.flatMap((each) => each.alias ?? (isPlain(each) ? sqlNameOf(each.selectable) : null) ?? []),
  ])
  return selectors.map((selector) => {
    if (selector.alias !== null || selector.selectable.kind === "column") return selector
    const alias = sqlNameOf(selector.selectable) ?? "?column?"
    if (taken.has(alias) && !isPlain(selector)) return selector
    taken.add(alias)
    return { ...selector, alias }
  })
}

export function sqlNameOf(written: Selectable): string | null {
  const node = withoutParentheses(written)
  switch (node.kind) {
    case "column":
      return node.name
    case "field":
      return node.field
    case "function":
      return [ARRAY_ELEMENT, ARRAY_SLICE].includes(node.name.name)
        ? sqlNameOf(node.arguments[0] as Selectable)
        : node.name.name
    case "subquery":
      return node.isArray === true ? "array" : null
    case "countRows":
      return "count"
    case "cast":
    case "element":
      return sqlNameOf(node.operand)
    case "sql":
      return node.operator === "case" || node.operator === "caseOf" ? "case" : null
    default:
      return null
  }
}
