// Writes the merged partitions of a flush to an SSTable. Compaction uses only `writerOptions` from here, and writes
// through compaction/compaction-output.ts.
import type { Buffer } from "../../runtime/pure.ts"
import { ByteWriter } from "../../data/bytes.ts"
import type { PartitionMeasures } from "../../data/local-store.ts"
import { encodeRangeTombstone } from "../../data/row-format.ts"
import { resolveTable } from "../../data/resolve-schema.ts"
import type { TableDescriptor } from "../../data/schema.ts"
import { EVERY_ROW, type PartitionMerge } from "../merge/partition-merge.ts"
import { compressionOf } from "./sstable-codec.ts"
import type { SSTableSummary, SSTableWriter, SSTableWriterOptions } from "./sstable-writer.ts"

/**
 * The result of a worker job that writes one SSTable, for a flush or for streamed rows. `written` is null if there was
 * nothing to write, in which case no file exists.
 */
export interface SSTableJobResult {
  readonly written: SSTableSummary | null
}

export function writerOptions(
  descriptor: TableDescriptor,
  partitionLimits: PartitionMeasures | null = null,
  maxBlockBytes = Infinity,
): SSTableWriterOptions {
  const { options } = descriptor
  const compression = compressionOf(options.compression)
  const { clustering, compareClustering } = resolveTable(descriptor)
  return {
    compression: { ...compression, blockBytes: Math.min(compression.blockBytes, maxBlockBytes) },
    bloomFilterFpChance: options.bloomFilterFpChance,
    compareClustering: clustering.length === 0 ? null : compareClustering,
    partitionLimits,
  }
}

export class PartitionOutput {
  readonly #writer: SSTableWriter
  readonly #scratch = new ByteWriter(256)
  partitions = 0

  constructor(writer: SSTableWriter) {
    this.#writer = writer
  }

  /** Writes the partition that `merge` has opened, unless it is empty after merging, and closes the merge. */
  write(merge: PartitionMerge, tokenHigh: number, tokenLow: number, key: Buffer): void {
    merge.begin(EVERY_ROW, false)
    let begun = false
    const begin = (): void => {
      if (begun) return
      begun = true
      this.partitions++
      this.#writer.beginPartition(tokenHigh, tokenLow, key, merge.deletion)
    }
    if (merge.deletion !== null) begin()
    if (merge.static()) {
      begin()
      this.#writer.item(merge.bytes, merge.at)
    }
    for (const tombstone of merge.tombstones) {
      begin()
      this.#scratch.reset()
      encodeRangeTombstone(tombstone, this.#scratch)
      this.#writer.item(this.#scratch.buffer, 0)
    }
    while (merge.next()) {
      begin()
      this.#writer.item(merge.bytes, merge.at)
    }
    merge.close()
  }
}

/** Finishes the file, or removes it when it has no partition. */
export async function finishOutput(writer: SSTableWriter, output: PartitionOutput): Promise<SSTableJobResult> {
  if (output.partitions > 0) return { written: await writer.finish() }
  writer.abandon()
  return { written: null }
}
