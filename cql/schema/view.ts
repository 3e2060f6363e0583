// CREATE MATERIALIZED VIEW. A view is a table with the rows of its base table under a different primary key.
//
// With `materialized_view_extensions_enabled`, the key may contain several regular base columns, regular columns may
// have conditions, IS NOT NULL is implied for key columns, and an error suggests a corrected statement. Without it,
// Cassandra's rules apply.
//
// Cassandra's warning that views are experimental is omitted on purpose, because Belvedere's views are not.
import { isMultiCell } from "../../data/cql-type.ts"
import { ViewDraft } from "../views/draft.ts"
import { resolveTable } from "../../data/resolve-schema.ts"
import type { ColumnId, KeyspaceDescriptor, TableDescriptor, ViewDescriptor } from "../../data/schema.ts"
import { isHiddenView } from "../../data/shown-table.ts"
import { typeName } from "../../data/types/type-name.ts"
import { AlreadyExistsError, CorrectableError, InvalidRequestError, RequestError, SyntaxError } from "../errors.ts"
import type { FunctionContext } from "../functions/context.ts"
import type { CreateViewStatement, JoinClause } from "../language/ast-schema.ts"
import type { SchemaPlan } from "../plan.ts"
import { joinedView } from "../views/emit/join.ts"
import { withMasksOf } from "../views/stored/masks.ts"
import { checkRules, withCurrentRules } from "../views/stored/rules.ts"
import { type ViewSelection, viewSelection } from "../views/emit/selection.ts"
import { type Unnesting, ViewSource } from "../views/emit/source.ts"
import { unnestWarnings, viewWarnings } from "../views/emit/warnings.ts"
import { checkClusteringOrder } from "../catalog/columns.ts"
import {
  changed,
  checkModifiable,
  checkTableName,
  findKeyspace,
  findTable,
  keyspaceOf,
  unchanged,
  withKeyspace,
  withTables,
  writtenName,
} from "../catalog/edit.ts"
import { refuseDistinctOverJoin, withDistinctParts } from "../views/emit/distinct.ts"
import { withKeyNames } from "../views/group-key-names.ts"
import { groupKeysOf, isGrouped, rowsOfGroups, withGroups } from "../views/emit/groups.ts"
import { type GivenOptions, newOptions, refuseCdcOfView } from "./options.ts"
import { isCounter, referencesDuration } from "../values/types.ts"
import { ViewColumns } from "../views/emit/columns.ts"
import { correctedView, viewText } from "../views/emit/correction.ts"
import { type WhereScope, viewWhere } from "../views/emit/where.ts"
import { withMaintenance, withoutMaintenance } from "../views/stored/maintenance.ts"
import { withDerivedKey } from "../views/place/derived-key.ts"
import { JoinScope } from "../views/join-scope.ts"
import { withSqlNotNull } from "../views/stored/not-null-conditions.ts"
import { withFeatureLevel } from "../views/emit/sql-features.ts"
import { withoutShorthands } from "../views/view-shorthands.ts"
import { tablesIn } from "../language/parse-view-query.ts"
import { levelsOf, needsFlattening } from "../views/flat-query-checks.ts"
import { type RankDefinition, rankInputs, withRanking } from "../views/emit/ranking.ts"
import { groupedJoin } from "../views/grouped-join.ts"
import type { OverJoin } from "../views/over-join.ts"
import { flatJoin } from "../views/ranked-join.ts"
import { type FlatView, flatView } from "../views/ranked-view.ts"
import { unnestedView } from "../views/unnested-view.ts"
import { withDerivedJoinKey, withoutJoinStar } from "../views/join-shorthands.ts"
import { type CompiledView, type UnionContext, involvesUnion, unionView } from "../views/emit/union.ts"
import { addInStages } from "../views/split-query.ts"
import { explainingRefusals } from "../views/refusals.ts"

/** The maximum number of regular base columns in a view's key. With N of them, one write may update 2^N view keys. */
const MAX_NEW_KEY_COLUMNS = 4

