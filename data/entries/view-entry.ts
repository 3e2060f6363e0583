// View entries (stored view rows): how a base replica derives them from a row, how they merge, and when readers see
// them. Sections 1-3 of docs/internals/views.md give the reasons for these rules, and docs/reference/glossary.md
// defines the terms.
//
// When a base row moves to another view key, no tombstone is written for the old view row. Instead, each view row
// carries the base cells that determine its key, and is visible only while those cells match the key. A "new key
// column" is a regular base column in the view's primary key.
//
// An entry is a row of the view's table, with these parts:
//   deletion        the strongest deletion that covers the base row
//   context cells   the base row's cells of the new key columns and filter columns, in hidden columns
//   witness         a cell in a hidden column: one base replica had exactly this context, and it matched the key
//   other cells     the selected columns; without new key columns, also the unselected ones, hidden and without
//                   their values (virtual cells)
//   row marker      only in views without new key columns
//
// An entry without a witness is a retraction. It holds only the deletion and the context, and states that the base row
// is not at this key.
//
// 1. A base replica projects its own row for every view key that the row has, had or might have had on another replica
//    (`keysToNotify`, `projectEntry`). It never sends a row that was merged from several replicas' responses.
// 2. `mergeEntries` merges versions. The merged context is the greatest cell of each context column. Only versions with
//    exactly that context contribute their witness, marker and other cells. Data that the deletion shadows is dropped.
//    The result is a retraction if it has no witness, or if the deletion shadows a context cell. Any order and grouping
//    of merges gives the same bytes (law L1 in views.md).
// 3. Only readers use the clock (`entryVisible`). Projection and merging ignore expiry.
//
// A view with UNNEST or hop applies these rules to each element of the base row (view-elements.ts). Entries at a
// key that holds a null follow other rules (null-entry.ts).
//
// The witness cell's timestamp has no meaning. It is set to the entry's greatest timestamp, so that a base row in the
// compact SIMPLE encoding (one timestamp; see row-format.ts) produces an entry in that encoding. Every merge recomputes
// it, and the deletion never shadows it.
import { Buffer } from "../../runtime/pure.ts"
import { pushAll } from "../support/arrays.ts"
import { normalizeViewKey, writtenClustering } from "../schema/key-forms.ts"
import type { KeyedRow } from "../store/local-store.ts"
import { strongerDeletion } from "../rows/range-tombstones.ts"
import {
  compareCellPositions,
  compareCells,
  compareMarkers,
  isLiveCell,
  isLiveMarker,
  mergeCells,
  mergeComplexDeletions,
  mergeRows,
  mergedClustering,
  shadows,
} from "../rows/reconcile.ts"
import { encodeClustering } from "../rows/row-format.ts"
import type { Cell, ComplexDeletion, Deletion, Marker, Row } from "../rows/row.ts"
import type { ColumnId, TableSchema } from "../schema/schema.ts"
import { RowElements, cellColumnOf, elementTable, storedElements } from "./view-elements.ts"
import { type ViewShape, isData, viewShape } from "./view-shape.ts"
import { baseKeyValues, columnValue, findCell, keyValue } from "./view-values.ts"
import {
  hasNoCellPaths,
  insertCell,
  projectCells,
  projectComplexDeletions,
  projectPathlessCells,
  witnessCell,
} from "./entry-cells.ts"
import { equalKeys, keyOf, matchesFilters } from "./view-key.ts"
import {
  ALWAYS,
  compareNullEntries,
  intervalOf,
  isNullKey,
  withData,
  nullKeysOf,
  projectNullEntry,
} from "./null-entry.ts"

/**
 * Returns the view keys that a write to one base row must update. Each key is the list of the view's primary key
 * values, in key order and in key form (one encoding for equal values such as 1.5 and 1.50; see key-forms.ts).
 * `incoming` holds only the mutation's changes, including cells that lose the merge. Expiry is ignored.
 */
