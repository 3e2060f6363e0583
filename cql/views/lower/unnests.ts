// The binder accepts one UNNEST in a SELECT, directly after its only table. This file moves the others into subqueries.
// Until then, such an UNNEST is an item of FROM with an alias of its own, and without rows.
import type { UnnestClause } from "../../language/ast-schema.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { isWindowCall } from "../../language/parse-windows.ts"
import type { Context } from "./context.ts"
import { enclosed } from "./outer-joins.ts"
import { type Select, type Source, hasOwn, isGrouped, isIn, keyOf, mapResults, mapSelect, reference } from "./query.ts"
import { referencesOf, replaceOuter, replaceOwn, resultsOf, selectOf, sourceOf } from "./query.ts"

export function unnestItem(unnest: UnnestClause, context: Context): Source {
  return { ...sourceOf(context.name("elements"), selectOf({})), unnest }
}

/** Attaches the UNNEST at this position to the table that it reads or, if that is impossible, to the join before it. */
export function withAttachedUnnest(select: Select, at: number, context: Context): Select {
  const item = select.from[at] as Source
  const { alias: _, ...unnest } = item.unnest as UnnestClause
  const references = referencesOf(unnest.argument)
  const earlier = select.from.slice(0, at)
  const owner = earlier.find(
    (source) =>
      !source.isOuter && source.unnest === undefined && (at === 1 || references.every((each) => isIn(each, [source]))),
  )
  if (owner === undefined) return withAttachedUnnest(enclosed(select, at, context), 1, context)
  const names = unnest.names.map((name) => context.name(name))
  const from = select.from
    .toSpliced(at, 1)
    .map((source) => (source === owner ? { ...owner, unnest: { ...unnest, names } } : source))
  return replaceOuter({ ...select, from }, (node) =>
    isIn(node, [item]) ? reference(owner.alias, names[unnest.names.indexOf(node.field)] as string) : null,
  )
}

/**
 * Moves `unnest(x)` from the select list to FROM. PostgreSQL evaluates it after windows, after the groups that it is not
 * a term of, and in step with any other call. Those uses are left to the binder, which refuses them.
 */
export function withUnnestInFrom(select: Select, context: Context): Select {
  const calls = new Map<string, Selectable>()
  const collect = (node: Selectable): null => {
    if (isUnnestCall(node)) calls.set(keyOf(node), node.arguments[0] as Selectable)
    return null
  }
  for (const node of isGrouped(select) ? select.groupBy : resultsOf(select)) replaceOwn(node, collect)
  const [argument, other] = calls.values()
  const isLate = select.ranking.distinctOn !== undefined || resultsOf(select).some((node) => hasOwn(node, isWindowCall))
  if (argument === undefined || other !== undefined || select.from.length === 0 || (isLate && !isGrouped(select)))
    return select
  const source = unnestItem({ argument, names: ["element"], hasOrdinality: false }, context)
  const replace = (root: Selectable): Selectable =>
    replaceOwn(root, (node) =>
      isUnnestCall(node) && calls.has(keyOf(node)) ? reference(source.alias, "element") : null,
    )
  const rest = { ...mapResults(select, replace), groupBy: select.groupBy.map(replace), from: [...select.from, source] }
  return withAttachedUnnest(rest, select.from.length, context)
}

export function isUnnestCall(node: Selectable): node is Extract<Selectable, { kind: "function" }> {
  return node.kind === "function" && node.name.name === "unnest" && node.arguments.length === 1
}

/** Makes each table of a join that has an UNNEST a subquery. REQUIRES: no query in FROM refers to another. */
export function withUnnestsEnclosed(select: Select): Select {
  if (select.from.length === 1) return select
  const used: Selectable[] = []
  const plain = select.from.map(({ unnest: _, ...source }) => source)
  mapSelect({ ...select, from: plain }, (node) => (used[used.length] = node))
  const from = select.from.map(({ unnest, ...source }) => {
    if (unnest === undefined) return source
    const own = referencesOf(selectOf({ where: used })).filter((each) => isIn(each, [source]))
    const names = new Set([...unnest.names, ...own.map(({ field }) => field)])
    const columns = [...names].map((name) => ({ name, node: reference(source.alias, name) }))
    return { ...source, rows: selectOf({ columns, from: [{ ...sourceOf(source.alias, source.rows), unnest }] }) }
  })
  return { ...select, from }
}
