// Prints an SSTable as JSON, in the format of Cassandra's sstabledump. The output shows exactly what the file holds,
// including tombstones and expired cells; nothing is merged or hidden.
//
//   [ { "table kind": "REGULAR",
//       "partition": { "key": ["1"], "deletion_info": {...} },
//       "rows": [ { "type": "static_block" | "row", "clustering": [...], "liveness_info": {...},
//                   "deletion_info": {...}, "cells": [...] },
//                 { "type": "range_tombstone", "start": {...}, "end": {...}, "deletion_info": {...} } ] } ]
//
// A cell includes its timestamp only if it differs from the row's. Values are formatted as by toJson(), and the
// components of a partition key as strings.
import { basename, dirname, resolve } from "node:path"
import { Readable } from "node:stream"
import { pipeline } from "node:stream/promises"
import { jsonText } from "../cql/values/value-text.ts"
import { ByteReader } from "../data/support/bytes.ts"
import type { CqlType } from "../data/types/cql-type.ts"
import { partitionKeyValues } from "../data/ring/partition-key.ts"
import { resolveTable } from "../data/schema/resolve-schema.ts"
import { MISSING_VALUE, decodeClustering, decodeRow } from "../data/rows/row-format.ts"
import { CELL_KIND, type Cell, type Deletion, type Marker, type RangeTombstone, type Row } from "../data/rows/row.ts"
import type { ColumnSchema, TableDescriptor, TableSchema } from "../data/schema/schema.ts"
import { MIN_TOKEN } from "../data/ring/token.ts"
import { kindOfError } from "../runtime/bugs.ts"
import { readWhole } from "../runtime/disk.ts"
import { Buffer } from "../runtime/pure.ts"
import { RealDisk } from "../runtime/real/real-disk.ts"
import { BlockCache } from "../storage/sstable/block-cache.ts"
import { EVERY_ROW } from "../storage/merge/partition-merge.ts"
import type { PartitionSource } from "../storage/merge/partition-source.ts"
import { SSTableCursor } from "../storage/sstable/sstable-source.ts"
import { SSTable } from "../storage/sstable/sstable.ts"
import { Fragments } from "../storage/merge/row-merge.ts"
import { readCommittedMembership } from "../node/members/membership.ts"
import { systemKeyspaces } from "../node/system-tables/system-keyspaces.ts"
import { isClaimed } from "../node/support/layout.ts"

const CACHE_BYTES = 1 << 20

export interface DumpOptions {
  /** Print only the partition keys, one per line. */
  readonly keysOnly: boolean
}

/** Thrown when the schema of an SSTable's table cannot be found. */
class UnknownTableError extends Error {
  override readonly name = "UnknownTableError"
}

/** Streams the dump to standard output, with back-pressure. Resolves with the exit code. */
export async function runSSTableDump(path: string, options: DumpOptions): Promise<number> {
  try {
    await pipeline(Readable.from(dumpSSTable(path, options)), process.stdout, { end: false })
    return 0
  } catch (error) {
    // The reader has closed the pipe, as in `sstabledump FILE | head`.
    if ((error as NodeJS.ErrnoException).code === "EPIPE") return 0
    if (kindOfError(error) !== "expected") throw error
    process.stderr.write(`error: ${(error as Error).message}\n`)
    return 2
  }
}

/** Yields the dump in pieces. Throws UnknownTableError, or any error from opening and reading the SSTable. */
export function* dumpSSTable(path: string, options: DumpOptions): Generator<string> {
  const disk = new RealDisk()
  const table = resolveTable(findTable(disk, resolve(path)))
  // A mistyped path must not be reported as damage.
  disk.readFile(path).close()
  const sstable = SSTable.open(disk, 0, path, new BlockCache(CACHE_BYTES), null)
  try {
    const cursor = new SSTableCursor(sstable, table)
    let separator = options.keysOnly ? "" : "[\n"
    let found = cursor.seek(MIN_TOKEN.high, MIN_TOKEN.low, null, false)
    for (; found; found = cursor.next()) {
      const key = keyTexts(table, cursor.key)
      if (options.keysOnly) yield `${JSON.stringify(key)}\n`
      else {
        yield separator
        yield* partitionText(table, key, cursor.open())
        separator = ",\n"
      }
    }
    if (!options.keysOnly) yield separator === "[\n" ? "[ ]\n" : "\n]\n"
  } finally {
    sstable.retire()
  }
}

