// A view that is rebuilt as by a refresh leaves the views on it in place. They go on reading its result and its stages, so the
// new plan must give those tables the same layout.
import { canonicalJson } from "../../data/support/canonical-json.ts"
import { ownerOf } from "../../data/schema/logical-schema.ts"
import type { KeyspaceDescriptor, TableDescriptor } from "../../data/schema/schema.ts"
import { sourceIdsOf } from "../../data/views/stages.ts"
import { findTable } from "../catalog/edit.ts"
import { lookupOf, versionOf } from "../views/stored/dependencies.ts"
import { resultTable } from "../views/stored/result-table.ts"
import { type Version, innerReadersOf } from "../views/stored/versions.ts"

/** A table that other views read, and its layout under the new plan, if that has the table. */
export interface ReadTable {
  readonly stored: TableDescriptor
  readonly next: TableDescriptor | undefined
  /** Set for the view's own result, which outlasts the switch. */
  readonly isShared: boolean
}

/** Returns the tables of `members` that other views read. `switched` has the new versions of `members`. */
export function readTables(keyspace: KeyspaceDescriptor, members: Version, switched: KeyspaceDescriptor): ReadTable[] {
  return members.flatMap((view) => {
    const others = innerReadersOf(keyspace, view).filter((each) => !members.includes(ownerOf(each, lookupOf(keyspace))))
    const read = new Set(others.flatMap(sourceIdsOf))
    const root = findTable(switched, view.name) as TableDescriptor
    return versionOf(keyspace, view).flatMap((stored) => {
      const isShared = stored.stage?.source === view.id && stored.stage.isForIndexes !== true
      if (!isShared && (stored.stage === undefined || !read.has(stored.id))) return []
      const [next, ...twins] = switched.tables.filter(({ name }) => name === stored.name)
      if (next === undefined || twins.length > 0) return { stored, next: undefined, isShared }
      return { stored, next: isShared ? resultTable(switched, root, stored.id, stored.uuid) : next, isShared }
    })
  })
}

export function keepsLayout({ stored, next }: ReadTable): boolean {
  const layoutOf = ({ columns, stage, bareKey }: TableDescriptor): string =>
    canonicalJson([columns, stage?.nullable ?? [], bareKey ?? null])
  return next !== undefined && layoutOf(stored) === layoutOf(next)
}

/** Adds the column for failures, if only the new plan has it. The views on the table test it once they are compiled again. */
export function withFailures(table: ReadTable): ReadTable {
  const { stored, next } = table
  const added = next?.columns.slice(stored.columns.length) ?? []
  if (added.length !== 1 || added[0]?.hidden !== "failure") return table
  return {
    ...table,
    stored: { ...stored, columns: [...stored.columns, ...added], nextColumnId: stored.nextColumnId + 1 },
  }
}
