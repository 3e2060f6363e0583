// The view option `aggregation`, which chooses between entries and totals (docs/views/totals.md).
import { ownerOf } from "../../data/logical-schema.ts"
import { resolveSchema } from "../../data/resolve-schema.ts"
import type { KeyspaceDescriptor, TableDescriptor, TableSchema } from "../../data/schema.ts"
import { sourceIdsOf } from "../../data/stages.ts"
import { isImmediate } from "../../data/view-maintenance.ts"
import type { Aggregation } from "../../data/view-totals.ts"
import { ConfigurationError, InvalidRequestError } from "../errors.ts"
import { evaluatorOf } from "../expressions/computation.ts"
import { findTable, withTables } from "../catalog/edit.ts"
import type { CreateViewStatement, Property } from "../language/ast-schema.ts"
import { lookupOf, versionOf } from "../views/stored/dependencies.ts"
import { TotalsPlan } from "../views/stored/totals-plan.ts"

interface Formed {
  readonly keyspace: KeyspaceDescriptor
  readonly warnings: readonly string[]
}

/** Throws ConfigurationError. */
export function givenAggregation(properties: readonly Property[]): Aggregation | undefined {
  const value = properties.find(({ name }) => name === "aggregation")?.value
  const word = value && (value.kind === "text" ? value.text.toLowerCase() : "")
  if (word === undefined || word === "entries" || word === "totals") return word
  throw new ConfigurationError("Invalid value for aggregation: expected 'entries' or 'totals'")
}

export function aggregationOf({ unstored }: TableDescriptor): Aggregation {
  return unstored === undefined ? "entries" : "totals"
}

/** Gives all tables of a visible view the form. Throws InvalidRequestError if the view needs entries. */
export function withAggregation(keyspace: KeyspaceDescriptor, view: TableDescriptor, form: Aggregation): Formed {
  const tables = versionOf(keyspace, view).map(({ unstored: _, ...table }) => table)
  if (form === "entries") return { keyspace: withTables(keyspace, tables), warnings: [] }
  const schema = resolveSchema({ keyspaces: [keyspace], nextTableId: 0 }, [], evaluatorOf)
  const { counted, read, obstacle } = new TotalsPlan(schema.tableById(view.id) as TableSchema, schema)
  const reason = useOfEntries(keyspace, view) ?? obstacle
  if (reason !== null) throw needsEntries(view, reason)
  const unstored = tables.map((table): TableDescriptor => ({
    ...table,
    unstored: counted.has(schema.tableById(table.id) as TableSchema) ? "totals" : "computed",
  }))
  const warnings = [...read].map(
    ({ name }) => `A read of ${view.name} may read all of ${name}, which must therefore stay small`,
  )
  for (const { name, options } of new Set(counted.values()))
    if (options.defaultTimeToLive > 0)
      warnings.push(
        `The rows of ${name} expire, so the totals of ${view.name} need frequent recounts of the table: if it is large, use aggregation = 'entries'`,
      )
  return { keyspace: withTables(keyspace, unstored), warnings }
}

/** Like `withAggregation`, for a view that the statement has just added with entries. */
export function withGivenAggregation(keyspace: KeyspaceDescriptor, { view, properties }: CreateViewStatement): Formed {
  if (givenAggregation(properties) !== "totals") return { keyspace, warnings: [] }
  return withAggregation(keyspace, findTable(keyspace, view.name) as TableDescriptor, "totals")
}

/** Checks the result of any schema statement. Throws InvalidRequestError if it uses entries that a view lacks. */
export function checkTotals(keyspace: KeyspaceDescriptor): void {
  for (const table of keyspace.tables) {
    if (table.unstored === undefined) continue
    const reason = useOfEntries(keyspace, table)
    if (reason !== null) throw needsEntries(ownerOf(table, lookupOf(keyspace)), reason)
  }
}

/** Names what, apart from its query, needs the entries of a view. */
export function useOfEntries(keyspace: KeyspaceDescriptor, view: TableDescriptor): string | null {
  if (view.view === null || view.view.copy === "predecessor") return null
  const byId = lookupOf(keyspace)
  if (!isImmediate(view)) return "it is deferred or refreshed, and totals follow every write"
  const index = view.view.indexes?.find(({ table }) => table !== undefined)
  if (index !== undefined) return `it has the index ${index.name}`
  const results = keyspace.tables.filter(({ stage }) => stage?.source === view.id)
  const ids = new Set([view, ...results].map(({ id }) => id))
  const reader = keyspace.tables.find(
    (each) =>
      each.view?.copy !== "predecessor" &&
      sourceIdsOf(each).some((id) => ids.has(id)) &&
      ownerOf(each, byId).id !== ownerOf(view, byId).id,
  )
  return reader === undefined ? null : `the view ${ownerOf(reader, byId).name} selects from it`
}

function needsEntries({ keyspace, name }: TableDescriptor, reason: string): InvalidRequestError {
  return new InvalidRequestError(
    `Materialized view ${keyspace}.${name} needs aggregation = 'entries', because ${reason}`,
  )
}
