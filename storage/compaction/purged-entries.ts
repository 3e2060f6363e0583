// Decides row by row whether a dead view entry still hides something outside a compaction. The lowest timestamp of a
// memtable or SSTable cannot tell, because new entries repeat their base row's old cells.
//
// The job checks the other SSTables, and lists the entries that it purged. The main thread checks that list against the
// memtables and newer SSTables before it installs the output (tables/purge-conflicts.ts). An item of the list is:
// i64 token, u32 key length, key, encoded row.
import { ByteReader, ByteWriter } from "../../data/support/bytes.ts"
import { decodeRow, encodeRow, itemSize } from "../../data/rows/row-format.ts"
import { visitTimes } from "../../data/rows/row-times.ts"
import type { Row } from "../../data/rows/row.ts"
import type { TableSchema } from "../../data/schema/schema.ts"
import { compareInt64 } from "../../data/support/timestamp.ts"
import { mergeEntries } from "../../data/entries/view-entry.ts"
import { Buffer } from "../../runtime/pure.ts"
import { LowestTimestamp } from "../memtable/lowest-timestamp.ts"
import type { PartitionSource } from "../merge/partition-source.ts"
import { Fragments } from "../merge/row-merge.ts"
import type { ProbedPartition, RowProbe } from "./row-probe.ts"

export interface DeadEntry {
  readonly partition: ProbedPartition
  readonly bytes: Buffer
  readonly at: number
}

export function listEntry(list: ByteWriter, { partition, bytes, at }: DeadEntry): void {
  list.timestamp(partition.tokenHigh, partition.tokenLow)
  list.uint32(partition.key.length)
  list.bytes(partition.key)
  list.copy(bytes, at, at + itemSize(bytes, at))
}

export function* listedEntries(list: Uint8Array): Generator<DeadEntry, void> {
  const bytes = Buffer.from(list.buffer, list.byteOffset, list.length)
  let partition: ProbedPartition | undefined
  for (let from = 0; from < bytes.length;) {
    const at = from + 12 + bytes.readUInt32BE(from + 8)
    const key = bytes.subarray(from + 12, at)
    if (partition === undefined || !partition.key.equals(key))
      partition = { tokenHigh: bytes.readInt32BE(from), tokenLow: bytes.readUInt32BE(from + 4), key }
    yield { partition, bytes, at }
    from = at + itemSize(bytes, at)
  }
}

/** Whether any of the probed sources has a version of the entry that would read differently without it. */
export function hidesAnything(view: TableSchema, entry: DeadEntry, probes: readonly RowProbe[]): boolean {
  return probes.some((probe) => {
    const other = probe.find(entry.partition, entry.bytes, entry.at)
    return other !== null && !isSuperseded(view, entry, other)
  })
}

/** Whether the current row of `other` is entirely newer than the entry, or is unchanged by a merge with it. */
function isSuperseded(view: TableSchema, { bytes, at }: DeadEntry, other: PartitionSource): boolean {
  const fragments = new Fragments()
  other.addRow(fragments)
  const lowest = new LowestTimestamp()
  const versions = fragments.buffers.map((buffer, index) => {
    lowest.row(buffer, fragments.at[index] as number)
    return decodeRow(new ByteReader(buffer, fragments.at[index]))
  })
  let isOlder = true as boolean
  visitTimes(bytes, at, (high, low) => {
    isOlder &&= compareInt64(high, low, lowest.high, lowest.low) < 0
  })
  if (isOlder) return true
  const version = mergeEntries(view, versions)
  const mergedWith = (row: Row): Buffer => {
    const out = new ByteWriter()
    encodeRow(mergeEntries(view, [version, row]), out)
    return out.view()
  }
  return mergedWith(decodeRow(new ByteReader(bytes, at))).equals(mergedWith(version))
}
