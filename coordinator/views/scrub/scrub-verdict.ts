// What a scrub makes of an entry, given the one that the base replicas agree on (docs/internals/views.md, section 6).
// Pure.
//
//   right     readers see the same of both, now and later
//   behind    merging the wanted entry into it mends it, as the message that it lacks would have
//   ahead     it says what no base replica does: merged, that would stay. Only another entry in its place helps
//
// What is dead for so long that it may be purged counts on neither side: one replica has it still, another not.
//
// Masks lie at every key that a row ever had, and are told nothing more when the row has left the key: one that knows
// less than the base is right. One that knows more is so only if a purge explains it, since such a mask would hide what
// is written later.
import { ByteWriter } from "../../../data/bytes.ts"
import { compareCells, removes } from "../../../data/reconcile.ts"
import { CELL_KIND, type Cell, type Deletion, type Row } from "../../../data/row.ts"
import { encodeRow } from "../../../data/row-format.ts"
import type { TableSchema } from "../../../data/schema.ts"
import { isWitnessed, mergeEntries } from "../../../data/view-entry.ts"
import { viewShape } from "../../../data/view-shape.ts"
import type { Buffer } from "../../../runtime/pure.ts"
import type { Mismatch } from "../../cluster/view-jobs.ts"

export type Verdict = "right" | "behind" | "ahead"

/**
 * Null: there is none. `purgeable`: what died before this second may be purged anywhere. REQUIRES: merged entries of
 * one key.
 */
export function judgeEntry(view: TableSchema, entry: Row | null, wanted: Row | null, purgeable: number): Verdict {
  const seen = seenPart(view, entry, purgeable)
  const wantedPart = seenPart(view, wanted, purgeable)
  if (seen === null && wantedPart === null)
    return entry !== null && hides(view, entry, wanted, purgeable) ? "ahead" : "right"
  if (seen !== null && wantedPart !== null && isSame(seen, wantedPart)) return "right"
  if (wanted === null) return "ahead"
  const merged = entry === null ? wanted : mergeEntries(view, [entry, wanted])
  const mergedPart = seenPart(view, merged, purgeable)
  // A mask may be left of it that says too much itself.
  if (mergedPart === null) return wantedPart === null && !hides(view, merged, wanted, purgeable) ? "behind" : "ahead"
  return wantedPart !== null && isSame(mergedPart, wantedPart) ? "behind" : "ahead"
}

/** What is wrong with an entry that is not right. */
export function mismatchOf(view: TableSchema, entry: Row | null, wanted: Row | null, purgeable: number): Mismatch {
  const [has, wants] = [seenPart(view, entry, purgeable) !== null, seenPart(view, wanted, purgeable) !== null]
  return has ? (wants ? "stale" : "ghost") : wants ? "missing" : "hiding"
}

/** The entry without what is dead for good; null for a mask, and when nothing of it will be seen again. */
function seenPart(view: TableSchema, entry: Row | null, purgeable: number): Row | null {
  if (entry === null || !isWitnessed(view, entry)) return null
  const { contextColumns, witness, newKeys } = viewShape(view)
  const isGone = ({ kind, expiresAt }: Cell): boolean => kind !== CELL_KIND.plain && expiresAt < purgeable
  if (entry.cells.some((cell) => cell.path === null && contextColumns.includes(cell.column) && isGone(cell)))
    return null
  const marker =
    entry.marker !== null && entry.marker.expiresAt !== 0 && entry.marker.expiresAt < purgeable ? null : entry.marker
  const deletion = isOld(entry.deletion, purgeable) ? null : entry.deletion
  // The witness has the newest timestamp of what was there: of what is gone, too.
  const cells = entry.cells.filter((cell) => cell.column !== witness && !isGone(cell))
  const mayLive = newKeys.length > 0 || marker !== null || cells.some(({ kind }) => kind !== CELL_KIND.tombstone)
  return mayLive
    ? {
        ...entry,
        marker,
        deletion,
        complexDeletions: entry.complexDeletions.filter((item) => !isOld(item.deletion, purgeable)),
        cells,
      }
    : null
}

function isOld(deletion: Deletion | null, purgeable: number): boolean {
  return deletion === null || deletion.localDeletionTime < purgeable
}

/** Equal keys may have other bytes: which of them is shown, depends on what came together where. */
function isSame(a: Row, b: Row): boolean {
  return bytesOf(a).equals(bytesOf({ ...b, clustering: a.clustering }))
}

function bytesOf(row: Row): Buffer {
  const out = new ByteWriter(256)
  encodeRow(row, out)
  return out.take()
}

/** The mask knows something that the base does not, and that no purge can have taken from it. */
function hides(view: TableSchema, mask: Row, wanted: Row | null, purgeable: number): boolean {
  const { contextColumns } = viewShape(view)
  const known = wanted?.deletion ?? null
  if (
    !isOld(mask.deletion, purgeable) &&
    !removes(known, mask.deletion?.timestampHigh ?? 0, mask.deletion?.timestampLow ?? 0)
  )
    return true
  return mask.cells.some((cell) => {
    if (!contextColumns.includes(cell.column) || removes(known, cell.timestampHigh, cell.timestampLow)) return false
    const wantedCell = wanted?.cells.find(({ column }) => column === cell.column)
    if (wantedCell !== undefined)
      return compareCells(cell, wantedCell) > 0 && !(cell.kind !== CELL_KIND.plain && cell.expiresAt < purgeable)
    return cell.kind !== CELL_KIND.plain && cell.expiresAt >= purgeable
  })
}
