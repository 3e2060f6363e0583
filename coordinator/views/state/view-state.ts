// What the metadata says of a view: whether it is built, and as of when it is up to date.
import type { Epoch, TableSchema } from "../../../data/schema.ts"
import { isImmediate, maintenanceOf } from "../../../data/view-maintenance.ts"
import { buildStatus } from "../../cluster/build-status.ts"
import type { Snapshot } from "../../cluster/cluster-metadata.ts"
import { tableEpoch } from "../../requests/mutation-tables.ts"

export function allViews({ schema }: Snapshot): TableSchema[] {
  const all: TableSchema[] = []
  for (const { tables } of schema.keyspaces.values())
    for (const { views } of tables.values()) for (const view of views) all.push(view)
  return all
}

export function baseTableOf({ schema }: Snapshot, { view }: TableSchema): TableSchema | null {
  return view === null ? null : schema.tableById(view.baseTable)
}

/** What holds the view's entries: itself, and the hidden right side if it is a join that has one. */
export function storedViews({ schema }: Snapshot, view: TableSchema): TableSchema[] {
  const right = view.view?.join === undefined ? null : schema.tableById(view.view.join.right)
  return right?.kind === "view" ? [view, right] : [view]
}

/** A node that is joining or has no tokens does not count: nobody reads it. */
export function buildState({ nodes, viewBuilds }: Snapshot, view: TableSchema): "deferred" | "building" | "built" {
  if (maintenanceOf(view).isDeferred) return "deferred"
  const isBuiltOn = (node: number): boolean => buildStatus({ viewBuilds }, view, node) === "SUCCESS"
  const isBuilt = [...nodes.values()].every(
    ({ node, state, tokens }) => state === "joining" || tokens.length === 0 || isBuiltOn(node),
  )
  return isBuilt ? "built" : "building"
}

/**
 * When its last finished refresh began, in seconds since 1970: it is read and purged as of then. Null: it is immediate,
 * or deferred.
 */
export function refreshedAt({ viewJobs }: Snapshot, view: TableSchema): number | null {
  const { isDeferred, sinceSeconds } = maintenanceOf(view)
  return isImmediate(view) || isDeferred ? null : (viewJobs.refreshed[view.id]?.atSeconds ?? sinceSeconds)
}

/** Since `epoch` nothing has changed that a scrub of the table's views stands on: definitions, truncations, owners. */
export function isUnchanged(snapshot: Snapshot, base: TableSchema, epoch: Epoch): boolean {
  // A change of a view is one of its base table, too.
  return (
    snapshot.schema.tableById(base.id) !== null && Math.max(snapshot.ringEpoch, tableEpoch(snapshot, base.id)) <= epoch
  )
}

/** The repair that brings the view what it has missed (JobOrder.isCatchUp) has not ended. */
export function isCatchingUp({ viewJobs }: Snapshot, { id }: TableSchema): boolean {
  return viewJobs.jobs.some(({ view, state, isCatchUp }) => view === id && state === "running" && isCatchUp === true)
}
