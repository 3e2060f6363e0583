// The nodetool commands for table sizes and latencies: tablestats, tablehistograms and proxyhistograms. The interfaces
// below describe the JSON responses of node/admin/table-reports.ts; their property names are part of the format.
import type { Command } from "commander"
import type { Spread } from "../../coordinator/requests/latency-histogram.ts"
import { maxOf } from "../../data/support/arrays.ts"
import { type Requester, type Parameters, UsageError } from "../../node/admin/admin-client.ts"
import type { SizeSpread, TopPartitions } from "../../node/system-tables/partition-sizes.ts"
import { addReport } from "./report.ts"
import { sizeText } from "./text.ts"

interface TableStats {
  readonly name: string
  readonly sstables: number
  readonly liveBytes: number
  readonly largestSSTableBytes: number
  readonly snapshotBytes: number
  readonly compressionRatio: number | null
  readonly partitions: number
  readonly memtableRows: number
  readonly memtableBytes: number
  readonly reads: number
  readonly readMeanMicros: number
  readonly writes: number
  readonly writeMeanMicros: number
  readonly rowsPerRead: Spread
  readonly tombstonesPerRead: Spread
  readonly filterBytes: number
  readonly filterResidentBytes: number
  readonly pendingFlushes: number
  readonly partitionBytes: SizeSpread | null
  readonly topPartitions: TopPartitions
}

interface KeyspaceStats {
  readonly name: string
  readonly reads: number
  readonly readMeanMicros: number
  readonly writes: number
  readonly writeMeanMicros: number
  readonly tables: readonly TableStats[]
}

interface AllStats {
  readonly tables: number
  readonly keyspaces: readonly KeyspaceStats[]
}

interface StatsOptions {
  readonly humanReadable?: boolean
  readonly i?: boolean
}

export function addStatisticsCommands(tool: Command, ask: Requester): void {
  addReport<AllStats, StatsOptions>(
    tool,
    ask,
    {
      name: "tablestats",
      arguments: [["[names...]", "each KEYSPACE or KEYSPACE.TABLE (default: all tables)"]],
      alias: "cfstats",
      description: "print the sizes of tables on this node, and the counts and latencies of their reads and writes",
      form: statsForm,
      options: [
        ["-H, --human-readable", "display bytes in human readable form"],
        ["-i", "ignore the named tables and display the others"],
      ],
      parameters: (names, { i }): Parameters => [
        ...names.map((name) => ["name", name] as const),
        ...(i === true ? [["ignore", ""] as const] : []),
      ],
    },
    ({ tables, keyspaces }, options) =>
      `Total number of tables: ${tables}\n----------------\n${keyspaces.map((keyspace) => keyspaceText(keyspace, options)).join("")}`,
  )
  addReport<{ tables: readonly TableHistograms[] }>(
    tool,
    ask,
    {
      name: "tablehistograms",
      arguments: [["[names...]", "one table, as KEYSPACE TABLE or KEYSPACE.TABLE (default: all tables)"]],
      alias: "cfhistograms",
      description: "print percentiles of a table's local latencies, SSTables per read and partition sizes",
      parameters: (names) => {
        if (names.length > 2 || (names.length === 1 && !(names[0] as string).includes(".")))
          throw new UsageError("tablehistograms requires <keyspace> <table> or <keyspace.table> format argument.")
        return names.length === 0 ? [] : [["name", names.join(".")]]
      },
    },
    ({ tables }) => tables.map(histogramsText).join(""),
  )
  addReport<ProxyHistograms>(
    tool,
    ask,
    { name: "proxyhistograms", description: "print latency percentiles of the requests that this node coordinates" },
    proxyText,
  )
}

type Line = readonly [label: string, key: string, value: number | string, isBytes?: "bytes"]

