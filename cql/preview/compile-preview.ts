// Compiles PREVIEW as CREATE MATERIALIZED VIEW, into a schema that only the plan knows, and a SELECT of that view.
import { resolveSchema } from "../../data/resolve-schema.ts"
import { FIRST_USER_TABLE, type KeyspaceSchema, type TableSchema } from "../../data/schema.ts"
import { defaultSemantics, withDefaultSemantics } from "../../data/view-semantics.ts"
import { InvalidRequestError } from "../errors.ts"
import { evaluatorOf } from "../expressions/computation.ts"
import type { PreviewStatement } from "../language/ast.ts"
import type { SelectStatement } from "../language/ast-dml.ts"
import type { CreateViewStatement } from "../language/ast-schema.ts"
import { parseStored } from "../language/parse.ts"
import { tablesIn } from "../language/query-tree.ts"
import type { PreviewPlan } from "../plan.ts"
import { createView } from "../schema/view.ts"
import { compileSelect } from "../select/select.ts"
import { findTable } from "../terms/find-table.ts"
import type { CompileContext } from "../terms/term.ts"
import { checkDefinitionSize } from "../views/limits.ts"
import { dependsOnMasked } from "./masked-uses.ts"
import { isRefreshed } from "../../data/view-maintenance.ts"

/** Above the id of every stored table. It is fixed because paging states hold it. */
const FIRST_ID = 0x3fff0000
const NO_UUID = "00000000-0000-0000-0000-000000000000"

/** Throws RequestError. */
export function compilePreview({ definition }: PreviewStatement, context: CompileContext): PreviewPlan {
  const { functions } = context
  if (functions.hasViewExtensions !== true)
    throw new InvalidRequestError("PREVIEW needs materialized_view_extensions_enabled")
  checkDefinitionSize(definition)
  const { keyspace } = findTable(definition.baseTable, {
    ...context,
    keyspace: definition.view.keyspace ?? context.keyspace,
  })
  const sources = tablesIn(definition.query).map((table) => findTable(table, { ...context, keyspace }))
  if (sources.some(({ id }) => id < FIRST_USER_TABLE))
    throw new InvalidRequestError("PREVIEW cannot read system tables")
  let { name } = definition.view
  for (let n = 1; context.schema.table(keyspace, name) !== null; n++) name = `preview${n}`
  const view = { keyspace, name }
  const properties = definition.properties.filter((each) => each.name === "semantics")
  const { schema, warnings } = schemaWith({ ...definition, view, properties }, keyspace, context)
  const all: TableSchema[] = [...(schema.keyspaces.get(keyspace) as KeyspaceSchema).tables.values()]
  // The stored result of a refreshed view lags behind each refresh, so it is computed too.
  const isOfRefreshed = ({ descriptor: { stage } }: TableSchema): boolean =>
    stage?.isForIndexes !== true && sources.some((source) => source.id === stage?.source && isRefreshed(source))
  const tables = all.filter((each) => each.id >= FIRST_ID || isOfRefreshed(each)).sort((a, b) => a.id - b.id)
  const query = { ...(parseStored("SELECT * FROM t") as SelectStatement), table: view }
  const select = compileSelect(query, { ...context, schema })
  return {
    kind: "preview",
    sources,
    schema,
    tables,
    warnings,
    select,
    resultMetadata: select.resultMetadata,
    dependsOnMasked: tables.some((table) => dependsOnMasked(table, schema)),
  }
}

function schemaWith(
  definition: CreateViewStatement,
  name: string,
  { schema, functions }: CompileContext,
): Pick<PreviewPlan, "schema" | "warnings"> {
  const { tables, types, ...rest } = schema.keyspaces.get(name) as KeyspaceSchema
  const keyspace = {
    ...rest,
    tables: [...tables.values()].map(({ descriptor }) => descriptor),
    types: [...types.values()],
  }
  const before = withDefaultSemantics({ keyspaces: [keyspace], nextTableId: FIRST_ID }, defaultSemantics(schema))
  const { next, warnings } = createView(definition, name, functions, true)(
    schema,
    before,
    functions.nowMicros(),
    () => NO_UUID,
  )
  const others = [...schema.keyspaces.values()].filter((each) => each.name !== name)
  return { schema: resolveSchema(next, others, evaluatorOf, schema), warnings }
}
