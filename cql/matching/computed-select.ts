// A SELECT that an ordinary read refuses is computed like PREVIEW, if it names a view that Cassandra would refuse. A view
// with `query_rewrite` that matches it comes first, and the computation serves the requests that cannot use that view.
import { dialectOf } from "../../data/schema/dialect.ts"
import { rewriteOrderOf } from "../../data/views/rewrite-order.ts"
import { typeName } from "../../data/types/type-name.ts"
import { RequestError, orRefusal } from "../errors.ts"
import type { PreviewStatement } from "../language/ast.ts"
import type { TableName } from "../language/ast-dml.ts"
import { parseSqlSelect } from "../language/parse-sql-select.ts"
import { tablesIn } from "../language/query-tree.ts"
import { tablesOfSql } from "../language/sql-fallback.ts"
import type { Prepared, PreviewPlan } from "../plan.ts"
import type { SelectPlan } from "../select/run/select-plan.ts"
import { isExtendedView } from "../select/sql-reads.ts"
import type { CompileContext } from "../terms/term.ts"
import { freeze } from "../values/types.ts"
import { parseCqlQuery, selectorNames } from "./cql-query.ts"

/** `matched` is the statement after query rewrite, and is returned if it cannot be computed. Throws RequestError. */
export function compileComputed(
  text: string,
  matched: Prepared | null,
  context: CompileContext,
  prepare: (statement: PreviewStatement, tokenCount: number) => Prepared,
): Prepared | null {
  const { schema, functions } = context
  if (functions.hasViewExtensions !== true) return matched
  const parsed = orRefusal(() => parseSqlSelect(text, dialectOf(functions)))
  const names: TableName[] = parsed instanceof RequestError ? tablesOfSql(text) : tablesIn(parsed.definition.query)
  const keyspace = context.keyspace ?? names[0]?.keyspace ?? null
  const named = names.flatMap((each) => schema.table(each.keyspace ?? keyspace ?? "", each.name) ?? [])
  if (!named.some((table) => isExtendedView(table, schema))) return matched
  if (parsed instanceof RequestError) throw parsed
  const match = matched && ((matched.plan.kind === "explain" ? matched.plan.explained : matched.plan) as SelectPlan)
  // A view that has the option without `rewriteOrder` always decides what the query means.
  const isReleased = match !== null && rewriteOrderOf(match.table) === 0
  const definition = { ...parsed.definition, view: { keyspace, name: "query" } }
  const inCql = parseCqlQuery(text, context)
  const resultNames = inCql === null ? [] : selectorNames(inCql, context)
  const compile = (): Prepared =>
    prepare({ ...parsed, kind: "preview", isSelect: true, definition, resultNames }, parsed.tokenCount)
  if (matched === null || match === null) return compile()
  const computed = orRefusal(compile)
  if (computed instanceof RequestError) return matched
  const isAlike = match.table.semantics === "sql" && typesOf(matched) === typesOf(computed)
  if (!isAlike) return isReleased ? matched : computed
  if (parsed.isExplained) return matched
  const { bindVariables, resultMetadata, partitionKeyIndexes } = isReleased ? matched : computed
  const declared = { bindVariables, resultMetadata, partitionKeyIndexes }
  return { ...matched, ...declared, needs: computed.needs, plan: { ...(computed.plan as PreviewPlan), matched } }
}

function typesOf({ bindVariables, resultMetadata }: Prepared): string {
  return [...bindVariables, ...(resultMetadata?.columns ?? [])].map(({ type }) => typeName(freeze(type))).join()
}
