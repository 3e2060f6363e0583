// Lists what a node keeps in memory. The table in docs/operations/capacity.md and the rows of system_views.caches are
// both generated from this list.
import { MAX_QUERIES_BYTES } from "../../coordinator/statements/execute.ts"
import { MAX_PREPARED_BYTES } from "../../coordinator/statements/prepared-statements.ts"
import { DEFAULT_LIVE_QUERY_LIMITS } from "../../coordinator/subscriptions/live-queries.ts"
import { MAX_WORKSPACES_BYTES } from "../../coordinator/views/computed/workspaces.ts"
import type { CacheStats } from "../../storage/sstable/block-cache.ts"
import type { NodeActivity } from "./system-source.ts"
import { MAX_TOTALS_BYTES } from "../../coordinator/views/totals/node-totals.ts"

type Usage = Pick<CacheStats, "bytes"> & Partial<CacheStats>
export type CacheUsage = Usage & Pick<CacheStats, "capacityBytes">

/** The texts are Markdown. */
export interface MemoryUse {
  readonly use: string
  readonly limit: string
  readonly byDefault: string
  /** Its rows in system_views.caches, by name. */
  readonly caches?: Readonly<Record<string, (activity: NodeActivity) => CacheUsage>>
}

export const MEMORY_USES: readonly MemoryUse[] = [
  {
    use: "Memtables",
    limit: "`--memtable-space`; writes wait at twice this size",
    byDefault: "1/64 of the memory, but from 64 to 256 MiB; 1/16 if the memory is below 1 GiB",
  },
  {
    use: "Decompressed data blocks",
    limit: "`--file-cache-size`",
    byDefault: "128 MiB, or 1/16 of the memory if that is less",
    // This is Cassandra's name for the cache.
    caches: { chunks: ({ storage }) => storage.cacheStats().blocks },
  },
  {
    use: "Index blocks, and Bloom filter blocks",
    limit: "half of `--file-cache-size` each, in addition",
    byDefault: "64 MiB each",
    caches: {
      filter_blocks: ({ storage }) => storage.cacheStats().filterBlocks,
      index_blocks: ({ storage }) => storage.cacheStats().indexBlocks,
    },
  },
  { use: "Decoded range tombstones", limit: "`--file-cache-size`, in addition", byDefault: "128 MiB" },
  { use: "[Vectors](../reference/vectors.md)", limit: "`--vector-cache-size`", byDefault: "1/8 of the memory" },
  fixedCache("Prepared statements", "prepared_statements", MAX_PREPARED_BYTES, ({ statements }) => ({
    bytes: statements().preparedBytes,
    entries: statements().preparedCount,
  })),
  fixedCache("Compiled unprepared statements", "regular_statements", MAX_QUERIES_BYTES, ({ statements }) => ({
    bytes: statements().regularBytes,
    entries: statements().regularCount,
  })),
  fixedCache("Rows of `PREVIEW`, and of reads of totals", "previews", MAX_WORKSPACES_BYTES, ({ statements }) => ({
    bytes: statements().previewBytes,
  })),
  fixedCache("Results of `SUBSCRIBE`", "subscriptions", DEFAULT_LIVE_QUERY_LIMITS.maxBytes, ({ statements }) => ({
    bytes: statements().subscriptionCacheBytes,
  })),
  {
    ...fixedCache("[Totals](../views/totals.md#limits)", "totals", MAX_TOTALS_BYTES, ({ totals }) => ({
      bytes: totals.bytes,
    })),
    limit: "fixed; each view may add 42 MiB for hashes, expiring rows and recent changes",
  },
  { use: "Entries that builds sort", limit: "fixed, or `--memtable-space` if that is less", byDefault: "64 MiB" },
  { use: "Cached results of aggregate views", limit: "fixed", byDefault: "128 MiB" },
  { use: "Ranges of hidden view entries", limit: "fixed", byDefault: "16 MiB" },
  { use: "Filters of secondary indexes", limit: "fixed; up to 2.4 bytes per entry", byDefault: "32 MiB" },
  { use: "Entries of recently searched index values", limit: "fixed", byDefault: "16 MiB" },
  {
    use: "Hashes during streaming, a repair, and a scrub",
    limit: "fixed",
    byDefault: "96 MiB, 128 MiB, and 16 MiB per view",
  },
  { use: "Written tokens of a table with a refreshed view", limit: "fixed", byDefault: "8 MiB" },
  {
    use: "Index summaries and filter directories",
    limit: "none; 0.025 % of the data with 10-byte keys",
    byDefault: "",
  },
  { use: "Each open SSTable", limit: "none; a file descriptor and about 10 KB", byDefault: "" },
]

function fixedCache(
  use: string,
  name: string,
  capacityBytes: number,
  usage: (activity: NodeActivity) => Usage,
): MemoryUse {
  return {
    use,
    limit: "fixed",
    byDefault: `${capacityBytes / 2 ** 20} MiB`,
    caches: { [name]: (activity) => ({ ...usage(activity), capacityBytes }) },
  }
}
