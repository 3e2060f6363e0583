// Determines the permissions that a schema statement requires. They depend on the current schema, so they are computed
// on every attempt to execute the statement.
import type { Permission } from "../../data/roles.ts"
import { rootsOf } from "../../data/stages.ts"
import type { AggregateDescriptor, FunctionDescriptor, Schema, SchemaDescriptor } from "../../data/schema.ts"
import { typeName } from "../../data/types/type-name.ts"
import type { TableName } from "../language/ast-dml.ts"
import type { AnnotateStatement, SchemaStatement } from "../language/ast-schema.ts"
import type { FunctionName, TypeNode } from "../language/ast-terms.ts"
import { resolveType } from "../values/types.ts"
import type { SchemaNeed } from "../permissions/need.ts"
import {
  ALL_KEYSPACES,
  allFunctionsResource,
  allTablesResource,
  functionResource,
  keyspaceResource,
  tableResource,
} from "../permissions/resources.ts"
import { findKeyspace, isReplicatedSystem } from "../catalog/edit.ts"
import { tablesIn } from "../language/query-tree.ts"

interface NeedsContext {
  readonly schema: Schema
  readonly descriptor: SchemaDescriptor
  /** The session's keyspace. */
  readonly keyspace: string | null
}

/**
 * Returns the required permissions. The list is empty if the statement cannot change anything, because its keyspace
 * does not exist or is built in. ALTER KEYSPACE can change a replicated built-in keyspace, so it needs a permission.
 */
export function schemaNeeds(statement: SchemaStatement, context: NeedsContext): readonly SchemaNeed[] {
  if (statement.kind === "createKeyspace") return [{ permission: "CREATE", resource: ALL_KEYSPACES }]
  const keyspace = keyspaceOf(statement) ?? context.keyspace
  if (keyspace === null) return []
  const { schema, descriptor } = context
  const altersBuiltIn = statement.kind === "alterKeyspace" && isReplicatedSystem(schema, descriptor, keyspace)
  if (!altersBuiltIn && findKeyspace(descriptor, keyspace) === null) return []
  const table = (permission: Permission, name: string): SchemaNeed[] => [
    { permission, resource: tableResource(keyspace, name) },
  ]
  const allTables = (permission: Permission): SchemaNeed[] => [{ permission, resource: allTablesResource(keyspace) }]
  switch (statement.kind) {
    case "alterKeyspace":
      return [{ permission: "ALTER", resource: keyspaceResource(keyspace) }]
    case "dropKeyspace":
      return [{ permission: "DROP", resource: keyspaceResource(keyspace) }]
    case "createTable":
    case "createType":
      return allTables("CREATE")
    case "copyTable":
      return [...sourceNeeds(statement.source, context), ...allTables("CREATE")]
    case "annotate":
      return [{ permission: "ALTER", resource: annotatedResource(statement, keyspace) }]
    case "alterType":
      return allTables("ALTER")
    case "dropType":
      return allTables("DROP")
    case "alterTable":
      return table("ALTER", statement.table.name)
    case "dropTable":
      return table("DROP", statement.table.name)
    case "createIndex":
      return table("ALTER", statement.table.name)
    case "createView": {
      const from = tablesIn(statement.query)
      return from
        .flatMap(({ name }) => baseTables(context.schema, keyspace, name) ?? name)
        .flatMap((name) => table("ALTER", name))
    }
    case "dropIndex": {
      const base = indexedTable(context.schema, keyspace, statement.index.name)
      return base === null ? [] : table("ALTER", base)
    }
    case "alterView":
    case "dropView":
      return (baseTables(context.schema, keyspace, statement.view.name) ?? []).flatMap((name) => table("ALTER", name))
    case "createFunction":
      return functionNeeds(
        statement.function,
        statement.orReplace,
        statement.arguments.map(({ type }) => type),
        keyspace,
        context,
      )
    case "createAggregate":
      return functionNeeds(statement.aggregate, statement.orReplace, statement.argumentTypes, keyspace, context)
    case "dropFunction":
      return dropNeeds(statement.function, statement.argumentTypes, keyspace, context)
    case "dropAggregate":
      return dropNeeds(statement.aggregate, statement.argumentTypes, keyspace, context)
    case "createTrigger":
      return [{ superuserFor: "Only superusers are allowed to perform CREATE TRIGGER queries" }]
    case "dropTrigger":
      // The typo is in Cassandra's message too.
      return [{ superuserFor: "Only superusers are allowed to perfrom DROP TRIGGER queries" }]
  }
}

