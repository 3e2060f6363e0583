// Edits a keyspace descriptor to manage the hidden copies of a view that exist while the view is rebuilt.
//
// The successor `NAME$new` derives its rows by the current rules (rules.ts) and is built alongside the view. It
// then takes over the view's name, and the old view is kept for a while as the predecessor `NAME$old`. A copy is
// `partOf` the view that clients see, so it is hidden, and is dropped and authorized together with that view. Each of
// its hidden parts is copied too. Copies have their own table ids but share the
// view's UUID, which is the only identity that clients see.
import type {
  KeyspaceDescriptor,
  SchemaDescriptor,
  TableDescriptor,
  TableId,
  ViewCopy,
  ViewDescriptor,
} from "../../../data/schema.ts"
import { storedParts } from "./dependencies.ts"
import { withCurrentRules } from "./rules.ts"

/** The tables that store one view: the view itself and its hidden parts. */
export type Parts = readonly TableDescriptor[]

const SUFFIXES: Readonly<Record<ViewCopy, string>> = { successor: "$new", predecessor: "$old" }

/** Returns the views that are rebuilt as a unit. They include inner views, but not parts or copies. */
export function wholeViews({ tables }: KeyspaceDescriptor): TableDescriptor[] {
  return tables.filter((table) => table.view !== null && table.view.partOf === undefined)
}

/** Returns the parts of the view's successor or predecessor, or an empty array if it has no such copy. */
export function copyOf(keyspace: KeyspaceDescriptor, { name }: TableDescriptor, copy: ViewCopy): TableDescriptor[] {
  const left = keyspace.tables.find((table) => table.name === name + SUFFIXES[copy])
  return left === undefined ? [] : storedParts(keyspace, left)
}

/**
 * Turns the parts into a hidden copy of the view `owner`. `query_rewrite` is turned off, so that a copy never serves
 * queries on the base table.
 */
export function asCopy(parts: Parts, owner: TableId, copy: ViewCopy): TableDescriptor[] {
  return parts.map((part) => {
    const { maintenance, ...view } = part.view as ViewDescriptor
    const hidden = { ...part, name: part.name + SUFFIXES[copy], view: { ...view, partOf: owner, copy } }
    if (maintenance === undefined) return hidden
    const { rewritesQueries: _, ...rest } = maintenance
    return { ...hidden, view: { ...hidden.view, maintenance: rest } }
  })
}

/** Returns the parts of a visible view with the given table ids, and updates the references between the parts. */
export function renumbered(parts: Parts, ids: readonly TableId[]): TableDescriptor[] {
  const idOf = (id: TableId): TableId => ids[parts.findIndex((part) => part.id === id)] ?? id
  return parts.map((part, index) => {
    const view = part.view as ViewDescriptor
    const references = {
      ...(index === 0 ? {} : { partOf: ids[0] as TableId }),
      ...(view.join === undefined ? {} : { join: { ...view.join, right: idOf(view.join.right) } }),
      ...(view.parts === undefined ? {} : { parts: view.parts.map((each) => ({ ...each, table: idOf(each.table) })) }),
    }
    return { ...part, id: idOf(part.id), view: { ...view, ...references } }
  })
}

export function withReplaced(keyspace: KeyspaceDescriptor, removed: Parts, added: Parts): KeyspaceDescriptor {
  const ids = new Set(removed.map(({ id }) => id))
  const tables = [...keyspace.tables.filter(({ id }) => !ids.has(id)), ...added]
  return { ...keyspace, tables: tables.toSorted((a, b) => (a.name < b.name ? -1 : 1)) }
}

/**
 * Returns the keyspace in which `next`, which has the ids of a copy, is the visible view and `current` is its
 * predecessor. Views that select from `current` are redirected to `next`.
 */
export function withSwitchedView(keyspace: KeyspaceDescriptor, current: Parts, next: Parts): KeyspaceDescriptor {
  const [oldId, newId] = [current[0]?.id, next[0]?.id] as [TableId, TableId]
  const added = [...next, ...asCopy(current, newId, "predecessor")]
  const tables = withReplaced(keyspace, [...current, ...next], added).tables.map((table) => {
    const { view, stage } = table
    if (stage?.source === oldId) return { ...table, stage: { ...stage, source: newId } }
    if (view?.innerOf === oldId) return { ...table, view: { ...view, innerOf: newId } }
    const to = next[current.findIndex(({ id }) => id === view?.written?.from)]?.id
    if (view?.written === undefined || to === undefined) return table
    return { ...table, view: { ...view, written: { ...view.written, from: to } } }
  })
  return { ...keyspace, tables }
}

/**
 * Returns the keyspace with a copy in place of the visible view, so that a statement that names the view can be
 * compiled to read the copy. `left` is the copy's first part: its only table, or the left side of a join.
 */
export function withCopyShown(keyspace: KeyspaceDescriptor, left: TableDescriptor): KeyspaceDescriptor {
  const owner = keyspace.tables.find(({ id }) => id === left.view?.partOf) as TableDescriptor
  const current = storedParts(keyspace, owner)
  const visibleParts = storedParts(keyspace, left).map((part, index): TableDescriptor => {
    const { partOf: _owner, copy: _copy, ...view } = part.view as ViewDescriptor
    const { name, view: visible } = current[index] as TableDescriptor
    const maintenance = visible?.maintenance
    return { ...part, name, view: maintenance === undefined ? view : { ...view, maintenance } }
  })
  return withSwitchedView(
    keyspace,
    current,
    renumbered(
      visibleParts,
      visibleParts.map(({ id }) => id),
    ),
  )
}

/**
 * Converts all views to the current rules and removes their copies. This is valid only if the views have no rows yet.
 */
export function withAllViewsCurrent(schema: SchemaDescriptor): SchemaDescriptor {
  const keyspaces = schema.keyspaces.map((keyspace) => {
    const views = keyspace.tables.filter(({ view }) => view !== null)
    return withReplaced(
      keyspace,
      views,
      wholeViews(keyspace).flatMap((view) => withCurrentRules(keyspace, view)),
    )
  })
  return { ...schema, keyspaces }
}