/** Returns those lines of Cassandra's `tablestats` for which Belvedere has data, with the same order and names. */
function linesOf(table: TableStats): Line[] {
  const { rowsPerRead, tombstonesPerRead, partitionBytes } = table
  return [
    ["SSTable count", "sstable_count", table.sstables],
    ["Max SSTable size", "max_sstable_size", table.largestSSTableBytes, "bytes"],
    ["Space used (live)", "space_used_live", table.liveBytes, "bytes"],
    ["Space used (total)", "space_used_total", table.liveBytes, "bytes"],
    ["Space used by snapshots (total)", "space_used_by_snapshots_total", table.snapshotBytes, "bytes"],
    [
      "Off heap memory used (total)",
      "off_heap_memory_used_total",
      table.memtableBytes + table.filterResidentBytes,
      "bytes",
    ],
    ["SSTable Compression Ratio", "sstable_compression_ratio", (table.compressionRatio ?? -1).toFixed(5)],
    ["Number of partitions (estimate)", "number_of_partitions_estimate", table.partitions],
    ["Memtable cell count", "memtable_cell_count", table.memtableRows],
    ["Memtable data size", "memtable_data_size", table.memtableBytes, "bytes"],
    ["Memtable off heap memory used", "memtable_off_heap_memory_used", table.memtableBytes, "bytes"],
    ["Local read count", "local_read_count", table.reads],
    ["Local read latency", "local_read_latency_ms", millisText(table.reads, table.readMeanMicros)],
    ["Local write count", "local_write_count", table.writes],
    ["Local write latency", "local_write_latency_ms", millisText(table.writes, table.writeMeanMicros)],
    [
      "Local read/write ratio",
      "local_read_write_ratio",
      (table.writes === 0 ? 0 : table.reads / table.writes).toFixed(5),
    ],
    ["Pending flushes", "pending_flushes", table.pendingFlushes],
    ["Bloom filter space used", "bloom_filter_space_used", table.filterBytes, "bytes"],
    ["Bloom filter off heap memory used", "bloom_filter_off_heap_memory_used", table.filterResidentBytes, "bytes"],
    ["Compacted partition minimum bytes", "compacted_partition_minimum_bytes", partitionBytes?.min ?? 0],
    ["Compacted partition maximum bytes", "compacted_partition_maximum_bytes", partitionBytes?.max ?? 0],
    ["Compacted partition mean bytes", "compacted_partition_mean_bytes", partitionBytes?.mean ?? 0],
    [
      "Average live cells per slice (last five minutes)",
      "average_live_cells_per_slice_last_five_minutes",
      rowsPerRead.mean,
    ],
    [
      "Maximum live cells per slice (last five minutes)",
      "maximum_live_cells_per_slice_last_five_minutes",
      rowsPerRead.max,
    ],
    [
      "Average tombstones per slice (last five minutes)",
      "average_tombstones_per_slice_last_five_minutes",
      tombstonesPerRead.mean,
    ],
    [
      "Maximum tombstones per slice (last five minutes)",
      "maximum_tombstones_per_slice_last_five_minutes",
      tombstonesPerRead.max,
    ],
  ]
}

function millisText(count: number, micros: number): string {
  return count === 0 ? "NaN" : (micros / 1000).toFixed(3)
}

function keyspaceText(
  { name, reads, readMeanMicros, writes, writeMeanMicros, tables }: KeyspaceStats,
  { humanReadable }: StatsOptions,
): string {
  const mean = (count: number, micros: number): string => (count === 0 ? "NaN" : String(micros / 1000))
  const head =
    `Keyspace: ${name}\n\tRead Count: ${reads}\n\tRead Latency: ${mean(reads, readMeanMicros)} ms\n\tWrite Count: ${writes}\n\tWrite Latency: ${mean(writes, writeMeanMicros)} ms\n` +
    `\tPending Flushes: ${pendingOf(tables)}\n`
  const texts = tables.map((table) => {
    const lines = linesOf(table).map(([label, key, value, unit]) => {
      const shown = unit === "bytes" && humanReadable === true ? sizeText(Number(value)) : String(value)
      return `\t\t${label}: ${shown}${key.endsWith("_latency_ms") ? " ms" : ""}\n`
    })
    return `\t\tTable: ${table.name}\n${lines.join("")}${topText(table.topPartitions)}\n`
  })
  return `${head}${texts.join("")}----------------\n`
}

function topText(top: TopPartitions): string {
  const updated = new Date(top.updatedAtMs).toISOString().replace(/\.\d+Z$/, "Z")
  const section = (title: string, unit: string, rows: readonly (readonly [string, string | number])[]): string => {
    if (rows.length === 0) return ""
    const width = maxOf(
      rows.map(([key]) => key.length + 3),
      5,
    )
    const lines = [["Key", unit] as const, ...rows].map(([key, value]) => `\t\t  ${key.padEnd(width)} ${value}\n`)
    return `\t\tTop partitions by ${title} (last update: ${updated}):\n${lines.join("")}`
  }
  const sizes = top.size.map(([key, bytes]) => [key, sizeText(bytes)] as const)
  return section("size", "Size", sizes) + section("tombstone count", "Count", top.tombstones)
}