/**
 * Finds the table's schema from the file's location. In a snapshot, snapshot.json holds the schema. In a node's data
 * directory, the folder name is the table id, which is looked up in the node's metadata.
 */
function findTable(disk: RealDisk, path: string): TableDescriptor {
  const folder = dirname(path)
  const snapshot = `${folder}/snapshot.json`
  if (disk.exists(snapshot))
    return (JSON.parse(readWhole(disk, snapshot).toString()) as { table: TableDescriptor }).table
  const id = Number(basename(folder))
  const system = systemKeyspaces()
    .flatMap(({ tables }) => [...tables.values()])
    .find((table) => table.id === id)
  if (system !== undefined) return system.descriptor
  const store = resolve(folder, "../..")
  const directory = isClaimed(disk, store) ? store : dirname(store)
  const schema = readCommittedMembership(disk, directory)?.state.schema
  const table = schema?.keyspaces.flatMap(({ tables }) => tables).find((each) => each.id === id)
  if (table === undefined)
    throw new UnknownTableError(
      `${path} is neither in a node's data directory nor in a snapshot, so its table's schema is unknown`,
    )
  return table
}

function* partitionText(table: TableSchema, key: readonly string[], source: PartitionSource): Generator<string> {
  const deletion = source.deletion === null ? "" : `, "deletion_info": ${deletionInfo(source.deletion)}`
  yield `{\n  "table kind": "${table.kind === "view" ? "VIEW" : "REGULAR"}",\n  "partition": { "key": ${JSON.stringify(key)}${deletion} },\n  "rows": [`
  let separator = "\n    "
  for (const item of itemsOf(table, source)) {
    yield separator + item
    separator = ",\n    "
  }
  yield separator.startsWith(",") ? "\n  ]\n}" : "]\n}"
}

function* itemsOf(table: TableSchema, source: PartitionSource): Generator<string> {
  const fragments = new Fragments()
  source.addStatic(fragments)
  const [staticBytes] = fragments.buffers
  if (staticBytes !== undefined) yield rowText(table, decodeRow(new ByteReader(staticBytes, fragments.at[0] as number)))
  const tombstones: RangeTombstone[] = []
  source.addRangeTombstones(tombstones)
  for (const tombstone of tombstones) yield rangeTombstoneText(table, tombstone)
  source.openRows(EVERY_ROW, false)
  while (source.nextRow()) yield rowText(table, decodeRow(new ByteReader(source.bytes, source.at)))
}

function rowText(table: TableSchema, row: Row): string {
  const parts = [`"type": ${row.isStatic ? '"static_block"' : '"row"'}`]
  if (!row.isStatic && table.clustering.length > 0) parts.push(`"clustering": ${clusteringText(table, row.clustering)}`)
  if (row.marker !== null) parts.push(`"liveness_info": ${livenessInfo(row.marker)}`)
  if (row.deletion !== null) parts.push(`"deletion_info": ${deletionInfo(row.deletion)}`)
  const cells = [
    ...row.complexDeletions.map(({ column, deletion }) => ({
      column,
      text: `{ "name": ${nameOf(table, column)}, "deletion_info": ${deletionInfo(deletion)} }`,
    })),
    ...row.cells.map((cell) => ({ column: cell.column, text: cellText(table, row.marker, cell) })),
  ]
  // The sort is stable, so the deletion of a whole collection is printed before the collection's elements.
  parts.push(
    `"cells": [${
      cells.length === 0
        ? ""
        : ` ${cells
            .toSorted((a, b) => a.column - b.column)
            .map(({ text }) => text)
            .join(", ")} `
    }]`,
  )
  return `{ ${parts.join(", ")} }`
}

