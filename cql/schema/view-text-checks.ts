// A view that is split into stages keeps its query as one text (views/resolve/query-text.ts). A change to a table's columns can make a
// name in that text ambiguous or undefined, or make it mean a column instead of an alias. The view would keep working,
// but DESCRIBE would no longer recreate it. So the text is compiled before and after each such change, and
// is made more explicit if that keeps its meaning.
import { canonicalJson } from "../../data/support/canonical-json.ts"
import type { KeyspaceDescriptor, Schema, SchemaDescriptor, TableDescriptor } from "../../data/schema/schema.ts"
import { upstreamOf } from "../../data/views/stages.ts"
import { InvalidRequestError, RequestError } from "../errors.ts"
import type { FunctionContext } from "../functions/context.ts"
import type { CreateViewStatement } from "../language/ast-schema.ts"
import { parseStatement } from "../language/parse.ts"
import { findKeyspace, withKeyspace, withTables } from "../catalog/edit.ts"
import { lookupOf, tableWithId } from "../views/stored/dependencies.ts"
import { createView } from "./view.ts"
import { translation } from "../views/translate/translate.ts"
import { columnListText } from "../views/stored/from-text.ts"
import { isHidden } from "../../data/schema/logical-schema.ts"
import { quoteIdentifier } from "../../data/types/type-name.ts"
import { withFields } from "../views/draft.ts"
import { withNamesFreed } from "../views/stored/versions.ts"
import { resolvedFor } from "./ddl-context.ts"
import { withNamesSpelledOut } from "./query-edits.ts"

interface Context {
  readonly schema: Schema
  readonly descriptor: SchemaDescriptor
  readonly nowMicros: number
  readonly functions: FunctionContext
}

/** `after` is the keyspace with the changed columns of `table`. Throws InvalidRequestError. */
export function withValidQueryTexts(
  table: TableDescriptor,
  after: KeyspaceDescriptor,
  context: Context,
  views: readonly TableDescriptor[] = after.tables,
): KeyspaceDescriptor {
  const descriptor = withKeyspace(context.descriptor, after)
  const later = { ...context, descriptor, schema: resolvedFor(descriptor, after.name, context) }
  const names = new Set(table.columns.map(({ name }) => name))
  const added = tableWithId(after, table.id).columns.flatMap(({ name }) => (names.has(name) ? [] : name))
  const edited = views.flatMap((view) => {
    const owner = tableWithId(after, view.id)
    const text = isHidden(owner) ? undefined : owner.view?.queryText
    if (text === undefined || !upstreamOf(owner, lookupOf(after)).some(({ id }) => id === table.id)) return []
    const [old, current] = [meaningOf(owner, text, context), meaningOf(owner, text, later)]
    if (old instanceof RequestError || current === old) return []
    const queryText = withNamesSpelledOut(text, added, (each) => meaningOf(owner, each, context) === old)
    if (meaningOf(owner, queryText, later) === old) return withFields(owner, { queryText })
    const effect = current instanceof RequestError ? `be invalid (${current.message})` : "have another meaning"
    throw new InvalidRequestError(
      `Cannot alter table ${table.name}, because the query of materialized view ${owner.name} would ${effect}: ` +
        "change it first with CREATE OR REPLACE MATERIALIZED VIEW",
    )
  })
  return withTables(after, edited)
}

/** Returns the resolved expressions of all the views that the query would create now, or the reason why it fails. */
function meaningOf(
  owner: TableDescriptor,
  queryText: string,
  { schema, descriptor, nowMicros, functions }: Context,
): string | RequestError {
  const { keyspace, name, uuid, view } = owner
  const stored = findKeyspace(descriptor, keyspace) as KeyspaceDescriptor
  const tables = withNamesFreed(stored, [owner])
  try {
    const query = view?.semantics === "sql" ? queryText : translation(queryText, owner, stored)
    const text = `CREATE MATERIALIZED VIEW ${quoteIdentifier(name)}${columnListText(view)} AS ${query} WITH semantics = 'sql'`
    const statement = parseStatement(text, () => true)
    const create = createView(statement as CreateViewStatement, keyspace, { ...functions, hasViewExtensions: true })
    const { next } = create(schema, withKeyspace(descriptor, tables), nowMicros, () => uuid)
    const created = (findKeyspace(next, keyspace) as KeyspaceDescriptor).tables.filter(
      ({ id }) => id >= descriptor.nextTableId,
    )
    return canonicalJson(created.map(expressionsOf))
  } catch (error) {
    if (error instanceof RequestError) return error
    throw error
  }
}

function expressionsOf({ view }: TableDescriptor): object {
  const { written, whereClause, groups, ranking } = view ?? {}
  return { written, whereClause, selectors: groups?.selectors, having: groups?.having, filter: ranking?.filterText }
}
