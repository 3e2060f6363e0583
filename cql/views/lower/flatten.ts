// Rewrites a SELECT that has just been resolved, so that its FROM is a chain of JOINs and LEFT JOINs, and it has at most
// one GROUP BY. Its subqueries are left to lower.ts.
import type { Context } from "../query/context.ts"
import { type Item, type Select, hasOwn } from "../query/query.ts"
import { overGroupingSets } from "./grouping-sets.ts"
import { distinctRows } from "./groups.ts"
import { withInheritedOrder } from "./inherited-order.ts"
import { withEnclosedGroup, withoutRightJoin } from "./outer-joins.ts"
import { isSetCall, withCallsInFrom } from "./set-calls.ts"
import { withIndependentUnnests, withJoinedUnnest } from "./unnests.ts"

/** `sets` are any grouping sets, as positions in GROUP BY. Throws InvalidRequestError. */
export function flattened(
  resolved: Select,
  sets: readonly (readonly number[])[] | null,
  isDistinct: boolean,
  context: Context,
): Select {
  const ordered = withInheritedOrder(withIndependentUnnests(resolved, context))
  let select = chained(ordered, context)
  while (select.groupBy.some((node) => hasOwn(node, isSetCall)))
    select = chained(withCallsInFrom(select, context) as Select, context)
  if (sets !== null) select = overGroupingSets(select, sets, context)
  for (let next; (next = withCallsInFrom(select, context)) !== null;) select = chained(next, context)
  return isDistinct ? distinctRows(select, context) : select
}

function chained(written: Select, context: Context): Select {
  let select = withIndependentUnnests(written, context)
  const find = (test: (item: Item) => true | undefined): number => select.from.findIndex(test)
  // Until a group is enclosed, the references to its tables look like those to an outer query.
  for (let at; (at = find(({ isGroup }) => isGroup)) >= 0;)
    select = withEnclosedGroup(select, at, context, (group) => chained(group, context))
  for (let at; (at = find(({ isUnnest, keepsRight }) => isUnnest ?? keepsRight)) >= 0;) {
    select = ((select.from[at] as Item).isUnnest ? withJoinedUnnest : withoutRightJoin)(select, at, context)
    context.measure(select)
  }
  return select
}
