// An older release would read the descriptor of a view with newer rules without an error, and show other rows. So once
// the schema has such a view, older releases are kept away from the cluster, its data directories and its backups.
import type { SchemaDescriptor } from "../../data/schema.ts"
import { FEATURE_LEVEL } from "./features.ts"

/** The keyspace and name of a view that requires FEATURE_LEVEL.viewRules. Null: there is none. */
export function viewWithNewRules({ keyspaces }: SchemaDescriptor): string | null {
  for (const { name, tables } of keyspaces) {
    const found = tables.find(({ view }) => view?.rules !== undefined)
    if (found !== undefined) return `${name}.${(tables.find(({ id }) => id === found.view?.partOf) ?? found).name}`
  }
  return null
}

/** Why a node of this feature level cannot be a member. Null: it can. */
export function whyTooOld(schema: SchemaDescriptor, level: number): string | null {
  const view = level >= FEATURE_LEVEL.viewRules ? null : viewWithNewRules(schema)
  return view === null ? null : `materialized view ${view} requires a newer release than the node runs. Upgrade it`
}
