// What the jobs that write SSTables have in common.
import type { PartitionMeasures } from "../../data/store/local-store.ts"
import { resolveTable } from "../../data/schema/resolve-schema.ts"
import type { TableDescriptor } from "../../data/schema/schema.ts"
import { compressionOf } from "./sstable-codec.ts"
import type { SSTableWriterOptions } from "./sstable-writer.ts"

export function writerOptions(
  descriptor: TableDescriptor,
  partitionLimits: PartitionMeasures | null = null,
  maxBlockBytes = Infinity,
): SSTableWriterOptions {
  const { options } = descriptor
  const compression = compressionOf(options.compression)
  const { clustering, compareClustering, hidden } = resolveTable(descriptor)
  return {
    compression: { ...compression, blockBytes: Math.min(compression.blockBytes, maxBlockBytes) },
    bloomFilterFpChance: options.bloomFilterFpChance,
    compareClustering: clustering.length === 0 ? null : compareClustering,
    annotations: hidden
      .filter((column) => column.hidden === "witness" || column.hidden === "interval")
      .map(({ id }) => id),
    partitionLimits,
  }
}
