// Of the views that can answer a query, the one that got `query_rewrite` first decides its types. Table ids
// cannot tell which that is: ALTER can set the option later, and replacements, refreshes and restores give new ids.
import { maxOf } from "../support/arrays.ts"
import { changedDescriptors, withEditedTables } from "../schema/schema-changes.ts"
import type { SchemaDescriptor, TableDescriptor } from "../schema/schema.ts"
import { maintenanceOf } from "./view-maintenance.ts"

/** Returns 0 for all views that got the option before every member had the feature `rewriteOrder`. */
export function rewriteOrderOf(table: Pick<TableDescriptor, "view">): number {
  return maintenanceOf(table).rewriteOrder ?? 0
}

/** Puts a view that gets the option after all others. Its versions share a UUID, and keep its place. */
export function withRewriteOrder(before: SchemaDescriptor, next: SchemaDescriptor): SchemaDescriptor {
  return withEditedTables(next, changedDescriptors(before, next).added.filter(hasPlace), (table) => {
    const earlier = before.keyspaces.find(({ name }) => name === table.keyspace)?.tables.filter(hasPlace) ?? []
    const own = earlier.find(({ uuid }) => uuid === table.uuid)
    const rewriteOrder = own === undefined ? maxOf(earlier.map(rewriteOrderOf), 0) + 1 : rewriteOrderOf(own)
    if (table.view === null || rewriteOrder === rewriteOrderOf(table)) return table
    return { ...table, view: { ...table.view, maintenance: { ...maintenanceOf(table), rewriteOrder } } }
  })
}

function hasPlace({ view }: TableDescriptor): boolean {
  return view?.maintenance?.rewritesQueries === true && view.partOf === undefined && view.copy !== "predecessor"
}
