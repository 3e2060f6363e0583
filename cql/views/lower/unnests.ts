// The plan has one UNNEST in a SELECT, directly after its only table. This file moves the others into subqueries. Until
// then, such an UNNEST is an item of FROM with an alias of its own, and without rows.
import type { Selectable } from "../../language/ast-terms.ts"
import type { UnnestClause } from "../../language/ast-view-query.ts"
import { readsClock } from "../../language/clock-calls.ts"
import { sqlNode, withoutParentheses } from "../../language/conditions.ts"
import { callNode } from "../../terms/expression-tree.ts"
import { propagatesNull } from "../plan/null-inputs.ts"
import type { Output } from "../plan/operator.ts"
import type { Context } from "../query/context.ts"
import {
  type Item,
  type Select,
  type Source,
  hasSubquery,
  isIn,
  isReference,
  reference,
  usedColumns,
  withoutTables,
} from "../query/query.ts"
import { referencesOf, replaceOuter, selectOf, sourceOf, sourcesIn } from "../query/query.ts"
import { enclosed } from "./outer-joins.ts"
import { integer } from "./set-operators.ts"
import { STORED_ELEMENTS } from "../plan/unnest.ts"

export function unnestItem(unnest: UnnestClause, context: Context): Item {
  return { ...sourceOf(context.name("elements"), selectOf({})), unnest, isUnnest: true }
}

/** Makes each UNNEST that reads no earlier item a subquery, in the order of its elements. */
export function withIndependentUnnests(select: Select, context: Context): Select {
  // Such a subquery has no FROM, and only lowering can give it one.
  if (context.isDirect) return select
  const from = select.from.map((item: Item, at): Item => {
    const { isUnnest, unnest, ...rest } = item
    if (isUnnest !== true || unnest === undefined) return item
    const earlier = sourcesIn(select.from.slice(0, at))
    return referencesOf(unnest.argument).some((each) => isIn(each, earlier))
      ? item
      : { ...rest, rows: elementsOf(unnest, context) }
  })
  return { ...select, from }
}

/** Joins the UNNEST at this position. With LEFT JOIN, the rows without an element are a second branch of a UNION ALL. */
export function withJoinedUnnest(select: Select, at: number, context: Context): Select {
  const item = select.from[at] as Item & { unnest: UnnestClause }
  if (!item.isOuter && item.on.length === 0) return withAttachedUnnest(select, at, context)
  const outer = enclosed(select, at + 1, context)
  const [source] = outer.from as [Source & { rows: Select }]
  const earlier = select.from.slice(0, at)
  const matched = withAttachedUnnest(
    {
      ...source.rows,
      from: [...earlier, { ...item, unnest: { ...item.unnest, isKeyedByRow: true }, on: [] }],
      where: item.on,
    },
    at,
    context,
  )
  const partners = (): Select =>
    selectOf({ from: [sourceOf(item.alias, elementsOf(item.unnest, context))], where: item.on })
  const isMatched: Selectable =
    item.on.length === 0
      ? sqlNode(">", [callNode("collection_count", [item.unnest.argument]), integer(0)])
      : { kind: "subquery", query: partners(), test: "exists" }
  const columns = source.rows.columns.map(({ name, node }): Output => ({
    name,
    node: isReference(node) && isIn(node, [item]) ? { kind: "null" } : node,
  }))
  const unmatched = selectOf({ columns, from: earlier, where: [sqlNode("isTrue", [isMatched], true)] })
  return {
    ...outer,
    from: outer.from.with(0, { ...source, rows: item.isOuter ? { branches: [matched, unmatched] } : matched }),
  }
}

/** Computes each argument that a view cannot unnest when a row is written in a subquery, which a stage then stores. */
export function withStoredArguments(select: Select): Select {
  const from = select.from.map((source) => {
    const { alias, rows, unnest } = source
    if (unnest === undefined) return source
    const used = usedColumns(
      {
        ...select,
        from: select.from.map((each) => (each === source ? { ...sourceOf(alias, rows), on: source.on } : each)),
      },
      alias,
    )
    if (!needsStoring(source, unnest, used)) return source
    const name = STORED_ELEMENTS
    const passed = used
      .filter((each) => !unnest.names.includes(each))
      .map((each) => ({ name: each, node: reference(alias, each) }))
    const node = unnest.hasOrdinality ? asList(unnest.argument) : unnest.argument
    const stored = selectOf({ columns: [...passed, { name, node }], from: [sourceOf(alias, rows)] })
    return {
      ...source,
      rows: stored,
      unnest: { ...unnest, argument: reference(alias, name) },
    }
  })
  return { ...select, from }
}

/** Makes each table of a join that has an UNNEST a subquery. REQUIRES: no query in FROM refers to another. */
export function withUnnestsEnclosed(select: Select): Select {
  if (select.from.length === 1) return select
  const plain = { ...select, from: select.from.map(({ unnest: _, ...source }) => source) }
  const from = select.from.map(({ unnest, ...source }) => {
    if (unnest === undefined) return source
    const names = new Set([...unnest.names, ...usedColumns(plain, source.alias)])
    const columns = [...names].map((name) => ({ name, node: reference(source.alias, name) }))
    return { ...source, rows: selectOf({ columns, from: [{ ...sourceOf(source.alias, source.rows), unnest }] }) }
  })
  return { ...select, from }
}

/** Attaches an UNNEST to the table that it reads or, if that is impossible, to the join before it. */
function withAttachedUnnest(select: Select, at: number, context: Context): Select {
  const item = select.from[at] as Source
  const unnest = item.unnest as UnnestClause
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

function elementsOf({ argument, names, hasOrdinality }: UnnestClause, context: Context): Select {
  const [alias, list] = [context.name("list"), context.name("elements")]
  const isMap = !hasOrdinality && names.length > 1
  const isOrdered = hasOrdinality || !isMap
  const all = isOrdered && !hasOrdinality ? [...names, context.name("position")] : names
  const rows = selectOf({ columns: [{ name: list, node: isOrdered ? asList(argument) : argument }] })
  return selectOf({
    columns: names.map((name) => ({ name, node: reference(alias, name) })),
    from: [
      {
        ...sourceOf(alias, rows),
        unnest: { argument: reference(alias, list), names: all, hasOrdinality: isOrdered, isKeyedByRow: true },
      },
    ],
    ranking: isOrdered ? { orderBy: [{ expression: reference(alias, all.at(-1) as string), descending: false }] } : {},
  })
}

/** Only a list has positions. */
function asList(collection: Selectable): Selectable {
  if (collection.kind === "function" && collection.name.name.endsWith("$list")) return collection
  return callNode("array_cat", [collection, { kind: "null" }])
}

function needsStoring(
  { alias, rows }: Source,
  { argument, hasOrdinality, isKeyedByRow }: UnnestClause,
  used: readonly string[],
): boolean {
  if (isKeyedByRow === true && !isReference(withoutParentheses(argument))) return true
  const inputs = referencesOf(argument)
  if (
    hasSubquery(argument) ||
    readsClock(argument) ||
    inputs.length === 0 ||
    inputs.some(({ operand }) => operand.name !== alias)
  )
    return true
  const collections = inputs.filter(({ field }) => "table" in rows && rows.multiCell.includes(field))
  if (
    collections.some(({ field }) => hasOrdinality || !isReference(withoutParentheses(argument)) || used.includes(field))
  )
    return true
  return !inputs.every(({ field }) => propagatesNull(withoutTables(argument), field))
}
