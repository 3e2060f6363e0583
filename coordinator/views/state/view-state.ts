// Queries on the cluster metadata about views: whether a view is built, and as of when it is up to date.
import type { Epoch, TableId, TableSchema } from "../../../data/schema/schema.ts"
import { collectFromTables } from "../../../data/schema/schema-changes.ts"
import { isImmediate, isRefreshed, maintenanceOf } from "../../../data/views/view-maintenance.ts"
import { buildStatus, buildersOf } from "../../cluster/build-status.ts"
import type { Snapshot } from "../../cluster/cluster-metadata.ts"
import { hiddenPartIds } from "../../../data/views/view-parts.ts"
import { chainOf, isResult } from "../../cluster/view-chain.ts"
import { definitionEpoch } from "../../cluster/table-epochs.ts"
import { refreshedSources } from "../../../data/views/refreshed-sources.ts"
import { lookupIn, rootsOf } from "../../../data/views/stages.ts"

const viewsOf = collectFromTables(({ views }) => views)
const definedViewsOf = collectFromTables(({ definedViews }) => definedViews)

/** Returns the views that store entries. */
export function allViews({ schema }: Snapshot): readonly TableSchema[] {
  return viewsOf(schema)
}

/** Also returns those of views with totals. */
export function allDefinedViews({ schema }: Snapshot): readonly TableSchema[] {
  return definedViewsOf(schema)
}

export function baseTableOf({ schema }: Snapshot, { view }: TableSchema): TableSchema | null {
  return view === null ? null : schema.tableById(view.baseTable)
}

/** Returns the tables that store the view's rows: the view itself and its hidden parts. */
export function storedViews({ schema }: Snapshot, view: TableSchema): TableSchema[] {
  return [view, ...hiddenPartIds(view.view).flatMap((id) => schema.tableById(id) ?? [])]
}

/** Like `storedViews`, preceded by the views and result tables of the stages below the view. */
export function storedChain(snapshot: Snapshot, view: TableSchema): TableSchema[] {
  const chain = chainOf(snapshot.schema, view)
  return chain.some(isResult) || view.view?.isStaged === true ? chain : storedViews(snapshot, view)
}

/** Returns the view, followed by the hidden views of its indexes. */
export function withIndexViews({ schema }: Snapshot, view: TableSchema): TableSchema[] {
  return [view, ...(view.view?.indexes ?? []).flatMap(({ table }) => schema.tableById(table ?? 0) ?? [])]
}

/** Returns the first view of the chain that awaits its first REFRESH, or null. */
export function deferredIn({ schema }: Snapshot, table: TableSchema): TableSchema | null {
  return chainOf(schema, table).find((each) => maintenanceOf(each).isDeferred) ?? null
}

/**
 * Returns the view's build state in the cluster or scope of `snapshot`. Nodes that are joining are ignored, because they
 * serve no reads.
 */
export function buildState(snapshot: Snapshot, view: TableSchema): "deferred" | "building" | "built" {
  if (maintenanceOf(view).isDeferred) return "deferred"
  const isBuilt = buildersOf(snapshot, view.keyspace).every(
    ({ node, state }) => state === "joining" || buildStatus(snapshot, view, node) === "SUCCESS",
  )
  return isBuilt ? "built" : "building"
}

/** Whether the view's chain is built wherever a read at a local level may go. */
export function isBuiltAtHome(snapshot: Snapshot, view: TableSchema): boolean {
  return storedChain(snapshot, view).every((each) => buildState(snapshot.scopeOf(each), each) === "built")
}

/**
 * Returns when the view's last finished refresh began, in seconds since the Unix epoch. Reads and compaction evaluate
 * the view's TTLs as of that time. Returns null for an immediate view, which every write updates, and for a deferred
 * one, whose build has been postponed.
 */
export function refreshedAt({ viewJobs }: Snapshot, view: TableSchema): number | null {
  const { isDeferred, sinceSeconds } = maintenanceOf(view)
  return isImmediate(view) || isDeferred ? null : (viewJobs.refreshed[view.id]?.atSeconds ?? sinceSeconds)
}

export interface Refresh {
  readonly view: TableSchema
  readonly atSeconds: number
}

/** Returns the last refresh of the view itself, and of each source whose refreshes it follows. */
export function refreshesBehind(snapshot: Snapshot, table: TableSchema): Refresh[] {
  const { schema } = snapshot
  const current = schema.tableById(table.id)
  if (current === null) return []
  return [current, ...refreshedSources(current.descriptor, lookupIn(schema))].flatMap(({ id }) => {
    const view = schema.tableById(id) as TableSchema
    const atSeconds = refreshedAt(snapshot, view)
    return atSeconds === null ? [] : { view, atSeconds }
  })
}

/**
 * Whether the definitions of the views and their tables, their truncations and range ownership are all unchanged since the
 * metadata epoch `epoch`. A comparison of the views with the table is valid only while that holds.
 */
export function isUnchanged(snapshot: Snapshot, views: readonly TableSchema[], epoch: Epoch): boolean {
  // The table's other views do not count, because a schedule may replace one every few seconds.
  const isSame = ({ id, view }: TableSchema): boolean =>
    [id, view?.baseTable ?? id].every((each) => {
      const table = snapshot.schema.tableById(each)?.descriptor
      return table !== undefined && Math.max(definitionEpoch(table), table.truncationEpoch) <= epoch
    })
  return snapshot.ringEpoch <= epoch && views.every(isSame)
}

/**
 * Whether a catch-up job (`JobOrder.isCatchUp`), which repairs the view after it has missed updates, is still running.
 */
export function isCatchingUp({ viewJobs }: Snapshot, table: TableSchema): boolean {
  const isOwn = (id: TableId): boolean => id === table.id || hiddenPartIds(table.view).includes(id)
  return viewJobs.jobs.some(({ view, state, isCatchUp }) => state === "running" && isCatchUp === true && isOwn(view))
}

/** Whether a TRUNCATE has taken the rows of a refreshed view with stages, until its rebuild (cluster/emptied-views.ts). */
export function isEmptied({ schema }: Snapshot, view: TableSchema): boolean {
  if (view.view?.needsRebuild !== true || view.view.isStaged !== true) return false
  const truncations = rootsOf(view, schema).map(({ descriptor }) => descriptor.truncationEpoch)
  return chainOf(schema, view).some(
    (each) => isRefreshed(each) && truncations.includes(each.descriptor.truncationEpoch),
  )
}
