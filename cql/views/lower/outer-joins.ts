// Replaces RIGHT JOIN with a LEFT JOIN of the swapped sides, and FULL JOIN with the UNION ALL of a LEFT JOIN and the right
// rows that have no partner.
import { TRUE_NODE, sqlNode } from "../../language/conditions.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import type { Output } from "../plan/operator.ts"
import { takeName } from "../plan/selection.ts"
import type { Context } from "../query/context.ts"
import {
  type Item,
  type Reference,
  type Select,
  type Source,
  isIn,
  isReference,
  keyOf,
  reference,
} from "../query/query.ts"
import { replaceOuter, selectOf, sourceOf, sourcesIn } from "../query/query.ts"

/** `at` is the position of a source that follows RIGHT JOIN or FULL JOIN. REQUIRES: no earlier source does. */
export function withoutRightJoin(written: Select, at: number, context: Context): Select {
  const select = at > 1 ? enclosed(written, at, context) : written
  const [left, { keepsRight: _, using, ...right }, ...rest] = select.from as [Item, Item, ...Item[]]
  if (right.isOuter) return withoutFullJoin({ ...select, from: [left, right, ...rest] }, context)
  return {
    ...select,
    from: [{ ...right, on: [] }, { ...left, isOuter: true, on: right.on, ...(using && { using }) }, ...rest],
  }
}

/** Moves the first sources into a subquery, which selects the columns that the rest of the SELECT uses. */
export function enclosed(select: Select, count: number, context: Context): Select {
  const [from, later] = [select.from.slice(0, count), select.from.slice(count)]
  const alias = context.name("joined")
  const { rest, columns } = readingFrom(alias, from, { ...select, from: later }, context)
  return { ...rest, from: [sourceOf(alias, selectOf({ columns, from })), ...rest.from] }
}

/** Makes the join in parentheses at this position a subquery, which is passed through `flatten`. */
export function withEnclosedGroup(
  select: Select,
  at: number,
  context: Context,
  flatten: (group: Select) => Select,
): Select {
  const { isGroup: _, ...item } = select.from[at] as Item
  const { from } = item.rows as Select
  const without = { ...select, from: select.from.with(at, { ...item, rows: selectOf({}) }) }
  const { rest, columns } = readingFrom(item.alias, sourcesIn(from), without, context)
  return {
    ...rest,
    from: rest.from.with(at, { ...(rest.from[at] as Item), rows: flatten(selectOf({ columns, from })) }),
  }
}

/** Replaces the references to `from`, which the SELECT no longer has, with those to the `columns` of `alias`. */
function readingFrom(
  alias: string,
  from: readonly Source[],
  select: Select,
  context: Context,
): { rest: Select; columns: Output[] } {
  const columns = new Map<string, Output>()
  const taken = new Set<string>()
  const moved = (node: Reference): Selectable | null => {
    if (!isIn(node, from)) return null
    const column = columns.get(keyOf(node)) ?? { name: takeName(node.field, node.operand.name, taken), node }
    columns.set(keyOf(node), column)
    return reference(alias, column.name)
  }
  const rest = replaceOuter(select, moved)
  return { rest, columns: columns.size > 0 ? [...columns.values()] : [{ name: context.name("row"), node: TRUE_NODE }] }
}

function withoutFullJoin(select: Select, context: Context): Select {
  const { from, ...rest } = enclosed(select, 2, context)
  const [source, ...later] = from as [Source, ...Source[]]
  const matched = source.rows as Select
  const [left, right] = matched.from as [Source, Source]
  const partners = selectOf({ from: [left], where: right.on })
  const unmatched = selectOf({
    columns: matched.columns.map(({ name, node }) => ({
      name,
      node: isReference(node) && isIn(node, [left]) ? { kind: "null" } : node,
    })),
    from: [{ ...right, isOuter: false, on: [] }],
    where: [sqlNode("not", [{ kind: "subquery", query: partners, test: "exists" }])],
  })
  return { ...rest, from: [{ ...source, rows: { branches: [matched, unmatched] } }, ...later] }
}
