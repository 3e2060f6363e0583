// Decides whether a recompiled view can use the rows of the stored one. Every property of a descriptor counts as a part of the
// stored layout unless it is listed here, so that an unknown difference leads to a rebuild.
import { RETIRED_FLAGS, type RetiredFlag } from "../../data/schema/view-descriptor.ts"
import { canonicalJson } from "../../data/support/canonical-json.ts"
import type {
  ColumnDescriptor,
  KeyspaceDescriptor,
  TableDescriptor,
  TableId,
  ViewDescriptor,
} from "../../data/schema/schema.ts"
import { withFields } from "../views/draft.ts"
import { hasRefreshedRows } from "../views/stored/outdated-views.ts"
import { type Version, renumbered } from "../views/stored/versions.ts"
import { isNullIfEmpty } from "../../data/views/empty-values.ts"

/** Texts, and what orders or hides the columns of a read. The recompiled view's values replace the stored ones. */
const DESCRIPTIVE = [
  "whereClause",
  "written",
  "queryText",
  "provenClustering",
  "columnNames",
  "includeAllColumns",
  "listed",
  "hasListedColumns",
  "order",
  "rules",
] as const
/** How expressions are evaluated when rows are read. These replace the stored values too, unless results are stored. */
const EVALUATION = [
  "semantics",
  "nullsEmptyValues",
  "isRevised",
  "equatesZeros",
  "hasFullRanges",
  "zones",
  "canFail",
  "needsSqlViews",
] as const
const GROUP_EVALUATION = ["callsNative"] as const
/** What statements and jobs have set since the view was compiled. The stored values stay. */
const VIEW_STATE = ["maintenance", "longKeys", "needsRebuild", "indexes"] as const
const TABLE_STATE = [
  "uuid",
  "options",
  "epoch",
  "truncationEpoch",
  "purgeMark",
  "nextColumnId",
  "droppedColumns",
  "keepsVectors",
  "firstTypes",
  "isFilling",
  "lockedSinceMicros",
  "featureLevel",
  "hasEarlierPlan",
  "recompilation",
] as const

/**
 * The functions whose results have changed although no descriptor shows it, each with the first stamp that proves the correction.
 * These two gave other results for extreme values up to release 0.3.0.
 */
const CORRECTED: Readonly<Record<string, number>> = { round: 1, to_timestamp: 1 }

/**
 * Returns the tables of `stored` with the texts and expressions of `compiled`, or null if the two versions could store
 * different rows. `keyspace` has the stored version.
 */
export function withSameRows(keyspace: KeyspaceDescriptor, stored: Version, compiled: Version): Version | null {
  const byName = new Map(compiled.map((table) => [table.name, table]))
  if (stored.length !== compiled.length || stored.some(({ name }) => !byName.has(name))) return null
  const ids = new Map(stored.map(({ id, name }) => [(byName.get(name) as TableDescriptor).id, id]))
  const pairs = stored.map((old) => {
    const next = withColumnIdsOf(old, renumbered(byName.get(old.name) as TableDescriptor, ids))
    // A stored view may have this flag without needing it.
    return [old, old.view?.needsSqlViews === true ? withFields(next, { needsSqlViews: true }) : next] as const
  })
  const isSame = pairs.every(([old, next]) => {
    const withEvaluation = storesResults(keyspace, old, stored[0] as TableDescriptor)
    const layout = layoutOf(old, withEvaluation)
    return (
      layout === layoutOf(next, withEvaluation) &&
      !keysEmptyValues(old, next) &&
      !callsCorrected(layout, stored[0] as TableDescriptor)
    )
  })
  return isSame ? pairs.map(([old, next]) => adopted(old, next)) : null
}

/** Whether an empty value in a key or a filter is null under only one of the plans. */
function keysEmptyValues(old: TableDescriptor, next: TableDescriptor): boolean {
  return next.columns.some(
    (column) => column.hidden === "context" && isNullIfEmpty(old.view, column) !== isNullIfEmpty(next.view, column),
  )
}

function callsCorrected(layout: string, { featureLevel = 0 }: TableDescriptor): boolean {
  return Object.entries(CORRECTED).some(([name, stamp]) => featureLevel < stamp && layout.includes(`${name}(`))
}

