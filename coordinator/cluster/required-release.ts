// Finds out whether the schema requires a minimum release. An older release would accept the descriptor of a view that
// follows newer rules for IS NOT NULL and grouping, but would return different rows. Once the schema has such a view,
// older releases must therefore not join the cluster, open its data directories or restore its backups.
import type { SchemaDescriptor } from "../../data/schema.ts"
import { FEATURE_LEVEL } from "./features.ts"

/** The qualified name of a view that requires FEATURE_LEVEL.viewRules, or null if there is none. */
export function viewWithNewRules({ keyspaces }: SchemaDescriptor): string | null {
  for (const { name, tables } of keyspaces) {
    const found = tables.find(({ view }) => view?.rules !== undefined)
    if (found !== undefined) return `${name}.${(tables.find(({ id }) => id === found.view?.partOf) ?? found).name}`
  }
  return null
}

/** The reason why a node with this feature level cannot be a member, or null if it can. */
export function whyTooOld(schema: SchemaDescriptor, level: number): string | null {
  const view = level >= FEATURE_LEVEL.viewRules ? null : viewWithNewRules(schema)
  return view === null ? null : `materialized view ${view} requires a newer release than the node runs. Upgrade it`
}
