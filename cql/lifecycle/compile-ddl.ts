// Compiles DDL for a schema in which views have versions (views/stored/versions.ts). cql/schema compiles what a statement
// does to the visible views. This folder starts the replacements that it asks for, and keeps those in progress valid.
import type { SchemaDescriptor } from "../../data/schema.ts"
import { InvalidRequestError } from "../errors.ts"
import type { FunctionContext } from "../functions/context.ts"
import type { SchemaStatement } from "../language/ast-schema.ts"
import type { SchemaPlan } from "../plan.ts"
import { compileSchemaStatement } from "../schema/schema-statement.ts"
import { withoutCopies } from "../views/stored/versions.ts"
import { withValidSuccessors } from "./pending-rebuilds.ts"
import { alterByReplacing, replaceView } from "./replace-view.ts"
import { findKeyspace } from "../catalog/edit.ts"
import { isImmediate } from "../../data/view-maintenance.ts"
import { tableWithId } from "../views/stored/dependencies.ts"
import { changeAggregation } from "./change-aggregation.ts"
import { checkTotals } from "../schema/view-aggregation.ts"
import { checkCommitSources } from "../views/stored/stage-checks.ts"

type Transform = SchemaPlan["transform"]

/** `keyspace` is the session's. Throws RequestError. */
export function compileDdl(
  statement: SchemaStatement,
  keyspace: string | null,
  functions: FunctionContext,
): SchemaPlan {
  const extend = (plan: SchemaPlan): SchemaPlan => {
    const transform =
      statement.kind === "createView" && statement.orReplace === true
        ? replaceView(statement, keyspace, functions, plan.transform)
        : statement.kind === "alterView"
          ? changeAggregation(statement, keyspace, functions, alterByReplacing(functions, plan.transform))
          : plan.transform
    return {
      ...plan,
      transform: withLevel(despitePredecessors(withValidViews(withValidSuccessors(transform)))),
      withoutProperties: (names) => extend(plan.withoutProperties(names)),
    }
  }
  return extend(compileSchemaStatement(statement, keyspace, functions))
}

function withValidViews(transform: Transform): Transform {
  return (...args) => {
    const outcome = transform(...args)
    const keyspace = outcome.event && findKeyspace(outcome.next, outcome.event.keyspace)
    if (keyspace !== null) for (const check of [checkTotals, checkCommitSources]) check(keyspace)
    return outcome
  }
}

/** A former version must not keep a user from dropping what only it has used. */
function despitePredecessors(transform: Transform): Transform {
  return (schema, descriptor, ...rest) => {
    try {
      return transform(schema, descriptor, ...rest)
    } catch (error) {
      if (!(error instanceof InvalidRequestError)) throw error
      const keyspaces = descriptor.keyspaces.map((each) => withoutCopies(each, "predecessor"))
      if (keyspaces.every((each, at) => each === descriptor.keyspaces[at])) throw error
      const outcome = transform(schema, { ...descriptor, keyspaces }, ...rest)
      const restored = (next: SchemaDescriptor): SchemaDescriptor["keyspaces"] =>
        next.keyspaces.map((each) => descriptor.keyspaces[keyspaces.indexOf(each)] ?? each)
      return { ...outcome, next: { ...outcome.next, keyspaces: restored(outcome.next) } }
    }
  }
}

/** Older releases would evaluate the TTLs of a refreshed view at another time in a stage than in a read. */
function withLevel(transform: Transform): Transform {
  return (...args) => {
    const outcome = transform(...args)
    const keyspace = outcome.event && findKeyspace(outcome.next, outcome.event.keyspace)
    const hasSuch = keyspace?.tables.some(({ stage }) => stage && !isImmediate(tableWithId(keyspace, stage.source)))
    return hasSuch === true
      ? { ...outcome, needs: { feature: "viewVersions", what: "A stage over a refreshed or deferred view" } }
      : outcome
  }
}
