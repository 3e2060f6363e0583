// Carries schema changes along chains of views (data/stages.ts).
import { isHidden, ownerOf } from "../../../data/logical-schema.ts"
import { canonicalJson } from "../../../data/canonical-json.ts"
import type { ColumnDescriptor, KeyspaceDescriptor, TableDescriptor, TableId } from "../../../data/schema.ts"
import { type TableLookup, resultsFedBy, upstreamOf } from "../../../data/stages.ts"
import { InvalidRequestError } from "../../errors.ts"
import { viewsOf, withTables } from "../../catalog/edit.ts"
import { resultColumns } from "./result-table.ts"
import { checkNoAlias, storedParts, tableWithId, viewsWithTexts } from "./dependencies.ts"
import { withJoinMasks, withMasksOf } from "./masks.ts"
import { withRenamedColumn } from "./renames.ts"

/**
 * Gives the result tables that the table `altered` feeds the column names and masks of their sources, and updates the
 * views on them as ALTER TABLE would. REQUIRES: at most one column was renamed.
 */
export function withCurrentResults(keyspace: KeyspaceDescriptor, altered: TableId): KeyspaceDescriptor {
  // A result table is created after those that feed it.
  return resultsFedBy(keyspace.tables, altered)
    .toSorted((a, b) => a.id - b.id)
    .reduce(withCurrentResult, keyspace)
}

/** Throws InvalidRequestError if a rename affects a view whose definition is kept as one text. */
export function checkInnerRenames(before: KeyspaceDescriptor, after: KeyspaceDescriptor, column: string): void {
  for (const table of before.tables) {
    const owner = ownerOf(table, (id) => tableWithId(before, id))
    if (owner.view?.queryText !== undefined && canonicalJson(table) !== canonicalJson(tableWithId(after, table.id)))
      throw new InvalidRequestError(
        `Cannot rename column ${column}, which materialized view ${owner.name} uses in its stages: drop the view, and create it again afterwards`,
      )
  }
}

/** Gives the inner views of `owner` its storage options. */
export function withInnerOptions(keyspace: KeyspaceDescriptor, { id, options }: TableDescriptor): KeyspaceDescriptor {
  const inner = keyspace.tables.filter(({ view }) => view?.innerOf === id)
  return withTables(
    keyspace,
    inner.flatMap((each) => storedParts(keyspace, each)).map((part) => ({ ...part, options })),
  )
}

/** Removes the result tables and inner views that no visible view derives from. */
export function withoutUnusedStages(keyspace: KeyspaceDescriptor): KeyspaceDescriptor {
  if (!keyspace.tables.some(isHidden)) return keyspace
  const byId: TableLookup = (id) => tableWithId(keyspace, id)
  const kept = keyspace.tables.filter((table) => !isHidden(table) || table.isTransactionState)
  const used = new Set(kept.flatMap((table) => upstreamOf(table, byId)).map(({ id }) => id))
  return { ...keyspace, tables: keyspace.tables.filter(({ id, view }) => used.has(view?.partOf ?? id)) }
}

function withCurrentResult(keyspace: KeyspaceDescriptor, before: TableDescriptor): KeyspaceDescriptor {
  const current = resultColumns(
    keyspace,
    tableWithId(keyspace, before.stage?.source as TableId),
    before.stage?.nullable ?? [],
  )
  // The source may have gained columns. Only key columns and their values, which come first, can have been renamed.
  const byName = new Map(current.map((column) => [column.name, column]))
  const columns = before.columns.map(({ id, kind, name }) => ({
    ...(((kind === "regular" ? byName.get(name) : undefined) ?? current[id]) as ColumnDescriptor),
    id,
  }))
  if (canonicalJson(columns) === canonicalJson(before.columns)) return keyspace
  const result = { ...before, columns }
  let next = keyspace
  for (const { id, name: from } of before.columns) {
    const to = columns[id]?.name as string
    if (to === from) continue
    checkNoAlias(viewsOf(next, before), to)
    next = withTables(next, withRenamedColumn([before, ...viewsWithTexts(next, before)], { from, to }))
  }
  const views = viewsOf(next, result).map((view) => withMasksOf(result, view))
  return withJoinMasks(withTables(next, result, views))
}
