// CREATE OR REPLACE MATERIALIZED VIEW. The view, the views on it and their indexes are created as if the old ones were
// gone. The new tables then become one group of successors, which the cluster builds and switches to together.
import { isHidden } from "../../data/schema/logical-schema.ts"
import type {
  KeyspaceDescriptor,
  Schema,
  SchemaDescriptor,
  TableDescriptor,
  ViewDescriptor,
} from "../../data/schema/schema.ts"
import { upstreamOf } from "../../data/views/stages.ts"
import { hasHiddenTables, isRefreshed, isSynchronous, maintenanceOf } from "../../data/views/view-maintenance.ts"
import { changed, findKeyspace, findTable, keyspaceOf, withKeyspace } from "../catalog/edit.ts"
import { InvalidRequestError, RequestError, problemOf } from "../errors.ts"
import type { FunctionContext } from "../functions/context.ts"
import type { CreateViewStatement } from "../language/ast-schema.ts"
import { tablesIn } from "../language/query-tree.ts"
import type { SchemaOutcome, SchemaPlan } from "../plan.ts"
import { type DdlContext, resolvedFor, requireExtensions } from "../schema/ddl-context.ts"
import { withViewIndex } from "../schema/view-indexes.ts"
import { lookupOf, versionOf, withDependents } from "../views/stored/dependencies.ts"
import { fillsText, maintenanceTexts } from "../views/stored/maintenance.ts"
import {
  type Version,
  asCopy,
  copiesWith,
  withNamesFreed,
  withReplaced,
  withoutVersions,
} from "../views/stored/versions.ts"
import { viewParts } from "../../data/views/view-parts.ts"
import { pushAll } from "../../data/support/arrays.ts"
import { withRecreated } from "./recreate-view.ts"
import { typeWarnings, withFirstTypes } from "./changed-types.ts"
import { withWorkBudget } from "../language/work-budget.ts"

type Transform = SchemaPlan["transform"]
type Create = (schema: Schema, descriptor: SchemaDescriptor) => Pick<SchemaOutcome, "next" | "warnings">

/** `create` is the statement without OR REPLACE. */
export function replaceView(
  statement: CreateViewStatement,
  sessionKeyspace: string | null,
  functions: FunctionContext,
  create: Transform,
): Transform {
  requireExtensions(functions, "CREATE OR REPLACE MATERIALIZED VIEW")
  if (statement.ifNotExists)
    throw new InvalidRequestError("Cannot use both 'OR REPLACE' and 'IF NOT EXISTS' directives")
  return (schema, descriptor, nowMicros, newUuid, cluster) => {
    const run = (resolved: Schema, all: SchemaDescriptor): SchemaOutcome =>
      create(resolved, all, nowMicros, newUuid, cluster)
    const keyspace = findKeyspace(descriptor, keyspaceOf(statement.view, sessionKeyspace))
    const view = findTable(keyspace, statement.view.name)
    if (keyspace === null || view === null || view.view === null || isHidden(view)) return run(schema, descriptor)
    const own = withDependents(keyspace, view).map(({ name }) => name)
    const cyclic = tablesIn(statement.query).find(({ name }) => own.includes(name.split("$")[0] as string))
    if (cyclic !== undefined) throw refusal(view, `it would depend on itself by selecting from ${cyclic.name}`)
    return withReplacement(descriptor, view, { schema, nowMicros, newUuid, functions }, (resolved, all) => {
      const { next, warnings } = run(resolved, all)
      const created = findTable(findKeyspace(next, view.keyspace), view.name) as TableDescriptor
      if (created.uuid !== view.uuid && statement.properties.some(({ name }) => name === "id"))
        throw refusal(view, "its ID cannot change")
      const fills = view.view?.fills
      if (fills !== undefined && !statement.properties.some(({ name }) => name === "fills"))
        throw refusal(
          view,
          `table ${fills.table} would get no more history: repeat ${fillsText(fills)}, or write fills = {} to stop filling`,
        )
      return { next, warnings: [...warnings, ...lostOptions(statement, view, created)] }
    })
  }
}

/** The hidden tables of a view depend on when it is updated (emit/view.ts), so an ALTER of that may replace the view. */
export function alterByReplacing(functions: FunctionContext, alter: Transform): Transform {
  return (schema, descriptor, nowMicros, newUuid, cluster) => {
    const outcome = alter(schema, descriptor, nowMicros, newUuid, cluster)
    const { keyspace = "", name } = outcome.event ?? {}
    const view = findTable(findKeyspace(descriptor, keyspace), name ?? "")
    if (view === null || !hasHiddenTables(view)) return outcome
    const after = findKeyspace(outcome.next, keyspace) as KeyspaceDescriptor
    const altered = lookupOf(after)(view.id)
    const needsSides = isSynchronous(altered) && !isSynchronous(view) && hasStageOnTable(after, altered)
    if (isRefreshed(altered) === isRefreshed(view) && !needsSides) return outcome
    const context = { schema, nowMicros, newUuid, functions }
    return withReplacement(descriptor, view, context, (_, all) => ({
      next: withRecreated(all, altered, after, context),
      warnings: outcome.warnings,
    }))
  }
}

/** Whether one of the view's own stages joins a table directly. */
function hasStageOnTable(keyspace: KeyspaceDescriptor, owner: TableDescriptor): boolean {
  const inner = versionOf(keyspace, owner).flatMap(({ id, view }) => (id === owner.id ? [] : (view ?? [])))
  const isOwnerStaged = owner.view?.isStaged === true && owner.unstored === undefined
  return isOwnerStaged && inner.flatMap(viewParts).some(({ table, base }) => table === base)
}