/**
 * Names the views that need version 2 of the view rules (view-rules.ts), for the error that a cluster returns until all
 * nodes are upgraded.
 */
const NEW_RULES =
  "A materialized view with IS NOT NULL outside its key, or that groups or joins by a type " +
  "with several encodings of a value,"

/** The end of Cassandra's error messages that explain why views need a non-zero gc_grace_seconds. */
export const LOW_GC_GRACE =
  "since this value is used to TTL undelivered updates. Setting gc_grace_seconds too low might cause undelivered updates to expire before being replayed."

export function createView(
  statement: CreateViewStatement,
  sessionKeyspace: string | null,
  functions: FunctionContext,
): SchemaPlan["transform"] {
  if (statement.compactStorage)
    throw new SyntaxError("COMPACT STORAGE tables are not allowed starting with version 4.0")
  const keyspaceName = keyspaceOf(statement.view, sessionKeyspace)
  const name = statement.view.name
  if (tablesIn(statement).some((table) => (table.keyspace ?? keyspaceName) !== keyspaceName)) {
    throw new InvalidRequestError("Cannot create a materialized view on a table in a different keyspace")
  }
  return (schema, descriptor, nowMicros, newUuid) => {
    checkModifiable(schema, descriptor, keyspaceName, `ALTER <table ${keyspaceName}.${statement.baseTable.name}>`)
    const keyspace = findKeyspace(descriptor, keyspaceName)
    if (keyspace === null) throw new InvalidRequestError(`Keyspace '${keyspaceName}' doesn't exist`)
    selectedFrom(keyspace, statement.baseTable.name, functions)
    const existing = findTable(keyspace, name)
    if (existing !== null) {
      if (existing.view === null)
        throw new InvalidRequestError(
          `Cannot create materialized view '${name}' - a table with the same name already exists`,
        )
      if (statement.ifNotExists) return unchanged(descriptor)
      throw new AlreadyExistsError(
        keyspaceName,
        name,
        `Cannot add already existing table "${name}" to keyspace "${keyspaceName}"`,
      )
    }
    const firstId = descriptor.nextTableId
    const draft = new ViewDraft({
      schema,
      keyspace,
      firstId,
      newUuid,
      compile: (query, within) =>
        compiledStep(query, within.keyspace, {
          scope: { schema: within.schema, nowMicros, functions },
          id: within.nextId,
          newUuid,
        }),
    })
    if (functions.hasViewExtensions === true) for (const table of tablesIn(statement)) draft.source(table.name)
    if (functions.hasViewExtensions === true)
      explainingRefusals(statement, keyspace, () => addInStages(draft, statement))
    else draft.add(statement)
    const next = { ...withKeyspace(descriptor, draft.stored), nextTableId: draft.nextId }
    const outcome = changed(next, "CREATED", "TABLE", keyspaceName, name, [...new Set(draft.warnings)])
    const hasNewRules = draft.stored.tables.some(({ id, view }) => id >= firstId && view?.rules !== undefined)
    return hasNewRules ? { ...outcome, needsUpgradeFor: NEW_RULES } : outcome
  }
}

/** Compiles one view of a draft. */
function compiledStep(
  statement: CreateViewStatement,
  keyspace: KeyspaceDescriptor,
  input: Pick<ViewInput, "scope" | "id" | "newUuid">,
): CompiledView {
  const { schema, functions } = input.scope
  refuseDistinctOverJoin(statement)
  const named = (name: string): TableDescriptor => selectedFrom(keyspace, name, functions)
  const compile: UnionContext["compile"] = (query, from, within, id) =>
    compiledView(query, from, within, { ...input, id })
  return functions.hasViewExtensions === true && involvesUnion(statement, keyspace)
    ? unionView(statement, { keyspace, schema, id: input.id, compile, selectedFrom: named })
    : compile(statement, named(statement.baseTable.name), keyspace, input.id)
}

