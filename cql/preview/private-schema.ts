// The schema in which a query is compiled as a view. Only its plan knows it, and nothing in it is stored.
import { isCounterType } from "../../data/rows/counters.ts"
import { resolveSchema } from "../../data/schema/resolve-schema.ts"
import type {
  KeyspaceSchema,
  Schema,
  SchemaDescriptor,
  TableDescriptor,
  TableSchema,
} from "../../data/schema/schema.ts"
import { nativeType } from "../../data/types/type-name.ts"
import { evaluatorOf } from "../expressions/computation.ts"
import { isSortedCall } from "../expressions/sorted-calls.ts"
import type { Selectable } from "../language/ast-terms.ts"
import {
  collectsRows,
  groupsDefinition,
  hasBareColumns,
  hasPartialAggregates,
  summarizedSide,
} from "../select/run/view-aggregates.ts"

/** Above the id of every stored table. It is fixed because paging states hold it. */
export const FIRST_ID = 0x3fff0000

export interface PrivateSchema {
  readonly descriptor: SchemaDescriptor
  readonly schema: Schema
}

/** Returns one keyspace with all tables of the sources' keyspaces. The `adapted` ones lose what no view can select from. */
export function privateSchema(
  real: Schema,
  name: string,
  sources: readonly TableSchema[],
  adapted: readonly TableSchema[],
): PrivateSchema {
  const own = real.keyspaces.get(name) as KeyspaceSchema
  const tables = [...new Set([name, ...sources.map(({ keyspace }) => keyspace)])]
    .flatMap((each) => [...(real.keyspaces.get(each) as KeyspaceSchema).tables.values()])
    .map((table) => {
      const descriptor = adapted.includes(table) ? asPlainTable(table) : table.descriptor
      return table.keyspace === name ? descriptor : { ...descriptor, keyspace: name, name: privateName(table, name) }
    })
  const keyspace = { ...own, tables, types: [...own.types.values()] }
  return resolved({ keyspaces: [keyspace], nextTableId: FIRST_ID }, real)
}

export function privateName({ keyspace, name }: TableSchema, own: string): string {
  return keyspace === own ? name : `${keyspace}.${name}`
}

export function resolved(descriptor: SchemaDescriptor, previous: Schema): PrivateSchema {
  return { descriptor, schema: resolveSchema(descriptor, [], evaluatorOf, previous) }
}

/** Returns the views and result tables that the query has added, each after those that it reads. */
export function addedTables({ keyspaces }: Schema): TableSchema[] {
  const all = [...keyspaces.values()].flatMap(({ tables }) => [...tables.values()])
  return all.filter(({ id }) => id >= FIRST_ID).sort((a, b) => a.id - b.id)
}

/** Gives totals to the added views whose readers need only the aggregates of each group. */
export function withTotals({ descriptor, schema }: PrivateSchema, mayCount: (view: TableSchema) => boolean): Schema {
  const counted = addedTables(schema).flatMap((table) => countedPart(table, schema) ?? [])
  const ids = new Set(counted.filter((table) => table.id >= FIRST_ID && mayCount(table)).map(({ id }) => id))
  const keyspaces = descriptor.keyspaces.map((keyspace) => ({
    ...keyspace,
    tables: keyspace.tables.map((table) => (ids.has(table.id) ? { ...table, unstored: "totals" as const } : table)),
  }))
  return resolved({ ...descriptor, keyspaces }, schema).schema
}

function countedPart(table: TableSchema, schema: Schema): TableSchema | null {
  const { groups, join, union, partOf } = table.view ?? {}
  if (groups === undefined || (union ?? partOf) !== undefined) return null
  const needsRows = (node: Selectable): boolean =>
    node.kind === "cellAttribute" || isSortedCall(node) || collectsRows(node)
  if ([...groupsDefinition(table).nodes].some(needsRows)) return null
  if (join !== undefined) return summarizedSide(table, schema)?.table ?? null
  return hasPartialAggregates(table) && !hasBareColumns(table) ? table : null
}

/** SELECT returns a static column with each row, and a counter as its value. */
function asPlainTable({ descriptor, statics, columns, options }: TableSchema): TableDescriptor {
  if (statics.length === 0 && options.gcGraceSeconds > 0 && !columns.some(({ type }) => isCounterType(type)))
    return descriptor
  return {
    ...descriptor,
    options: { ...descriptor.options, gcGraceSeconds: 1 },
    columns: descriptor.columns.map((column) => ({
      ...column,
      kind: column.kind === "static" ? "regular" : column.kind,
      type: isCounterType(column.type) ? nativeType("bigint") : column.type,
    })),
  }
}
