// The build status of a materialized view as reads see it. A join view may keep the rows of its right side in a second,
// internal view. It then counts as built only when that view is built too.
import type { TableSchema } from "../../data/schema.ts"
import type { Snapshot } from "./cluster-metadata.ts"

/** The status of the view's build on `node`, or null if that node has not started the build. */
export function buildStatus(
  { viewBuilds }: Pick<Snapshot, "viewBuilds">,
  { id, view }: TableSchema,
  node: number,
): "STARTED" | "SUCCESS" | null {
  const status = viewBuilds.get(id)?.get(node) ?? null
  const join = view?.join
  if (status !== "SUCCESS" || join === undefined || join.right === join.rightTable) return status
  return viewBuilds.get(join.right)?.get(node) ?? "STARTED"
}
