// A user's statement goes before a rebuild that the cluster has started by itself (recompile-view.ts). The statement runs as if
// there were no such rebuild. The rebuild continues if the statement has changed nothing that it depends on, and otherwise the
// metadata leader starts it again.
import { canonicalJson } from "../../data/support/canonical-json.ts"
import { ownerOf, shownName } from "../../data/schema/logical-schema.ts"
import type { KeyspaceDescriptor, SchemaDescriptor, TableDescriptor } from "../../data/schema/schema.ts"
import { maintenanceOf } from "../../data/views/view-maintenance.ts"
import { findKeyspace, withKeyspace } from "../catalog/edit.ts"
import type { SchemaPlan } from "../plan.ts"
import { resolvedFor } from "../schema/ddl-context.ts"
import { lookupOf, withDependents, withSources } from "../views/stored/dependencies.ts"
import { copiesWith, withReplaced, withoutVersions } from "../views/stored/versions.ts"

type Transform = SchemaPlan["transform"]

/** Returns the roots of the successors that the cluster is building by itself. */
export function automaticRebuildsIn({ tables }: KeyspaceDescriptor): TableDescriptor[] {
  return tables.filter(({ view }) => view?.rebuild?.isAutomatic === true)
}

/** Returns those whose view a job has deferred or filled since. Their switch would undo that. */
export function overtakenRebuildsIn(keyspace: KeyspaceDescriptor): TableDescriptor[] {
  return automaticRebuildsIn(keyspace).filter(
    (root) => maintenanceOf(root).isDeferred !== maintenanceOf(ownerOf(root, lookupOf(keyspace))).isDeferred,
  )
}

export function withoutAutomaticRebuilds(
  keyspace: KeyspaceDescriptor,
  roots = automaticRebuildsIn(keyspace),
): KeyspaceDescriptor {
  const successors = roots.flatMap((root) => copiesWith(keyspace, root))
  return withoutVersions(keyspace, successors)
}

export function beforeAutomaticRebuilds(name: string, transform: Transform): Transform {
  return (schema, descriptor, ...rest) => {
    const keyspace = findKeyspace(descriptor, name)
    const roots = keyspace === null ? [] : automaticRebuildsIn(keyspace)
    if (keyspace === null || roots.length === 0) return transform(schema, descriptor, ...rest)
    const bare = withoutAutomaticRebuilds(keyspace)
    const stripped: SchemaDescriptor = withKeyspace(descriptor, bare)
    const outcome = transform(resolvedFor(stripped, name, { schema }), stripped, ...rest)
    if (outcome.next === stripped) return { ...outcome, next: descriptor }
    const after = findKeyspace(outcome.next, name)
    const views = roots.map((root) => ownerOf(root, lookupOf(keyspace)))
    if (after === null || outcome.first !== undefined || basisOf(bare, views) !== basisOf(after, views)) return outcome
    const kept = new Set(bare.tables.map(({ id }) => id))
    const removed = keyspace.tables.filter(({ id }) => !kept.has(id))
    return { ...outcome, next: withKeyspace(outcome.next, withReplaced(after, [], removed)) }
  }
}

/** Describes all versions of the views, of their sources and of the views on them, and the types and functions. */
function basisOf(keyspace: KeyspaceDescriptor, views: readonly TableDescriptor[]): string {
  const present = keyspace.tables.filter((table) => views.some(({ id }) => id === table.id))
  const related = [...withSources(keyspace, present), ...present.flatMap((view) => withDependents(keyspace, view))]
  const names = new Set(related.map(shownName))
  const tables = keyspace.tables.filter((table) => names.has(shownName(table)))
  return canonicalJson([tables, keyspace.types, keyspace.functions ?? []])
}
