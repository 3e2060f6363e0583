// Computes read repairs: the mutations that give a replica what it lacks of a merged partition.
import { ByteWriter } from "../../data/bytes.ts"
import { MutationWriter } from "../../data/mutation.ts"
import { compareDeletions } from "../../data/range-tombstones.ts"
import type { ReadCommand } from "../../data/read-command.ts"
import { rowDifference } from "../../data/reconcile.ts"
import { encodeRangeTombstone, rowBytes } from "../../data/row-format.ts"
import { RowMutations } from "../../data/row-parts.ts"
import { CELL_KIND, type Deletion, type RangeTombstone, type Row } from "../../data/row.ts"
import type { TableSchema } from "../../data/schema.ts"
import type { NodeId } from "../../runtime/network.ts"
import { Buffer } from "../../runtime/pure.ts"
import type { MergedPartition, MergedRow } from "./merged-partition.ts"
import type { ResponsePartition } from "./response-reader.ts"

/** A larger repair is split, so that each part fits in a message and in a commit log segment. */
const MAX_REPAIR_BYTES = 256 << 10

export interface PartitionRepair {
  readonly node: NodeId
  readonly mutation: Buffer
}

/**
 * Returns the repair mutations for one replica, or none if it is up to date. A replica without the partition is not
 * sent deletions older than gc_grace_seconds, because it may have purged them. `theirs` is the replica's version of the
 * partition, or null if it returned nothing for it. `rows` maps each merged row to the replica's version.
 */
export function repairsOf(
  command: ReadCommand,
  merged: MergedPartition,
  theirs: ResponsePartition | null,
  rows: ReadonlyMap<MergedRow, Row>,
): Buffer[] {
  const { table, nowSeconds } = command
  const purgedBefore = nowSeconds - table.options.gcGraceSeconds
  const isWanted = (deletion: Deletion): boolean => theirs !== null || deletion.localDeletionTime >= purgedBefore
  const deletion =
    lacksDeletion(merged.deletion, theirs?.deletion ?? null) && isWanted(merged.deletion) ? merged.deletion : null
  const tombstones = missingTombstones(merged.tombstones, theirs, table).filter((one) => isWanted(one.deletion))
  const missing: Row[] = []
  for (const row of merged.rows) {
    const part = missingPart(row.row, rows.get(row) ?? null, purgedBefore)
    if (part !== null) missing.push(part)
  }
  if (deletion === null && tombstones.length === 0 && missing.length === 0) return []
  // A mutation's items must be in clustering order, even if the read was reversed.
  if (command.reversed) missing.reverse()
  const writer = new MutationWriter(512)
  writer.begin(merged.key, 0, merged.key.length)
  writer.beginUpdate(table.id)
  if (deletion !== null) writer.partitionDeletion(deletion)
  const statics = missing.filter(({ isStatic }) => isStatic)
  for (const row of statics) writer.row(row)
  for (const tombstone of tombstones) writer.rangeTombstone(tombstone)
  for (const row of missing) if (!row.isStatic) writer.row(row)
  writer.endUpdate()
  const whole = writer.end()
  if (whole.length <= MAX_REPAIR_BYTES) return [Buffer.from(whole)]
  const parts = new RowMutations(table.id, MAX_REPAIR_BYTES)
  const mutations: Buffer[] = []
  const take = (made: Iterable<{ readonly mutation: Buffer }>): void => {
    for (const { mutation } of made) mutations.push(Buffer.from(mutation))
  }
  parts.partition(merged.key, merged.token)
  if (deletion !== null) take(parts.partitionDeletion(deletion))
  for (const tombstone of tombstones) take(parts.rangeTombstone(tombstone))
  for (const row of [...statics, ...missing.filter(({ isStatic }) => !isStatic)]) take(parts.item(rowBytes(row), 0))
  take(parts.flush())
  return mutations
}

function lacksDeletion(merged: Deletion | null, theirs: Deletion | null): merged is Deletion {
  return merged !== null && (theirs === null || compareDeletions(merged, theirs) > 0)
}

function missingTombstones(
  merged: readonly RangeTombstone[],
  theirs: ResponsePartition | null,
  { keyForms }: TableSchema,
): readonly RangeTombstone[] {
  if (theirs === null || merged.length === 0) return merged
  const canonicalForm = keyForms.clustering ?? ((bound: Uint8Array) => bound)
  const out = new ByteWriter(64)
  const identity = (tombstone: RangeTombstone): string => {
    out.reset()
    encodeRangeTombstone(
      { ...tombstone, start: canonicalForm(tombstone.start), end: canonicalForm(tombstone.end) },
      out,
    )
    return out.view().toString("latin1")
  }
  const present = new Set(theirs.tombstones.map(identity))
  return merged.filter((tombstone) => !present.has(identity(tombstone)))
}

/**
 * Returns the part of a merged row that the replica lacks, or null. A replica without the row is not sent tombstones
 * older than `purgedBefore`, because it may have purged them.
 */
function missingPart(merged: Row, theirs: Row | null, purgedBefore: number): Row | null {
  const missing = rowDifference(merged, theirs)
  if (missing === null || theirs !== null) return missing
  const deletion =
    missing.deletion !== null && missing.deletion.localDeletionTime >= purgedBefore ? missing.deletion : null
  const complexDeletions = missing.complexDeletions.filter(
    (complex) => complex.deletion.localDeletionTime >= purgedBefore,
  )
  const cells = missing.cells.filter((cell) => cell.kind !== CELL_KIND.tombstone || cell.expiresAt >= purgedBefore)
  if (missing.marker === null && deletion === null && complexDeletions.length === 0 && cells.length === 0) return null
  return { ...missing, deletion, complexDeletions, cells }
}
