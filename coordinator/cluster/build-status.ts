// How far a view is built, as readers need it: a join is built when both of its sides are.
import type { TableSchema } from "../../data/schema.ts"
import type { Snapshot } from "./cluster-metadata.ts"

/** Null: the node has not begun. */
export function buildStatus(
  { viewBuilds }: Pick<Snapshot, "viewBuilds">,
  { id, view }: TableSchema,
  node: number,
): "STARTED" | "SUCCESS" | null {
  const own = viewBuilds.get(id)?.get(node) ?? null
  const join = view?.join
  if (own !== "SUCCESS" || join === undefined || join.right === join.rightTable) return own
  return viewBuilds.get(join.right)?.get(node) ?? "STARTED"
}
