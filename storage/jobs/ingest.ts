// The worker job that writes rows that were streamed from other nodes to an SSTable. They arrive as mutations, in any
// order and possibly duplicated, so the job merges them in a private memtable and flushes that.
import type { PartitionMeasures } from "../../data/store/local-store.ts"
import { resolveTable } from "../../data/schema/resolve-schema.ts"
import type { TableDescriptor } from "../../data/schema/schema.ts"
import type { Disk } from "../../runtime/disk.ts"
import { MemorySpace } from "../memtable/memory-space.ts"
import { Memtable } from "../memtable/memtable.ts"
import { putMutations } from "../memtable/put-update.ts"
import type { SSTableSummary } from "../sstable/sstable-writer.ts"
import { run as flush } from "./flush.ts"

export interface IngestSpec {
  readonly table: TableDescriptor
  readonly partitionLimits?: PartitionMeasures | null
  /** Each buffer holds complete mutations for this table only, concatenated. */
  readonly mutations: readonly Uint8Array<SharedArrayBuffer>[]
  /**
   * Memory from an earlier job, for reuse. The garbage collector does not account for shared memory, so new allocations
   * would pile up.
   */
  readonly spare: readonly SharedArrayBuffer[]
  /** The path of the SSTable to write. */
  readonly path: string
}

export interface IngestResult extends Pick<IngestSpec, "spare"> {
  /** Null if there was nothing to write, in which case no file exists. */
  readonly written: SSTableSummary | null
}

declare module "../../runtime/jobs.ts" {
  interface JobSpecs {
    ingest: IngestSpec
  }
  interface JobResults {
    ingest: IngestResult
  }
}

export async function run(
  { mutations, spare, path, ...file }: IngestSpec,
  disk: Disk,
  signal: AbortSignal,
): Promise<IngestResult> {
  const space = new MemorySpace(Infinity)
  for (const memory of spare) space.give(memory)
  const memtable = new Memtable(resolveTable(file.table), space)
  for (const memory of mutations) putMutations(memtable, memory)
  memtable.freeze()
  const [slabs, shards] = [memtable.arena.slabs, memtable.index.shards()]
  const [written = null] = await flush({ ...file, paths: [path], windowSize: null, slabs, shards }, disk, signal)
  return { written, spare: [...slabs, ...shards] }
}
