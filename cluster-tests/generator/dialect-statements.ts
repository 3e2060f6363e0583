// Generates the statements, clauses and function calls that Cassandra 6 adds, except for relations.
import { nativeType, typeName } from "../../data/types/type-name.ts"
import type { Choices } from "./choices.ts"
import { anyCheck, canConstrain } from "./constraints.ts"
import { type Fragment, type Value, cql, join } from "./fragment.ts"
import { KEYSPACE, type Model, type Table, isText, keyColumns, nameOf } from "./model.ts"
import { RandomValues, textOf } from "./random-values.ts"
import type { SchemaChange } from "./schema-changes.ts"

const UNITS = { format_bytes: ["B", "KiB", "MiB", "GiB"], format_time: ["ns", "us", "ms", "s", "m", "h", "d"] }
const AMOUNTS = [0, 1, 59, 1000, 1023, 1024, 1536, 86_399_999, 1_234_567_890]

/** Changes a constraint, copies a table, or annotates a schema object. The model must have a table. */
export function dialectSchemaChange(choices: Choices, model: Model): SchemaChange {
  const table = choices.one(model.tables)
  if (choices.chance(12)) return copyTable(choices, model, table)
  const column = choices.one(table.columns)
  const alter = `ALTER TABLE ${table.name} ALTER ${nameOf(column)}`
  const text = choices.weighted([
    [canConstrain(choices, column) ? 10 : 0, `${alter} CHECK ${anyCheck(choices, column)}`],
    [2, `${alter} DROP CHECK`],
    [5, annotation(choices, model, table)],
  ])
  return { text, accepted: () => undefined }
}

function copyTable(choices: Choices, model: Model, source: Table): SchemaChange {
  const name = model.name("t")
  const options = choices.some(["INDEXES", "COMMENTS", "SECURITY LABELS", "gc_grace_seconds = 200"])
  const suffix = options.length === 0 ? "" : ` WITH ${options.join(" AND ")}`
  const columns = source.columns.map((column) => ({ ...column, pool: [...column.pool] }))
  return {
    text: `CREATE TABLE ${choices.chance(20) ? "IF NOT EXISTS " : ""}${name} LIKE ${source.name}${suffix}`,
    // The server names the copied indexes, so the model omits them. Filters still use them.
    accepted: () => void model.tables.push({ ...source, name, columns, indexes: [], dropped: [] }),
  }
}

function annotation(choices: Choices, model: Model, table: Table): string {
  const type = choices.maybe(model.types)
  const target = choices.one([
    `KEYSPACE ${KEYSPACE}`,
    `TABLE ${table.name}`,
    `COLUMN ${table.name}.${choices.chance(90) ? nameOf(choices.one(table.columns)) : "missing"}`,
    ...(type === null ? [] : [`TYPE ${type.name}`, `FIELD ${type.name}.${nameOf(choices.one(type.fields))}`]),
  ])
  const verb = choices.one([
    "COMMENT",
    "COMMENT",
    "COMMENT",
    "SECURITY LABEL",
    "SECURITY LABEL",
    "SECURITY LABEL FOR p",
  ])
  const texts = choices.chance(90) ? ["'note'", "'it''s'", "'é'", "NULL"] : ["''", `'${"x".repeat(129)}'`]
  return `${verb} ON ${target} IS ${choices.one(texts)}`
}

/** Returns the last clause of a SELECT. */
export function indexHints(choices: Choices, table: Table): string {
  const names = choices.shuffled([...table.indexes.map(({ name }) => name), ...(choices.chance(5) ? ["missing"] : [])])
  const at = choices.below(names.length + 1)
  const included = `included_indexes = {${names.slice(0, at).join(", ")}}`
  const excluded = `excluded_indexes = {${names.slice(choices.chance(5) ? 0 : at).join(", ")}}`
  return ` WITH ${choices.some([included, excluded], 1).join(" AND ")}`
}

/** Returns a SELECT that calls one of the length and format functions. */
export function selectOfDialectFunction(choices: Choices, table: Table): Fragment {
  const name = choices.one(["length", "octet_length", "format_bytes", "format_time"] as const)
  const isFormat = name === "format_bytes" || name === "format_time"
  const suitable = table.columns.filter(({ type }) =>
    isFormat ? typeName(type).endsWith("int") : name === "length" ? isText(type) : type.kind === "native",
  )
  const column = choices.chance(30) ? null : choices.maybe(choices.chance(90) ? suitable : table.columns)
  const constant = isFormat ? cql`(bigint)${choices.one(AMOUNTS)}` : [{ hinted: shortText(choices) }]
  const units = isFormat ? choices.many(0, 2, () => [textOf(choices.chance(97) ? choices.one(UNITS[name]) : "x")]) : []
  return cql`SELECT ${name}(${join([column === null ? constant : [nameOf(column)], ...units], ", ")}) FROM ${table.name}`
}

/** A literal becomes part of the result column's name, and Cassandra never responds if that exceeds 64 KiB. */
function shortText(choices: Choices): Value {
  const value = new RandomValues(choices).of(nativeType("text"))
  return (value.bytes?.length ?? 0) > 0xffff ? textOf("long") : value
}

/** Returns a transaction. Both servers reject it, because the table is not transactional. */
export function transaction(choices: Choices, table: Table): Fragment {
  const key = keyColumns(table).map((column) => cql`${nameOf(column)} = ${choices.one(column.pool)}`)
  const row = cql`FROM ${table.name} WHERE ${join(key, " AND ")}`
  const reference = `r.${nameOf(choices.one(table.columns))}`
  const body = choices.one([
    cql`SELECT * ${row};`,
    cql`DELETE ${row};`,
    cql`LET r = (SELECT * ${row}); SELECT ${reference};`,
    cql`LET r = (SELECT * ${row}); IF ${reference} IS NOT NULL THEN DELETE ${row}; END IF`,
  ])
  return cql`BEGIN TRANSACTION ${body} COMMIT TRANSACTION`
}