function tableForm(table: TableStats): unknown {
  const { size, tombstones } = table.topPartitions
  return {
    ...Object.fromEntries(linesOf(table).map(([, key, value]) => [key, value])),
    ...(size.length > 0 && {
      top_size_partitions: Object.fromEntries(size.map(([key, bytes]) => [key, sizeText(bytes)])),
    }),
    ...(tombstones.length > 0 && { top_tombstone_partitions: Object.fromEntries(tombstones) }),
  }
}

function pendingOf(tables: readonly TableStats[]): number {
  return tables.reduce((sum, { pendingFlushes }) => sum + pendingFlushes, 0)
}

function statsForm({ tables: count, keyspaces }: AllStats): unknown {
  const entries = keyspaces.map(({ name, reads, readMeanMicros, writes, writeMeanMicros, tables }) => [
    name,
    {
      read_count: reads,
      read_latency_ms: readMeanMicros / 1000,
      write_count: writes,
      write_latency_ms: writeMeanMicros / 1000,
      pending_flushes: pendingOf(tables),
      tables: Object.fromEntries(tables.map((table) => [table.name, tableForm(table)])),
    },
  ])
  return { total_number_of_tables: count, ...Object.fromEntries(entries) }
}

interface TableHistograms {
  readonly keyspace: string
  readonly table: string
  readonly readMicros: Spread
  readonly writeMicros: Spread
  readonly sstablesPerRead: Spread
  readonly partitionBytes: SizeSpread | null
}

const ROWS = [
  ["50%", "p50"],
  ["75%", "p75"],
  ["95%", "p95"],
  ["98%", "p98"],
  ["99%", "p99"],
  ["Min", "min"],
  ["Max", "max"],
] as const

/** Formats one table's histograms. Cell counts are not tracked, so they appear as NaN, as unknown values do in Cassandra. */
function histogramsText({
  keyspace,
  table,
  readMicros,
  writeMicros,
  sstablesPerRead,
  partitionBytes,
}: TableHistograms): string {
  const line = (title: string, cells: readonly string[]): string =>
    `${title.padEnd(10)}${cells.map((cell) => cell.padStart(18)).join("")}\n`
  const rows = ROWS.map(([title, of]) =>
    line(title, [
      readMicros[of].toFixed(2),
      writeMicros[of].toFixed(2),
      sstablesPerRead[of].toFixed(2),
      String(partitionBytes?.[of] ?? NaN),
      "NaN",
    ]),
  )
  return (
    `${keyspace}/${table} histograms\n${line("Percentile", ["Read Latency", "Write Latency", "SSTables", "Partition Size", "Cell Count"])}` +
    `${line("", ["(micros)", "(micros)", "", "(bytes)", ""])}${rows.join("")}\n`
  )
}

interface ProxyHistograms {
  readonly readMicros: Spread
  readonly writeMicros: Spread
  readonly rangeMicros: Spread
  readonly casWriteMicros: Spread
}

/**
 * Formats `proxyhistograms`. Two columns are always zero, because the node keeps no histogram for them: CAS reads (a
 * conditional update counts as one CAS write) and view writes (the coordinator does not wait for views).
 */
function proxyText({ readMicros, writeMicros, rangeMicros, casWriteMicros }: ProxyHistograms): string {
  const line = (title: string, cells: readonly string[]): string =>
    `${title.padEnd(10)}${cells.map((cell) => cell.padStart(19)).join("")}\n`
  const titles = [
    "Read Latency",
    "Write Latency",
    "Range Latency",
    "CAS Read Latency",
    "CAS Write Latency",
    "View Write Latency",
  ]
  const rows = ROWS.map(([title, of]) =>
    line(title, [
      ...[readMicros, writeMicros, rangeMicros].map((spread) => spread[of].toFixed(2)),
      "0.00",
      casWriteMicros[of].toFixed(2),
      "0.00",
    ]),
  )
  return `proxy histograms\n${line("Percentile", titles)}${line(
    "",
    titles.map(() => "(micros)"),
  )}${rows.join("")}\n`
}
