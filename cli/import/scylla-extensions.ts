// Decodes the options that ScyllaDB keeps in the `extensions` column of system_schema.tables and system_schema.views.
// DESCRIBE shows them too, but older versions of ScyllaDB lack it.
//
// Numbers are 32-bit little-endian. A map is a count, followed by each key and value as a length and UTF-8 text.
import { type TextMap, mapLiteral, stringLiteral } from "./cql-text.ts"
import type { OptionsRow } from "./read-schema.ts"
import { SYNCHRONOUS_TAG, TTL_COLUMN_TAG } from "../../data/schema/scylla-options.ts"

export interface Extensions {
  /** A view's `synchronous_updates`. */
  readonly isSynchronous: boolean
  /** The table options that need the dialect `scylla`, as CQL literals by name. */
  readonly dialectOptions: ReadonlyMap<string, string>
  /** Describes each extension or tag that is dropped. */
  readonly notes: readonly string[]
}

export const DIALECT_OPTIONS: ReadonlySet<string> = new Set([
  "tombstone_gc",
  "paxos_grace_seconds",
  "per_partition_rate_limit",
])

export function readExtensions(row: OptionsRow): Extensions {
  const isView = "view_name" in row
  const dialectOptions = new Map<string, string>()
  const notes: string[] = []
  let isSynchronous = false
  for (const [name, hex] of Object.entries((row["extensions"] ?? {}) as TextMap)) {
    const bytes = Buffer.from(hex.slice(2), "hex")
    const map = decodeMap(bytes)
    if (name === "scylla_tags" && map !== null) {
      for (const [tag, value] of Object.entries(map)) {
        if (tag === SYNCHRONOUS_TAG && isView) isSynchronous = value === "true"
        else if (tag === TTL_COLUMN_TAG) notes.push(`dropped the per-row TTL: ${value} no longer makes rows expire`)
        else notes.push(`dropped the tag ${stringLiteral(tag)}`)
      }
    } else if (!isView && name === "paxos_grace_seconds" && bytes.length === 4)
      dialectOptions.set(name, String(bytes.readInt32LE(0)))
    else if (!isView && DIALECT_OPTIONS.has(name) && map !== null) dialectOptions.set(name, mapLiteral(map))
    else notes.push(`dropped the extension ${stringLiteral(name)}`)
  }
  return { isSynchronous, dialectOptions, notes }
}

/** Returns null if the bytes are not a map. Cassandra lets users store any blob under any name. */
function decodeMap(bytes: Buffer): TextMap | null {
  const texts: string[] = []
  let at = 4
  while (at + 4 <= bytes.length) {
    const end = at + 4 + bytes.readUInt32LE(at)
    texts.push(bytes.toString("utf8", at + 4, end))
    at = end
  }
  if (at !== bytes.length || texts.length !== 2 * bytes.readUInt32LE(0)) return null
  return Object.fromEntries(texts.flatMap((key, index) => (index % 2 === 0 ? [[key, texts[index + 1] as string]] : [])))
}
