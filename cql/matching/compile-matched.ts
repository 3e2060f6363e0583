// Query rewrite for any view. A query that has been refused is compared with the queries of the views that have
// `query_rewrite`, and is compiled as a SELECT on each view that matches. Each request then chooses one of them
// (coordinator/statements/rewrite-choice.ts).
//
// cql/rewrite comes first. It handles only CQL and simple views, but also queries that their table can answer.
import { dialectOf } from "../../data/dialect.ts"
import type { ColumnSchema, TableSchema, ViewSemantics } from "../../data/schema.ts"
import { typeName } from "../../data/types/type-name.ts"
import { EmptyKeyError, InvalidRequestError, RequestError, SyntaxError } from "../errors.ts"
import type { SelectStatement } from "../language/ast-dml.ts"
import { type SqlSelect, parseSqlSelect } from "../language/parse-sql-select.ts"
import { tablesIn } from "../language/query-tree.ts"
import type { Prepared } from "../plan.ts"
import type { BoundValues } from "../request.ts"
import type { SelectPlan } from "../select/run/select-plan.ts"
import { orderValues } from "../terms/bind-variables.ts"
import { findTable } from "../terms/find-table.ts"
import type { CompileContext } from "../terms/term.ts"
import { checkDefinitionSize } from "../views/limits.ts"
import { KEEP_NULLS } from "../views/place/warning-texts.ts"
import type { Select } from "../views/query/query.ts"
import { boundKeys } from "../where/select-targets.ts"
import { parseCqlQuery, selectorNames, usesAnalyzer } from "./cql-query.ts"
import { mayLoseNulls } from "./lost-nulls.ts"
import { match } from "./match.ts"
import { queryNeeds } from "./query-needs.ts"
import { hasEqualForms, orRefusal, queryOfView, resolvedQuery, rewritingViews } from "./resolved-queries.ts"
import { EXPLAIN_METADATA } from "../explain/explain-rows.ts"
import { auditSubjectOf } from "../audit-subject.ts"
import { isImmediate, isSynchronous } from "../../data/view-maintenance.ts"
import { isUnstored } from "../../data/view-totals.ts"
import { lookupIn, upstreamOf } from "../../data/stages.ts"

interface Match {
  readonly query: Select
  readonly statement: SelectStatement
  readonly warnings: readonly string[]
}

/** `refusal` is the statement's error without views. Returns an error if no view can answer. Throws RequestError. */
export function compileMatched(
  text: string,
  refusal: RequestError,
  context: CompileContext,
  compile: (statement: SelectStatement, tokenCount: number, warnings: readonly string[]) => Prepared,
): Prepared | RequestError {
  if (context.functions.hasViewExtensions !== true || rewritingViews(context.schema).length === 0) return refusal
  const parsed = orRefusal(() => parse(text, context))
  if (parsed instanceof RequestError) return refusal
  const { sources, tokenCount, markerCount } = parsed
  const inCql = parseCqlQuery(text, context)
  if (inCql !== null && usesAnalyzer(inCql, context)) return refusal
  const names = inCql === null ? [] : selectorNames(inCql, context)
  const attempts = matchesOf(parsed, sources, names, context).map((each) =>
    orRefusal(() => ({ ...each, prepared: compile(each.statement, tokenCount, each.warnings) })),
  )
  const usable = attempts.flatMap((each) =>
    each instanceof RequestError || !isUsable(each.prepared, markerCount) ? [] : each,
  )
  const compiled = usable.filter((each) => inCql === null || !needsFiltering(each.prepared, each.statement))
  // The first view decides the result's types, so it should be one that can serve most consistency levels.
  const [first] = compiled.sort((a, b) => rankOf(b.prepared) - rankOf(a.prepared))
  if (first === undefined) {
    if (refusal instanceof SyntaxError && attempts[0] instanceof RequestError) throw attempts[0]
    if (usable[0] === undefined || refusal.message.includes("ALLOW FILTERING")) return refusal
    const { keyspace, name } = usable[0].statement.table
    return new InvalidRequestError(
      `${refusal.message}. Materialized view ${keyspace}.${name} is not used: it needs ALLOW FILTERING`,
    )
  }
  const { query, statement, prepared } = first
  const alike = compiled.map((each) => each.prepared).filter((each) => interfaceOf(each) === interfaceOf(prepared))
  const plan = prepared.plan as SelectPlan
  plan.matches = {
    plans: alike.map((each) => ({ plan: each.plan as SelectPlan, covers: (values) => !readsEmptyKey(each, values) })),
    rejection: refusal instanceof SyntaxError ? "Only a materialized view can answer this query" : refusal.message,
  }
  const read: Prepared = {
    ...prepared,
    rewritten: statement,
    tokenCount: tokenCount * alike.length,
    needs: { ...prepared.needs, ...queryNeeds(query, sources, context.schema) },
    auditSubject: { ...prepared.auditSubject, targets: sources.map(({ keyspace, name }) => ({ keyspace, name })) },
  }
  return parsed.isExplained ? explained(read, plan, statement) : read
}

