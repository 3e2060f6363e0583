// Compiles the text of an outdated view again (views/stored/outdated-views.ts), so that every view has this release's corrections.
//
//   the new descriptor                         the view
//   stores the same rows                       takes it in place, under the same ids
//   stores other rows                          is rebuilt as by a refresh. The refreshed views on it keep their rows
//   also changes a table that others read      is replaced together with the views on it
//   has other names or types, or is invalid    keeps its descriptor, and records the reason
//
// A view on a plain view has a copy of that view's expressions, so it becomes outdated when its source is recompiled.
import { canonicalJson } from "../../data/support/canonical-json.ts"
import type {
  KeyspaceDescriptor,
  Schema,
  SchemaDescriptor,
  TableDescriptor,
  TableSchema,
} from "../../data/schema/schema.ts"
import { maintenanceOf } from "../../data/views/view-maintenance.ts"
import { findKeyspace, findTable, withKeyspace, withTables } from "../catalog/edit.ts"
import { InvalidRequestError, RequestError, problemOf } from "../errors.ts"
import { type DdlContext, resolvedFor } from "../schema/ddl-context.ts"
import { viewAggregates } from "../select/run/view-aggregates.ts"
import { withFields } from "../views/draft.ts"
import { listedNames, storedParts, tableWithId, versionOf, withDependents } from "../views/stored/dependencies.ts"
import { listedColumnsText, listedNamesOf } from "../views/stored/listed-columns.ts"
import { hasRefreshedRows, outdatedViews, planStateOf } from "../views/stored/outdated-views.ts"
import { withInnerOptions } from "../views/stored/stage-changes.ts"
import {
  type Version,
  refreshGroup,
  successorOf,
  withRefresh,
  withSwitched,
  withoutCopies,
  withoutSharedResult,
} from "../views/stored/versions.ts"
import { typesOf } from "./changed-types.ts"
import { keepsLayout, readTables, withFailures } from "./read-tables.ts"
import { unlessInvalid, withRecreated } from "./recreate-view.ts"
import { withSuccessors } from "./replace-view.ts"
import { checkResult } from "./result-checks.ts"
import { withSameRows } from "./stored-layout.ts"

/** Its `functions` name the release. */
export type RecompileContext = DdlContext & { readonly functions: { readonly featureLevel: number } }

/** Why the view gets a successor. Only the successor of a refresh has a deferred view's rows. */
type Cause = "upgrade" | "refresh"

/** Gives the view its new descriptor in place, or else records what it waits for. Returns `schema` itself if that is recorded. */
export function withExamined(
  schema: SchemaDescriptor,
  view: TableDescriptor,
  context: RecompileContext,
): SchemaDescriptor {
  return orRefused(schema, view, context, () => {
    const inPlace = withSamePlan(schema, view, context)
    if (inPlace !== null) return withDependentsOutdated(inPlace, view, context)
    withNewPlan(schema, view, context, "upgrade")
    return withMark(schema, view, { release: context.functions.featureLevel })
  })
}

/** Starts the rebuild of a queued view, or else records why that is no longer possible. */
export function withRebuild(
  schema: SchemaDescriptor,
  view: TableDescriptor,
  context: RecompileContext,
): SchemaDescriptor {
  return orRefused(schema, view, context, () => withNewPlan(schema, view, context, "upgrade"))
}

/** Starts a refresh that builds a new version of the view, from its text if the view waits for that. */
export function withRefreshedPlan(
  schema: SchemaDescriptor,
  view: TableDescriptor,
  context: RecompileContext,
): SchemaDescriptor {
  const state = planStateOf(keyspaceOf(schema, view), view, context.functions.featureLevel)
  const next = ["queued", "awaitsRefresh"].includes(state)
    ? orRefused(schema, view, context, () => withNewPlan(schema, view, context, "refresh"))
    : schema
  const keyspace = keyspaceOf(next, view)
  if (successorOf(keyspace, view) !== undefined) return next
  return withRefresh(next, tableWithId(keyspace, view.id), Math.floor(context.nowMicros / 1e6))
}

/** Recompiles the outdated views from the id `firstId` on. REQUIRES: they have no rows yet, as in a restore. */
export function withAllRecompiled(
  schema: SchemaDescriptor,
  firstId: number,
  context: RecompileContext,
): SchemaDescriptor {
  const release = context.functions.featureLevel
  const names = schema.keyspaces
    .flatMap((keyspace) => outdatedViews(keyspace, release))
    .filter(({ id }) => id >= firstId)
  return names.reduce((all, named) => {
    const view = findTable(keyspaceOf(all, named), named.name) as TableDescriptor
    if (planStateOf(keyspaceOf(all, view), view, release) === "current") return all
    const own = { ...context, schema: resolvedFor(all, view.keyspace, context) }
    return orRefused(all, view, own, () => {
      const group = withDependents(keyspaceOf(all, view), view)
      const next =
        withSamePlan(all, view, own) ?? successors(all, group, own, { kind: "replace", cause: "upgrade" }).next
      const keyspace = keyspaceOf(next, view)
      const head = successorOf(keyspace, view)
      return head === undefined ? next : withKeyspace(next, withoutCopies(withSwitched(keyspace, head), "predecessor"))
    })
  }, schema)
}

