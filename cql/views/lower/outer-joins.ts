// Replaces RIGHT JOIN with a LEFT JOIN of the swapped sides, and FULL JOIN with the UNION ALL of a LEFT JOIN and the right
// rows that have no partner.
import { TRUE_NODE, sqlNode } from "../../language/conditions.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import type { Output } from "../plan/operator.ts"
import { takeName } from "../plan/selection.ts"
import type { Context } from "./context.ts"
import { type Reference, type Select, type Source, isIn, isReference, keyOf, reference } from "./query.ts"
import { replaceOuter, selectOf, sourceOf } from "./query.ts"

/** `at` is the position of a source that follows RIGHT JOIN or FULL JOIN. REQUIRES: no earlier source does. */
export function withoutRightJoin(written: Select, at: number, context: Context): Select {
  const select = at > 1 ? enclosed(written, at, context) : written
  const [left, right, ...rest] = select.from as [Source, Source, ...Source[]]
  if (right.isOuter) return withoutFullJoin(select, context)
  return { ...select, from: [{ ...right, on: [] }, { ...left, isOuter: true, on: right.on }, ...rest] }
}

/** Moves the first sources into a subquery, which selects the columns that the rest of the SELECT uses. */
export function enclosed(select: Select, count: number, context: Context): Select {
  const [from, later] = [select.from.slice(0, count), select.from.slice(count)]
  const alias = context.name("joined")
  const columns = new Map<string, Output>()
  const taken = new Set<string>()
  const moved = (node: Reference): Selectable | null => {
    if (!isIn(node, from)) return null
    const column = columns.get(keyOf(node)) ?? { name: takeName(node.field, node.operand.name, taken), node }
    columns.set(keyOf(node), column)
    return reference(alias, column.name)
  }
  const rest = replaceOuter({ ...select, from: later }, moved)
  const selected = columns.size > 0 ? [...columns.values()] : [{ name: context.name("row"), node: TRUE_NODE }]
  return { ...rest, from: [sourceOf(alias, selectOf({ columns: selected, from })), ...rest.from] }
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
