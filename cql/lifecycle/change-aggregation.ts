// ALTER MATERIALIZED VIEW … WITH aggregation. The view gets a successor with the same plan in the other form, so that
// nothing else can change, even if this release would plan its query differently.
import type { KeyspaceDescriptor } from "../../data/schema.ts"
import { changed, findKeyspace, findTable, keyspaceOf, withKeyspace } from "../catalog/edit.ts"
import { InvalidRequestError } from "../errors.ts"
import type { FunctionContext } from "../functions/context.ts"
import type { AlterViewStatement } from "../language/ast-schema.ts"
import type { SchemaPlan } from "../plan.ts"
import { aggregationOf, givenAggregation, withAggregation } from "../schema/view-aggregation.ts"
import { withFields } from "../views/draft.ts"
import { tableWithId, versionOf } from "../views/stored/dependencies.ts"
import { withStamps } from "../views/stored/stamps.ts"
import { copiesWith, successorOf, withRefresh, withReplaced, withoutVersions } from "../views/stored/versions.ts"
import { isHidden } from "../../data/logical-schema.ts"

type Transform = SchemaPlan["transform"]

/** `alter` applies the statement's other options. */
export function changeAggregation(
  statement: AlterViewStatement,
  sessionKeyspace: string | null,
  functions: FunctionContext,
  alter: Transform,
): Transform {
  return (schema, descriptor, nowMicros, ...rest) => {
    const outcome = alter(schema, descriptor, nowMicros, ...rest)
    const { next } = outcome
    const form = givenAggregation(statement.properties)
    let keyspace = findKeyspace(next, keyspaceOf(statement.view, sessionKeyspace))
    const view = findTable(keyspace, statement.view.name)
    if (form === undefined || keyspace === null || view === null || view.view === null || isHidden(view)) return outcome
    const pending = successorOf(keyspace, view)
    if (aggregationOf(pending ?? view) === form) return outcome
    if (pending !== undefined && pending.id >= descriptor.nextTableId)
      throw new InvalidRequestError("Cannot alter both refresh and aggregation of this view in one statement")
    if (pending !== undefined) keyspace = withoutVersions(keyspace, copiesWith(keyspace, pending))
    if (versionOf(keyspace, view, "successor").length > 0)
      throw new InvalidRequestError(`Materialized view ${view.name} is being rebuilt: use WAIT FOR VIEW first`)
    const formed = withAggregation(keyspace, view, form)
    const head = next.nextTableId
    const copied = withRefresh(withKeyspace(next, formed.keyspace), view, Math.floor(nowMicros / 1e6))
    const stamped = withStamps(findKeyspace(copied, keyspace.name) as KeyspaceDescriptor, head, functions, view)
    const successors = [
      withFields(tableWithId(stamped, head), { rebuild: { kind: "replace", head } }),
      ...stamped.tables.filter(({ id }) => id > head),
    ]
    const notice = `Materialized view ${view.keyspace}.${view.name} keeps ${aggregationOf(view) === "table" ? "reading its table" : `its ${aggregationOf(view)}`} until its ${form} are built: WAIT FOR VIEW waits for the switch`
    const stored = withKeyspace(copied, withReplaced(keyspace, [], successors))
    return changed(stored, "UPDATED", "TABLE", keyspace.name, view.name, [
      ...outcome.warnings,
      ...formed.warnings,
      notice,
    ])
  }
}
