// CREATE TRIGGER and DROP TRIGGER. Triggers are Java classes, which Belvedere cannot load. After Cassandra's other
// checks, CREATE therefore always fails as it would for a missing class, and DROP never finds a trigger.
import { InvalidRequestError } from "../errors.ts"
import type { CreateTriggerStatement, DropTriggerStatement } from "../language/ast-schema.ts"
import type { SchemaPlan } from "../plan.ts"
import { checkModifiable, findKeyspace, findVisibleTable, keyspaceOf, unchanged } from "../catalog/edit.ts"

export function createTrigger(
  statement: CreateTriggerStatement,
  sessionKeyspace: string | null,
): SchemaPlan["transform"] {
  const keyspaceName = keyspaceOf(statement.table, sessionKeyspace)
  return (schema, descriptor) => {
    checkModifiable(schema, descriptor, keyspaceName, `ALTER <table ${keyspaceName}.${statement.table.name}>`)
    const keyspace = findKeyspace(descriptor, keyspaceName)
    if (keyspace === null) throw new InvalidRequestError(`Keyspace '${keyspaceName}' doesn't exist`)
    const table = findVisibleTable(keyspace, statement.table.name)
    if (table === null) throw new InvalidRequestError(`Table '${statement.table.name}' doesn't exist`)
    if (table.view !== null) throw new InvalidRequestError("Cannot CREATE TRIGGER for a materialized view")
    throw new InvalidRequestError(`Trigger class '${statement.className}' couldn't be loaded`)
  }
}

export function dropTrigger(statement: DropTriggerStatement, sessionKeyspace: string | null): SchemaPlan["transform"] {
  const keyspaceName = keyspaceOf(statement.table, sessionKeyspace)
  return (schema, descriptor) => {
    checkModifiable(schema, descriptor, keyspaceName, `ALTER <table ${keyspaceName}.${statement.table.name}>`)
    if (statement.ifExists) return unchanged(descriptor)
    throw new InvalidRequestError(
      `Trigger '${statement.trigger}' on '${keyspaceName}.${statement.table.name}' doesn't exist`,
    )
  }
}
