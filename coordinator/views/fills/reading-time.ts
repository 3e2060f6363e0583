// Reads the time that decides a reading's bucket from its encoded row.
import { timeIn } from "../../../cql/values/time-values.ts"
import { splitPartitionKey } from "../../../data/ring/partition-key.ts"
import { clusteringEnd, clusteringStart, decodeRow } from "../../../data/rows/row-format.ts"
import { componentEnd } from "../../../data/schema/comparator.ts"
import type { FillBucket } from "../../../data/schema/fill-descriptors.ts"
import type { ColumnSchema, TableSchema } from "../../../data/schema/schema.ts"
import { ByteReader, asBuffer } from "../../../data/support/bytes.ts"
import type { Buffer } from "../../../runtime/pure.ts"

/** `table` is the source of the bucket, and `at` the offset of the row. Returns NaN if the row lacks the time. */
export function readingTimeMs(
  table: TableSchema,
  { column: id, perSecond }: FillBucket,
  partition: { key(): Uint8Array },
  bytes: Buffer,
  at: number,
): number {
  const { kind, position } = table.columnById[id] as ColumnSchema
  if (kind === "partition_key") {
    const values = splitPartitionKey(table.partitionKey.length, partition.key())
    return timeIn(values[position] as Buffer, 0, undefined, perSecond)
  }
  if (kind !== "clustering") {
    const value = decodeRow(new ByteReader(bytes, at)).cells.find(({ column }) => column === id)?.value
    return value ? timeIn(asBuffer(value), 0, value.length, perSecond) : Number.NaN
  }
  const end = clusteringEnd(bytes, at)
  let from = clusteringStart(at)
  for (let left = position; left > 0 && from < end; left--) from = componentEnd(bytes, from)
  return from < end ? timeIn(bytes, from + 4, componentEnd(bytes, from), perSecond) : Number.NaN
}
