// Converts the SSTables of a snapshot to equivalent mutations, for importing the snapshot.
//
// The SSTables are merged, so that no mutation holds data that the snapshot deletes. Its tombstones may be old enough
// to be purged as soon as they are written, and would then not cover a row that came later from another file.
import type { Disk } from "../runtime/disk.ts"
import { resolveTable } from "../data/resolve-schema.ts"
import { type RowMutation, RowMutations } from "../data/row-parts.ts"
import { rowRewriter } from "./snapshot-columns.ts"
import type { TableSchema } from "../data/schema.ts"
import { FULL_RANGE, MIN_TOKEN, rangeContains } from "../data/token.ts"
import type { TokenRange } from "../data/topology.ts"
import { BlockCache } from "./sstable/block-cache.ts"
import { EVERY_ROW, PartitionMerge, STEP } from "./merge/partition-merge.ts"
import { PartitionWalk } from "./merge/partition-walk.ts"
import { SSTableCursor } from "./sstable/sstable-source.ts"
import { SSTable } from "./sstable/sstable.ts"
import { sstablePath } from "./directory/data-directory.ts"
import type { SnapshotInfo } from "./directory/snapshots.ts"

const CACHE_BYTES = 1 << 20

/**
 * Yields the snapshot's data as mutations for `table`, which accepts mutations of up to `limitBytes`. Skips partitions
 * outside `ranges`. Yields null for each row that is entirely deleted, so that the caller can pause in a long run of
 * them. Throws CorruptFileError or DiskError.
 */
export function* mutationsOf(
  disk: Disk,
  folder: string,
  info: SnapshotInfo,
  table: TableSchema,
  limitBytes: number,
  ranges: readonly TokenRange[] = [FULL_RANGE],
): Generator<RowMutation | null> {
  const mutations = new RowMutations(table.id, limitBytes, rowRewriter(info.table, table.descriptor))
  const stored = resolveTable(info.table)
  const cache = new BlockCache(CACHE_BYTES)
  const sstables: SSTable[] = []
  try {
    for (const { number } of info.sstables)
      sstables.push(SSTable.open(disk, number, sstablePath(folder, number), cache, null))
    const walk = new PartitionWalk(sstables.map((sstable) => new SSTableCursor(sstable, stored)))
    const merge = new PartitionMerge()
    walk.seek(MIN_TOKEN.high, MIN_TOKEN.low, null, false)
    while (walk.next()) {
      if (!ranges.some((range) => rangeContains(range, walk.tokenHigh, walk.tokenLow))) continue
      mutations.partition(walk.key, { high: walk.tokenHigh, low: walk.tokenLow })
      walk.open(merge, stored, null)
      yield* partitionMutations(merge, mutations)
    }
  } finally {
    for (const sstable of sstables) sstable.retire()
  }
}

function* partitionMutations(merge: PartitionMerge, mutations: RowMutations): Generator<RowMutation | null> {
  merge.begin(EVERY_ROW, false)
  if (merge.deletion !== null) yield* mutations.partitionDeletion(merge.deletion)
  for (const tombstone of merge.tombstones) yield* mutations.rangeTombstone(tombstone)
  if (merge.static()) yield* mutations.item(merge.bytes, merge.at)
  for (let step = merge.step(); step !== STEP.end; step = merge.step()) {
    if (step === STEP.row) yield* mutations.item(merge.bytes, merge.at)
    else yield null
  }
  yield* mutations.flush()
  merge.close()
}
