// The file schema.cql of a snapshot: the statements that recreate a table in an empty keyspace.
import type { CqlType } from "../../data/types/cql-type.ts"
import type { KeyspaceSchema, TableSchema, TypeDescriptor } from "../../data/schema/schema.ts"
import { indexElements, tableElement, typeElement } from "./describe-elements.ts"
import { resolveTable } from "../../data/schema/resolve-schema.ts"

export function snapshotScript(keyspace: KeyspaceSchema, table: TableSchema): string {
  const { columns, droppedColumns } = table.descriptor
  const types = [...columns, ...droppedColumns].flatMap(({ type }) => userTypesIn(keyspace, type))
  const distinct = [...new Map(types.map((type) => [type.name, type])).values()]
  return [
    ...distinct.map((type) => typeElement(keyspace, type)),
    tableElement(keyspace, withoutUnrelatedDrops(table)),
    ...indexElements(table),
  ]
    .map((element) => element.text(true).replace(SHARED_NAME, "$&IF NOT EXISTS "))
    .join("\n")
}

/** Types outlive a dropped table, and several tables' scripts may have them. Indexes are printed as Cassandra does. */
const SHARED_NAME = /^CREATE (TYPE|(CUSTOM )?INDEX) /

/** A column that was added again under a new id shows cells of any timestamp, which a replayed DROP would hide. */
function withoutUnrelatedDrops(table: TableSchema): TableSchema {
  const { descriptor, columnByName } = table
  const droppedColumns = descriptor.droppedColumns.filter(({ id, name }) => (columnByName.get(name)?.id ?? id) === id)
  return table.view === null ? resolveTable({ ...descriptor, droppedColumns }) : table
}

/** Each type comes after those of its fields. That of a dropped column may have been dropped too. */
function userTypesIn(keyspace: KeyspaceSchema, type: CqlType): TypeDescriptor[] {
  const within = (types: readonly CqlType[]): TypeDescriptor[] => types.flatMap((each) => userTypesIn(keyspace, each))
  if (type.kind === "map") return within([type.key, type.value])
  if (type.kind === "tuple") return within(type.elements)
  if (type.kind !== "udt") return "element" in type ? within([type.element]) : []
  const current = keyspace.types.get(type.name) ?? type
  return [...within(current.fields.map((field) => field.type)), current]
}
