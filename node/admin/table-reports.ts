// Reports on the sizes and latencies of this node's tables: nodetool tablestats, tablehistograms and proxyhistograms.
import { type LatencyHistogram, type Spread, spreadOf } from "../../coordinator/requests/latency-histogram.ts"
import { OPERATION, type Operation } from "../../coordinator/requests/request-latencies.ts"
import type { TableActivityStats } from "../../coordinator/requests/timed-store.ts"
import { shownFullName } from "../../data/schema/logical-schema.ts"
import { maxOf } from "../../data/support/arrays.ts"
import type { KeyspaceSchema, TableSchema } from "../../data/schema/schema.ts"
import { UsageError } from "./member-operations.ts"
import type { NodeActivity, SystemSource } from "../system-tables/system-source.ts"
import { sizeSpread, topPartitions } from "../system-tables/partition-sizes.ts"
import { storedTablesOf } from "../system-tables/stats-rows.ts"
import { type ReportHandler, type Report, type ReportParts } from "./report-parts.ts"

const NO_HISTOGRAMS = { reads: [], writes: [], sstables: [], rows: [], tombstones: [] }

export const TABLE_REPORTS: Readonly<Record<string, ReportHandler>> = {
  tablestats: (parts, parameters) => {
    const keyspaces = selectTables(parts.system, parameters.getAll("name"), parameters.has("ignore"))
    const snapshotBytes = parts.storage.snapshotBytes()
    return {
      tables: [...parts.system.snapshot().schema.keyspaces.values()].reduce(
        (sum, keyspace) => sum + storedTablesOf([keyspace]).length,
        0,
      ),
      keyspaces: keyspaces.map((chosen) => keyspaceStats(parts, chosen, snapshotBytes)),
    }
  },
  tablehistograms: (parts, parameters) => {
    const names = parameters.getAll("name")
    const tables = selectTables(parts.system, names, false).flatMap((each) => each.tables)
    return { tables: tables.map((table) => tableHistograms(parts, table)) }
  },
  proxyhistograms: ({ system }) => {
    const { activity } = system
    const tables = storedTablesOf([...system.snapshot().schema.keyspaces.values()])
    const of = (operation: Operation): Spread =>
      spreadOf(tables.flatMap(({ id }) => activity.requests().of(id)?.[operation] ?? []))
    const conditional = [activity.requests().conditional]
    return {
      readMicros: of(OPERATION.read),
      writeMicros: of(OPERATION.write),
      rangeMicros: of(OPERATION.scan),
      casWriteMicros: spreadOf(conditional),
    }
  },
}

interface Chosen {
  readonly keyspace: KeyspaceSchema
  readonly tables: readonly TableSchema[]
}

/**
 * Selects tables by `names`, each a keyspace or keyspace.table. An empty list selects all tables. `isInverted` selects
 * those that are not named.
 */
function selectTables(system: SystemSource, names: readonly string[], isInverted: boolean): Chosen[] {
  const keyspaces = [...system.snapshot().schema.keyspaces.values()].filter(({ virtual }) => !virtual)
  for (const name of names) {
    const [keyspace = "", table] = name.split(".")
    const found = keyspaces.find((each) => each.name === keyspace)
    if (found === undefined) throw new UsageError(`Unknown keyspace: ${keyspace}`)
    if (table !== undefined && found.tables.get(table) === undefined)
      throw new UsageError(`Unknown tables: [${table}] in keyspace: ${keyspace}`)
  }
  const isNamed = (table: TableSchema): boolean =>
    [table.keyspace, `${table.keyspace}.${table.name}`, shownFullName(table)].some((name) => names.includes(name))
  return keyspaces
    .map((keyspace) => ({
      keyspace,
      tables: storedTablesOf([keyspace]).filter((table) => names.length === 0 || isNamed(table) !== isInverted),
    }))
    .filter(({ tables }) => tables.length > 0)
}

