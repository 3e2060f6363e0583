// The versions of a view. A rebuild fills a hidden copy, the successor, and then switches to it in one schema change. The
// former version stays for a while as the predecessor, for reads that began before the switch.
//
// A version consists of its root and all hidden tables that belong to that: parts, inner views, results and indexes. In a
// copy, every name ends in `$new` or `$old`, every view has `copy`, and the root belongs to the visible view. The roots of
// all versions have one UUID, which is the only identity that clients see.
//
// INVARIANT: only copies read copies, so removing one never breaks a visible view. The exception is a view that was created
// on a successor. It serves no reads before the switch (cql/lifecycle/planned-schema.ts).
import { ownerOf } from "../../../data/schema/logical-schema.ts"
import type {
  KeyspaceDescriptor,
  SchemaDescriptor,
  TableDescriptor,
  TableId,
  ViewCopy,
  ViewDescriptor,
} from "../../../data/schema/schema.ts"
import { copyKindOf, sourceIdsOf } from "../../../data/views/stages.ts"
import { isImmediate, maintenanceOf } from "../../../data/views/view-maintenance.ts"
import { assert } from "../../../runtime/pure.ts"
import { findKeyspace, withKeyspace } from "../../catalog/edit.ts"
import { lookupOf, readersOf, tableWithId, versionOf } from "./dependencies.ts"
import { withoutUnusedStages } from "./stage-changes.ts"
import { baseTablesOf } from "../../../data/entries/view-shape.ts"

/** The root comes first. */
export type Version = readonly TableDescriptor[]

export const COPY_SUFFIXES: Readonly<Record<ViewCopy, string>> = { successor: "$new", predecessor: "$old" }
/** Ends the names of a version while its replacement is compiled. */
export const FREED_SUFFIX = "$current"

/** Returns the root of the view's successor, if a statement or a schedule has started one. */
export function successorOf({ tables }: KeyspaceDescriptor, { id }: TableDescriptor): TableDescriptor | undefined {
  return tables.find(({ view }) => view?.rebuild !== undefined && view.innerOf === id)
}

/** Returns the first successor of each pending replacement. */
export function replacementsIn({ tables }: KeyspaceDescriptor): TableDescriptor[] {
  return tables.filter(({ id, view }) => view?.rebuild?.kind === "replace" && view.rebuild.head === id)
}

/** Returns the roots of all successors that are switched to together with this one. */
export function groupOf({ tables }: KeyspaceDescriptor, successor: TableDescriptor): TableDescriptor[] {
  return tables.filter(({ view }) => view?.rebuild !== undefined && view.rebuild.head === successor.view?.rebuild?.head)
}

/** Returns all tables of the copy that has this table, and of the successors in its group. */
export function copiesWith(keyspace: KeyspaceDescriptor, table: TableDescriptor): TableDescriptor[] {
  const byId = lookupOf(keyspace)
  const kind = copyKindOf(table, byId)
  assert(kind !== undefined, "only copies read what is removed")
  const own = versionOf(keyspace, ownerOf(table, byId), kind)
  const group = groupOf(keyspace, own[0] as TableDescriptor)
  return group.length === 0 ? own : group.flatMap((root) => versionOf(keyspace, ownerOf(root, byId), kind))
}

/** Removes the tables, and the copies that read them. REQUIRES: no other table does. */
export function withoutVersions(keyspace: KeyspaceDescriptor, removed: Version): KeyspaceDescriptor {
  const ids = new Set(removed.map(({ id }) => id))
  const broken = keyspace.tables.find((each) => !ids.has(each.id) && sourceIdsOf(each).some((id) => ids.has(id)))
  if (broken !== undefined) return withoutVersions(keyspace, [...removed, ...copiesWith(keyspace, broken)])
  return removed.length === 0 ? keyspace : withoutUnusedStages(withReplaced(keyspace, removed, []))
}

export function withoutCopies(keyspace: KeyspaceDescriptor, kind: ViewCopy): KeyspaceDescriptor {
  const byId = lookupOf(keyspace)
  return withoutVersions(
    keyspace,
    keyspace.tables.filter((table) => copyKindOf(table, byId) === kind),
  )
}

export function withReplaced(keyspace: KeyspaceDescriptor, removed: Version, added: Version): KeyspaceDescriptor {
  const ids = new Set(removed.map(({ id }) => id))
  const tables = [...keyspace.tables.filter(({ id }) => !ids.has(id)), ...added]
  return { ...keyspace, tables: tables.toSorted((a, b) => (a.name < b.name ? -1 : 1)) }
}

