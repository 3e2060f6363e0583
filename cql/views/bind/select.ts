// Binds the clauses of one SELECT against its FROM. The result is a Project, an Aggregate, a Window, or a Window over an
// Aggregate. The lowest of these reads a Filter, which may have no conditions.
import { isMultiCell } from "../../../data/cql-type.ts"
import type { ViewSemantics } from "../../../data/schema.ts"
import { assert } from "../../../runtime/pure.ts"
import { InvalidRequestError } from "../../errors.ts"
import type { Selector } from "../../language/ast-dml.ts"
import type { ViewQuery } from "../../language/ast-schema.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { conditionOf } from "../../language/conditions.ts"
import { hasAggregate } from "../../select/run/select-having.ts"
import { columnNode, columnsIn, expressionCql, nodesIn, selectorName } from "../../terms/expression-tree.ts"
import type { Expansions } from "../limits.ts"
import { Filter } from "../plan/filter.ts"
import { Join, type JoinColumn } from "../plan/join.ts"
import type { Operator, Output, Term } from "../plan/operator.ts"
import { Project } from "../plan/project.ts"
import { Scan } from "../plan/scan.ts"
import { takeName } from "../plan/selection.ts"
import { Unnest } from "../plan/unnest.ts"
import { usesWindow } from "../plan/window.ts"
import { bindGroups } from "./groups.ts"
import { checkJoinable, equalities, isAmong, joinKeys } from "./join-keys.ts"
import { withJoinNulls } from "./null-joins.ts"
import { bindRanking, checkOrderAndLimit } from "./ranking.ts"
import { type Bound, Scope } from "./scope.ts"
import { SelectList } from "./select-list.ts"
import { withSqlNames } from "./sql-names.ts"

/** A SELECT is stored as a whole, or merged into its consumer. A later branch of a union also names no columns. */
export type Role = "whole" | "merged" | "branch"

/** What all SELECTs of one view share. */
export interface Definition {
  readonly view: string
  readonly semantics: ViewSemantics
  readonly expansions: Expansions
  /** Moves the uses of the clock in one SELECT into stages. Throws InvalidRequestError. */
  readonly withoutClock: (select: Operator) => Operator
}

/** `starred` has the ids of the columns of `*`. Throws InvalidRequestError. */
export function bindSelect(
  query: ViewQuery,
  from: Bound,
  role: Role,
  { view, expansions, semantics, withoutClock }: Definition,
): Bound & { starred: string[] } {
  checkOrderAndLimit(query)
  const isGrouped = aggregates(query)
  const isSpelled = keepsSpelling(query, from, role)
  const input = isSpelled || isGrouped ? withAlias(from, query.alias) : from
  const isSql = semantics === "sql"
  const keepsNulls = isSql || query.keepsNulls === true
  const scope = new Scope(input, query, { expansions, isSql })
  const all = query.selectors === null || query.hasStar === true ? starOf(query, scope) : []
  const byId = new Map(all.map((each) => [columnsIn(each.node)[0], each]))
  const listed = from.listed ?? from.plan.names.filter((id) => !from.unselected.has(id))
  const starred = isSql ? listed.flatMap((id) => byId.get(id) ?? []) : all
  const written = query.selectors ?? []
  const selectors = namedSelectors(
    isSql && role !== "branch" ? withSqlNames(written, starred) : written,
    scope,
    isSpelled,
    role,
  )
  const list = new SelectList(scope, starred, selectors, view)
  const groups = isGrouped ? bindGroups(query, list, keepsNulls) : null
  const outputs = list.outputs()
  const filter = withJoinNulls(new Filter(input.plan, bindWhere(query, scope, isSpelled || isGrouped)), keepsNulls)
  const aggregate = groups?.(filter)
  const isStar = isSpelled && !isSql && query.selectors === null && input.plan instanceof Scan
  const plan = ranks(query)
    ? bindRanking(query, list, aggregate ?? filter)
    : (aggregate ?? new Project(filter, outputs, isStar))
  // As in SQL, the order of a subquery without a limit has no effect, but its names must exist.
  if ((query.limit ?? query.distinctOn) === undefined)
    for (const { expression } of query.orderBy ?? []) list.orderTerm(expression)
  assert(new Set(plan.names).size === plan.names.length, "the columns of an operator have different names")
  const hidden = new Set(
    starred.flatMap(({ name, node }) => (from.unselected.has(columnsIn(node)[0] ?? "") ? name : [])),
  )
  const selected = new Set(outputs.map(({ name }) => name))
  const unselected = new Set(plan.names.filter((name) => hidden.has(name) || !selected.has(name)))
  return { plan: withoutClock(plan), unselected, starred: starred.flatMap(({ node }) => columnsIn(node)) }
}

export function ranks({ distinctOn, qualify, limit, selectors }: ViewQuery): boolean {
  if ((distinctOn ?? qualify ?? limit) !== undefined) return true
  return (selectors ?? []).some(({ selectable }) => nodesIn(selectable).some((node) => "over" in node))
}

export function aggregates(query: ViewQuery): boolean {
  return query.isDistinct === true || hasGroups(query)
}

