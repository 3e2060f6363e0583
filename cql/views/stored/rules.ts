// Brings views up to the current version of the rules by which their rows are derived (`ViewDescriptor.rules`). Version
// 2 applies IS NOT NULL outside the key (not-null-conditions.ts), and groups and joins by value (keys-by-value.ts).
//
// The current rules are expressed as a transformation of a finished descriptor, which CREATE applies last. A stored view
// follows earlier rules exactly if the transformation changes it.
import type { KeyspaceDescriptor, TableDescriptor, ViewDescriptor } from "../../../data/schema/schema.ts"
import { InvalidRequestError } from "../../errors.ts"
import { refuseStaticCondition } from "./source.ts"
import { joinedColumnsWithForms, withGroupsByValue, withPartitionKeyByValue } from "./keys-by-value.ts"
import { isCassandraView } from "../plan/cassandra-views.ts"
import { hasNonFrozenFilter, ignoredColumns, withNotNullFilters } from "./not-null-conditions.ts"
import { storedParts, tableWithId } from "./dependencies.ts"
import { joinSides } from "../../../data/views/join-sides.ts"

/**
 * Returns the view and its hidden parts under the current rules. Parts that
 * need no change are returned as the same objects.
 * REQUIRES: the keyspace contains the view.
 */
export function withCurrentRules(keyspace: KeyspaceDescriptor, table: TableDescriptor): TableDescriptor[] {
  const view = table.view as ViewDescriptor
  const stamped = (next: TableDescriptor, before: TableDescriptor): TableDescriptor => {
    const isAffected = next !== before || (before.view?.rules === undefined && hasNonFrozenFilter(keyspace, before))
    return isAffected ? { ...next, view: { ...(next.view as ViewDescriptor), rules: 2 } } : before
  }
  if (view.join !== undefined) {
    const { byValue } = joinedColumns(keyspace, table)
    return storedParts(keyspace, table).map((part) => stamped(withPartitionKeyByValue(part, byValue), part))
  }
  return storedParts(keyspace, table).map((part) => {
    const { baseTable, groups } = part.view as ViewDescriptor
    const filtered = withNotNullFilters(keyspace, part)
    return stamped(
      groups === undefined ? filtered : withGroupsByValue(filtered, tableWithId(keyspace, baseTable)),
      part,
    )
  })
}

/**
 * Checks a new view before `withCurrentRules`, and returns the warnings for the client. Throws InvalidRequestError.
 * REQUIRES: the keyspace contains the view.
 */
export function checkRules(keyspace: KeyspaceDescriptor, table: TableDescriptor): string[] {
  const view = table.view as ViewDescriptor
  if (view.join !== undefined) {
    refuseJoinByBytes(keyspace, table)
    return []
  }
  const base = tableWithId(keyspace, view.baseTable)
  const ignored = ignoredColumns(table, base)
  if (ignored.length === 0) return []
  if (!isCassandraView(table, base)) {
    for (const column of ignored) refuseStaticCondition(column)
    return []
  }
  return [
    `IS NOT NULL on ${namesOf(ignored)} is ignored, as in Cassandra: it applies only to the primary key columns of ` +
      `materialized view ${table.keyspace}.${table.name}`,
  ]
}

/**
 * Returns the warnings for an ALTER that gives a view its first option that Cassandra lacks, and so activates IS NOT
 * NULL conditions that were ignored. Throws InvalidRequestError if one of them is on a static column.
 */
export function checkAlteredRules(
  keyspace: KeyspaceDescriptor,
  before: TableDescriptor,
  after: TableDescriptor,
): string[] {
  const base = tableWithId(keyspace, (before.view as ViewDescriptor).baseTable)
  const ignored = isCassandraView(before, base) && !isCassandraView(after, base) ? ignoredColumns(after, base) : []
  if (ignored.length === 0) return []
  for (const column of ignored) refuseStaticCondition(column)
  return [
    `Materialized view ${after.keyspace}.${after.name} now has an option that Cassandra lacks, so IS NOT NULL on ` +
      `${namesOf(ignored)} applies once the view has been rebuilt in the background`,
  ]
}

/** The compiler wraps such join keys (rewrite/equal-terms.ts), so this is the last defence. */
function refuseJoinByBytes(keyspace: KeyspaceDescriptor, table: TableDescriptor): void {
  const difference = joinByBytes(keyspace, table)
  if (difference !== null)
    throw new InvalidRequestError(`Cannot create materialized view '${table.name}', because it ${difference}`)
}

/** Says that the join misses rows whose keys are equal in value, or returns null. Only earlier releases store such joins. */
export function joinByBytes(keyspace: KeyspaceDescriptor, table: TableDescriptor): string | null {
  const { byBytes } = joinedColumns(keyspace, table)
  const columns = (table.view?.join?.columns ?? []).filter(({ id }) => byBytes.includes(id))
  if (columns.length === 0) return null
  return (
    `joins ${namesOf(columns)} with a partition key, which is ` +
    "compared by its bytes: equal values in different forms, such as 1.5 and 1.50, do not match"
  )
}

function joinedColumns(
  keyspace: KeyspaceDescriptor,
  table: TableDescriptor,
): ReturnType<typeof joinedColumnsWithForms> {
  return joinedColumnsWithForms(
    joinSides(table).map((side, index) => ({
      rows: index === 0 ? table : tableWithId(keyspace, side.table),
      base: tableWithId(keyspace, side.base),
    })),
  )
}

function namesOf(columns: readonly { readonly name: string }[]): string {
  return columns.map(({ name }) => name).join(", ")
}
