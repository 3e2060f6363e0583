// Converts the SSTables of a snapshot to equivalent mutations, for importing the snapshot.
import type { Disk } from "../runtime/disk.ts"
import type { RangeTombstone } from "../data/row.ts"
import { type RowMutation, RowMutations } from "../data/row-parts.ts"
import { rowRewriter } from "./snapshot-columns.ts"
import type { TableSchema } from "../data/schema.ts"
import { FULL_RANGE, MIN_TOKEN, rangeContains } from "../data/token.ts"
import type { TokenRange } from "../data/topology.ts"
import { BlockCache } from "./sstable/block-cache.ts"
import { EVERY_ROW } from "./merge/partition-merge.ts"
import type { PartitionCursor } from "./merge/partition-source.ts"
import { Fragments } from "./merge/row-merge.ts"
import { SSTableCursor } from "./sstable/sstable-source.ts"
import { SSTable } from "./sstable/sstable.ts"
import { sstablePath } from "./directory/data-directory.ts"
import type { SnapshotInfo } from "./directory/snapshots.ts"

const CACHE_BYTES = 1 << 20

/**
 * Yields the snapshot's data as mutations for `table`, which accepts mutations of up to `limitBytes`. Skips partitions
 * outside `ranges`. Throws CorruptFileError or DiskError.
 */
export function* mutationsOf(
  disk: Disk,
  folder: string,
  info: SnapshotInfo,
  table: TableSchema,
  limitBytes: number,
  ranges: readonly TokenRange[] = [FULL_RANGE],
): Generator<RowMutation> {
  const mutations = new RowMutations(table.id, limitBytes, rowRewriter(info.table, table.descriptor))
  for (const { number } of info.sstables) {
    const sstable = SSTable.open(disk, number, sstablePath(folder, number), new BlockCache(CACHE_BYTES), null)
    try {
      const cursor = new SSTableCursor(sstable, table)
      for (let found = cursor.seek(MIN_TOKEN.high, MIN_TOKEN.low, null, false); found; found = cursor.next()) {
        const isWanted = ranges.some((range) => rangeContains(range, cursor.tokenHigh, cursor.tokenLow))
        if (isWanted) yield* partitionMutations(cursor, mutations)
      }
    } finally {
      sstable.retire()
    }
  }
}

function* partitionMutations(cursor: PartitionCursor, mutations: RowMutations): Generator<RowMutation> {
  const source = cursor.open()
  mutations.partition(cursor.key, { high: cursor.tokenHigh, low: cursor.tokenLow })
  if (source.deletion !== null) yield* mutations.partitionDeletion(source.deletion)
  const tombstones: RangeTombstone[] = []
  source.addRangeTombstones(tombstones)
  for (const tombstone of tombstones) yield* mutations.rangeTombstone(tombstone)
  const fragments = new Fragments()
  source.addStatic(fragments)
  for (const [index, bytes] of fragments.buffers.entries()) yield* mutations.item(bytes, fragments.at[index] as number)
  source.openRows(EVERY_ROW, false)
  while (source.nextRow()) yield* mutations.item(source.bytes, source.at)
  yield* mutations.flush()
  source.close()
}
