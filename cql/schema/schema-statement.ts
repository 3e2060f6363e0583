// Compiles a schema statement into a plan. Checks that do not depend on the schema run at compile time. The others run
// in `transform`, which gets the current schema and may be retried against a newer one.
import { withRewordedErrors } from "./reworded-errors.ts"
import { withCassandra6Options } from "./cassandra-6-statements.ts"
import { schemaVersion } from "../../data/schema/resolve-schema.ts"
import type { SchemaDescriptor } from "../../data/schema/schema.ts"
import { changedParts } from "../../data/schema/schema-changes.ts"
import type { FunctionContext } from "../functions/context.ts"
import type { SchemaStatement } from "../language/ast-schema.ts"
import type { SchemaOutcome, SchemaPlan } from "../plan.ts"
import { schemaNeeds } from "./schema-needs.ts"
import { alterTable, dropTable } from "./alter-table.ts"
import { alterView, dropView } from "./alter-view.ts"
import { createAggregate, dropAggregate } from "./aggregates.ts"
import { annotate } from "./annotate.ts"
import { copyTable } from "./copy-table.ts"
import { createTable } from "./create-table.ts"
import { createFunction, dropFunction } from "./functions.ts"
import { createIndex, dropIndex } from "./indexes.ts"
import { checkGrowth } from "./growth.ts"
import { alterKeyspace, createKeyspace, dropKeyspace } from "./keyspace.ts"
import { alterType, createType, dropType } from "./user-types.ts"
import { createTrigger, dropTrigger } from "./triggers.ts"
import { checkDefinitionSize } from "../views/limits.ts"
import { createView } from "./view.ts"
import { withScyllaOptions } from "./scylla-statements.ts"
import { dialectOf } from "../../data/schema/dialect.ts"
import { tablePropertiesOf } from "./table-properties.ts"
import { withTransactionalTables } from "./transactional-tables.ts"
import { viewLog, withIgnoredClauses } from "./ignored-clauses.ts"
import { compactionWarnings } from "./compaction.ts"

/**
 * Compiles any DDL statement. `keyspace` is the session's keyspace, and `functions` provides the runtime for
 * user-defined functions. Throws a RequestError if the statement is invalid.
 */
export function compileSchemaStatement(
  statement: SchemaStatement,
  keyspace: string | null,
  functions: FunctionContext,
): SchemaPlan {
  const compile = (native: SchemaStatement): SchemaPlan["transform"] => transformOf(native, keyspace, functions)
  const dialect = dialectOf(functions)
  const compiled = withTransactionalTables(statement, dialect, (rest) =>
    dialect.hasScyllaOptions
      ? withScyllaOptions(rest, keyspace, compile)
      : dialect.hasCassandra6Options
        ? withCassandra6Options(rest, keyspace, compile)
        : compile(rest),
  )
  const transform = dialect.hasRewordedSchemaErrors ? withRewordedErrors(compiled) : compiled
  return {
    kind: "schema",
    ifNotExists: statement.kind.startsWith("create") && "ifNotExists" in statement && statement.ifNotExists,
    needs: (schema, descriptor) => schemaNeeds(statement, { schema, descriptor, keyspace }),
    withoutProperties: (names) => compileSchemaStatement(withoutProperties(statement, names), keyspace, functions),
    transform: (schema, descriptor, ...rest) => {
      const outcome = transform(schema, descriptor, ...rest)
      checkGrowth(descriptor, outcome.next)
      const warnings = [...outcome.warnings, ...compactionWarnings(tablePropertiesOf(statement)?.properties ?? [])]
      return suppressNoOpChange(withIgnoredClauses({ ...outcome, warnings }, statement), descriptor)
    },
  }
}

function withoutProperties(statement: SchemaStatement, names: readonly string[]): SchemaStatement {
  const table = tablePropertiesOf(statement)
  return table?.replace(table.properties.filter(({ name }) => !names.includes(name))) ?? statement
}

/** Turns an update that leaves the schema as it was into an outcome without a schema change event. */
function suppressNoOpChange(outcome: SchemaOutcome, before: SchemaDescriptor): SchemaOutcome {
  const [old, changed] = changedParts(before, outcome.next)
  if (
    outcome.event?.change !== "UPDATED" ||
    outcome.next.nextTableId !== before.nextTableId ||
    schemaVersion(changed) !== schemaVersion(old)
  )
    return outcome
  return { ...outcome, next: before, event: null }
}

function transformOf(
  statement: SchemaStatement,
  keyspace: string | null,
  functions: FunctionContext,
): SchemaPlan["transform"] {
  switch (statement.kind) {
    case "createKeyspace":
      return createKeyspace(statement, dialectOf(functions))
    case "alterKeyspace":
      return alterKeyspace(statement)
    case "dropKeyspace":
      return dropKeyspace(statement)
    case "createTable":
      return createTable(statement, keyspace, functions)
    case "copyTable":
      return copyTable(statement, keyspace)
    case "annotate":
      return annotate(statement, keyspace)
    case "alterTable":
      return alterTable(statement, keyspace, functions)
    case "dropTable":
      return dropTable(statement, keyspace, functions)
    case "createView":
      checkDefinitionSize(statement)
      return createView(statement, keyspace, functions)
    case "alterView":
      return alterView(statement, keyspace, functions)
    case "dropView":
      return dropView(statement, keyspace, functions)
    case "viewLog":
      return viewLog(statement, keyspace)
    case "createType":
      return createType(statement, keyspace)
    case "alterType":
      return alterType(statement, keyspace)
    case "dropType":
      return dropType(statement, keyspace)
    case "createIndex":
      return createIndex(statement, keyspace, functions)
    case "dropIndex":
      return dropIndex(statement, keyspace)
    case "createFunction":
      return createFunction(statement, keyspace, functions)
    case "dropFunction":
      return dropFunction(statement, keyspace)
    case "createAggregate":
      return createAggregate(statement, keyspace, functions)
    case "dropAggregate":
      return dropAggregate(statement, keyspace)
    case "createTrigger":
      return createTrigger(statement, keyspace)
    case "dropTrigger":
      return dropTrigger(statement, keyspace)
  }
}