/** Makes a version a copy. `ofRoot` names the visible view, and for a successor also the rebuild. */
export function asCopy(
  version: Version,
  copy: ViewCopy,
  ofRoot: Pick<ViewDescriptor, "innerOf" | "rebuild">,
): TableDescriptor[] {
  return version.map((table, at) => ({
    ...table,
    name: table.name + COPY_SUFFIXES[copy],
    view: table.view && { ...table.view, copy, ...(at === 0 && ofRoot) },
  }))
}

/** The inverse of `asCopy`. It also accepts a copy from before 0.9.0, whose tables are parts of the visible view. */
export function asVisible(version: Version, owner: TableDescriptor): TableDescriptor[] {
  const root = version[0] as TableDescriptor
  return version.map((table) => {
    const name = table.name.slice(0, table.name.lastIndexOf("$"))
    if (table.view === null) return { ...table, name }
    const { copy: _copy, ...view } = table.view
    const { innerOf: _innerOf, partOf, rebuild: _rebuild, ...own } = view
    if (table !== root) return { ...table, name, view: partOf === owner.id ? { ...view, partOf: root.id } : view }
    const maintenance = partOf === undefined ? undefined : owner.view?.maintenance
    return { ...table, name, view: { ...own, ...(maintenance && { maintenance }) } }
  })
}

/**
 * Returns the views that a refresh of this one rebuilds, or null while a successor is in the way. A view on a plain view
 * reads the same base table. If that is a result within the version, no update would bring it the rows of the new one.
 */
export function refreshGroup(keyspace: KeyspaceDescriptor, view: TableDescriptor): TableDescriptor[] | null {
  const group = new Set([view])
  for (const member of group) {
    if (versionOf(keyspace, member, "successor").length > 0) return null
    for (const reader of innerReadersOf(keyspace, member)) {
      if (reader.view?.copy === "successor") return null
      if (isImmediate(reader)) group.add(ownerOf(reader, lookupOf(keyspace)))
    }
  }
  return [...group]
}

/** Returns the views, other than predecessors, whose base table a refresh of this view replaces. */
export function innerReadersOf(keyspace: KeyspaceDescriptor, view: TableDescriptor): TableDescriptor[] {
  const ids = new Set(withoutSharedResult(versionOf(keyspace, view)).map(({ id }) => id))
  return readersOf(keyspace, view).filter(
    (each) =>
      each.view !== null && each.view.copy !== "predecessor" && baseTablesOf(each.view).some((id) => ids.has(id)),
  )
}

/** Gives each view of `refreshGroup` a successor with the same plan. */
export function withRefresh(schema: SchemaDescriptor, view: TableDescriptor, nowSeconds: number): SchemaDescriptor {
  const keyspace = findKeyspace(schema, view.keyspace) as KeyspaceDescriptor
  const versions = (refreshGroup(keyspace, view) ?? []).map((each) => withoutSharedResult(versionOf(keyspace, each)))
  const head = schema.nextTableId
  const ids = new Map(versions.flat().map(({ id }, at) => [id, head + at]))
  const emptied = (each: TableDescriptor): TableDescriptor => {
    const { purgeMark: _mark, isFilling: _filling, ...table } = renumbered(each, ids)
    if (table.view === null) return table
    const { needsRebuild: _needs, ...own } = table.view
    const maintenance = { ...maintenanceOf(table), isDeferred: false, sinceSeconds: nowSeconds }
    return { ...table, droppedColumns: [], view: isImmediate(table) ? own : { ...own, maintenance } }
  }
  const successors = versions.flatMap((version) =>
    asCopy(version.map(emptied), "successor", {
      innerOf: version[0]?.id as TableId,
      rebuild: { kind: "refresh", head },
    }),
  )
  return { ...withKeyspace(schema, withReplaced(keyspace, [], successors)), nextTableId: head + ids.size }
}

/** A refresh leaves the views on this one in place. Their result table follows the new version after the switch. */
export function withoutSharedResult(version: Version): TableDescriptor[] {
  return version.filter(({ stage }) => stage?.source !== version[0]?.id || stage?.isForIndexes === true)
}

