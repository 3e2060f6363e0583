// Stores the rows of a join, or of its first tables, and rewrites the query to select from them (split-query.ts).
import { InvalidRequestError } from "../errors.ts"
import { type JoinStep, QUALIFIER_MARK, type ViewQuery } from "../language/ast-schema.ts"
import type { Selectable } from "../language/ast-terms.ts"
import { allOf, relationsOf } from "../language/conditions.ts"
import { columnNode, columnsIn, replaceColumns, selectorOf } from "../terms/expression-tree.ts"
import { takeName } from "./place/derived-key.ts"
import { storedHaving } from "./grouped-join.ts"
import { joinKeys } from "./place/join-keys.ts"
import { type JoinScope, qualifiedCql } from "./join-scope.ts"
import { rejectsNull } from "./plan/null-inputs.ts"
import { JoinSelection, asWritten } from "./over-join.ts"
import { type ResolvedJoin, type Stages, equalities, innerConditions, withRankingTerms } from "./resolved-join.ts"

/** Returns a query without a join. Throws InvalidRequestError. */
export function overStoredJoin(join: ResolvedJoin, stages: Stages): ViewQuery {
  const { scope, columns, groupBy } = join
  // The terms of GROUP BY are computed before they are stored, so they may read any tables and replace nulls.
  const named = [...columns].filter(([name, node]) => groupBy.includes(name) || node.kind === "column")
  const rows = new JoinSelection(scope, named, [...columns.keys(), "scope"])
  const overRows = (node: Selectable): Selectable =>
    replaceColumns(node, (name) => columnNode(rows.select(columnNode(name))))
  const rest = {
    selectors: [...columns].map(([name, node]) =>
      selectorOf(groupBy.includes(name) ? columnNode(name) : overRows(node), name),
    ),
    where: [],
    groupBy: groupBy.map(columnNode),
    ...storedHaving(join.having.map(overRows)),
    ...withRankingTerms(join.ranking, overRows),
  }
  return { ...rest, baseTable: stages.store({ ...prefixQuery(join, scope.tables.length), selectors: rows.selectors }) }
}

/** Stores the first tables that have a common key, and joins the others to them. Throws InvalidRequestError. */
export function overStoredPrefix(join: ResolvedJoin, stages: Stages): ViewQuery {
  const { scope, columns } = join
  const count = prefixLength(join, stages)
  checkOuterKeys(join, count)
  const named = [...columns].filter(([, node]) => node.kind === "column" && isWithin(node, count, scope))
  const rows = new JoinSelection(scope, named, columns.keys())
  const alias = takeName(scope.aliases.slice(0, count).join("_"), "joined", new Set(scope.aliases))
  const written = (expression: Selectable): Selectable =>
    replaceColumns(expression, (name) =>
      scope.named(name).side < count
        ? columnNode(alias + QUALIFIER_MARK + rows.select(columnNode(name)))
        : asWritten(columnNode(name), scope),
    )
  const rest = {
    selectors: [...columns].map(([name, node]) => selectorOf(written(node), name)),
    join: {
      leftAlias: alias,
      steps: joinSteps(
        scope,
        scope.on.map((all, side) => (side < count ? [] : all.map(written))),
      ).slice(count - 1),
    },
    where: join.where.filter((node) => !isWithin(node, count, scope)).flatMap((node) => relationsOf(written(node))),
    groupBy: [],
  }
  return { ...rest, baseTable: stages.store({ ...prefixQuery(join, count), selectors: rows.selectors }) }
}

/** Returns the joins of the tables after the first. `on` has the conditions of each side, in the parser's form. */
export function joinSteps(scope: JoinScope, on: readonly (readonly Selectable[])[]): JoinStep[] {
  const steps = scope.tables.map(({ name }, side) => ({
    isOuter: scope.isOuter(side),
    table: { keyspace: null, name },
    alias: scope.aliases[side] as string,
    on: on[side]?.length === 0 ? null : allOf(on[side] ?? []),
  }))
  return steps.slice(1)
}

/** The join of the first `count` tables, with the conditions that need no others. */
function prefixQuery({ scope, where }: ResolvedJoin, count: number): ViewQuery {
  const on = scope.on.map((conjuncts) => conjuncts.map((node) => asWritten(node, scope)))
  return {
    selectors: null,
    baseTable: { keyspace: null, name: scope.both.name },
    join: { leftAlias: scope.aliases[0] as string, steps: joinSteps(scope, on).slice(0, count - 1) },
    where: where.filter((node) => isWithin(node, count, scope)).flatMap((node) => relationsOf(asWritten(node, scope))),
    groupBy: [],
  }
}

function prefixLength(join: ResolvedJoin, stages: Stages): number {
  for (let count = join.scope.tables.length - 1; count >= 2; count--) {
    const prefix = prefixQuery(join, count)
    try {
      joinKeys(prefix.where, stages.scopeOf(prefix))
      return count
    } catch (error) {
      if (!(error instanceof InvalidRequestError)) throw error
    }
  }
  throw new InvalidRequestError(
    `The join of ${join.scope.aliases[1]} needs an equality with an earlier table: change the order of the tables in FROM`,
  )
}

/** A row with a null join key is left out, which would undo the earlier LEFT JOIN. */
function checkOuterKeys(join: ResolvedJoin, count: number): void {
  const { scope } = join
  const later = scope.on.flatMap((conjuncts, side) => (side >= count && scope.isOuter(side) ? conjuncts : []))
  for (const [key] of equalities(later, scope)) {
    const isOptional = (name: string): boolean => {
      const { side } = scope.named(name)
      return side < count && scope.isOuter(side) && !innerConditions(join).some((node) => rejectsNull(node, name))
    }
    if (!columnsIn(key).some(isOptional)) continue
    throw new InvalidRequestError(
      `A materialized view cannot LEFT JOIN on ${qualifiedCql(key)}, which an earlier LEFT JOIN can make null: ` +
        "use JOIN for the earlier table, or join the later two in a subquery",
    )
  }
}

function isWithin(node: Selectable, count: number, scope: JoinScope): boolean {
  return scope.sidesOf(node).every((side) => side < count)
}
