// Turns a row of system_schema.indexes into the part of CREATE INDEX that follows the table's name.
//
// Cassandra stores the target as CQL. ScyllaDB stores a form that its own CREATE INDEX would reject:
//
//   values(c) of a set    keys(c)
//   full(c)               c
//   "C"                   C, in older versions of the source
//   ((k), c)              {"pk": ["k"], "ck": ["c"]}
//   a vector index        c, or {"tc": "c"} with the columns that it can filter by under other keys
import type { Dialect } from "../../data/schema/dialect.ts"
import { type TextMap, mapLiteral, quoted, stringLiteral } from "./cql-text.ts"
import { neededOption } from "./dialect-features.ts"
import type { ColumnRow, IndexRow } from "./read-schema.ts"

interface JsonTarget {
  readonly pk?: readonly string[]
  readonly ck?: readonly string[]
  readonly tc?: string
}

/** `columns` are those of the indexed table. The notes describe how the index differs from the source's. */
export function indexDefinition(
  row: IndexRow,
  columns: readonly ColumnRow[],
  dialect: Dialect,
): { readonly text: string; readonly notes: readonly string[] } {
  const { target = "", class_name: className, ...options } = row.options
  const notes: string[] = []
  const { pk, ck, tc }: JsonTarget = /^\{".*\}$/s.test(target) ? (JSON.parse(target) as JsonTarget) : {}
  const targets = (tc === undefined ? (ck ?? [target]) : [tc]).map((each) => targetText(each, columns))
  if (pk !== undefined && className === undefined) {
    if (dialect.hasLocalIndexes) targets.unshift(`(${pk.map(quoted).join(", ")})`)
    else
      notes.push(
        `replaced the local index with an ordinary one; a target with ${neededOption("hasLocalIndexes")} keeps it`,
      )
  }
  let using = className === undefined ? "" : usingClause(className, options)
  if (className === "vector_index") {
    const { similarity_function: similarity, index_version: _internal, ...tuning } = options
    using = usingClause("StorageAttachedIndex", similarity === undefined ? {} : { similarity_function: similarity })
    notes.push("replaced vector_index with StorageAttachedIndex")
    if (Object.keys(tuning).length > 0) notes.push(`dropped the options ${mapLiteral(tuning)}`)
    if ((tc ?? ck) !== undefined) notes.push(`kept only the vector column of ${target}`)
  }
  return { text: `(${targets.join(", ")})${using}`, notes }
}

function usingClause(className: string, options: TextMap): string {
  const withOptions = Object.keys(options).length === 0 ? "" : ` WITH OPTIONS = ${mapLiteral(options)}`
  return ` USING ${stringLiteral(className)}${withOptions}`
}

/** A target that names no column is left for the target cluster to reject. */
function targetText(stored: string, columns: readonly ColumnRow[]): string {
  const named = (text: string | undefined): ColumnRow | undefined =>
    columns.find(({ column_name: name }) => quoted(name) === text) ??
    columns.find(({ column_name: name }) => name === text)
  const [, call, argument] = /^(keys|values|entries|full)\((.+)\)$/s.exec(stored) ?? []
  const column = named(argument) ?? named(stored)
  if (column === undefined) return stored
  let part = named(argument) === undefined ? undefined : call
  if (part === "keys" && column.type.startsWith("set<")) part = "values"
  if (part === undefined && /^frozen<(list|set|map)</.test(column.type)) part = "full"
  return part === undefined ? quoted(column.column_name) : `${part}(${quoted(column.column_name)})`
}
