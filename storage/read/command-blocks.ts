import { asBuffer } from "../../data/bytes.ts"
import type { ReadCommand } from "../../data/read-command.ts"
import { assert } from "../../runtime/pure.ts"
import type { BlockCache } from "../sstable/block-cache.ts"
import { loadMissingPartitionBlocks } from "../sstable/missing-blocks.ts"
import type { TableStore } from "../tables/table-store.ts"
import { EVERY_ROW } from "../merge/partition-merge.ts"

/**
 * Loads the blocks at which a read of one partition starts. Returns null if they are cached. Rejects with CorruptFileError
 * or DiskError. REQUIRES: the command refers to no borrowed buffers.
 */
export function loadBlocksOf(
  { target, slices, reversed, bypassesCache }: ReadCommand,
  table: TableStore,
  cache: BlockCache,
): Promise<void> | null {
  assert(target.kind === "partition", "the command reads one partition")
  const { high, low } = target.token
  return loadMissingPartitionBlocks(table, (sstable, into) => {
    const find = (): void =>
      sstable.missing(table.schema, high, low, asBuffer(target.key), slices ?? EVERY_ROW, reversed, into)
    if (bypassesCache === true) cache.bypassing(find)
    else find()
  })
}