function cellText(table: TableSchema, marker: Marker | null, cell: Cell): string {
  const column = table.columnById[cell.column] ?? null
  const parts = [`"name": ${nameOf(table, cell.column)}`]
  const path = cell.path === null ? null : Buffer.from(cell.path)
  if (path !== null) parts.push(`"path": [${JSON.stringify(pathText(column, path))}]`)
  if (cell.kind === CELL_KIND.tombstone)
    parts.push(`"deletion_info": { "local_delete_time": "${instant(cell.expiresAt)}" }`)
  else parts.push(`"value": ${valueText(column, path, Buffer.from(cell.value as Uint8Array))}`)
  const hasOwnTime =
    marker === null || marker.timestampHigh !== cell.timestampHigh || marker.timestampLow !== cell.timestampLow
  if (hasOwnTime) parts.push(`"tstamp": ${micros(cell.timestampHigh, cell.timestampLow)}`)
  if (cell.kind === CELL_KIND.expiring)
    parts.push(`"ttl": ${cell.ttlSeconds}, "expires_at": "${instant(cell.expiresAt)}"`)
  return `{ ${parts.join(", ")} }`
}

/** Returns the column's name as JSON. A dropped column is identified by its id, and its type may be gone as well. */
function nameOf(table: TableSchema, column: number): string {
  return JSON.stringify(table.columnById[column]?.name ?? `dropped column ${column}`)
}

function valueText(column: ColumnSchema | null, path: Buffer | null, value: Buffer): string {
  if (column === null) return JSON.stringify(`0x${value.toString("hex")}`)
  const { type } = column
  if (path === null) return jsonText(type, value)
  if (type.kind === "map") return jsonText(type.value, value)
  if (type.kind === "list") return jsonText(type.element, value)
  if (type.kind === "udt") return jsonText(fieldOf(type, path).type, value)
  return JSON.stringify(value.toString("hex"))
}

function pathText(column: ColumnSchema | null, path: Buffer): string {
  const type = column?.type
  const text =
    type?.kind === "map"
      ? jsonText(type.key, path)
      : type?.kind === "set"
        ? jsonText(type.element, path)
        : type?.kind === "udt"
          ? fieldOf(type, path).name
          : path.toString("hex")
  return plain(text)
}

function fieldOf(type: CqlType & { kind: "udt" }, path: Buffer): { name: string; type: CqlType } {
  const field = type.fields[path.readUInt16BE(0)]
  return field ?? { name: `field ${path.readUInt16BE(0)}`, type: { kind: "native", name: "blob" } }
}

function rangeTombstoneText(
  table: TableSchema,
  { start, startInclusive, end, endInclusive, deletion }: RangeTombstone,
): string {
  const bound = (prefix: Uint8Array, isInclusive: boolean): string =>
    `{ "type": "${isInclusive ? "inclusive" : "exclusive"}", "clustering": ${clusteringText(table, prefix)} }`
  return `{ "type": "range_tombstone", "start": ${bound(start, startInclusive)}, "end": ${bound(end, endInclusive)}, "deletion_info": ${deletionInfo(deletion)} }`
}

function clusteringText(table: TableSchema, clustering: Uint8Array): string {
  const values = decodeClustering(clustering)
  const text = (type: CqlType, value: Buffer | undefined): string =>
    value === undefined ? '"*"' : value === MISSING_VALUE ? "null" : jsonText(type, value)
  return `[ ${table.clustering.map(({ type }, index) => text(type, values[index])).join(", ")} ]`
}

function keyTexts(table: TableSchema, key: Buffer): string[] {
  return partitionKeyValues(table, key).map((value, index) =>
    plain(jsonText((table.partitionKey[index] as ColumnSchema).type, value)),
  )
}

/** Unquotes a JSON string. Other JSON is returned unchanged. */
function plain(json: string): string {
  return json.startsWith('"') ? (JSON.parse(json) as string) : json
}

function livenessInfo(marker: Marker): string {
  const expiry =
    marker.expiresAt === 0 ? "" : `, "ttl": ${marker.ttlSeconds}, "expires_at": "${instant(marker.expiresAt)}"`
  return `{ "tstamp": ${micros(marker.timestampHigh, marker.timestampLow)}${expiry} }`
}

function deletionInfo({ timestampHigh, timestampLow, localDeletionTime }: Deletion): string {
  return `{ "marked_deleted": ${micros(timestampHigh, timestampLow)}, "local_delete_time": "${instant(localDeletionTime)}" }`
}

/** Formats a 64-bit timestamp, using BigInt because a JavaScript number would lose precision. */
function micros(high: number, low: number): string {
  return ((BigInt(high) << 32n) | BigInt(low)).toString()
}

function instant(seconds: number): string {
  return new Date(seconds * 1000).toISOString()
}