export function keysToNotify(
  base: TableSchema,
  view: TableSchema,
  existing: KeyedRow | null,
  incoming: KeyedRow,
  merged: KeyedRow,
): readonly (readonly Buffer[])[] {
  if (merged.row.isStatic) return []
  const shape = viewShape(view)
  const primaryKey = baseKeyValues(base, merged)
  if (shape.nulls !== null) {
    const keys = new KeySet(view)
    if (shape.nulls.absent.length === 0)
      for (const key of keysOfRow(base, view, primaryKey, existing, incoming, merged))
        if (!isNullKey(shape, key)) keys.add(key)
    for (const row of [existing, merged])
      for (const key of row === null ? [] : nullKeysOf(base, view, row)) keys.add(key)
    return keys.keys
  }
  if (shape.unnest === null) return keysOfRow(base, view, primaryKey, existing, incoming, merged)
  const table = elementTable(base, shape.unnest)
  const before = existing === null ? null : new RowElements(base, shape, existing)
  const written = new RowElements(base, shape, incoming)
  const after = storedElements(base, shape, merged)
  const others = written.affectsAll ? [...(before?.paths() ?? []), ...after.paths()] : []
  const keys: (readonly Buffer[])[] = []
  for (const path of new Set([...written.paths(), ...others]))
    pushAll(keys, keysOfRow(table, view, primaryKey, before?.at(path) ?? null, written.at(path), after.at(path)))
  return keys
}

/** Like `keysToNotify` for a new row, but computes the keys of one element at a time. */
export function* keysOfNewRow(base: TableSchema, view: TableSchema, row: KeyedRow): Generator<readonly Buffer[]> {
  const shape = viewShape(view)
  if (shape.unnest === null || shape.nulls !== null || row.row.isStatic)
    return yield* keysToNotify(base, view, null, row, row)
  const [table, primaryKey] = [elementTable(base, shape.unnest), baseKeyValues(base, row)]
  const elements = storedElements(base, shape, row)
  for (const path of elements.paths())
    yield* keysOfRow(table, view, primaryKey, null, elements.at(path), elements.at(path))
}

function keysOfRow(
  base: TableSchema,
  view: TableSchema,
  primaryKey: readonly Buffer[],
  existing: KeyedRow | null,
  incoming: KeyedRow,
  merged: KeyedRow,
): readonly (readonly Buffer[])[] {
  const shape = viewShape(view)
  // The merged row comes first, because evaluation stops at the first row that a filter accepts. If a computed filter
  // throws for the merged row (division by zero, for example), `failedComputations` then counts that.
  if (!mayMatchFilters(base, shape, primaryKey, [merged.row, incoming.row, existing?.row ?? null])) return []
  const keys = new KeySet(view)
  if (existing !== null)
    keys.add(keyOf(base, shape, primaryKey, (column) => keyValue(existing.row, existing.row.deletion, column)))
  keys.add(keyOf(base, shape, primaryKey, (column) => keyValue(merged.row, merged.row.deletion, column)))
  keys.add(keyOf(base, shape, primaryKey, (column) => keyValue(incoming.row, null, column)))
  // With several new key columns, other replicas may have seen any subset of this write's key cells.
  if (shape.newKeys.length > 1 && existing !== null)
    addSubstitutions(base, shape, primaryKey, existing.row, incoming.row, keys)
  return keys.keys
}

function addSubstitutions(
  base: TableSchema,
  shape: ViewShape,
  primaryKey: readonly Buffer[],
  existing: Row,
  incoming: Row,
  keys: KeySet,
): void {
  const changed = shape.newKeys
    .map((key) => key.baseColumn)
    .filter((column) => {
      const value = keyValue(incoming, null, column)
      return value !== null && keyValue(existing, null, column)?.equals(value) !== true
    })
  for (let subset = 1; subset < 1 << changed.length; subset++) {
    keys.add(
      keyOf(base, shape, primaryKey, (column) => {
        const index = changed.indexOf(cellColumnOf(shape, column))
        return index >= 0 && (subset & (1 << index)) !== 0
          ? keyValue(incoming, null, column)
          : keyValue(existing, null, column)
      }),
    )
  }
}

