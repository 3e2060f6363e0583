// The copies with which a view is brought up to the current rules (rules.ts). A stored schema may hold an unfinished
// rebuild, so the copies keep their form: unlike in versions.ts, each part is `partOf` the visible view.
import type {
  KeyspaceDescriptor,
  SchemaDescriptor,
  TableDescriptor,
  TableId,
  ViewCopy,
  ViewDescriptor,
} from "../../../data/schema/schema.ts"
import { storedParts } from "./dependencies.ts"
import { withCurrentRules } from "./rules.ts"
import { COPY_SUFFIXES, renumbered, withReplaced, withSwitched, withoutCopies } from "./versions.ts"
import { sourceIdsOf } from "../../../data/views/stages.ts"

/** The tables that store one view: the view itself and its hidden parts. */
export type Parts = readonly TableDescriptor[]

/** Returns the views that are rebuilt as a unit. They include inner views, but not parts or copies. */
export function wholeViews({ tables }: KeyspaceDescriptor): TableDescriptor[] {
  return tables.filter((table) => table.view !== null && (table.view.partOf ?? table.view.copy) === undefined)
}

/** Returns the parts of the view's successor or predecessor, or an empty array if it has no such copy. */
export function copyOf(keyspace: KeyspaceDescriptor, { name }: TableDescriptor, copy: ViewCopy): TableDescriptor[] {
  const left = keyspace.tables.find((table) => table.name === name + COPY_SUFFIXES[copy])
  return left === undefined ? [] : storedParts(keyspace, left)
}

/**
 * Turns the parts into a hidden copy of the view `owner`. `query_rewrite` is turned off, so that a copy never serves
 * queries on the base table.
 */
export function asCopy(parts: Parts, owner: TableId, copy: ViewCopy): TableDescriptor[] {
  return parts.map((part) => {
    const { maintenance, indexes: _indexes, ...view } = part.view as ViewDescriptor
    const hidden = { ...part, name: part.name + COPY_SUFFIXES[copy], view: { ...view, partOf: owner, copy } }
    if (maintenance === undefined) return hidden
    const { rewritesQueries: _, ...rest } = maintenance
    return { ...hidden, view: { ...hidden.view, maintenance: rest } }
  })
}

/** Gives the parts these table ids. */
export function withIds(parts: Parts, ids: readonly TableId[]): TableDescriptor[] {
  return parts.map((part) => renumbered(part, idsFor(parts, ids)))
}

function idsFor(parts: Parts, ids: readonly TableId[]): Map<TableId, TableId> {
  return new Map(parts.map(({ id }, at) => [id, ids[at] ?? id]))
}

/**
 * Returns the keyspace in which `next`, which has the ids of a copy, is the visible view and `current` is its
 * predecessor. Views that select from `current` are redirected to `next`.
 */
export function withSwitchedView(keyspace: KeyspaceDescriptor, current: Parts, next: Parts): KeyspaceDescriptor {
  const moved = idsFor(
    current,
    next.map(({ id }) => id),
  )
  const others = withReplaced(keyspace, [...current, ...next], []).tables.map((table) =>
    [...sourceIdsOf(table), table.view?.innerOf ?? 0].some((id) => moved.has(id)) ? renumbered(table, moved) : table,
  )
  const predecessor = asCopy(current, (next[0] as TableDescriptor).id, "predecessor")
  return withReplaced({ ...keyspace, tables: others }, [], [...next, ...predecessor])
}

/**
 * Gives all views their latest version and the current rules, and removes their copies. This
 * is valid only if the views have no rows yet.
 */
export function withAllViewsCurrent(schema: SchemaDescriptor): SchemaDescriptor {
  const keyspaces = schema.keyspaces.map((stored) => {
    const heads = stored.tables.filter(({ id, view }) => view?.rebuild?.head === id)
    const keyspace = withoutCopies(withoutCopies(heads.reduce(withSwitched, stored), "successor"), "predecessor")
    const views = keyspace.tables.filter(({ view }) => view !== null)
    return withReplaced(
      keyspace,
      views,
      wholeViews(keyspace).flatMap((view) => withCurrentRules(keyspace, view)),
    )
  })
  return { ...schema, keyspaces }
}
