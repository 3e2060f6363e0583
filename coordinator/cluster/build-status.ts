// The build status of a materialized view as reads see it. A view counts as built only when its hidden parts are too.
import type { TableSchema } from "../../data/schema.ts"
import type { Snapshot } from "./cluster-metadata.ts"
import { hasParts, hiddenPartIds } from "../../data/view-parts.ts"

/** The status of the view's build on `node`, or null if that node has not started the build. */
export function buildStatus(
  { viewBuilds }: Pick<Snapshot, "viewBuilds">,
  { id, view }: TableSchema,
  node: number,
): "STARTED" | "SUCCESS" | null {
  const status = viewBuilds.get(id)?.get(node) ?? null
  if (status !== "SUCCESS" || !hasParts(view)) return status
  return hiddenPartIds(view).every((part) => viewBuilds.get(part)?.get(node) === "SUCCESS") ? "SUCCESS" : "STARTED"
}
