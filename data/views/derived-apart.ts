// Decides which views and result tables each data centre derives on its own (docs/internals/data-centres.md).
//
// INVARIANT: everything that derives from such a result table is derived apart too, because the result's timestamps differ
// between the centres.
import { memoized } from "../schema/schema-changes.ts"
import type { KeyspaceDescriptor, TableDescriptor, TableId } from "../schema/schema.ts"
import { isRefreshed, maintenanceOf } from "./view-maintenance.ts"
import { viewParts } from "./view-parts.ts"

/** Returns the ids of the keyspace's views and result tables that are derived apart, if it spans several data centres. */
export const derivedApartIn = memoized(({ tables }: KeyspaceDescriptor): ReadonlySet<TableId> => {
  const byId = new Map(tables.map((table) => [table.id, table]))
  const inputsOf = (table: TableDescriptor): TableDescriptor[] => inputIdsOf(table).flatMap((id) => byId.get(id) ?? [])
  const apart = new Set(tables.filter(isDerived).map(({ id }) => id))
  for (const view of tables.filter((table) => table.view !== null)) {
    const chain = new Set([view])
    for (const table of chain) for (const input of inputsOf(table)) chain.add(input)
    for (const { id } of sharedPart(view, [...chain], byId)) apart.delete(id)
  }
  return apart
})

/** Returns the part of a view's chain that all centres must maintain together. The chain includes the users' tables. */
function sharedPart(
  view: TableDescriptor,
  chain: readonly TableDescriptor[],
  byId: ReadonlyMap<TableId, TableDescriptor>,
): readonly TableDescriptor[] {
  // A refresh and the closing of a bucket are final, so they must cover the writes that have not reached a centre yet.
  if (isRefreshed(view) || view.view?.fills !== undefined) return chain
  if (chain.some(({ transactionalMode }) => transactionalMode !== undefined)) return chain
  if (!maintenanceOf(view).isSynchronous) return []
  // Only one replica of a QUORUM write may know the row's old view key, and a QUORUM read may not ask that replica's centre.
  // The first views therefore go everywhere. Each centre's stages then have all inputs, unless they read a table directly.
  const isUsersTable = (id: TableId): boolean => !isDerived(byId.get(id) as TableDescriptor)
  const sources = chain.flatMap(({ stage }) => (stage && byId.get(stage.source)?.view) ?? [])
  if (sources.flatMap(viewParts).some(({ table }) => isUsersTable(table))) return chain
  return chain.filter((table) => table.view !== null && isUsersTable(table.view.baseTable))
}

function isDerived({ view, stage }: TableDescriptor): boolean {
  return view !== null || stage !== undefined
}

/** Returns the tables that a view or result table reads directly. */
export function inputIdsOf({ view, stage }: TableDescriptor): TableId[] {
  if (view !== null) return [view.baseTable, ...viewParts(view).map(({ table }) => table)]
  return stage === undefined ? [] : [stage.source]
}
