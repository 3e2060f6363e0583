// Emits the descriptor of a view without aggregates, a ranking or a join: a table with the rows of its base table under a
// different primary key. Every other view is stored as one or more of these.
//
// With `materialized_view_extensions_enabled`, the key may contain several regular base columns, regular columns may
// have conditions, and IS NOT NULL is implied for key columns. Without it, Cassandra's rules apply.
import { isMultiCell } from "../../../data/types/cql-type.ts"
import type {
  ColumnId,
  KeyspaceDescriptor,
  TableDescriptor,
  TableId,
  ViewSemantics,
} from "../../../data/schema/schema.ts"
import { quoteIdentifier, typeName } from "../../../data/types/type-name.ts"
import { checkClusteringOrder } from "../../catalog/columns.ts"
import { checkTableName, writtenName } from "../../catalog/edit.ts"
import { InvalidRequestError } from "../../errors.ts"
import type { CreateViewStatement } from "../../language/ast-schema.ts"
import { isCounter, referencesDuration } from "../../values/types.ts"
import { unnested } from "../bind/unnest.ts"
import type { Layout, Rows } from "../place/layout.ts"
import type { Scan } from "../plan/scan.ts"
import { scanOf } from "../plan/selection.ts"
import { Unnest } from "../plan/unnest.ts"
import { MAX_NEW_KEY_COLUMNS, MAX_NEW_KEY_COLUMNS_OF_RESULT } from "../stored/key-inputs.ts"
import { withMasksOf } from "../stored/masks.ts"
import { ViewColumns } from "./columns.ts"
import { type ViewSelection, viewSelection } from "./selection.ts"
import { ViewSource } from "../stored/source.ts"
import { type WhereScope, viewWhere } from "./where.ts"

/** Where the descriptors of one view go. */
export interface Target extends WhereScope {
  /** Supplies the view's name and options. */
  readonly statement: CreateViewStatement
  readonly semantics: ViewSemantics
  readonly keyspace: KeyspaceDescriptor
  readonly id: TableId
  /** Set for a view that only refreshes change, and for its inner views. They cannot read any table directly. */
  readonly isRefreshed?: boolean
  /** Set for a hidden view whose result a stage stores. */
  readonly isInner?: boolean
  /** Returns the storage options that the statement gives, and a UUID. Throws RequestError. */
  readonly storageOf: (statement: CreateViewStatement) => Pick<TableDescriptor, "options" | "uuid">
}

/** The end of Cassandra's error messages that explain why views need a non-zero gc_grace_seconds. */
export const LOW_GC_GRACE =
  "since this value is used to TTL undelivered updates. Setting gc_grace_seconds too low might cause undelivered updates to expire before being replayed."

/** Returns the target of the hidden part that is `offset` places after the view. Only the view can be given an id. */
export function partTarget(target: Target, offset: number): Target {
  const properties = target.statement.properties.filter(({ name }) => offset === 0 || name !== "id")
  return { ...target, id: target.id + offset, statement: { ...target.statement, properties } }
}

/** Throws InvalidRequestError. */
export function rowsView(layout: Rows & Pick<Layout, "rank">, input: Scan | Unnest, target: Target): TableDescriptor {
  const { statement, schema } = target
  const name = statement.view.name
  const isExtended = target.functions.hasViewExtensions === true
  const unnesting = input instanceof Unnest ? unnested(input.clause, scanOf(input).table, schema).unnesting : null
  const source = new ViewSource(input.table, schema, unnesting)
  checkBase(source.base.descriptor, name)
  // A collection that has elements is not null, and a view cannot store the non-frozen one that it unnests.
  const collection = source.collection === null ? null : unnesting?.written.argument
  const where = layout.where.filter((each) => each.kind !== "isNotNull" || quoteIdentifier(each.column) !== collection)
  const rows = { ...layout, where, view: name, alias: scanOf(input).alias }
  const selection = viewSelection(name, rows, source, isExtended, layout.rank?.inputs ?? null)
  const key = checkedPrimaryKey(name, rows, selection)
  const descending = viewDirections(rows, writtenName(statement.view))
  const maxAdded = source.base.descriptor.stage === undefined ? MAX_NEW_KEY_COLUMNS : MAX_NEW_KEY_COLUMNS_OF_RESULT
  checkCoverage(name, key, source, isExtended ? maxAdded : 1)
  const conditions = viewWhere(rows, source, selection, target)
  const { uuid, options } = target.storageOf(statement)
  checkTableName(source.base.keyspace, name)
  const builder = new ViewColumns(source, selection)
  for (const [position, column] of rows.primaryKey.partitionKey.entries())
    builder.addKeyColumn(column, "partition_key", position, false)
  for (const [position, column] of rows.primaryKey.clustering.entries())
    builder.addKeyColumn(column, "clustering", position, descending.get(column))
  const view = builder.finish(rows.selectors === null, conditions)
  return withMasksOf(source.base.descriptor, {
    id: target.id,
    uuid,
    keyspace: source.base.keyspace,
    name,
    columns: builder.columns,
    nextColumnId: builder.columns.length,
    droppedColumns: [],
    options,
    view: target.semantics === "sql" ? { ...view, semantics: "sql", nullsEmptyValues: true } : view,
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
function checkedPrimaryKey(view: string, rows: Rows, { columns }: ViewSelection): ColumnId[] {
  const { partitionKey, clustering } = rows.primaryKey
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
function viewDirections(rows: Rows, view: string): ReadonlyMap<string, boolean> {
  const order = checkClusteringOrder(rows.clusteringOrder, `view '${view}'`)
  const named = [...order.keys()]
  const { clustering } = rows.primaryKey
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
