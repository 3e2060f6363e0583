// The live part of a row, which is all that totals and their hashes depend on. It is the same before and after a purge,
// and versions of a row with the same live part merge to that part.
import { ByteReader } from "../../../data/bytes.ts"
import { isLiveCell, isLiveMarker } from "../../../data/reconcile.ts"
import { clusteringEnd, clusteringStart, decodeRow, itemSize, rowBytes } from "../../../data/row-format.ts"
import type { StoredRow } from "../../../data/row-observer.ts"
import { hasDead } from "../../../data/row-times.ts"
import { CELL_KIND, type Row } from "../../../data/row.ts"
import type { TableSchema } from "../../../data/schema.ts"
import { Buffer } from "../../../runtime/pure.ts"

const NO_EXPIRIES: readonly number[] = []

/** A row that owns its bytes. Strings take a third of the memory of small buffers. */
export interface RowCopy extends Pick<StoredRow, "high" | "low"> {
  readonly key: string
  readonly bytes: string
}

/** Returns the live part, with its clustering in key form, or null if nothing is live. */
export function livePart({ keyForms }: TableSchema, row: StoredRow, nowSeconds: number): StoredRow | null {
  if (keyForms.clustering === null && !hasDead(row.bytes, row.at, Infinity)) return row
  const stored = decoded(row)
  const cells = stored.cells.filter((cell) => isLiveCell(cell, nowSeconds))
  const marker = isLiveMarker(stored.marker, nowSeconds) ? stored.marker : null
  if (marker === null && cells.length === 0) return null
  const clustering = keyForms.clustering?.(stored.clustering) ?? stored.clustering
  return {
    ...row,
    bytes: rowBytes({ isStatic: false, clustering, marker, deletion: null, complexDeletions: [], cells }),
    at: 0,
  }
}

/** Returns the seconds at which the live part changes. */
export function expiriesOf(row: StoredRow): readonly number[] {
  if (!hasDead(row.bytes, row.at, Infinity)) return NO_EXPIRIES
  const { marker, cells } = decoded(row)
  const seconds = marker === null || marker.expiresAt === 0 ? [] : [marker.expiresAt]
  for (const { kind, expiresAt } of cells)
    if (kind === CELL_KIND.expiring && expiresAt !== seconds.at(-1)) seconds.push(expiresAt)
  return seconds
}

export function decoded({ bytes, at }: StoredRow): Row {
  return decodeRow(new ByteReader(bytes, at))
}

export function clusteringOf({ bytes, at }: StoredRow): Buffer {
  return bytes.subarray(clusteringStart(at), clusteringEnd(bytes, at))
}

export function copyOfRow({ high, low, key, bytes, at }: StoredRow): RowCopy {
  return { high, low, key: key.toString("latin1"), bytes: bytes.toString("latin1", at, at + itemSize(bytes, at)) }
}

export function rowOfCopy({ high, low, key, bytes }: RowCopy): StoredRow {
  return { high, low, key: Buffer.from(key, "latin1"), bytes: Buffer.from(bytes, "latin1"), at: 0 }
}

/** The estimated memory use. */
export function bytesOfCopy({ key, bytes }: RowCopy): number {
  return 200 + key.length + bytes.length
}
