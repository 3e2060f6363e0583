// Decides which dead data a replica needs. Replicas purge at different times, so a replica that lacks an old tombstone or
// expired cell has most likely purged it. Sending it again would undo that purge, and the replicas would exchange it for
// ever. An old death is therefore sent only if it hides a value on the replica. That ends, because the value is then gone.
//
// A *value* is a cell or a row marker that had not died before the cutoff.
import { ByteReader } from "../../data/bytes.ts"
import { coveringDeletion } from "../../data/range-tombstones.ts"
import {
  compareCellPositions,
  complexDeletionOf,
  isLive,
  isLiveCell,
  isLiveMarker,
  shadows,
} from "../../data/reconcile.ts"
import { decodeRow } from "../../data/row-format.ts"
import type { Cell, Deletion, Marker, RangeTombstone, Row } from "../../data/row.ts"
import type { TableSchema } from "../../data/schema.ts"
import type { ResponsePartition } from "./response-reader.ts"

/** What a replica lacks of a partition. */
export interface MissingData {
  readonly deletion: Deletion | null
  /** Disjoint and sorted. */
  readonly tombstones: readonly RangeTombstone[]
  /** Each with the replica's version of the row, or null if it has none. */
  readonly rows: readonly { readonly missing: Row; readonly theirs: Row | null }[]
}

/** Leaves out what died before `cutoffSeconds` and hides no value in `theirs`, the replica's version of the partition. */
export function withoutOldDeaths(
  table: TableSchema,
  { deletion, tombstones, rows }: MissingData,
  theirs: ResponsePartition | null,
  cutoffSeconds: number,
): MissingData {
  const isOld = (one: Deletion | null): boolean => one !== null && one.localDeletionTime < cutoffSeconds
  const hiding = new Set<Deletion | null>()
  if (isOld(deletion) || tombstones.some((one) => isOld(one.deletion))) {
    for (const row of decodedRows(theirs)) {
      const { clustering: key, isStatic } = row
      const ranged = isStatic ? null : coveringDeletion(tombstones, key, 0, key.length, table.compareClustering)
      for (const one of [deletion, ranged]) if (hidesValue(one, row, cutoffSeconds)) hiding.add(one)
    }
  }
  const isNeeded = (one: Deletion | null): boolean => !isOld(one) || hiding.has(one)
  return {
    deletion: isNeeded(deletion) ? deletion : null,
    tombstones: tombstones.filter((one) => isNeeded(one.deletion)),
    rows: rows.flatMap((row) => {
      const missing = neededPart(row.missing, row.theirs, cutoffSeconds)
      return missing === null ? [] : [{ ...row, missing }]
    }),
  }
}

/**
 * Keeps only what may change a row in which the replica has a value. A replica that gets this much has no outdated row,
 * although it still lacks the others.
 */
export function onlyCorrections(
  { deletion, tombstones, rows }: MissingData,
  theirs: ResponsePartition | null,
  cutoffSeconds: number,
): MissingData {
  const hasValue = (row: Row | null): boolean => row !== null && isLive(row, cutoffSeconds - 1)
  // A response that was cut may have left out rows with values.
  if (theirs === null || (theirs.cut === undefined && !decodedRows(theirs).some(hasValue)))
    return { deletion: null, tombstones: [], rows: [] }
  // Every row of the partition shows the static cells.
  return { deletion, tombstones, rows: rows.filter((row) => row.missing.isStatic || hasValue(row.theirs)) }
}

function decodedRows(partition: ResponsePartition | null): Row[] {
  return partition?.rows.map(({ bytes }) => decodeRow(new ByteReader(bytes))) ?? []
}

function hidesValue(deletion: Deletion | null, { marker, cells }: Row, cutoffSeconds: number): boolean {
  if (deletion === null) return false
  const isHidden = (item: Cell | Marker): boolean => shadows(deletion, item.timestampHigh, item.timestampLow)
  if (isLiveMarker(marker, cutoffSeconds - 1) && isHidden(marker as Marker)) return true
  return cells.some((cell) => isLiveCell(cell, cutoffSeconds - 1) && isHidden(cell))
}

/** REQUIRES: each cell and the marker of `missing` win against their versions in `theirs`. */
function neededPart(missing: Row, theirs: Row | null, cutoffSeconds: number): Row | null {
  const values = theirs?.cells.filter((cell) => isLiveCell(cell, cutoffSeconds - 1)) ?? []
  const hiding = new Set<Deletion | null>()
  for (const { column, timestampHigh, timestampLow } of missing.complexDeletions.length === 0 ? [] : values) {
    const deletion = complexDeletionOf(missing.complexDeletions, column)
    if (shadows(deletion, timestampHigh, timestampLow)) hiding.add(deletion)
  }
  const complexDeletions = missing.complexDeletions.filter(
    ({ deletion }) => deletion.localDeletionTime >= cutoffSeconds || hiding.has(deletion),
  )
  let at = 0
  const cells = missing.cells.filter((cell) => {
    while (at < values.length && compareCellPositions(values[at] as Cell, cell) < 0) at++
    const replacesValue = at < values.length && compareCellPositions(values[at] as Cell, cell) === 0
    return replacesValue || cell.expiresAt >= cutoffSeconds || isLiveCell(cell, cutoffSeconds)
  })
  const needsMarker = [missing, theirs].some((row) => isLiveMarker(row?.marker ?? null, cutoffSeconds - 1))
  const needsDeletion =
    (missing.deletion?.localDeletionTime ?? 0) >= cutoffSeconds ||
    (theirs !== null && hidesValue(missing.deletion, theirs, cutoffSeconds))
  const [marker, deletion] = [needsMarker ? missing.marker : null, needsDeletion ? missing.deletion : null]
  if (marker === null && deletion === null && complexDeletions.length === 0 && cells.length === 0) return null
  return { ...missing, marker, deletion, complexDeletions, cells }
}
