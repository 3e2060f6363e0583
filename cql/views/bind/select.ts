// Binds the clauses of one SELECT against its FROM. The result is a Project, an Aggregate, a Window, or a Window over an
// Aggregate. The lowest of these reads a Filter, which may have no conditions.
import { assert } from "../../../runtime/pure.ts"
import { InvalidRequestError } from "../../errors.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { hasAggregate } from "../../select/run/select-having.ts"
import { columnNode, columnsIn, expressionCql } from "../../terms/expression-tree.ts"
import type { Expansions } from "../limits.ts"
import { Filter } from "../plan/filter.ts"
import { type Operator, type Output, type Term, nodesOf } from "../plan/operator.ts"
import { Project } from "../plan/project.ts"
import { Scan } from "../plan/scan.ts"
import { Unnest } from "../plan/unnest.ts"
import { usesWindow } from "../plan/window.ts"
import { type Select, type Source, isReference, mapResults, selectOf } from "../query/query.ts"
import { type Bound, binderOver } from "./columns.ts"
import { bindGroups } from "./groups.ts"
import { withJoinNulls } from "./null-joins.ts"
import { bindRanking, checkLimit } from "./ranking.ts"

/** A SELECT is stored as a whole, merged into its consumer, or a branch of a union. */
export type Role = "whole" | "merged" | "branch"

/** What all SELECTs of one view share. */
export interface Definition {
  readonly view: string
  readonly expansions: Expansions
  /** Moves the uses of the clock in one SELECT into stages. Throws InvalidRequestError. */
  readonly withoutClock: (select: Operator) => Operator
}

/** Throws InvalidRequestError. */
export function bindSelect(
  resolved: Select,
  from: Bound,
  role: Role,
  isDirect: boolean,
  { view, withoutClock }: Definition,
): Bound {
  const select = withSafeSpellings(resolved, from)
  const { spellings } = select
  checkLimit(select.ranking)
  const bind = binderOver(from.plan)
  const written = select.columns.map((each) => ({ ...each, node: bind(each.node) }))
  // Whether one stored view has this SELECT as it was written.
  const isWhole =
    role === "whole" &&
    !ranks(select) &&
    (from.plan instanceof Unnest || (from.plan instanceof Scan && select.hasStarAndMore !== true))
  const isSpelled = isWhole || aggregates(select)
  const input = isSpelled ? withAlias(from.plan, (select.from[0] as Source).alias) : from.plan
  const where = select.where
    .map(bind)
    .map((node, at) =>
      termOf(node, isSpelled && spellings?.where[at] !== expressionCql(node) ? spellings?.where[at] : undefined),
    )
  if (nodesOf(where).some(usesWindow))
    throw new InvalidRequestError("WHERE applies before rows are ranked: write the condition on the rank in QUALIFY")
  const outputs = withoutRepeats(written, view)
  const filter = withJoinNulls(new Filter(input, where))
  const having = select.having.map((node, at) => termOf(bind(node), spellings?.having[at]))
  const aggregate = aggregates(select) ? bindGroups(filter, outputs, select.groupBy.map(bind), having) : null
  const { ranking } = mapResults(selectOf({ ranking: select.ranking }), bind)
  const plan = ranks(select)
    ? bindRanking(ranking, outputs, aggregate ?? filter, input, isDirect)
    : (aggregate ?? new Project(filter, outputs))
  assert(new Set(plan.names).size === plan.names.length, "the columns of an operator have different names")
  const selected = new Set(outputs.map(({ name }) => name))
  const unselected = new Set(plan.names.filter((name) => !selected.has(name)))
  return { plan: withoutClock(plan), unselected }
}

export function ranks({ ranking: { distinctOn, qualify, limit }, columns }: Select): boolean {
  return (distinctOn ?? qualify ?? limit) !== undefined || nodesOf(columns).some(usesWindow)
}

export function aggregates({ groupBy, having, columns }: Select): boolean {
  return groupBy.length + having.length > 0 || nodesOf(columns).some((node) => hasAggregate(node))
}

/** Selects the outputs from their stored result. Constants are repeated, because they take their type from a union. */
export function passedOn(outputs: readonly Output[]): Output[] {
  return outputs.map(({ name, node }) => ({ name, node: isConstant(node) ? node : columnNode(name) }))
}

export function isConstant(node: Selectable): boolean {
  return columnsIn(node).length === 0 && !hasAggregate(node) && !usesWindow(node)
}

export function twoColumns(view: string, name: string): InvalidRequestError {
  return new InvalidRequestError(`Materialized view '${view}' has two columns ${name}: give one another name with AS`)
}

/** A stored text that names an alias would mean the input's unselected column of that name. */
function withSafeSpellings(select: Select, { unselected }: Bound): Select {
  const isHiding = ({ name, node }: Output): boolean =>
    unselected.has(name) && !(isReference(node) && node.field === name)
  if (!select.columns.some(isHiding)) return select
  const { spellings: _, ...rest } = select
  return { ...rest, columns: select.columns.map(({ spelling: _text, ...column }) => column) }
}

function termOf(node: Selectable, spelling: string | undefined): Term {
  return spelling === undefined ? { node } : { node, spelling }
}

/** A column that is selected twice under one name is returned once. */
function withoutRepeats(outputs: readonly Output[], view: string): Output[] {
  const byName = new Map<string, Output>()
  for (const output of outputs) {
    const other = byName.get(output.name)
    if (other !== undefined && expressionCql(other.node) !== expressionCql(output.node))
      throw twoColumns(view, output.name)
    byName.set(output.name, output)
  }
  return [...byName.values()]
}

function withAlias(plan: Operator, alias: string): Operator {
  if (plan instanceof Scan)
    return new Scan(plan.table, alias === plan.table.name || alias.includes("$") ? undefined : alias, plan.branches)
  return plan instanceof Unnest ? plan.over([withAlias(plan.inputs[0], alias)], (node) => node) : plan
}
