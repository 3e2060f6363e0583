// Names the release that compiled a view, so that an operator can find the views that lack a later correction. The name
// follows from the view's stamp (cql/views/stored/stamps.ts).
import { needsNoStamp } from "../../../cql/views/stored/stamps.ts"
import type { TableDescriptor, ViewDescriptor } from "../../../data/schema/schema.ts"
import { hasCurrentPlan } from "../../../data/views/view-semantics.ts"
import { RELEASE_NAMES } from "../../cluster/release.ts"

const UNSTAMPED_RELEASE = "0.5.0 or earlier"

/** Returns null for a query that Cassandra accepts, which no release stamps. `base` is the view's base table. */
export function releaseOf(table: TableDescriptor, base: TableDescriptor): string | null {
  if (hasCurrentPlan(table)) return RELEASE_NAMES[table.featureLevel as number] ?? null
  // ALTER adds these options without compiling the view again, so they say nothing about its age.
  const { maintenance: _, ...view } = table.view as ViewDescriptor
  return needsNoStamp({ ...table, view }, base) ? null : UNSTAMPED_RELEASE
}
