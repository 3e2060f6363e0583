// Translates the table options of older Cassandra versions and of ScyllaDB. Known spellings are replaced, and then the
// server's own validation decides what is kept, so every option is either accepted by the target or reported.
import { RequestError } from "../../cql/errors.ts"
import type { CreateTableStatement } from "../../cql/language/ast-schema.ts"
import { parseStatement } from "../../cql/language/parse.ts"
import { newOptions } from "../../cql/schema/options.ts"
import { type TextMap, mapLiteral, stringLiteral } from "./cql-text.ts"
import type { OptionsRow } from "./read-schema.ts"
import { readExtensions } from "./scylla-extensions.ts"

type Value = string | number | boolean | TextMap
type Options = Readonly<Record<string, Value>>

export interface TranslatedOptions {
  /** The options as `name = value`. */
  readonly clauses: readonly string[]
  /** Describes each option that was changed or dropped. */
  readonly notes: readonly string[]
}

/** The columns of system_schema.tables and system_schema.views that are not options. */
const NOT_OPTIONS =
  /^(keyspace_name|table_name|view_name|id|flags|base_table_id|base_table_name|include_all_columns|where_clause)$/
/** Cassandra 4.0 removed these options, but still has their columns, with the value 0. */
const REMOVED = /^(dclocal_)?read_repair_chance$/
const RENAMED_KEYS: ReadonlyMap<string, string> = new Map([
  ["sstable_compression", "class"],
  ["chunk_length_kb", "chunk_length_in_kb"],
])
const REPLACED_CLASSES: ReadonlyMap<string, string> = new Map([
  ["DateTieredCompactionStrategy", "TimeWindowCompactionStrategy"],
  ["IncrementalCompactionStrategy", "SizeTieredCompactionStrategy"],
  ["LZ4WithDictsCompressor", "LZ4Compressor"],
  ["ZstdDictionaryCompressor", "ZstdCompressor"],
  ["ZstdWithDictsCompressor", "ZstdCompressor"],
])

export function translateOptions(row: OptionsRow): TranslatedOptions {
  const notes: string[] = []
  const extensions = readExtensions(row)
  const wanted: Record<string, Value> = {}
  for (const [name, value] of Object.entries(row) as [string, Value | null][]) {
    if (value === null || NOT_OPTIONS.test(name) || (REMOVED.test(name) && value === 0)) continue
    if ("view_name" in row && name === "default_time_to_live") continue
    if (typeof value !== "object") wanted[name] = value
    else if (name === "extensions") for (const note of extensions.notes) notes.push(note)
    else if (name === "compression" && (value["sstable_compression"] === "" || Object.keys(value).length === 0))
      wanted[name] = { enabled: "false" }
    else wanted[name] = translateMap(name, value, notes)
  }
  const kept = acceptedEntries(wanted, (options) => options)
  for (const [name, value] of Object.entries(wanted)) if (!(name in kept)) notes.push(`dropped ${clause(name, value)}`)
  const clauses = Object.entries(kept).map(([name, value]) => clause(name, value))
  return { clauses: extensions.isSynchronous ? [...clauses, "synchronous_updates = true"] : clauses, notes }
}

function translateMap(option: string, given: TextMap, notes: string[]): TextMap {
  const map = Object.fromEntries(Object.entries(given).map(([key, value]) => [RENAMED_KEYS.get(key) ?? key, value]))
  const className = map["class"]?.split(".").at(-1) ?? ""
  const replacement = REPLACED_CLASSES.get(className)
  if (replacement !== undefined) {
    map["class"] = replacement
    notes.push(`replaced ${className} with ${replacement}`)
  }
  if (option === "caching" && map["enabled"] === "true") delete map["enabled"]
  const kept = acceptedEntries(map, (entries) => ({ [option]: entries }))
  // If no entry is valid, as with an unknown class, the caller drops and reports the whole option.
  if (Object.keys(kept).length === 0) return map
  for (const [key, value] of Object.entries(map))
    if (!(key in kept)) notes.push(`dropped ${stringLiteral(key)}: ${stringLiteral(value)} from ${option}`)
  return kept
}

/** Returns as many entries as are valid together. `optionsOf` turns entries into table options. */
function acceptedEntries<T>(
  all: Readonly<Record<string, T>>,
  optionsOf: (entries: Record<string, T>) => Options,
): Record<string, T> {
  if (isValid(optionsOf(all))) return all
  let kept: Record<string, T> = {}
  // An entry may be valid only beside a later one, such as the class or a maximum, so there is a second pass.
  for (const [key, value] of [...Object.entries(all), ...Object.entries(all)])
    if (isValid(optionsOf({ ...kept, [key]: value }))) kept = { ...kept, [key]: value }
  return kept
}

function isValid(options: Options): boolean {
  const clauses = Object.entries(options).map(([name, value]) => clause(name, value))
  try {
    const statement = parseStatement(`CREATE TABLE t (k int PRIMARY KEY) WITH ${clauses.join(" AND ")}`)
    newOptions((statement as CreateTableStatement).properties)
    return true
  } catch (error) {
    if (error instanceof RequestError) return false
    throw error
  }
}

function clause(name: string, value: Value): string {
  if (typeof value === "object") return `${name} = ${mapLiteral(value)}`
  return `${name} = ${typeof value === "string" ? stringLiteral(value) : String(value)}`
}
