// A view's text is its definition, and its descriptor is a cache of what the compiler made of that text. An extended view is
// outdated while its descriptor comes from an earlier release (cql/lifecycle/recompile-view.ts).
import { isHidden, ownerOf } from "../../../data/schema/logical-schema.ts"
import type { KeyspaceDescriptor, TableDescriptor } from "../../../data/schema/schema.ts"
import { standsInForTable } from "../../../data/views/simple-views.ts"
import { inDependencyOrder } from "../../../data/views/stages.ts"
import { isImmediate, maintenanceOf } from "../../../data/views/view-maintenance.ts"
import { lookupOf, tableWithId, withSources } from "./dependencies.ts"
import { needsNoStamp } from "./stamps.ts"

/**
 * - "unexamined": this release has not compiled the text yet.
 * - "queued": the view would store other rows, and waits for its rebuild.
 * - "awaitsRefresh": the same, for a view whose rows must not change before its next refresh.
 * - "refused": the text does not compile to a view that can take this one's place.
 */
export type PlanState = "current" | "unexamined" | "queued" | "awaitsRefresh" | "refused"

/** Deciding this parses the view's conditions. */
const cassandraViews = new WeakMap<TableDescriptor, boolean>()

/** `release` is the number of this release. */
export function planStateOf(keyspace: KeyspaceDescriptor, view: TableDescriptor, release: number): PlanState {
  if (view.view === null || isHidden(view) || isCurrent(keyspace, view, release)) return "current"
  if (view.recompilation?.release !== release) return "unexamined"
  return view.recompilation.refusal !== undefined ? "refused" : hasRefreshedRows(view) ? "awaitsRefresh" : "queued"
}

/** Whether the next refresh must build the view from its text, instead of updating its rows. */
export function awaitsRefresh(view: TableDescriptor): boolean {
  return view.recompilation !== undefined && view.recompilation.refusal === undefined && hasRefreshedRows(view)
}

/** Whether the view has the rows of an earlier moment, which cannot be computed again. */
export function hasRefreshedRows(view: TableDescriptor): boolean {
  return !isImmediate(view) && !maintenanceOf(view).isDeferred
}

/** Returns the outdated views of the keyspace, each after its sources. */
export function outdatedViews(keyspace: KeyspaceDescriptor, release: number): TableDescriptor[] {
  const outdated = keyspace.tables.filter((table) => planStateOf(keyspace, table, release) !== "current")
  return inDependencyOrder(outdated, lookupOf(keyspace))
}

/** Returns the view, and the users' views that it selects from, directly or not. */
export function withSourceViews(keyspace: KeyspaceDescriptor, view: TableDescriptor): TableDescriptor[] {
  const owners = new Set(withSources(keyspace, [view]).map((table) => ownerOf(table, lookupOf(keyspace))))
  return [...owners].filter((owner) => owner.view !== null)
}

/** Whether the cluster is about to change the view's descriptor by itself. */
export function isAboutToChange(keyspace: KeyspaceDescriptor, view: TableDescriptor, release: number): boolean {
  return ["unexamined", "queued"].includes(planStateOf(keyspace, view, release))
}

/** Whether the view is extended, but still has the semantics 'cql' (cql/views/translate). */
export function needsTranslation(keyspace: KeyspaceDescriptor, view: TableDescriptor): boolean {
  if (view.view === null || view.view.semantics === "sql") return false
  if (view.featureLevel !== undefined) return true
  // A Cassandra-style view has no stamp. It is extended once ALTER has given it an option that Cassandra lacks.
  if (!cassandraViews.has(view))
    cassandraViews.set(view, needsNoStamp(view, tableWithId(keyspace, view.view.baseTable)))
  return cassandraViews.get(view) === false
}

function isCurrent(keyspace: KeyspaceDescriptor, view: TableDescriptor, release: number): boolean {
  if (view.view?.semantics !== "sql") return !needsTranslation(keyspace, view)
  // ALTER has turned on query_rewrite.
  if (view.view.nullsEmptyValues === true && standsInForTable(view)) return false
  return (view.featureLevel ?? 0) >= release && view.hasEarlierPlan !== true
}