/** Whether the rows are grouped before any DISTINCT applies. */
export function hasGroups({ groupBy, having, selectors }: ViewQuery): boolean {
  return (
    groupBy.length > 0 || having !== undefined || (selectors ?? []).some(({ selectable }) => hasAggregate(selectable))
  )
}

/** Selects the outputs from their stored result. Constants are repeated, because they take their type from a union. */
export function passedOn(outputs: readonly Output[]): Output[] {
  return outputs.map(({ name, node }) => ({ name, node: isConstant(node) ? node : columnNode(name) }))
}

export function isConstant(node: Selectable): boolean {
  return columnsIn(node).length === 0 && !hasAggregate(node) && !usesWindow(node)
}

/**
 * Whether one stored view has this SELECT as it was written. The default names of its columns then come from the user's
 * text, and otherwise from the normalized one: `x::int` is called `x_int` or `cast_x_as_int`.
 */
function keepsSpelling(query: ViewQuery, from: Bound, role: Role): boolean {
  const { plan } = from
  if (ranks(query)) return false
  if (plan instanceof Join)
    return (
      role === "whole" &&
      !aggregates(query) &&
      joinKeys(joinConditions(query, new Scope(from, query)), plan).keys.length > 0
    )
  if (aggregates(query)) return true
  return role === "whole" && (plan instanceof Unnest || (plan instanceof Scan && query.hasStar !== true))
}

function withAlias(from: Bound, alias: string | undefined): Bound {
  const { plan } = from
  if (plan instanceof Scan) return { ...from, plan: new Scan(plan.table, alias, plan.branches) }
  if (!(plan instanceof Unnest)) return from
  return { ...from, plan: plan.over([withAlias({ ...from, plan: plan.inputs[0] }, alias).plan], (node) => node) }
}

function namedSelectors(selectors: readonly Selector[], scope: Scope, isSpelled: boolean, role: Role): Selector[] {
  const taken = new Set(selectors.flatMap(({ alias }) => alias ?? []))
  return selectors.map(({ selectable, alias, text: written }) => {
    const plain = scope.unqualified(selectable)
    const printed = expressionCql(plain)
    const text = scope.from.plan instanceof Join || printed === expressionCql(selectable) ? written : printed
    const name = selectorName({ selectable: plain, alias, text: isSpelled ? text : printed })
    return {
      selectable,
      text,
      alias: role === "branch" && alias === null ? takeName(name || "column", "next", taken) : name,
    }
  })
}

function starOf(query: ViewQuery, scope: Scope): Output[] {
  const { plan } = scope.from
  if (plan instanceof Join)
    return starOfJoin(query, plan, scope).map(({ column, fullName }) => ({
      name: column.name,
      node: columnNode(fullName),
    }))
  const omitted = new Set(plan instanceof Unnest ? outsideStar(plan) : [])
  return plan.names.filter((name) => !omitted.has(name)).map((name) => ({ name, node: columnNode(name) }))
}

/** A view cannot store the non-frozen column that it unnests, and `t.*` has none of the added columns. */
function outsideStar({ clause: { argument, names, isOutsideStar }, table }: Unnest): string[] {
  const column = argument.kind === "column" ? table.columnByName.get(argument.name) : undefined
  return [...(column !== undefined && isMultiCell(column.type) ? [column.name] : []), ...(isOutsideStar ? names : [])]
}

/** Of the columns that are joined with each other, `*` has the first. */
function starOfJoin(query: ViewQuery, join: Join, scope: Scope): JoinColumn[] {
  const table = query.join?.starred
  if (table !== undefined) {
    if (join.aliases.includes(table)) return join.columns.filter(({ side }) => join.aliases[side] === table)
    throw new InvalidRequestError(`${table}.* must name a table in FROM: ${join.aliases.join(" or ")}`)
  }
  const where = joinConditions(query, scope)
  const found = joinKeys(where, join)
  const { keys } = found
  if (keys.length === 0) checkJoinable(found, join)
  const equal =
    keys.length > 0 ? keys.map(({ expressions }) => expressions) : equalities([...join.expressions, ...where], join)
  const repeated = equal.flatMap((nodes) => nodes.filter(({ kind }) => kind === "column").slice(1))
  return join.columns.filter((each) => !join.isMerged(each) && !isAmong(columnNode(each.fullName), repeated))
}

/** Returns the conditions of WHERE that can be bound before the select list. */
function joinConditions({ where }: ViewQuery, scope: Scope): Selectable[] {
  return where.flatMap((each) =>
    each.kind === "predicate" && scope.canBind(each.expression) ? scope.bind(each.expression) : [],
  )
}

function bindWhere({ where }: ViewQuery, scope: Scope, isSpelled: boolean): Term[] {
  return where.map(conditionOf).map((written) => {
    const node = scope.bind(written)
    if (usesWindow(node))
      throw new InvalidRequestError("WHERE applies before rows are ranked: write the condition on the rank in QUALIFY")
    if (!isSpelled || scope.from.plan instanceof Join) return { node }
    const spelling = expressionCql(scope.unqualified(written))
    return spelling === expressionCql(node) ? { node } : { node, spelling }
  })
}
