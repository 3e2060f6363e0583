// Formats the WITH clause of CREATE TABLE and CREATE MATERIALIZED VIEW as DESCRIBE prints it.
import { FAST_PATH_WORDS, TABLE_FAST_PATH } from "../../data/schema/cassandra-6-options.ts"
import { DEFAULT_DIALECT } from "../../data/schema/dialect.ts"
import { pushAll } from "../../data/support/arrays.ts"
import type { TableDescriptor, TableSchema } from "../../data/schema/schema.ts"
import { quoteIdentifier } from "../../data/types/type-name.ts"
import { formatDouble } from "../catalog/properties.ts"
import { LISTED_COLUMNS, listedColumnsText } from "../views/stored/listed-columns.ts"
import { maintenanceTexts } from "../views/stored/maintenance.ts"
import { quoteString } from "../terms/term-text.ts"
import type { ScyllaOptions } from "../../data/schema/scylla-options.ts"
import { hasSerialScans } from "../../data/views/atomic-views.ts"

/** Formats a map of strings as a CQL literal, sorted by key. */
export function mapText(map: Readonly<Record<string, string>>): string {
  const entries = Object.entries(map).sort(([a], [b]) => (a < b ? -1 : 1))
  return `{${entries.map(([key, value]) => `${quoteString(key)}: ${quoteString(value)}`).join(", ")}}`
}

/**
 * Returns the WITH clause, from ` WITH` to the final semicolon. Each option after the first is on its own indented
 * line.
 */
export function optionsText(
  table: TableSchema,
  virtual: boolean,
  withInternals: boolean,
  dialect = DEFAULT_DIALECT,
): string {
  const options: string[] = []
  if (table.descriptor.compact === true) options.push("COMPACT STORAGE")
  if (withInternals) options.push(`ID = ${table.descriptor.uuid}`)
  const clustering = table.clustering.filter(
    ({ hidden }) => hidden !== "source" && !(hidden === "compact" && dialect.hidesCompactOrder),
  )
  if (clustering.length > 0) {
    const order = clustering.map((column) => `${quoteIdentifier(column.name)} ${column.reversed ? "DESC" : "ASC"}`)
    options.push(`CLUSTERING ORDER BY (${order.join(", ")})`)
  }
  if (virtual) options.push(`comment = ${quoteString(table.options.comment)}`)
  else pushAll(options, [...storedOptions(table.descriptor, dialect.hasCassandra6Options), ...viewOptions(table)])
  return ` WITH ${withScyllaTexts(options, table.options.scylla).join("\n    AND ")};`
}

/** Adds ScyllaDB's options to a list of `name = value`, in place of those with the same names. */
export function withScyllaTexts(texts: readonly string[], scylla: ScyllaOptions = {}): string[] {
  const own = Object.entries(scylla)
  return [
    ...texts.filter((text) => !own.some(([name]) => text.startsWith(`${name} = `))),
    ...own.map(([name, value]) => `${name} = ${typeof value === "string" ? value : mapText(value)}`),
  ]
}

/** Returns the options that only views have. */
export function viewOptions(table: TableSchema): string[] {
  const { hasListedColumns, listed = [] } = table.view ?? {}
  const columns = hasListedColumns ? [`${LISTED_COLUMNS} = ${quoteString(listedColumnsText(listed))}`] : []
  const texts = [...maintenanceTexts(table.descriptor), ...columns]
  // A view applies IS NOT NULL on a non-key column only if it uses a feature that Cassandra lacks
  // (cql/views/stored/not-null-conditions.ts). Its only such feature may be an option set to its default, which is normally
  // not printed. Print one in that case, or the recreated view would ignore the condition.
  const needsOne = table.view?.rules !== undefined && table.view.maintenance !== undefined
  return texts.length === 0 && needsOne ? ["refresh = 'immediate'"] : texts
}

export function fastPathText({ kind = "", ...parameters }: Readonly<Record<string, string>>): string {
  const word = FAST_PATH_WORDS[kind]
  return `fast_path = ${word === undefined ? mapText(parameters) : quoteString(word)}`
}

/**
 * Lists the table options in Cassandra's order, which is almost alphabetical. Without `showsAccord`, Accord's options
 * appear only if they are set.
 */
function storedOptions(table: TableDescriptor, showsAccord: boolean): string[] {
  const { options, view, transactionalMode } = table
  const { fastPath, autoRepair, migrationFrom } = options
  const extensions = Object.entries(options.extensions).map(([name, hex]) => `${quoteString(name)}: ${hex}`)
  return [
    `additional_write_policy = ${quoteString(options.additionalWritePolicy)}`,
    `allow_auto_snapshot = ${String(options.allowAutoSnapshot)}`,
    `bloom_filter_fp_chance = ${formatDouble(options.bloomFilterFpChance)}`,
    `caching = ${mapText(options.caching)}`,
    `cdc = ${String(options.cdc)}`,
    `comment = ${quoteString(options.comment)}`,
    `compaction = ${mapText(options.compaction)}`,
    `compression = ${mapText(options.compression)}`,
    `memtable = ${quoteString(options.memtable)}`,
    `crc_check_chance = ${formatDouble(options.crcCheckChance)}`,
    ...(showsAccord || fastPath ? [fastPathText(fastPath ?? TABLE_FAST_PATH)] : []),
    // A view has no default TTL, because its data expires with the data of the base table.
    ...(view !== null ? [] : [`default_time_to_live = ${options.defaultTimeToLive}`]),
    `extensions = {${extensions.join(", ")}}`,
    `gc_grace_seconds = ${options.gcGraceSeconds}`,
    `incremental_backups = ${String(options.incrementalBackups)}`,
    `max_index_interval = ${options.maxIndexInterval}`,
    `memtable_flush_period_in_ms = ${options.memtableFlushPeriodInMs}`,
    `min_index_interval = ${options.minIndexInterval}`,
    `read_repair = ${quoteString(options.readRepair)}`,
    ...(hasSerialScans(table) ? ["serial_scans = true"] : []),
    ...(showsAccord || transactionalMode ? [`transactional_mode = '${transactionalMode ?? "off"}'`] : []),
    ...(showsAccord || migrationFrom ? [`transactional_migration_from = '${migrationFrom ?? "none"}'`] : []),
    `speculative_retry = ${quoteString(options.speculativeRetry)}`,
    ...(autoRepair ? [`auto_repair = ${mapText(autoRepair)}`] : []),
  ]
}
