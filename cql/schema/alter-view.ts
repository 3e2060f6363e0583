// ALTER and DROP MATERIALIZED VIEW.
import { isHidden } from "../../data/logical-schema.ts"
import type { KeyspaceDescriptor, SchemaDescriptor, TableDescriptor } from "../../data/schema.ts"
import { checkStageOptions } from "../views/stored/stage-checks.ts"
import { withInnerOptions, withoutUnusedStages } from "../views/stored/stage-changes.ts"
import { InvalidRequestError } from "../errors.ts"
import type { FunctionContext } from "../functions/context.ts"
import type { AlterViewStatement, DropViewStatement } from "../language/ast-schema.ts"
import type { SchemaPlan } from "../plan.ts"
import {
  changed,
  checkModifiable,
  findKeyspace,
  findTable,
  keyspaceOf,
  unchanged,
  withKeyspace,
  withTables,
  withoutTable,
} from "../catalog/edit.ts"
import { alteredOptions, refuseCdcOfView } from "./options.ts"
import { LOW_GC_GRACE } from "../views/emit/rows.ts"
import { withMaintenance, withoutMaintenance } from "../views/stored/maintenance.ts"
import { checkNoViewsOn, partsOf, storedParts } from "../views/stored/dependencies.ts"
import { checkAlteredRules } from "../views/stored/rules.ts"

export function alterView(
  statement: AlterViewStatement,
  sessionKeyspace: string | null,
  functions: FunctionContext,
): SchemaPlan["transform"] {
  const keyspaceName = keyspaceOf(statement.view, sessionKeyspace)
  return (schema, descriptor, nowMicros) => {
    checkModifiable(schema, descriptor, keyspaceName, `ALTER <table ${keyspaceName}.${statement.view.name}>`)
    const found = existingView(descriptor, keyspaceName, statement.view.name, statement.ifExists)
    if (found === null) return unchanged(descriptor)
    if (functions.hasViewExtensions === true && statement.properties.some(({ name }) => name === "semantics")) {
      throw new InvalidRequestError(
        "Cannot alter semantics, which decides the view's types and rows: drop the view, and create it again",
      )
    }
    const options = alteredOptions(found.view.options, withoutMaintenance(statement, functions).properties)
    if (statement.properties.some(({ name }) => name === "build")) {
      throw new InvalidRequestError("Cannot alter build: REFRESH MATERIALIZED VIEW fills a view that is deferred")
    }
    refuseCdcOfView(options)
    if (options.gcGraceSeconds === 0) {
      throw new InvalidRequestError(`Cannot alter gc_grace_seconds of a materialized view to 0, ${LOW_GC_GRACE}`)
    }
    if (options.defaultTimeToLive > 0) {
      throw new InvalidRequestError(
        "Forbidden default_time_to_live detected for a materialized view. Data in a materialized view always expire at the same time than the corresponding data in the parent table. default_time_to_live must be set to zero, see CASSANDRA-12868 for more information",
      )
    }
    const parts = storedParts(found.keyspace, found.view).map((part) =>
      withMaintenance({ ...part, options }, statement.properties, nowMicros),
    )
    const view = parts[0] as TableDescriptor
    checkStageOptions(found.keyspace, view)
    const warnings = checkAlteredRules(found.keyspace, found.view, view)
    const next = withKeyspace(descriptor, withInnerOptions(withTables(found.keyspace, parts), view))
    return changed(next, "UPDATED", "TABLE", keyspaceName, found.view.name, warnings)
  }
}

export function dropView(statement: DropViewStatement, sessionKeyspace: string | null): SchemaPlan["transform"] {
  const keyspaceName = keyspaceOf(statement.view, sessionKeyspace)
  return (schema, descriptor) => {
    checkModifiable(schema, descriptor, keyspaceName, `DROP <table ${keyspaceName}.${statement.view.name}>`)
    const found = existingView(descriptor, keyspaceName, statement.view.name, statement.ifExists)
    if (found === null) return unchanged(descriptor)
    checkNoViewsOn(found.keyspace, found.view)
    // Also drop the view's internal parts: the stored right side of a join, and any copies made by a rebuild.
    const rest = partsOf(found.keyspace, found.view).reduce(
      (keyspace, { name }) => withoutTable(keyspace, name),
      found.keyspace,
    )
    return changed(
      withKeyspace(descriptor, withoutUnusedStages(rest)),
      "DROPPED",
      "TABLE",
      keyspaceName,
      found.view.name,
    )
  }
}

function existingView(
  descriptor: SchemaDescriptor,
  keyspaceName: string,
  name: string,
  ifExists: boolean,
): { readonly keyspace: KeyspaceDescriptor; readonly view: TableDescriptor } | null {
  const keyspace = findKeyspace(descriptor, keyspaceName)
  const view = findTable(keyspace, name)
  if (keyspace === null || view === null || view.view === null || isHidden(view)) {
    if (ifExists) return null
    throw new InvalidRequestError(`Materialized view '${keyspaceName}.${name}' doesn't exist`)
  }
  return { keyspace, view }
}