function parse(text: string, context: CompileContext): SqlSelect & { readonly sources: readonly TableSchema[] } {
  const parsed = parseSqlSelect(text, dialectOf(context.functions))
  const { definition } = parsed
  checkDefinitionSize(definition)
  const keyspace = context.keyspace ?? definition.baseTable.keyspace
  const sources = tablesIn(definition.query).map((name) => findTable(name, { ...context, keyspace }))
  return { ...parsed, sources: [...new Set(sources)] }
}

function matchesOf(
  { definition, clauses }: SqlSelect,
  sources: readonly TableSchema[],
  names: readonly string[],
  { schema }: CompileContext,
): Match[] {
  const queries: Partial<Record<ViewSemantics, Select | RequestError>> = {}
  return rewritingViews(schema).flatMap((view) => {
    const { keyspace, name, semantics } = view
    if (sources.some((source) => source.keyspace !== keyspace)) return []
    // A view on a refreshed view may be updated from that view's table, and then has rows that its source does not show.
    const followed = upstreamOf(view.descriptor, lookupIn(schema)).map(({ id }) => id)
    if (sources.some((source) => !isImmediate(source) && !followed.includes(source.id))) return []
    const query = (queries[semantics] ??= orRefusal(() => resolvedQuery(definition, view, schema)))
    const ofView = queryOfView(view, schema)
    if (query instanceof RequestError || ofView instanceof RequestError) return []
    const columns = query.columns.map((each, at) => ({ ...each, name: names[at] ?? each.name }))
    const remainder = match({ ...query, columns }, ofView)
    if (remainder === null) return []
    const { nonNullTerms } = ofView
    const warnings = nonNullTerms !== null && mayLoseNulls(query, nonNullTerms) ? [nullRowsWarning(view)] : []
    return { query, statement: { ...clauses, ...remainder, table: { keyspace, name } }, warnings }
  })
}

/** The reader did not name the view, and so has not seen the warnings of its CREATE. */
function nullRowsWarning({ keyspace, name }: TableSchema): string {
  return (
    `Materialized view ${keyspace}.${name} has the semantics 'cql', so the result can lack rows with a null in a term ` +
    `that the query groups, ranks or joins by. ${KEEP_NULLS}, or write IS NOT NULL in the view and the query to confirm`
  )
}

function isUsable({ plan, bindVariables }: Prepared, markerCount: number): boolean {
  // A marker in a column of a subquery gets no type if that column is unused.
  if (Object.keys(bindVariables).length < markerCount) return false
  const { table, where } = (plan as SelectPlan).definition
  // A lookup by bytes would miss the rows that have 1.50 for 1.5.
  const isByBytes = (column: ColumnSchema): boolean =>
    hasEqualForms(column) && table.view?.equalForms?.joined.includes(column.id) !== true
  return !(where.keys !== null && table.semantics === "cql" && table.partitionKey.some(isByBytes))
}

/** CQL clients omit ALLOW FILTERING to rule filtering out, and filtering a view costs as much as filtering its table. */
function needsFiltering({ plan }: Prepared, statement: SelectStatement): boolean {
  const { where, filtersImplicitly, groupFilter } = (plan as SelectPlan).definition
  const scansGroups =
    groupFilter !== null && where.keys === null && statement.where.length > 0 && !statement.allowFiltering
  return filtersImplicitly || scansGroups
}

/** A view with the semantics 'cql' rejects an empty key, although the query may match rows that have that value. */
function readsEmptyKey({ plan, bindVariables }: Prepared, values: BoundValues): boolean {
  const { table, lookup } = (plan as SelectPlan).definition
  const { keys } = lookup
  if (keys === null || table.semantics !== "cql") return false
  return orRefusal(() => boundKeys(keys, null, orderValues(values, bindVariables), table)) instanceof EmptyKeyError
}

function rankOf({ plan }: Prepared): number {
  const { table, definition } = plan as SelectPlan
  const currency = Number(isImmediate(table)) + Number(isSynchronous(table) || isUnstored(table))
  return 2 * currency + Number(definition.where.keys !== null)
}

/** Views can stand in for each other only if they look alike to the client and to the checks of permissions and guardrails. */
function interfaceOf({ plan, bindVariables, resultMetadata, userFunctions }: Prepared): string {
  const { table, definition } = plan as SelectPlan
  const columns = [...bindVariables, ...(resultMetadata?.columns ?? [])].map(({ name, type }) => [name, typeName(type)])
  return JSON.stringify([table.semantics, definition.filtersImplicitly, columns, userFunctions])
}

function explained(read: Prepared, plan: SelectPlan, statement: SelectStatement): Prepared {
  const rewritten = { kind: "explain", explained: statement } as const
  return {
    ...read,
    rewritten,
    clauses: undefined,
    plan: { kind: "explain", statement, explained: plan, filtering: null, misfits: [] },
    resultMetadata: EXPLAIN_METADATA,
    auditSubject: { ...auditSubjectOf(rewritten, null), targets: read.auditSubject.targets },
  }
}