/** `table` is the first table or view in the innermost FROM. */
function compiledView(
  statement: CreateViewStatement,
  table: TableDescriptor,
  keyspace: KeyspaceDescriptor,
  { scope, id, newUuid }: Pick<ViewInput, "scope" | "id" | "newUuid">,
): CompiledView {
  const { schema, nowMicros, functions } = scope
  const { join } = statement
  const listed =
    join === undefined ? statement : withoutJoinStar(statement, joinScopeOf(table, join, keyspace, functions))
  const { statement: query, from: base, unnesting } = unnestedView(listed, table, schema)
  const { definition, rank = null, finish } = rowsDefinition(query, base, keyspace, scope)
  const input = {
    statement: withoutMaintenance(definition, functions),
    rank,
    unnesting,
    base,
    scope,
    id,
    newUuid,
  }
  const built = definition.join === undefined ? buildWithoutJoin(input) : buildJoin(input, definition.join, keyspace)
  if (finish !== undefined) built[0] = finish(built[0] as TableDescriptor)
  const maintained = withFeatureLevel(built, definition, base, schema).map((view) =>
    withSqlNotNull(withMaintenance(view, statement.properties, nowMicros), base),
  )
  const draft = withTables(keyspace, maintained)
  const created = maintained[0] as TableDescriptor
  const warnings = [
    ...checkRules(draft, created),
    ...viewWarnings(definition, base, created, schema),
    ...unnestWarnings(created, schema),
  ]
  return { views: withCurrentRules(draft, created), warnings }
}

/** Looks up the table or view to select from. Throws InvalidRequestError. */
function selectedFrom(
  keyspace: KeyspaceDescriptor,
  name: string,
  { hasViewExtensions }: FunctionContext,
): TableDescriptor {
  const from = findTable(keyspace, name)
  if (from === null || isHiddenView(from) || ((from.stage ?? from.view) !== null && hasViewExtensions !== true)) {
    throw new InvalidRequestError(`Base table '${name}' doesn't exist`)
  }
  return from
}

/** Returns the statement that defines the view's rows, and what has to be added to the view that is built from it. */
function rowsDefinition(
  query: CreateViewStatement,
  base: TableDescriptor,
  keyspace: KeyspaceDescriptor,
  scope: WhereScope,
): Pick<FlatView, "definition"> & Partial<FlatView & OverJoin> {
  const plain = (each: CreateViewStatement): CreateViewStatement => normalized(each, base, keyspace, scope.functions)
  const join = levelsOf(query).at(-1)?.join
  if (join === undefined)
    return needsFlattening(query) ? flatView(query, resolveTable(base)) : { definition: plain(query) }
  const tables = joinScopeOf(base, join, keyspace, scope.functions)
  if (needsFlattening(query)) {
    const flat = flatJoin(query, join, tables, scope.schema)
    return { ...flat, definition: plain(flat.definition) }
  }
  const definition = plain(query)
  return isGrouped(definition) ? groupedJoin(definition, tables, scope) : { definition }
}

/** Returns the statement without shorthands, and with a PRIMARY KEY unless it has aggregates. */
function normalized(
  statement: CreateViewStatement,
  base: TableDescriptor,
  keyspace: KeyspaceDescriptor,
  functions: FunctionContext,
): CreateViewStatement {
  if (functions.hasViewExtensions !== true) return statement
  const from = resolveTable(base)
  const plain = withoutShorthands(statement, from)
  const { join } = plain
  if (join === undefined) return withDerivedKey(plain, from)
  return withDerivedJoinKey(plain, joinScopeOf(base, join, keyspace, functions))
}

function joinScopeOf(
  base: TableDescriptor,
  join: JoinClause,
  keyspace: KeyspaceDescriptor,
  functions: FunctionContext,
): JoinScope {
  if (functions.hasViewExtensions !== true)
    throw new InvalidRequestError("JOIN in materialized views needs materialized_view_extensions_enabled")
  return new JoinScope([base, ...join.steps.map(({ table }) => selectedFrom(keyspace, table.name, functions))], join)
}