/** Records that the view keeps its descriptor. */
export function withRefusal(
  schema: SchemaDescriptor,
  view: TableDescriptor,
  { functions }: RecompileContext,
  refusal: string,
): SchemaDescriptor {
  return withMark(schema, view, { release: functions.featureLevel, refusal })
}

/** Returns null if the view must be rebuilt. Throws RequestError. */
function withSamePlan(
  schema: SchemaDescriptor,
  view: TableDescriptor,
  context: RecompileContext,
): SchemaDescriptor | null {
  const keyspace = keyspaceOf(schema, view)
  const { switched, root, next } = successors(schema, [view], context, { kind: "refresh", cause: "upgrade" })
  const version = withoutSharedResult(versionOf(switched, root))
  // The new plan may need the result of a source that the stored plan does without.
  if (next.nextTableId - schema.nextTableId > version.length && hasNewSources(keyspace, next, view)) return null
  if (!readTables(keyspace, [view], switched).every(keepsLayout)) return null
  const tables = withSameRows(keyspace, withoutSharedResult(versionOf(keyspace, view)), version)
  return tables && withKeyspace(schema, withTables(keyspace, [...tables]))
}

/** Throws RequestError. */
function withNewPlan(
  schema: SchemaDescriptor,
  view: TableDescriptor,
  context: RecompileContext,
  cause: Cause,
): SchemaDescriptor {
  const keyspace = keyspaceOf(schema, view)
  const group = withDependents(keyspace, view)
  const members = group.filter((each) => refreshGroup(keyspace, view)?.includes(each) === true)
  const asRefresh = unlessInvalid(() => successors(schema, members, context, { kind: "refresh", cause }))
  const read = asRefresh && readTables(keyspace, members, asRefresh.switched)
  if (asRefresh !== null && read?.every(keepsLayout)) return withDependentsOutdated(asRefresh.next, view, context)
  const refreshed = group.filter((each) => each !== view && hasRefreshedRows(each))
  if (refreshed.length === 0) return successors(schema, group, context, { kind: "replace", cause }).next
  const widened = read?.map(withFailures)
  if (asRefresh === null || !widened?.every(keepsLayout))
    throw new InvalidRequestError(
      `its rebuild would also refresh ${listedNames(refreshed)}, which has not been asked for`,
    )
  const results = widened.flatMap(({ stored, isShared }) => (isShared ? stored : []))
  const next = withKeyspace(asRefresh.next, withTables(keyspaceOf(asRefresh.next, view), results))
  return withDependentsOutdated(next, view, context)
}

/**
 * Gives each of `views` a successor, and checks that it can take the view's place. `switched` is the keyspace after that
 * switch, and `root` the first view in it. Throws RequestError.
 */
function successors(
  schema: SchemaDescriptor,
  views: Version,
  context: RecompileContext,
  { kind, cause }: { readonly kind: "refresh" | "replace"; readonly cause: Cause },
): { readonly next: SchemaDescriptor; readonly switched: KeyspaceDescriptor; readonly root: TableDescriptor } {
  const view = views[0] as TableDescriptor
  const keyspace = keyspaceOf(schema, view)
  const rebuild = { kind, ...(cause === "upgrade" && { isAutomatic: true as const }) }
  const create = (all: SchemaDescriptor, each: TableDescriptor): SchemaDescriptor =>
    withStateOf(each, withRecreated(all, each, keyspace, context), context, cause === "refresh" && each === view)
  const { next } = withSuccessors(schema, keyspace, views, context, rebuild, create)
  const pending = keyspaceOf(next, view)
  const switched = withSwitched(pending, successorOf(pending, view) as TableDescriptor)
  for (const each of views) checkSameColumns(each, findTable(switched, each.name) as TableDescriptor)
  checkSameFunctions(view, keyspace, withKeyspace(next, switched), context)
  checkResult(keyspace, switched)
  return { next, switched, root: findTable(switched, view.name) as TableDescriptor }
}