function keyspaceOf(statement: Exclude<SchemaStatement, { kind: "createKeyspace" }>): string | null {
  switch (statement.kind) {
    case "annotate":
    case "alterKeyspace":
    case "dropKeyspace":
      return statement.keyspace
    case "createType":
    case "alterType":
    case "dropType":
      return statement.type.keyspace
    case "dropIndex":
      return statement.index.keyspace
    case "createView":
    case "alterView":
    case "dropView":
      return statement.view.keyspace
    case "createFunction":
    case "dropFunction":
      return statement.function.keyspace
    case "createAggregate":
    case "dropAggregate":
      return statement.aggregate.keyspace
    default:
      return statement.table.keyspace
  }
}

function sourceNeeds({ keyspace, name }: TableName, context: NeedsContext): SchemaNeed[] {
  return [{ permission: "SELECT", resource: tableResource(keyspace ?? context.keyspace ?? "", name) }]
}

function annotatedResource({ target, name }: AnnotateStatement, keyspace: string): string {
  if (target === "KEYSPACE") return keyspaceResource(keyspace)
  return target === "TABLE" ? tableResource(keyspace, name) : allTablesResource(keyspace)
}

function indexedTable(schema: Schema, keyspace: string, index: string): string | null {
  return (
    [...(schema.keyspaces.get(keyspace)?.tables.values() ?? [])].find(({ indexes }) =>
      indexes.some(({ name }) => name === index),
    )?.name ?? null
  )
}

/** Returns the names of the view's base tables, or null if there is no such view. */
function baseTables(schema: Schema, keyspace: string, view: string): string[] | null {
  const found = schema.table(keyspace, view)
  return found?.kind === "view" ? rootsOf(found, schema).map(({ name }) => name) : null
}

type UserFunction = FunctionDescriptor | AggregateDescriptor

function functionNeeds(
  name: FunctionName,
  orReplace: boolean,
  types: readonly TypeNode[],
  keyspace: string,
  context: NeedsContext,
): SchemaNeed[] {
  const known = orReplace ? matching(name, types, keyspace, context)[0] : undefined
  if (known === undefined) return [{ permission: "CREATE", resource: allFunctionsResource(keyspace) }]
  return [{ permission: "ALTER", resource: functionResource(keyspace, known.name, known.argumentTypes) }]
}

function dropNeeds(
  name: FunctionName,
  types: readonly TypeNode[] | null,
  keyspace: string,
  context: NeedsContext,
): SchemaNeed[] {
  return matching(name, types, keyspace, context).map((each) => ({
    permission: "DROP",
    resource: functionResource(keyspace, each.name, each.argumentTypes),
  }))
}

function matching(
  { name }: FunctionName,
  types: readonly TypeNode[] | null,
  keyspaceName: string,
  { schema }: NeedsContext,
): UserFunction[] {
  const keyspace = schema.keyspaces.get(keyspaceName)
  if (keyspace === undefined) return []
  const wanted = types
    ?.map((type) => typeName(resolveType(type, { keyspace: keyspaceName, types: keyspace.types })))
    .join()
  return [...keyspace.functions, ...keyspace.aggregates].filter(
    (each) => each.name === name && (wanted === undefined || each.argumentTypes.map(typeName).join() === wanted),
  )
}
