// The columns of `*` in a direct definition under 'cql' (resolve/direct.ts). They depend on how the input is stored, so
// they replace those that the resolver listed: they include a subquery's unselected key columns, and only the first of
// the columns that are joined with each other.
import type { Selectable } from "../../language/ast-terms.ts"
import { columnNode } from "../../terms/expression-tree.ts"
import { Join } from "../plan/join.ts"
import type { Output } from "../plan/operator.ts"
import { Unnest } from "../plan/unnest.ts"
import type { Bound } from "./columns.ts"
import { checkJoinable, equalities, isAmong, joinKeys } from "./join-keys.ts"

/** `table` is the `t` of `t.*`, and `listed` has the resolver's names. Throws InvalidRequestError. */
export function cqlStarOf(
  { plan, unselected }: Bound,
  table: string | null,
  listed: readonly string[],
  where: readonly Selectable[],
): Output[] {
  if (!(plan instanceof Join)) {
    const names = plan.names.filter(
      (name) => !(plan instanceof Unnest) || listed.includes(name) || unselected.has(name),
    )
    return names.map((name) => ({ name, node: columnNode(name) }))
  }
  const repeated = table === null ? repeatedColumns(plan, where) : []
  return plan.columns
    .filter((each) => (table === null ? !plan.isMerged(each) : plan.aliases[each.side] === table))
    .map(({ column, fullName }) => ({ name: column.name, node: columnNode(fullName) }))
    .filter(({ node }) => !isAmong(node, repeated))
}

function repeatedColumns(join: Join, where: readonly Selectable[]): Selectable[] {
  const found = joinKeys(where, join)
  const { keys } = found
  if (keys.length === 0) checkJoinable(found, join)
  const equal =
    keys.length > 0 ? keys.map(({ expressions }) => expressions) : equalities([...join.expressions, ...where], join)
  return equal.flatMap((nodes) => nodes.filter(({ kind }) => kind === "column").slice(1))
}