/** Whether a stage, a filled table or totals keep what the table's expressions yield, or a refresh must precede any change. */
function storesResults({ tables }: KeyspaceDescriptor, table: TableDescriptor, root: TableDescriptor): boolean {
  const whole = table.view?.partOf ?? table.id
  const hasStage = tables.some(({ stage }) => stage?.source === whole)
  return hasStage || (root.view?.fills ?? root.unstored) !== undefined || hasRefreshedRows(root)
}

function layoutOf(table: TableDescriptor, withEvaluation: boolean): string {
  const columns = table.columns.toSorted((a, b) => a.id - b.id)
  if (table.view === null) return canonicalJson({ ...without(table, TABLE_STATE), columns })
  const { selected, virtual, groups, join } = table.view
  const [byBase, evaluation] = [(a: { base: number }, b: { base: number }): number => a.base - b.base, !withEvaluation]
  const stripped = (all: readonly ColumnDescriptor[]): object[] =>
    all.map((each) => (evaluation ? storedPart(each) : each))
  const view = {
    ...without(table.view, [...DESCRIPTIVE, ...RETIRED_FLAGS, ...VIEW_STATE, ...(evaluation ? EVALUATION : [])]),
    selected: selected.toSorted(byBase),
    virtual: virtual.toSorted(byBase),
    ...(groups && { groups: without(groups, [...RETIRED_FLAGS, ...(evaluation ? GROUP_EVALUATION : [])]) }),
    ...(join && { join: { ...join, columns: stripped(join.columns) } }),
  }
  return canonicalJson({ ...without(table, TABLE_STATE), columns: stripped(columns), view })
}

/** A computed column stores no cells. */
function storedPart(column: ColumnDescriptor): object {
  return { ...column, computed: column.computed !== undefined }
}

function adopted(old: TableDescriptor, next: TableDescriptor): TableDescriptor {
  const { hasEarlierPlan: _plan, recompilation: _mark, ...kept } = old
  const stamped = { ...kept, ...only(next, ["featureLevel"]) }
  if (old.view === null) return stamped
  const replaced = [...DESCRIPTIVE, ...EVALUATION, "groups", "join"] as const
  const view = {
    ...without(old.view, [...replaced, ...RETIRED_FLAGS]),
    ...only(next.view as ViewDescriptor, replaced),
  } as ViewDescriptor
  const columns = old.columns.map(({ id }) => next.columns.find((column) => column.id === id) as ColumnDescriptor)
  return { ...stamped, columns, view }
}

/**
 * A view that has followed ALTER TABLE numbers its columns in the order of their arrival. Returns `next` with those numbers if
 * no other table refers to them, and otherwise as it is.
 */
function withColumnIdsOf(old: TableDescriptor, next: TableDescriptor): TableDescriptor {
  const { view } = next
  if (view === null || (view.join ?? view.parts ?? view.partOf ?? view.union ?? view.ranking) !== undefined) return next
  const ids = new Map(next.columns.map(({ id, name }) => [id, old.columns.find((each) => each.name === name)?.id]))
  const to = (id: TableId): TableId => ids.get(id) ?? -1
  const mapped = (pairs: ViewDescriptor["selected"]): ViewDescriptor["selected"] =>
    pairs.map((pair) => ({ ...pair, view: to(pair.view) }))
  const { selected, context, virtual, witness, equalForms } = view
  return {
    ...next,
    columns: next.columns.map(({ id, computed, ...column }) => ({
      ...column,
      id: to(id),
      ...(computed && { computed: { ...computed, sources: computed.sources.map(to) } }),
    })),
    view: {
      ...view,
      selected: mapped(selected),
      context: mapped(context),
      virtual: mapped(virtual),
      witness: to(witness),
      ...(equalForms && { equalForms: { joined: equalForms.joined.map(to), apart: equalForms.apart.map(to) } }),
    },
  }
}

function without<T extends object>(value: T, names: readonly (keyof T | RetiredFlag)[]): Partial<T> {
  return Object.fromEntries(Object.entries(value).filter(([name]) => !names.includes(name as keyof T))) as Partial<T>
}

function only<T extends object>(value: T, names: readonly (keyof T)[]): Partial<T> {
  return Object.fromEntries(Object.entries(value).filter(([name]) => names.includes(name as keyof T))) as Partial<T>
}
