// The sizes of a table's partitions on this node, from the statistics of its SSTables: for system.top_partitions,
// system_views.max_partition_size, and nodetool's tablestats and tablehistograms.
//
// Drawbacks: memtables and files without `partitionSizes` do not count, and overwritten rows count until they are compacted.
// The percentiles count each file's part of a partition separately.
import { partitionKeyText } from "../../coordinator/guardrails/storage-guardrails.ts"
import { maxOf, minOf } from "../../data/support/arrays.ts"
import type { PartitionMeasures } from "../../data/store/local-store.ts"
import { FIRST_USER_TABLE, type Schema, type TableSchema } from "../../data/schema/schema.ts"
import { rootsOf } from "../../data/views/stages.ts"
import { int64Text } from "../../data/support/timestamp.ts"
import { tokenOf } from "../../data/ring/token.ts"
import { Buffer } from "../../runtime/pure.ts"
import type { SSTableSummaryStats } from "../../storage/store-operations.ts"
import { storedTablesOf } from "./stats-rows.ts"
import type { NodeActivity } from "./system-source.ts"
import type { SystemRow } from "./virtual-rows.ts"

const MAX_TOP = 10
/** Cassandra's minimum size, and the number of tombstones from which it warns of a read. */
const MIN_TOP: PartitionMeasures = { size: 1 << 20, tombstones: 1000 }
const TOP_TYPES = { size: "SIZES", tombstones: "TOMBSTONES" } as const

/** The property names here and below are part of nodetool's reports. */
export type SizeSpread = Readonly<Record<"min" | "mean" | "p50" | "p75" | "p95" | "p98" | "p99" | "max", number>>

export interface TopPartitions extends Readonly<
  Record<keyof PartitionMeasures, readonly (readonly [string, number])[]>
> {
  /** When the table's newest SSTable was written. */
  readonly updatedAtMs: number
}

/** Returns null if no file has sizes. */
export function sizeSpread(files: readonly SSTableSummaryStats[]): SizeSpread | null {
  const all = files.flatMap(({ partitionSizes }) => partitionSizes ?? [])
  const counts = all.flatMap((each) => each.counts).sort(([a], [b]) => a - b)
  const total = counts.reduce((sum, [, count]) => sum + count, 0)
  if (total === 0) return null
  const maxPart = maxOf(all.map(({ max }) => max))
  const at = (fraction: number): number => {
    let left = Math.ceil(total * fraction)
    return Math.min(maxPart, counts.find(([, count]) => (left -= count) <= 0)?.[0] ?? maxPart)
  }
  const bytes = files.reduce((sum, file) => sum + (file.partitionSizes === undefined ? 0 : file.plainBytes), 0)
  return {
    min: minOf(all.map(({ min }) => min)),
    mean: Math.round(bytes / total),
    p50: at(0.5),
    p75: at(0.75),
    p95: at(0.95),
    p98: at(0.98),
    p99: at(0.99),
    max: Math.max(maxPart, largest(files, "size")[0]?.[1] ?? 0),
  }
}

/** Returns the largest partitions first, by the texts of their keys. */
export function topPartitions(
  files: readonly SSTableSummaryStats[],
  table: TableSchema,
  schema: Schema,
): TopPartitions {
  // A view's key may be computed from any column of its tables.
  const columns = table.view === null ? table.partitionKey : rootsOf(table, schema).flatMap((root) => root.columns)
  const isMasked = columns.some(({ mask }) => mask !== undefined)
  const textOf = (key: Buffer): string =>
    isMasked ? `token ${int64Text(tokenOf(key).high, tokenOf(key).low)}` : partitionKeyText(table, key)
  const top = (measure: keyof PartitionMeasures): [string, number][] =>
    largest(table.id < FIRST_USER_TABLE ? [] : files, measure)
      .filter(([, value]) => value >= MIN_TOP[measure])
      .slice(0, MAX_TOP)
      .map(([hex, value]) => [textOf(Buffer.from(hex, "hex")), value])
  const updatedAtMs =
    1000 *
    maxOf(
      files.map(({ createdAt }) => createdAt),
      0,
    )
  return { size: top("size"), tombstones: top("tombstones"), updatedAtMs }
}

export function topPartitionsRows({ storage }: NodeActivity, schema: Schema): SystemRow[] {
  return storedTablesOf([...schema.keyspaces.values()]).flatMap((table) => {
    const top = topPartitions(storage.sstableStats(table.id), table, schema)
    return (["size", "tombstones"] as const)
      .filter((measure) => top[measure].length > 0)
      .map((measure) => ({
        keyspace_name: table.keyspace,
        table_name: table.name,
        top_type: TOP_TYPES[measure],
        top: top[measure].map(([key, value]) => [key, BigInt(value)]),
        last_update: BigInt(top.updatedAtMs),
      }))
  })
}

export function maxPartitionSizeRows({ storage }: NodeActivity, schema: Schema): SystemRow[] {
  return storedTablesOf([...schema.keyspaces.values()]).map(({ id, keyspace, name }) => ({
    keyspace_name: keyspace,
    table_name: name,
    mebibytes: BigInt(Math.ceil((sizeSpread(storage.sstableStats(id))?.max ?? 0) / 2 ** 20)),
  }))
}

/** Adds up the parts that the files name, by the key in hexadecimal. */
function largest(files: readonly SSTableSummaryStats[], wanted: keyof PartitionMeasures): [string, number][] {
  const sums = new Map<string, number>()
  for (const [measure, key, value] of files.flatMap(({ partitionSizes }) => partitionSizes?.largest ?? []))
    if (measure === wanted) sums.set(key, (sums.get(key) ?? 0) + value)
  return [...sums].sort(([, a], [, b]) => b - a)
}