interface ViewInput {
  readonly statement: CreateViewStatement
  readonly rank: RankDefinition | null
  readonly unnesting: Unnesting | null
  /** The table or view in the FROM clause. */
  readonly base: TableDescriptor
  readonly scope: WhereScope
  readonly id: number
  readonly newUuid: () => string
}

function buildWithoutJoin(input: ViewInput): TableDescriptor[] {
  const { statement, rank, base, scope } = input
  if (rank !== null) return [withRanking(buildView(input), rank, resolveTable(base), scope.schema)]
  const isExtended = scope.functions.hasViewExtensions === true
  if (!isGrouped(statement)) return [isExtended ? buildOrSuggestCorrection(input) : buildView(input)]
  if (!isExtended)
    throw new InvalidRequestError("GROUP BY in materialized views needs materialized_view_extensions_enabled")
  const from = resolveTable(base)
  const named = withKeyNames(statement, groupKeysOf(statement, from))
  const build = (rows: CreateViewStatement, id: number): TableDescriptor => buildView({ ...input, statement: rows, id })
  const view = withGroups(build(rowsOfGroups(named, from), input.id), named, from, scope)
  return withDistinctParts(view, { statement: named, from, scope, build })
}

function buildJoin(input: ViewInput, join: JoinClause, keyspace: KeyspaceDescriptor): TableDescriptor[] {
  const { schema, functions } = input.scope
  return joinedView({
    statement: input.statement,
    scope: joinScopeOf(input.base, join, keyspace, functions),
    schema,
    buildSide: (statement, base, index) => buildView({ ...input, statement, base, id: input.id + index }),
  })
}

/**
 * Builds the view. If the statement is rejected and a corrected version of it is valid, the error message suggests that
 * version.
 */
function buildOrSuggestCorrection(input: ViewInput): TableDescriptor {
  try {
    return buildView(input)
  } catch (error) {
    if (!(error instanceof InvalidRequestError)) throw error
    const statement = correctedView(input.statement, resolveTable(input.base))
    const correct = tryBuildView({ ...input, statement })
    throw correct === null ? error : new CorrectableError(error.message, viewText(statement, correct))
  }
}

/** Returns the view's descriptor, or null if the statement is rejected. */
function tryBuildView(input: ViewInput): ViewDescriptor | null {
  try {
    return buildView(input).view
  } catch (error) {
    if (error instanceof RequestError) return null
    throw error
  }
}

function buildView({ statement, rank, unnesting, base, scope, id, newUuid }: ViewInput): TableDescriptor {
  const name = statement.view.name
  const isExtended = scope.functions.hasViewExtensions === true
  const source = new ViewSource(resolveTable(base), scope.schema, unnesting)
  checkBase(source.base.descriptor, name)
  const selection = viewSelection(statement, source, isExtended, rank === null ? null : rankInputs(rank))
  const key = checkedPrimaryKey(statement, selection)
  const descending = viewDirections(statement)
  checkCoverage(name, key, source, isExtended ? MAX_NEW_KEY_COLUMNS : 1)
  const where = viewWhere(statement, source, selection, scope)
  const given = viewOptions(statement)
  checkTableName(base.keyspace, name)
  const builder = new ViewColumns(source, selection)
  statement.primaryKey.partitionKey.forEach((column, position) =>
    builder.addKeyColumn(column, "partition_key", position, false),
  )
  statement.primaryKey.clustering.forEach((column, position) =>
    builder.addKeyColumn(column, "clustering", position, descending.get(column)),
  )
  const view = builder.finish(statement, where)
  return withMasksOf(source.base.descriptor, {
    id,
    uuid: given.uuid ?? newUuid(),
    keyspace: base.keyspace,
    name,
    columns: builder.columns,
    nextColumnId: builder.columns.length,
    droppedColumns: [],
    options: given.options,
    view,
    epoch: 0,
    truncationEpoch: 0,
  })
}