function withReplacement(
  descriptor: SchemaDescriptor,
  view: TableDescriptor,
  context: DdlContext,
  create: Create,
): SchemaOutcome {
  const keyspace = withoutSuperseded(findKeyspace(descriptor, view.keyspace) as KeyspaceDescriptor, view)
  const views = withDependents(keyspace, view)
  const warnings: string[] = []
  const { next, roots } = withSuccessors(descriptor, keyspace, views, context, { kind: "replace" }, (all, each) => {
    if (each !== view)
      return carriedOver(view, `materialized view ${each.name}`, () => withRecreated(all, each, keyspace, context))
    const outcome = create(resolvedFor(all, keyspace.name, context), all)
    pushAll(warnings, outcome.warnings)
    return outcome.next
  })
  const notice =
    `Materialized view ${view.keyspace}.${view.name} keeps its current definition until the new one is built: ` +
    "WAIT FOR VIEW waits for the switch"
  return changed(next, "UPDATED", "TABLE", view.keyspace, view.name, [
    ...warnings,
    ...views.flatMap((each, at) => typeWarnings(each, roots[at] as TableDescriptor)),
    notice,
  ])
}

/**
 * Gives the views of `keyspace`, each of which follows its sources, one group of successors with the same indexes. `create`
 * adds a view's new definition to a schema in which its name is free. `roots` are the new views. Throws RequestError.
 */
export function withSuccessors(
  descriptor: SchemaDescriptor,
  keyspace: KeyspaceDescriptor,
  views: Version,
  context: DdlContext,
  kind: Omit<NonNullable<ViewDescriptor["rebuild"]>, "head">,
  create: (schema: SchemaDescriptor, view: TableDescriptor) => SchemaDescriptor,
): { readonly next: SchemaDescriptor; readonly roots: Version } {
  const view = views[0] as TableDescriptor
  let next = withKeyspace(descriptor, withNamesFreed(keyspace, views))
  for (const each of views) {
    next = create(next, each)
    for (const index of each.view?.indexes ?? [])
      next = carriedOver(view, `index ${index.name}`, () => withViewIndex(next, each, index, context))
  }
  const compiled = findKeyspace(next, keyspace.name) as KeyspaceDescriptor
  const rootOf = ({ name }: TableDescriptor): TableDescriptor => findTable(compiled, name) as TableDescriptor
  if (views.some((each) => isUnfilled(compiled, rootOf(each)) && !isUnfilled(keyspace, each)))
    throw refusal(view, "readers would lose its rows: the new version, or a view that it reads, is deferred")
  const rebuild = { ...kind, head: rootOf(view).id }
  const successors = views.flatMap((each) => {
    const version = versionOf(compiled, rootOf(each)).with(0, {
      ...withFirstTypes(each, rootOf(each)),
      uuid: each.uuid,
    })
    return asCopy(version, "successor", { innerOf: each.id, rebuild })
  })
  // The other new tables are the results of existing views that the successors read.
  const added = withReplaced(compiled, successors, successors).tables.filter(({ id }) => id >= descriptor.nextTableId)
  return { next: withKeyspace(next, withReplaced(keyspace, [], added)), roots: views.map(rootOf) }
}

/** Removes the refreshes that this replacement makes needless. */
function withoutSuperseded(keyspace: KeyspaceDescriptor, view: TableDescriptor): KeyspaceDescriptor {
  const roots = withDependents(keyspace, view).flatMap((each) => versionOf(keyspace, each, "successor")[0] ?? [])
  return withoutVersions(
    keyspace,
    roots.flatMap((root) => copiesWith(keyspace, root)),
  )
}

function carriedOver(view: TableDescriptor, what: string, create: () => SchemaDescriptor): SchemaDescriptor {
  try {
    // The number of dependent views must not prevent a replacement.
    return withWorkBudget(create)
  } catch (error) {
    if (!(error instanceof RequestError)) throw error
    // A position would refer to a text that the client did not send.
    const problem = problemOf(error).replace(/ \(at line \d+:\d+\)/, "")
    throw refusal(view, `${what} would be invalid (${problem}): change or drop that first`)
  }
}

function isUnfilled(keyspace: KeyspaceDescriptor, view: TableDescriptor): boolean {
  return upstreamOf(view, lookupOf(keyspace)).some((each) => maintenanceOf(each).isDeferred)
}

/** The statement means what it would mean without the old view, so it inherits no option. */
function lostOptions({ properties }: CreateViewStatement, old: TableDescriptor, created: TableDescriptor): string[] {
  const optionsOf = (table: TableDescriptor): string[] => [
    ...maintenanceTexts(table).filter((text) => !text.startsWith("build") && text !== "aggregation = 'entries'"),
    // The option is lost only if the new version is a Cassandra-style view.
    ...(table.view?.semantics === "sql" ? ["semantics = 'sql'"] : []),
  ]
  const lost = optionsOf(old).filter(
    (text) => !optionsOf(created).includes(text) && !properties.some(({ name }) => text.startsWith(`${name} =`)),
  )
  return lost.length === 0
    ? []
    : [`The new version of ${old.name} lacks ${lost.join(" and ")}: repeat options to keep them`]
}

function refusal({ name }: TableDescriptor, reason: string): InvalidRequestError {
  return new InvalidRequestError(`Cannot replace materialized view ${name}, because ${reason}`)
}
