// A view that is split into stages keeps its query as one text (views/resolve/query-text.ts). A change to a table's columns can make a
// name in that text ambiguous or undefined, or make it mean a column instead of an alias. The view would keep working,
// but DESCRIBE would no longer recreate it. So the text is compiled before and after each such change.
import { canonicalJson } from "../../data/canonical-json.ts"
import type { KeyspaceDescriptor, Schema, SchemaDescriptor, TableDescriptor } from "../../data/schema.ts"
import { upstreamOf } from "../../data/stages.ts"
import { InvalidRequestError, RequestError } from "../errors.ts"
import type { FunctionContext } from "../functions/context.ts"
import type { CreateViewStatement } from "../language/ast-schema.ts"
import { parseStatement } from "../language/parse.ts"
import { takeName } from "../views/plan/selection.ts"
import { findKeyspace, withKeyspace } from "../catalog/edit.ts"
import { tableWithId } from "../views/stored/dependencies.ts"
import { createView } from "./view.ts"
import { semanticsOf } from "../../data/view-semantics.ts"
import { columnListText } from "../views/stored/from-text.ts"

interface Context {
  readonly schema: Schema
  readonly descriptor: SchemaDescriptor
  readonly nowMicros: number
  readonly functions: FunctionContext
}

/** `after` is the keyspace with the changed columns of `table`. Throws InvalidRequestError. */
export function checkQueryTexts(table: TableDescriptor, after: KeyspaceDescriptor, context: Context): void {
  for (const owner of after.tables) {
    if (owner.view?.queryText === undefined || owner.view.partOf !== undefined) continue
    if (!upstreamOf(owner, (id) => tableWithId(after, id)).some(({ id }) => id === table.id)) continue
    const old = meaningOf(owner, context)
    const current = meaningOf(owner, { ...context, descriptor: withKeyspace(context.descriptor, after) })
    if (old instanceof RequestError || current === old) continue
    const effect = current instanceof RequestError ? `be invalid (${current.message})` : "have another meaning"
    throw new InvalidRequestError(
      `Cannot alter table ${table.name}, because the query of materialized view ${owner.name} would ${effect}: ` +
        "drop the view, and create it again afterwards",
    )
  }
}

/** Returns the resolved expressions of all the views that the query would create now, or the reason why it fails. */
function meaningOf(
  { keyspace, uuid, view }: TableDescriptor,
  { schema, descriptor, nowMicros, functions }: Context,
): string | RequestError {
  const tablesOf = (all: SchemaDescriptor): readonly TableDescriptor[] => findKeyspace(all, keyspace)?.tables ?? []
  const name = takeName("recreated", "x", new Set(tablesOf(descriptor).map((each) => each.name)))
  try {
    const text = `CREATE MATERIALIZED VIEW ${name}${columnListText(view)} AS ${view?.queryText} WITH semantics = '${semanticsOf(view)}'`
    const statement = parseStatement(text, () => true)
    const create = createView(statement as CreateViewStatement, keyspace, { ...functions, hasViewExtensions: true })
    const { next } = create(schema, descriptor, nowMicros, () => uuid)
    const created = tablesOf(next).filter(({ id }) => id >= descriptor.nextTableId)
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
