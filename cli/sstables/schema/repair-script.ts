// Corrects what Cassandra misprints in the schema.cql of a snapshot. Each pattern matches only Cassandra's own layout.
import { EMPTY_CLASS } from "../../../data/types/type-name.ts"
import { quoted } from "../../import/cql-text.ts"

/** Since 4.0, Cassandra puts the statement of a compact table into a comment. */
const COMMENTED_TABLE = /^\/\*\s+Warning: Table \S+ omitted[^]*?^(CREATE TABLE[^]*?)^\*\//gm
/** One column to a line. Early builds of Cassandra 4.0 omit the comma before the first dropped column. */
const GENERATED_COLUMNS = /(?<=^CREATE TABLE .*\(\n)(?: {4}\S.*\n)+(?=\) WITH ID = )/gm
/** No release quotes a column or a field that is named true or false. */
const BOOLEAN_NAME = /(?<=^(?:\t| {4}))(true|false)(?= )/gm
/** DROP COMPACT STORAGE reveals this column, whose type CQL can name only by its class. */
const EMPTY_TYPE = /(?<=^\s+value\d* )empty(?=,$)/m
const DEFINITION_LINES = /(?<=^CREATE (?:TABLE|TYPE) .*\(\n)(?:(?:\t| {4})(?!WITH |AND ).*\n)+/gm
/** Cassandra 3.11 omits the equals sign before the options of an index. */
const INDEX_OPTIONS = /^(CREATE CUSTOM INDEX .* USING '[\w.$]+' WITH OPTIONS) \{/gm
const LAYOUT_OF_3 = /\)\n\tWITH ID = /
/** Cassandra 3.11 prints a type on one line, and never quotes the names of its fields. */
const TYPE_FIELDS = /(?<=^CREATE TYPE (?:IF NOT EXISTS )?[\w"]+\.(?:\w+|"[^\n(]+")\().*(?=\);$)/gm

export function repairScript(script: string): string {
  const typed = LAYOUT_OF_3.test(script) ? script.replace(TYPE_FIELDS, withQuotedFields) : script
  return typed
    .replace(GENERATED_COLUMNS, (lines) => lines.replace(/,?\n(?= )/g, ",\n"))
    .replace(DEFINITION_LINES, (lines) => lines.replace(BOOLEAN_NAME, '"$1"').replace(EMPTY_TYPE, `'${EMPTY_CLASS}'`))
    .replace(INDEX_OPTIONS, "$1 = {")
    .trim()
    .replace(COMMENTED_TABLE, "$1")
}

function withQuotedFields(list: string): string {
  const fields: string[] = []
  const isOpen = (text = ""): boolean => text.split(/[<(]/).length > text.split(/[>)]/).length
  for (const part of list.split(", ")) fields.push(isOpen(fields.at(-1)) ? `${fields.pop()}, ${part}` : part)
  // A name in quotes has been corrected by the user.
  return fields.map((field) => field.replace(/^[^"].*?(?= (?:\w+(?:<.*>)?|'.*')$)/, quoted)).join(", ")
}
