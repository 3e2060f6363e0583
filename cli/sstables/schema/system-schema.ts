// Reads the schema from the SSTables of Cassandra's system_schema. A data directory has no other record of it, and the
// scripts of snapshots and of Medusa lack the replication or the dropped columns.
import { type TextMap, displayName, qualified, stringLiteral } from "../../import/cql-text.ts"
import { baseCreations, derivedCreations } from "../../import/create-statements.ts"
import { type AggregateRow, type ColumnRow, type Keyspace, type Table, tableOf } from "../../import/read-schema.ts"
import type { SSTable } from "../format/header.ts"
import { type Definitions, type SchemaTarget, noDefinitions } from "./definitions.ts"
import { type SystemRow, systemRows } from "./system-rows.ts"

const CLUSTERING = {
  keyspaces: [],
  tables: ["table_name"],
  views: ["view_name"],
  columns: ["table_name", "column_name"],
  dropped_columns: ["table_name", "column_name"],
  column_masks: ["table_name", "column_name"],
  indexes: ["table_name", "index_name"],
  triggers: ["table_name", "trigger_name"],
  types: ["type_name"],
  functions: ["function_name", "argument_types"],
  aggregates: ["aggregate_name", "argument_types"],
} as const

type RowsOf = <T = SystemRow>(table: keyof typeof CLUSTERING) => T[]

interface MaskRow extends Pick<ColumnRow, "table_name" | "column_name"> {
  readonly function_keyspace: string
  readonly function_name: string
  readonly function_argument_types: readonly string[]
  readonly function_argument_values: readonly string[]
  readonly function_argument_nulls: readonly boolean[]
}

export function readSystemSchema(sstablesOf: (table: string) => readonly SSTable[], target: SchemaTarget): Definitions {
  const all = new Map(
    Object.entries(CLUSTERING).map(([table, key]) => [
      table,
      systemRows(table, ["keyspace_name", ...key], sstablesOf(table)),
    ]),
  )
  const result = noDefinitions()
  for (const row of all.get("keyspaces") ?? []) {
    const name = row["keyspace_name"] as string
    result.replication.set(name, (row["replication"] ?? {}) as TextMap)
    if (!target.wants(name)) continue
    const rowsOf: RowsOf = <T>(table: string) => all.get(table)?.filter((each) => each["keyspace_name"] === name) as T[]
    const keyspace = keyspaceOf(name, row, rowsOf)
    const base = baseCreations(keyspace, target.dataCenters, target.factor)
    for (const creation of [...base, ...derivedCreations(keyspace, target.dialect)])
      result.elements.push({ ...creation, keyspace: name })
    for (const table of [...keyspace.tables, ...keyspace.views])
      result.tables.push({ keyspace: name, table: table.name, id: (table.row["id"] as string).replaceAll("-", "") })
    for (const drop of rowsOf<ColumnRow & { dropped_time: string }>("dropped_columns"))
      result.drops.push({
        table: displayName(name, drop.table_name),
        column: drop.column_name,
        micros: 1000 * Date.parse(drop.dropped_time),
      })
    for (const { trigger_name: trigger } of rowsOf<{ trigger_name: string }>("triggers"))
      result.notes.push(`skipped trigger ${trigger}: triggers are not supported`)
  }
  return result
}

function keyspaceOf(name: string, row: SystemRow, rowsOf: RowsOf): Keyspace {
  const columns = rowsOf<ColumnRow>("columns")
  const withMasks = (table: Table): Table => {
    const masks = rowsOf<MaskRow>("column_masks").filter((mask) => mask.table_name === table.name)
    return { ...table, masks: new Map(masks.map((mask) => [mask.column_name, maskClause(mask)])) }
  }
  return {
    name,
    replication: row["replication"] as TextMap,
    hasDurableWrites: row["durable_writes"] !== false,
    types: rowsOf("types"),
    functions: rowsOf("functions"),
    // A file lacks a column that none of its rows has.
    aggregates: rowsOf<AggregateRow>("aggregates").map((each) => ({
      ...each,
      final_func: each.final_func ?? null,
      initcond: each.initcond ?? null,
    })),
    tables: rowsOf("tables").map((each) => withMasks(tableOf(name, each["table_name"] as string, each, columns))),
    indexes: rowsOf("indexes"),
    views: rowsOf("views").map((each) => tableOf(name, each["view_name"] as string, each, columns)),
    describedViews: null,
    omissions: [],
  }
}

function maskClause(mask: MaskRow): string {
  const literals = mask.function_argument_values.map((value, at) => {
    const type = mask.function_argument_types[at] ?? ""
    if (mask.function_argument_nulls[at] === true) return "null"
    if (/^(text|ascii|inet|date|time|timestamp)$/.test(type)) return stringLiteral(value)
    return type === "blob" ? `0x${value}` : value
  })
  return `MASKED WITH ${qualified(mask.function_keyspace, mask.function_name)}(${literals.join(", ")})`
}
