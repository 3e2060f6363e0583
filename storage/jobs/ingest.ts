// Writes rows that came from other nodes to an SSTable. They come as mutations, in any order, and may repeat each other: a memtable of the
// job's own puts them together, and is written as every other.
import { readUint32 } from "../../data/bytes.ts"
import type { PartitionMeasures } from "../../data/local-store.ts"
import { resolveTable } from "../../data/resolve-schema.ts"
import type { TableDescriptor } from "../../data/schema.ts"
import type { Disk } from "../../runtime/disk.ts"
import { Buffer } from "../../runtime/pure.ts"
import { MemorySpace } from "../memtable/memory-space.ts"
import { Memtable } from "../memtable/memtable.ts"
import { PART, putUpdate } from "../memtable/put-update.ts"
import { keyEnd } from "../merge/mutation-layout.ts"
import type { SSTableJobResult } from "../sstable/sstable-output.ts"
import { run as flush } from "./flush.ts"

export interface IngestSpec {
  readonly table: TableDescriptor
  readonly partitionLimits?: PartitionMeasures | null
  /** Each has whole mutations of this table alone, one behind the other. */
  readonly mutations: readonly Uint8Array<SharedArrayBuffer>[]
  /** Memory that an earlier job has left. The collector does not count shared memory, and would let it pile up. */
  readonly spare: readonly SharedArrayBuffer[]
  /** Of the SSTable. */
  readonly path: string
}

export type IngestResult = SSTableJobResult & Pick<IngestSpec, "spare">

declare module "../../runtime/jobs.ts" {
  interface JobSpecs {
    ingest: IngestSpec
  }
  interface JobResults {
    ingest: IngestResult
  }
}

export async function run(
  { mutations, spare, ...file }: IngestSpec,
  disk: Disk,
  signal: AbortSignal,
): Promise<IngestResult> {
  const space = new MemorySpace(Infinity)
  for (const memory of spare) space.give(memory)
  const memtable = new Memtable(resolveTable(file.table), space)
  for (const memory of mutations) {
    const bytes = Buffer.from(memory.buffer, memory.byteOffset, memory.length)
    for (let at = 0; at < bytes.length; at += readUint32(bytes, at))
      putUpdate(memtable, bytes, at, keyEnd(bytes, at), PART.all)
  }
  memtable.freeze()
  const [slabs, shards] = [memtable.arena.slabs, memtable.index.shards()]
  return { ...(await flush({ ...file, slabs, shards }, disk, signal)), spare: [...slabs, ...shards] }
}
