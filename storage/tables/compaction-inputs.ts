// Converts a table's state to the inputs of the compaction strategies (compaction/choice.ts).
import { toBigInt } from "../../data/timestamp.ts"
import type { SSTableInfo } from "../compaction/choice.ts"
import { type CompactionOptions, parseCompactionOptions } from "../compaction/compaction-options.ts"
import type { ManifestSSTable } from "../directory/manifest.ts"
import type { SSTable } from "../sstable/sstable.ts"
import type { TableStore } from "./table-store.ts"

export function compactionOptionsOf(table: TableStore): CompactionOptions {
  return parseCompactionOptions({ ...table.schema.descriptor.options.compaction, ...table.compactionOverrides })
}

export function memtableMinTimestamp(table: TableStore): bigint | null {
  const memtables = [table.active, ...table.flushing].filter(({ isEmpty }) => !isEmpty)
  return memtables.reduce<bigint | null>((min, { lowest }) => {
    const one = toBigInt(lowest.high, lowest.low)
    return min === null || one < min ? one : min
  }, null)
}

export function sstableInfo(
  { number, bytes, statistics }: SSTable,
  { level, arrivedBy, createdAt, arrivals }: ManifestSSTable,
  busy: boolean,
): SSTableInfo {
  const { partitions, tombstones, expiringCells, lasting, minLocalDeletionTime, maxLocalDeletionTime } = statistics
  return {
    number,
    bytes,
    level,
    busy,
    partitions,
    tombstones,
    expiringCells,
    lasting,
    minLocalDeletionTime,
    maxLocalDeletionTime,
    arrivedBy,
    createdAt,
    arrivals,
    rows: statistics.rows,
    minTimestamp: BigInt(statistics.minTimestamp),
    maxTimestamp: BigInt(statistics.maxTimestamp),
    firstToken: BigInt(statistics.firstToken),
    lastToken: BigInt(statistics.lastToken),
  }
}
