// The stamp of an extended view: the number of the release that compiled it.
import { DIALECTS } from "../../../data/schema/dialect.ts"
import { quoteIdentifier } from "../../../data/types/type-name.ts"
import { RequestError, orRefusal } from "../../errors.ts"
import { parseStatement } from "../../language/parse.ts"
import { isCassandraView, isInKey } from "../plan/cassandra-views.ts"
import type { KeyspaceDescriptor, TableDescriptor, TableId, ViewDescriptor } from "../../../data/schema/schema.ts"
import type { FunctionContext } from "../../functions/context.ts"
import { isHidden } from "../../../data/schema/logical-schema.ts"
import { standsInForTable } from "../../../data/views/simple-views.ts"
import { hasCurrentPlan } from "../../../data/views/view-semantics.ts"

/**
 * Records the compiler's release in the tables that it has added, whose ids begin at `firstId`. `origin` is the view
 * that they copy or index, whose rows and empty values they must keep.
 */
export function withStamps(
  keyspace: KeyspaceDescriptor,
  firstId: TableId,
  { featureLevel }: FunctionContext,
  origin?: TableDescriptor,
): KeyspaceDescriptor {
  if (featureLevel === undefined) return keyspace
  const plan = origin === undefined || hasCurrentPlan(origin) ? {} : { hasEarlierPlan: true as const }
  const keepsEmptyValues =
    origin === undefined
      ? keyspace.tables.some((each) => each.id >= firstId && !isHidden(each) && standsInForTable(each))
      : origin.view?.nullsEmptyValues !== true
  const stamped = (table: TableDescriptor): TableDescriptor => {
    const { nullsEmptyValues: _, ...view } = table.view ?? {}
    return { ...table, featureLevel, ...plan, ...(keepsEmptyValues && table.view && { view: view as ViewDescriptor }) }
  }
  return { ...keyspace, tables: keyspace.tables.map((each) => (each.id < firstId ? each : stamped(each))) }
}

/**
 * Whether Cassandra accepts the view's definition, so that no release stamps it. Unlike `isCassandraView`, this includes a view
 * with relations of Cassandra 6 that are stored as expressions, such as `(a, b) > (1, 2)`.
 */
export function needsNoStamp(table: TableDescriptor, base: TableDescriptor): boolean {
  const { computed = [], ...view } = table.view as ViewDescriptor
  if (computed.length === 0) return isCassandraView(table, base)
  const baseKey = base.columns.filter(isInKey).map(({ id }) => id)
  const filters = view.filters.filter(({ column }) => !computed.some(({ id }) => id === column))
  const areKeyFilters =
    view.filters.length - filters.length === computed.length &&
    computed.every(({ sources }) => sources.every((id) => baseKey.includes(id)))
  const whereClause = table.columns
    .filter(isInKey)
    .map(({ name }) => `${quoteIdentifier(name)} IS NOT NULL`)
    .join(" AND ")
  return (
    areKeyFilters &&
    isCassandraView({ ...table, view: { ...view, filters, whereClause } }, base) &&
    isCql(view.whereClause)
  )
}

function isCql(whereClause: string): boolean {
  const text = `CREATE MATERIALIZED VIEW v AS SELECT * FROM t WHERE ${whereClause} PRIMARY KEY (k)`
  return !(orRefusal(() => parseStatement(text, undefined, DIALECTS["cassandra-6"])) instanceof RequestError)
}