function checkBase(base: TableDescriptor, view: string): void {
  if (base.columns.some((column) => isCounter(column.type)))
    throw new InvalidRequestError("Materialized views are not supported on counter tables")
  if (base.options.gcGraceSeconds === 0) {
    throw new InvalidRequestError(
      `Cannot create materialized view '${view}' for base table '${base.name}' with gc_grace_seconds of 0, ${LOW_GC_GRACE}`,
    )
  }
}

/** Validates the view's primary key, and returns the id of the base or computed column behind each key column. */
function checkedPrimaryKey(statement: CreateViewStatement, { columns }: ViewSelection): ColumnId[] {
  const view = statement.view.name
  const { partitionKey, clustering } = statement.primaryKey
  if (partitionKey.length === 0)
    throw new InvalidRequestError(`Must provide at least one partition key column for materialized view '${view}'`)
  const seen = new Set<string>()
  return [...partitionKey, ...clustering].map((name) => {
    const column = columns.get(name)
    if (column === undefined)
      throw new InvalidRequestError(
        `Unknown column '${name}' referenced in PRIMARY KEY for materialized view '${view}'`,
      )
    if (seen.has(name))
      throw new InvalidRequestError(`Duplicate column '${name}' in PRIMARY KEY clause for materialized view '${view}'`)
    seen.add(name)
    if (isMultiCell(column.type)) {
      const what = column.type.kind === "udt" ? "user-defined" : "collection"
      throw new InvalidRequestError(
        `Invalid non-frozen ${what} type '${typeName(column.type)}' for PRIMARY KEY column '${name}'`,
      )
    }
    if (isCounter(column.type))
      throw new InvalidRequestError(`counter type is not supported for PRIMARY KEY column '${name}'`)
    if (referencesDuration(column.type))
      throw new InvalidRequestError(`duration type is not supported for PRIMARY KEY column '${name}'`)
    return column.id
  })
}

/**
 * Validates CLUSTERING ORDER BY, and returns a map from column name to true for DESC. It is empty without the clause.
 */
function viewDirections(statement: CreateViewStatement): ReadonlyMap<string, boolean> {
  const order = checkClusteringOrder(statement.clusteringOrder, `view '${writtenName(statement.view)}'`)
  const named = [...order.keys()]
  const { clustering } = statement.primaryKey
  if (
    named.length > 0 &&
    (named.length !== clustering.length || named.some((name, index) => name !== clustering[index]))
  ) {
    throw new InvalidRequestError("Clustering key columns must exactly match columns in CLUSTERING ORDER BY directive")
  }
  return order
}

/** Checks that the view's key contains the whole base key, and uses at most `maxAdded` regular base columns. */
function checkCoverage(view: string, key: readonly ColumnId[], source: ViewSource, maxAdded: number): void {
  const { base } = source
  const inKey = new Set(key)
  const missing = [...base.partitionKey, ...base.clustering].filter(({ id }) => !inKey.has(id)).map(({ name }) => name)
  if (missing.length > 0) {
    throw new InvalidRequestError(
      `Cannot create materialized view '${view}' without primary key columns ${missing.join(", ")} from base table '${base.name}'`,
    )
  }
  const path = source.unnest?.columns[0]
  if (path?.hidden === null && !inKey.has(path.id))
    throw new InvalidRequestError(
      `Cannot create materialized view '${view}' without ${path.name} in its primary key, which distinguishes the rows that come from one base row`,
    )
  const added = source.contextColumnsOf(source.keyInputs(key)).map(({ name }) => name)
  if (added.length > maxAdded) {
    const most = maxAdded === 1 ? "one non-primary key column" : `${maxAdded} non-primary key columns`
    throw new InvalidRequestError(
      `Cannot include more than ${most} in materialized view primary key (got ${added.join(", ")})`,
    )
  }
}

function viewOptions(statement: CreateViewStatement): GivenOptions {
  const given = newOptions(statement.properties)
  refuseCdcOfView(given.options)
  if (given.options.defaultTimeToLive > 0) {
    throw new InvalidRequestError(
      "Cannot set default_time_to_live for a materialized view. Data in a materialized view always expire at the same time than the corresponding data in the parent table.",
    )
  }
  return given
}
