// The worker job that writes a frozen memtable to an SSTable. It reads directly from the memtable's shared memory: the
// slabs that hold the rows, and the shards of the partition index, which are hash tables for consecutive token ranges.
import type { Disk } from "../../runtime/disk.ts"
import type { PartitionMeasures } from "../../data/store/local-store.ts"
import { resolveTable } from "../../data/schema/resolve-schema.ts"
import type { TableDescriptor, TableSchema } from "../../data/schema/schema.ts"
import { type MemtableRows, MemtableSource } from "../memtable/memtable-source.ts"
import { nextWithToken, partitionKey } from "../memtable/memtable.ts"
import { type PartitionIndexShards, countSlots, findInSlots, sortedTokens } from "../memtable/partition-index.ts"
import { PartitionMerge } from "../merge/partition-merge.ts"
import { RowVector } from "../memtable/row-vector.ts"
import { SlabArena } from "../memtable/slab.ts"
import { writerOptions } from "../sstable/sstable-output.ts"
import type { SSTableSummary } from "../sstable/sstable-writer.ts"
import { type FlushFiles, FlushOutput } from "./flush-output.ts"

const PREFETCH_BATCH = 32

export interface FlushSpec extends FlushFiles {
  readonly table: TableDescriptor
  readonly partitionLimits?: PartitionMeasures | null
  readonly maxBlockBytes?: number
  readonly slabs: readonly SharedArrayBuffer[]
  readonly shards: PartitionIndexShards
}

declare module "../../runtime/jobs.ts" {
  interface JobSpecs {
    flush: FlushSpec
  }
  interface JobResults {
    flush: readonly SSTableSummary[]
  }
}

export async function run(spec: FlushSpec, disk: Disk, signal: AbortSignal): Promise<readonly SSTableSummary[]> {
  const table = resolveTable(spec.table)
  const arena = SlabArena.attach(spec.slabs)
  const memtable = { arena, rows: new RowVector(arena, table.compareClustering) }
  const options = writerOptions(spec.table, spec.partitionLimits, spec.maxBlockBytes)
  const output = new FlushOutput(disk, spec, options)
  try {
    for (const shard of spec.shards) {
      writeShard(new Int32Array(shard), table, memtable, output)
      await output.drain()
      signal.throwIfAborted()
    }
    return await output.finish()
  } catch (error) {
    output.abandon()
    throw error
  }
}

function writeShard(slots: Int32Array, table: TableSchema, memtable: MemtableRows, output: FlushOutput): void {
  const { arena } = memtable
  const source = new MemtableSource(null)
  const merge = new PartitionMerge()
  const tokens = sortedTokens(slots, countSlots(slots))
  const partitions = new Int32Array(tokens.length / 2)
  for (let index = 0; index < partitions.length; index++)
    partitions[index] = findInSlots(slots, tokens[2 * index + 1] as number, tokens[2 * index] as number)
  for (let index = 0; index < partitions.length; index++) {
    // Partitions are laid out in arrival order, each followed by its first row, so visiting them in token order misses
    // the CPU cache. Prefetch them in batches.
    if (index % PREFETCH_BATCH === 0)
      arena.prefetch(partitions, index, 1, Math.min(PREFETCH_BATCH, partitions.length - index))
    for (let partition = partitions[index] as number; partition !== 0; partition = nextWithToken(arena, partition)) {
      merge.open(table, null)
      merge.add(source.reset(memtable, partition))
      output.write(
        merge,
        tokens[2 * index + 1] as number,
        (tokens[2 * index] as number) >>> 0,
        partitionKey(arena, partition),
      )
    }
  }
}