/** Makes all successors of a group visible. A view keeps only its latest predecessor. */
export function withSwitched(before: KeyspaceDescriptor, head: TableDescriptor): KeyspaceDescriptor {
  const owners = groupOf(before, head).map((root) => ownerOf(root, lookupOf(before)))
  const keyspace = withoutVersions(
    before,
    owners.flatMap((owner) => versionOf(before, owner, "predecessor")),
  )
  const isRefresh = head.view?.rebuild?.kind === "refresh"
  const moved = new Map<TableId, TableId>()
  const switched = owners.flatMap((owner) => {
    const next = asVisible(versionOf(keyspace, owner, "successor"), owner).map(withBuiltIndexes)
    const old = isRefresh ? withoutSharedResult(versionOf(keyspace, owner)) : versionOf(keyspace, owner)
    // A recompiled view may lack a table of the old version, which no other view reads then.
    for (const { id, name } of isRefresh ? old : []) moved.set(id, next.find((each) => each.name === name)?.id ?? id)
    return [...next, ...asCopy(old, "predecessor", { innerOf: (next[0] as TableDescriptor).id })]
  })
  const readers = withReplaced(keyspace, switched, [])
    .tables.filter((table) => table.view?.copy !== "predecessor" && sourceIdsOf(table).some((id) => moved.has(id)))
    .map((table) => renumbered(table, moved))
  return withReplaced(keyspace, [...switched, ...readers], [...switched, ...readers])
}

/** Gives all views their latest version, and removes their copies. This is valid only if the views have no rows yet. */
export function withLatestVersions(schema: SchemaDescriptor): SchemaDescriptor {
  const keyspaces = schema.keyspaces.map((stored) => {
    const heads = stored.tables.filter(({ id, view }) => view?.rebuild?.head === id)
    return withoutCopies(withoutCopies(heads.reduce(withSwitched, stored), "successor"), "predecessor")
  })
  return { ...schema, keyspaces }
}

function withBuiltIndexes(table: TableDescriptor): TableDescriptor {
  if (table.view?.indexes === undefined) return table
  return { ...table, view: { ...table.view, indexes: table.view.indexes.map(({ isBuilding: _, ...rest }) => rest) } }
}

/** Returns a keyspace in which a statement that names the view reads the copy that has the table `id`. */
export function withCopyShown(keyspace: KeyspaceDescriptor, id: TableId): KeyspaceDescriptor {
  const [table, byId] = [tableWithId(keyspace, id), lookupOf(keyspace)]
  const owner = ownerOf(table, byId)
  const copy = versionOf(keyspace, owner, copyKindOf(table, byId))
  return withReplaced(withNamesFreed(keyspace, [owner]), copy, asVisible(copy, owner))
}

/** Returns a keyspace to compile against, in which these views and their hidden tables have other names. */
export function withNamesFreed(keyspace: KeyspaceDescriptor, views: Version): KeyspaceDescriptor {
  const tables = views.flatMap((view) => versionOf(keyspace, view))
  return withReplaced(
    keyspace,
    tables,
    tables.map((table) => ({ ...table, name: table.name + FREED_SUFFIX })),
  )
}

/** Replaces the table's id, and the ids that it refers to. */
export function renumbered(table: TableDescriptor, ids: ReadonlyMap<TableId, TableId>): TableDescriptor {
  const to = (id: TableId): TableId => ids.get(id) ?? id
  const { id, view, stage } = table
  if (view === null) return { ...table, id: to(id), ...(stage && { stage: { ...stage, source: to(stage.source) } }) }
  const { baseTable, partOf, innerOf, join, parts, written, indexes, fills } = view
  const references = {
    baseTable: to(baseTable),
    ...(partOf !== undefined && { partOf: to(partOf) }),
    ...(innerOf !== undefined && { innerOf: to(innerOf) }),
    ...(join && { join: { ...join, right: to(join.right), rightTable: to(join.rightTable) } }),
    ...(parts && { parts: parts.map((part) => ({ table: to(part.table), base: to(part.base) })) }),
    ...(written && { written: { ...written, from: to(written.from) } }),
    ...(fills && { fills: { ...fills, bucket: { ...fills.bucket, source: to(fills.bucket.source) } } }),
    ...(indexes && {
      indexes: indexes.map((each) => (each.table === undefined ? each : { ...each, table: to(each.table) })),
    }),
  }
  return { ...table, id: to(id), view: { ...view, ...references } }
}
