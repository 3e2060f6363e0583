// ALTER MATERIALIZED VIEW … WITH aggregation. The view gets a successor with the same plan in the other form, so that
// nothing else can change, even if this release would plan its query differently.
import type { KeyspaceDescriptor, SchemaDescriptor, TableDescriptor } from "../../data/schema/schema.ts"
import type { Aggregation } from "../../data/views/view-forms.ts"
import { changed, findKeyspace, findTable, keyspaceOf, withKeyspace } from "../catalog/edit.ts"
import { InvalidRequestError } from "../errors.ts"
import type { AlterViewStatement, Property, SchemaStatement } from "../language/ast-schema.ts"
import type { SchemaPlan } from "../plan.ts"
import { resolvedFor } from "../schema/ddl-context.ts"
import { NeedsEntriesError, aggregationOf, givenAggregation, withAggregation } from "../schema/view-aggregation.ts"
import { withFields } from "../views/draft.ts"
import { tableWithId, versionOf } from "../views/stored/dependencies.ts"
import { copiesWith, successorOf, withRefresh, withReplaced, withoutVersions } from "../views/stored/versions.ts"
import { afterSwitch } from "./planned-schema.ts"
import { isHidden, shownName } from "../../data/schema/logical-schema.ts"

type Transform = SchemaPlan["transform"]

const WITH_ENTRIES: Property = { name: "aggregation", value: { kind: "text", text: "entries" } }

/** `alter` applies the statement's other options. */
export function changeAggregation(
  statement: AlterViewStatement,
  sessionKeyspace: string | null,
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
    const { stored, warnings } = withSuccessor(withKeyspace(next, keyspace), view, form, nowMicros)
    const notice = `Materialized view ${view.keyspace}.${view.name} keeps ${aggregationOf(view) === "table" ? "reading its table" : `its ${aggregationOf(view)}`} until its ${form} are built: WAIT FOR VIEW waits for the switch`
    return changed(stored, "UPDATED", "TABLE", keyspace.name, view.name, [...outcome.warnings, ...warnings, notice])
  }
}

/**
 * Gives entries to each view that reads its table, if the statement needs them. No user has asked for that form, and
 * earlier releases gave it to fewer views.
 */
export function addingEntries(
  statement: SchemaStatement,
  transform: Transform,
  compile: (statement: SchemaStatement) => Transform,
): Transform {
  const adding: Transform = (schema, descriptor, nowMicros, ...rest) => {
    try {
      return transform(schema, descriptor, nowMicros, ...rest)
    } catch (error) {
      if (!(error instanceof NeedsEntriesError) || error.form !== "table") throw error
      // A replacement inherits the indexes and readers of its view.
      if (statement.kind === "createView" && statement.view.name === shownName(error.view)) {
        const properties = [...statement.properties, WITH_ENTRIES]
        return compile({ ...statement, properties })(schema, descriptor, nowMicros, ...rest)
      }
      const keyspace = findKeyspace(descriptor, error.view.keyspace) as KeyspaceDescriptor
      const view = findTable(keyspace, shownName(error.view))
      const pending = view === null ? undefined : successorOf(keyspace, view)
      // A replacement that reads its table has nothing to build, so it can switch at once.
      if (pending?.readsTable !== undefined && pending.view?.rebuild?.head === pending.id) {
        const switched = afterSwitch(descriptor, pending, nowMicros)
        return adding(resolvedFor(switched, keyspace.name, { schema }), switched, nowMicros, ...rest)
      }
      if (view?.readsTable === undefined || pending !== undefined) throw error
      const { stored } = withSuccessor(descriptor, view, "entries", nowMicros)
      const outcome = adding(resolvedFor(stored, keyspace.name, { schema }), stored, nowMicros, ...rest)
      const notice = `Materialized view ${view.keyspace}.${view.name} now stores a copy of every row, because ${error.reason}`
      return { ...outcome, warnings: [notice, ...outcome.warnings] }
    }
  }
  return adding
}

function withSuccessor(
  schema: SchemaDescriptor,
  view: TableDescriptor,
  form: Aggregation,
  nowMicros: number,
): { readonly stored: SchemaDescriptor; readonly warnings: readonly string[] } {
  const keyspace = findKeyspace(schema, view.keyspace) as KeyspaceDescriptor
  const formed = withAggregation(keyspace, view, form)
  const head = schema.nextTableId
  const copied = withRefresh(withKeyspace(schema, formed.keyspace), view, Math.floor(nowMicros / 1e6))
  const pending = findKeyspace(copied, keyspace.name) as KeyspaceDescriptor
  const successors = [
    withFields(tableWithId(pending, head), { rebuild: { kind: "replace", head } }),
    ...pending.tables.filter(({ id }) => id > head),
  ]
  return { stored: withKeyspace(copied, withReplaced(keyspace, [], successors)), warnings: formed.warnings }
}