/** Gives the view that has just been compiled what the text of `old` does not say. */
function withStateOf(
  old: TableDescriptor,
  schema: SchemaDescriptor,
  { functions, nowMicros }: RecompileContext,
  isRefresh: boolean,
): SchemaDescriptor {
  const keyspace = keyspaceOf(schema, old)
  const root = findTable(keyspace, old.name) as TableDescriptor
  const dated = isRefresh ? { isDeferred: false, sinceSeconds: Math.floor(nowMicros / 1e6) } : {}
  const maintenance = old.view?.maintenance && { ...maintenanceOf(old), ...dated }
  const parts = storedParts(keyspace, withOpenTimeOf(old, root)).map((part) => ({
    ...(maintenance === undefined ? part : withFields(part, { maintenance })),
    featureLevel: functions.featureLevel,
  }))
  return withKeyspace(schema, withInnerOptions(withTables(keyspace, parts), parts[0] as TableDescriptor))
}

/** If the stored view took its buckets for shorter than they are, they now stay open for as long after their true end. */
function withOpenTimeOf(old: TableDescriptor, view: TableDescriptor): TableDescriptor {
  const [before, fills] = [old.view?.fills, view.view?.fills]
  if (before === undefined || fills === undefined) return view
  const addedSeconds = Math.max(0, fills.bucket.lengthSeconds - before.bucket.lengthSeconds)
  return withFields(view, { fills: { ...fills, untilSeconds: fills.untilSeconds + addedSeconds } })
}

function checkSameColumns(old: TableDescriptor, next: TableDescriptor): void {
  const [before, after] = [typesOf(old), typesOf(next)]
  const changed = [...new Set([...before.keys(), ...after.keys()])].find((name) => before.get(name) !== after.get(name))
  if (changed !== undefined) {
    const [from, to] = [before, after].map((types) => types.get(changed) ?? "absent")
    throw new InvalidRequestError(`column ${changed} of ${old.name} would change from ${from} to ${to}`)
  }
  const [order, nextOrder] = [old, next].map((view) => listedColumnsText(listedNamesOf(view)))
  if (order !== nextOrder)
    throw new InvalidRequestError(`the columns of ${old.name} would change from (${order}) to (${nextOrder})`)
}

/** In an aggregate view of release 0.2.0, a name such as `lower` means a user-defined function, if there is one. */
function checkSameFunctions(
  view: TableDescriptor,
  { functions = [] }: KeyspaceDescriptor,
  next: SchemaDescriptor,
  context: RecompileContext,
): void {
  if (view.view?.groups === undefined || view.view.join !== undefined) return
  const calls = (schema: Schema, name: string): boolean =>
    viewAggregates(schema.table(view.keyspace, view.name) as TableSchema, schema).expressions.some((each) =>
      each.name.includes(`${view.keyspace}.${name}(`),
    )
  const lost = functions.find(
    ({ name }) => calls(context.schema, name) && !calls(resolvedFor(next, view.keyspace, context), name),
  )
  if (lost !== undefined)
    throw new InvalidRequestError(`it would call the native function ${lost.name} instead of the user-defined one`)
}

function hasNewSources(before: KeyspaceDescriptor, next: SchemaDescriptor, view: TableDescriptor): boolean {
  const after = keyspaceOf(next, view)
  return after.tables.length > before.tables.length + versionOf(after, view, "successor").length
}

function withDependentsOutdated(
  schema: SchemaDescriptor,
  { id, keyspace: name }: TableDescriptor,
  { functions }: RecompileContext,
): SchemaDescriptor {
  const keyspace = findKeyspace(schema, name) as KeyspaceDescriptor
  const dependents = withDependents(keyspace, tableWithId(keyspace, id))
    .filter((each) => each.id !== id)
    .map(({ recompilation: _, ...each }) =>
      each.featureLevel === functions.featureLevel ? { ...each, featureLevel: each.featureLevel - 1 } : each,
    )
  return withKeyspace(schema, withTables(keyspace, dependents))
}

function orRefused(
  schema: SchemaDescriptor,
  view: TableDescriptor,
  context: RecompileContext,
  attempt: () => SchemaDescriptor,
): SchemaDescriptor {
  try {
    return attempt()
  } catch (error) {
    if (!(error instanceof RequestError)) throw error
    // A position would refer to a text that no client has sent.
    return withRefusal(schema, view, context, problemOf(error).replace(/ \(at line \d+:\d+\)/, ""))
  }
}

function withMark(
  schema: SchemaDescriptor,
  view: TableDescriptor,
  recompilation: NonNullable<TableDescriptor["recompilation"]>,
): SchemaDescriptor {
  if (canonicalJson(view.recompilation ?? null) === canonicalJson(recompilation)) return schema
  return withKeyspace(schema, withTables(keyspaceOf(schema, view), { ...view, recompilation }))
}

function keyspaceOf(schema: SchemaDescriptor, { keyspace }: TableDescriptor): KeyspaceDescriptor {
  return findKeyspace(schema, keyspace) as KeyspaceDescriptor
}