function keyspaceStats(
  parts: ReportParts,
  { keyspace, tables }: Chosen,
  snapshotBytes: ReadonlyMap<number, number>,
): Report {
  const all = storedTablesOf([keyspace]).map((table) => histogramsOf(parts.system.activity, table))
  const reads = all.flatMap((each) => each.reads)
  const writes = all.flatMap((each) => each.writes)
  return {
    name: keyspace.name,
    reads: countOf(reads),
    readMeanMicros: spreadOf(reads).mean,
    writes: countOf(writes),
    writeMeanMicros: spreadOf(writes).mean,
    tables: tables.map((table) => tableStats(parts, table, snapshotBytes.get(table.id) ?? 0)),
  }
}

function tableStats({ system, storage }: ReportParts, table: TableSchema, snapshotBytes: number): Report {
  const { memtableRows, memtableBytes } = system.stats(table.id)
  const sstables = storage.sstableStats(table.id)
  const sum = (value: (sstable: (typeof sstables)[number]) => number): number =>
    sstables.reduce((total, sstable) => total + value(sstable), 0)
  const { reads, writes, rows, tombstones } = histogramsOf(system.activity, table)
  const plainBytes = sum((sstable) => sstable.plainBytes)
  return {
    name: table.name,
    kind: table.kind,
    sstables: sstables.length,
    liveBytes: sum(({ bytes }) => bytes),
    largestSSTableBytes: maxOf(
      sstables.map(({ bytes }) => bytes),
      0,
    ),
    snapshotBytes,
    // Compressed size divided by uncompressed size, or null if the table has no SSTables.
    compressionRatio: plainBytes === 0 ? null : sum(({ bytes }) => bytes) / plainBytes,
    // An upper bound, because a partition may be in several SSTables.
    partitions: sum((sstable) => sstable.partitions) + system.stats(table.id).memtablePartitions,
    memtableRows,
    memtableBytes,
    reads: countOf(reads),
    readMeanMicros: spreadOf(reads).mean,
    writes: countOf(writes),
    writeMeanMicros: spreadOf(writes).mean,
    rowsPerRead: spreadOf(rows),
    tombstonesPerRead: spreadOf(tombstones),
    filterBytes: sum((sstable) => sstable.filterBytes),
    filterResidentBytes: sum((sstable) => sstable.filterResidentBytes),
    partitionBytes: sizeSpread(sstables),
    topPartitions: topPartitions(sstables, table, system.snapshot().schema),
    droppableTombstones: sum((sstable) => sstable.tombstones),
    pendingFlushes: system.stats(table.id).flushing,
  }
}

function tableHistograms({ system, storage }: ReportParts, table: TableSchema): Report {
  const { reads, writes, sstables } = histogramsOf(system.activity, table)
  return {
    keyspace: table.keyspace,
    table: table.name,
    readMicros: spreadOf(reads),
    writeMicros: spreadOf(writes),
    sstablesPerRead: spreadOf(sstables),
    partitionBytes: sizeSpread(storage.sstableStats(table.id)),
  }
}

interface TableHistograms {
  readonly reads: readonly LatencyHistogram[]
  readonly writes: readonly LatencyHistogram[]
  readonly sstables: readonly LatencyHistogram[]
  readonly rows: readonly LatencyHistogram[]
  readonly tombstones: readonly LatencyHistogram[]
}

/** Returns a table's local histograms. Range scans count as reads, as they do in Cassandra. */
function histogramsOf(activity: NodeActivity, { id }: TableSchema): TableHistograms {
  const stats: TableActivityStats | null = activity.local.of(id)
  if (stats === null) return NO_HISTOGRAMS
  const { latencies, rows, tombstones, sstables } = stats
  return {
    reads: [latencies[OPERATION.read], latencies[OPERATION.scan]],
    writes: [latencies[OPERATION.write]],
    sstables: [sstables],
    rows: [rows],
    tombstones: [tombstones],
  }
}

function countOf(histograms: readonly LatencyHistogram[]): number {
  return histograms.reduce((sum, { count }) => sum + count, 0)
}