/** A set of keys, compared by content. */
class KeySet {
  readonly keys: (readonly Buffer[])[] = []
  readonly #view: TableSchema

  constructor(view: TableSchema) {
    this.#view = view
  }
  add(found: readonly Buffer[] | null): void {
    if (found === null) return
    const key = normalizeViewKey(this.#view, found)
    if (!this.keys.some((known) => equalKeys(known, key))) this.keys.push(key)
  }
}

/**
 * Returns false if some filter holds in none of the rows. In that case, this write cannot make the row visible on any
 * replica.
 */
function mayMatchFilters(
  base: TableSchema,
  shape: ViewShape,
  primaryKey: readonly Buffer[],
  rows: readonly (Row | null)[],
): boolean {
  for (const filter of shape.filters) {
    const accepted = rows.some((row) => {
      const value =
        row === null
          ? null
          : columnValue(base, shape, primaryKey, filter.baseColumn, (column) => keyValue(row, null, column))
      return value !== null && filter.accepts(value)
    })
    if (!accepted) return false
  }
  return true
}

/**
 * Builds the entry that the base row produces at `viewKey`: the projected row if it matches the key and the filters,
 * and a retraction otherwise.
 */
export function projectEntry(base: TableSchema, view: TableSchema, row: KeyedRow, viewKey: readonly Buffer[]): Row {
  const shape = viewShape(view)
  if (isNullKey(shape, viewKey)) return projectNullEntry(base, view, row, viewKey)
  const { unnest } = shape
  const primaryKey = baseKeyValues(base, row)
  if (unnest === null) return projectRow(base, view, primaryKey, row.row, viewKey)
  const element = storedElements(base, shape, row).at((viewKey[unnest.pathIndex] as Buffer).toString("latin1"))
  return projectRow(elementTable(base, unnest), view, primaryKey, element.row, viewKey)
}

function projectRow(
  base: TableSchema,
  view: TableSchema,
  primaryKey: readonly Buffer[],
  row: Row,
  viewKey: readonly Buffer[],
): Row {
  const shape = viewShape(view)
  // Drop shadowed data. A row from storage has none, and this call is then almost free.
  const source = mergeRows([row], null) ?? row
  const key = keyOf(base, shape, primaryKey, (column) => keyValue(source, source.deletion, column))
  const normalizedKey = normalizeViewKey(view, viewKey)
  const matches =
    key !== null &&
    equalKeys(normalizeViewKey(view, key), normalizedKey) &&
    matchesFilters(base, shape, primaryKey, (column) => keyValue(source, source.deletion, column))
  return matches
    ? entryOf(shape, source, writtenClustering(view, key), true)
    : entryOf(shape, source, encodeClustering(normalizedKey.slice(view.partitionKey.length)), false)
}

/** Like `projectEntry` without computing the key again. REQUIRES: it is the row's own, and has no null or element. */
export function projectOwnEntry(base: TableSchema, view: TableSchema, row: KeyedRow, viewKey: readonly Buffer[]): Row {
  const [shape, source] = [viewShape(view), mergeRows([row.row], null) ?? row.row]
  const valueOf = (column: ColumnId): Buffer | null => keyValue(source, source.deletion, column)
  const matches = shape.filters.length === 0 || matchesFilters(base, shape, baseKeyValues(base, row), valueOf)
  return entryOf(shape, source, writtenClustering(view, viewKey), matches)
}

function entryOf(shape: ViewShape, source: Row, clustering: Row["clustering"], matches: boolean): Row {
  const marker = matches && shape.newKeys.length === 0 ? source.marker : null
  const cells = hasNoCellPaths(source)
    ? projectPathlessCells(shape, source, matches)
    : projectCells(shape, source, matches)
  if (matches) insertCell(cells, witnessCell(shape, cells, marker))
  return {
    isStatic: false,
    clustering,
    marker,
    deletion: source.deletion,
    complexDeletions: matches ? projectComplexDeletions(shape, source.complexDeletions) : [],
    cells,
  }
}

/**
 * Merges the versions of an entry into canonical form. A single version is returned unchanged. REQUIRES: there is at
 * least one version, all have the same view key, and each came from `projectEntry` or from a merge.
 */
export function mergeEntries(view: TableSchema, rows: readonly Row[]): Row {
  const first = rows[0] as Row
  if (rows.length === 1) return first
  const shape = viewShape(view)
  if (shape.nulls !== null && rows.some((row) => intervalOf(shape, row) !== null))
    return rows.reduce((a, b) => (compareNullEntries(shape, a, b) < 0 ? b : a))
  const context = shape.contextColumns.map((column) => greatestCell(rows, column))
  let deletion: Deletion | null = null
  const witnessedVersions: Row[] = []
  let marker: Marker | null = null
  let cells: readonly Cell[] = []
  let complexDeletions: readonly ComplexDeletion[] = []
  for (const row of rows) {
    deletion = strongerDeletion(deletion, row.deletion)
    if (!hasContext(row, shape, context)) continue
    if (findCell(row, shape.witness) !== null) witnessedVersions.push(row)
    if (row.marker !== null && (marker === null || compareMarkers(row.marker, marker) > 0)) marker = row.marker
    complexDeletions = mergeComplexDeletions(complexDeletions, row.complexDeletions)
    cells = mergeCells(cells, row.cells)
  }
  const unshadowedContext = context.filter(
    (cell) => cell !== null && !shadows(deletion, cell.timestampHigh, cell.timestampLow),
  ) as Cell[]
  // The witness shows that this context matched the key, but the deletion may have shadowed a context cell since.
  const matches = witnessedVersions.length > 0 && unshadowedContext.length === context.length
  if (!matches)
    return {
      ...first,
      clustering: invisibleClustering(view, first),
      marker: null,
      deletion,
      complexDeletions: [],
      cells: unshadowedContext,
    }
  const others = cells.filter((cell) => cell.column !== shape.witness)
  const merged = mergeRows([{ ...first, marker, deletion, complexDeletions, cells: others }], null)
  const kept = merged?.cells ?? []
  const keptMarker = merged?.marker ?? null
  const isDead = kept.length === 0 && keptMarker === null && (merged?.complexDeletions.length ?? 0) === 0
  return {
    ...first,
    clustering: isDead ? invisibleClustering(view, first) : mergedClustering(witnessedVersions),
    marker: keptMarker,
    deletion,
    complexDeletions: merged?.complexDeletions ?? [],
    cells: [...kept, witnessCell(shape, kept, keptMarker)].sort(compareCellPositions),
  }
}

/**
 * Returns the clustering for an invisible entry. It is the key form, so that it does not depend on which versions were
 * merged.
 */
function invisibleClustering({ keyForms }: TableSchema, { clustering }: Row): Uint8Array {
  return keyForms.clustering === null ? clustering : keyForms.clustering(clustering)
}

function greatestCell(rows: readonly Row[], column: ColumnId): Cell | null {
  let greatest: Cell | null = null
  for (const row of rows) {
    const cell = findCell(row, column)
    if (cell !== null && (greatest === null || compareCells(cell, greatest) > 0)) greatest = cell
  }
  return greatest
}

/**
 * Returns true if the row has exactly this context. Cells must match in timestamp, kind and expiry, not only in value.
 */
function hasContext(row: Row, shape: ViewShape, context: readonly (Cell | null)[]): boolean {
  return shape.contextColumns.every((column, index) => {
    const cell = findCell(row, column)
    const wanted = context[index] as Cell | null
    return cell === null || wanted === null ? cell === wanted : compareCells(cell, wanted) === 0
  })
}

/** Returns true if the entry has a witness, and so is not a retraction. Digests of views exclude retractions. */
export function isWitnessed(view: TableSchema, entry: Row): boolean {
  return findCell(entry, viewShape(view).witness) !== null
}

/** Whether readers see the entry at `viewKey`. REQUIRES: the entry is merged. */
export function entryVisible(
  view: TableSchema,
  entry: Row,
  viewKey: readonly Uint8Array[],
  nowSeconds: number,
): boolean {
  const shape = viewShape(view)
  if (findCell(entry, shape.witness) === null) return false
  for (const column of shape.nonEmpty) {
    if (!entry.cells.some((cell) => cell.column === column && isLiveCell(cell, nowSeconds))) return false
  }
  const interval = intervalOf(shape, entry)
  if (interval !== null) return interval.fromSeconds <= nowSeconds && nowSeconds < interval.untilSeconds
  for (const { contextColumn, keyIndex } of shape.newKeys) {
    const value = liveValue(entry, contextColumn, nowSeconds)
    if (value === null || (keyIndex >= 0 && !isKeyValue(view, keyIndex, value, viewKey))) return false
  }
  for (const filter of shape.filters) {
    // The witness already shows that a computed filter held for this context. Its source cells may have expired since,
    // but they have filters of their own, which this loop checks.
    if (filter.isDerived) continue
    const value =
      filter.contextColumn >= 0
        ? liveValue(entry, filter.contextColumn, nowSeconds)
        : (viewKey[filter.keyIndex] as Uint8Array)
    if (value === null || !filter.accepts(value)) return false
  }
  if (shape.newKeys.length > 0 || isLiveMarker(entry.marker, nowSeconds)) return true
  return entry.cells.some((cell) => cell.column !== shape.witness && isLiveCell(cell, nowSeconds))
}

function isKeyValue(view: TableSchema, index: number, value: Uint8Array, viewKey: readonly Uint8Array[]): boolean {
  const ofKey = viewKey[index] as Uint8Array
  if (Buffer.compare(value, ofKey) === 0) return true
  // A partition key that is normalized holds the key form of the cell's value (key-forms.ts).
  const form = view.keyForms.partition?.[index] ?? null
  return form !== null && form(Buffer.from(value)).equals(ofKey)
}

/**
 * Returns a visible entry without its dead data, in canonical form. The result is the same before and after a purge.
 */
export function livePartOfEntry(view: TableSchema, entry: Row, nowSeconds: number): Row {
  const shape = viewShape(view)
  const marker = isLiveMarker(entry.marker, nowSeconds) ? entry.marker : null
  const cells = entry.cells.filter((cell) => isData(shape, cell.column) && isLiveCell(cell, nowSeconds))
  const live = { isStatic: false, clustering: entry.clustering, marker, deletion: null, complexDeletions: [], cells }
  if (intervalOf(shape, entry) !== null) return withData(shape, entry, live, ALWAYS)
  insertCell(cells, witnessCell(shape, cells, marker))
  return live
}

function liveValue(entry: Row, column: ColumnId, nowSeconds: number): Uint8Array | null {
  const cell = findCell(entry, column)
  return cell !== null && isLiveCell(cell, nowSeconds) ? cell.value : null
}

/**
 * Converts an entry to the row that readers see: an ordinary row with a marker and the live cells of the selected
 * columns. Returns null if the entry is not visible. REQUIRES: the entry is merged.
 */
export function visibleRow(
  view: TableSchema,
  entry: Row,
  viewKey: readonly Uint8Array[],
  nowSeconds: number,
): Row | null {
  if (!entryVisible(view, entry, viewKey, nowSeconds)) return null
  const shape = viewShape(view)
  const witness = findCell(entry, shape.witness) as Cell
  return {
    isStatic: false,
    clustering: entry.clustering,
    // The marker keeps the row live even if none of its selected cells is.
    marker: { timestampHigh: witness.timestampHigh, timestampLow: witness.timestampLow, ttlSeconds: 0, expiresAt: 0 },
    deletion: null,
    complexDeletions: [],
    cells: entry.cells.filter((cell) => shape.selectedColumns.has(cell.column) && isLiveCell(cell, nowSeconds)),
  }
}
