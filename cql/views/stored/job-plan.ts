// Compiles REPAIR, PRUNE and REFRESH MATERIALIZED VIEW. They start a view job, a
// cluster-wide operation on one view (docs/views/monitoring.md). Its scope is the token ranges and clustering
// slices that WHERE limits it to.
import { shownName } from "../../../data/schema/logical-schema.ts"
import type { TableSchema } from "../../../data/schema/schema.ts"
import { rowsTable } from "../../../data/schema/shown-table.ts"
import { FULL_RANGE, tokenBefore, tokenOf, unwrap } from "../../../data/ring/token.ts"
import { nativeType } from "../../../data/types/type-name.ts"
import { viewScope } from "../../../data/views/view-scope.ts"
import { InvalidRequestError } from "../../errors.ts"
import type { ViewJobStatement } from "../../language/ast-dml.ts"
import type { Relation } from "../../language/ast-relations.ts"
import type { ViewJobPlan } from "../../plan.ts"
import type { ColumnSpecification } from "../../metadata.ts"
import { boundKeys, boundSlices, boundTokenRange } from "../../where/select-targets.ts"
import { compileWhere } from "../../where/select-where.ts"
import { orderValues } from "../../terms/bind-variables.ts"
import { durationMs } from "../../values/duration-text.ts"
import { findTable } from "../../terms/find-table.ts"
import { resultMetadata } from "../../terms/result-metadata.ts"
import type { CompileContext } from "../../terms/term.ts"
import { hasParts } from "../../../data/views/view-parts.ts"
import { hasHiddenTables, isImmediate, maintenanceOf } from "../../../data/views/view-maintenance.ts"
import { awaitsRefresh } from "./outdated-views.ts"
import { withWrappedKeys } from "../../select/wrapped-columns.ts"

const JOB_TIMEOUT_MS = 3_600_000
const MAX_TIMEOUT_MS = 86_400_000
const MAX_CONCURRENCY = 1024
const MAX_RATE = 0x7fffffff
/** The size limit of a job's scope, which is stored in the Raft log of cluster metadata. It allows about 600 keys. */
const MAX_SCOPE_BYTES = 64 * 1024

/** The row that a job statement returns has a subset of the columns of system_views.view_jobs. */
export const JOB_RESULT = jobResult(["checked", "missing", "ghost", "stale", "hiding", "unsettled", "omitted"])
/** The row of a REFRESH with a time range. */
export const RANGE_RESULT = jobResult(["checked", "added", "corrected", "left_alone"])

/** Compiles a view job statement. Throws InvalidRequestError. */
export function compileViewJob(statement: ViewJobStatement, context: CompileContext): ViewJobPlan {
  const { action, limits, where, isDryRun, isComplete } = statement
  const view = findView(statement.view, context)
  const base = context.schema.tableById(view.view?.baseTable ?? 0) as TableSchema
  const timeoutMs = timeoutOf(limits.timeout, JOB_TIMEOUT_MS)
  const settings = {
    isDryRun,
    isComplete,
    ...(limits.concurrency === undefined
      ? {}
      : { concurrency: positive("CONCURRENCY", limits.concurrency, MAX_CONCURRENCY) }),
    ...(limits.rate === undefined ? {} : { rowsPerSecond: positive("RATE", limits.rate, MAX_RATE) }),
  }
  return {
    kind: "viewJob",
    action,
    view,
    buildsVersion: buildsVersion(statement, view),
    timeoutMs,
    settings,
    scope: where.length === 0 ? () => null : compileScope(view, base, where, context),
  }
}

export function findView(name: ViewJobStatement["view"], context: CompileContext): TableSchema {
  const view = findTable(name, context)
  if (view.view === null) throw new InvalidRequestError(`${view.keyspace}.${view.name} is not a materialized view`)
  return view
}

export function timeoutOf(text: string | undefined, defaultMs: number): number {
  const timeoutMs = text === undefined ? defaultMs : durationMs(text)
  if (timeoutMs === null || timeoutMs > MAX_TIMEOUT_MS) throw new InvalidRequestError("TIMEOUT must be at most 24h")
  return timeoutMs
}

function buildsVersion(
  { action, isConcurrent, isDryRun, where, limits }: ViewJobStatement,
  view: TableSchema,
): boolean {
  const changesRows = !isDryRun && (action === "refresh" || !maintenanceOf(view).isDeferred)
  if (action === "refresh" && !isDryRun && where.length === 0 && awaitsRefresh(view.descriptor)) return true
  if (isConcurrent !== true && !(changesRows && hasHiddenTables(view) && !isImmediate(view))) return false
  if (!isDryRun && where.length === 0 && limits.concurrency === undefined) return true
  throw new InvalidRequestError(
    `This statement builds a new version of ${view.keyspace}.${view.name}, so it cannot have WHERE, CONCURRENCY or DRY RUN`,
  )
}

function positive(name: string, text: string, max: number): number {
  const value = Number(text)
  if (value < 1 || value > max) throw new InvalidRequestError(`${name} must be from 1 to ${max}`)
  return value
}

/**
 * Compiles the WHERE clause into a function that returns the job's scope. The conditions apply to the view's key,
 * unless they name the partition key of the base table and not that of the view.
 */
function compileScope(
  view: TableSchema,
  base: TableSchema,
  relations: readonly Relation[],
  context: CompileContext,
): ViewJobPlan["scope"] {
  const named = new Set(
    relations.flatMap((relation) =>
      "column" in relation ? [relation.column] : "columns" in relation ? relation.columns : [],
    ),
  )
  const isNamed = (name: string, { view: each }: TableSchema): boolean =>
    named.has(name) || each?.wrappedColumns?.some(({ key, column }) => key === name && named.has(column)) === true
  const isKeyed = (each: TableSchema): boolean => each.partitionKey.every(({ name }) => isNamed(name, each))
  const isCombined = hasParts(view.view)
  const table = isCombined ? rowsTable(view) : !isKeyed(view) && isKeyed(base) ? base : view
  const onKey = withWrappedKeys(table, relations, { allowsNulls: true })
  const where = compileWhere(table, onKey, { allowFiltering: true }, { ...context, table })
  // The partition key is all that a view's parts are sure to share.
  if (isCombined && where.clustering.length + where.filters.length + where.conditions.length > 0) {
    throw new InvalidRequestError(`WHERE must give the partition key or a token range of ${view.name}`)
  }
  if (where.filters.length + where.conditions.length > 0 || where.usesIndex) {
    throw new InvalidRequestError(
      `WHERE must give the partition key or a token range of ${view.name} or of ${shownName(base)}, and may add clustering columns in their order`,
    )
  }
  return (given) => {
    const values = orderValues(given, context.variables.specifications())
    const range = where.token === null ? FULL_RANGE : boundTokenRange(where.token, values)
    const tokens = where.keys === null ? null : boundKeys(where.keys, range, values, table).map(tokenOf)
    const ranges = range === null ? [] : (tokens?.map((end) => ({ start: tokenBefore(end), end })) ?? unwrap(range))
    const scope = viewScope(table === base ? "base" : "view", ranges, boundSlices(table, where.clustering, values))
    if (JSON.stringify(scope).length > MAX_SCOPE_BYTES)
      throw new InvalidRequestError("Too many keys for one job: give fewer, or a token range")
    return scope
  }
}

function jobResult(counts: readonly string[]): ReturnType<typeof resultMetadata> {
  const column = (name: string, type: "text" | "double" | "bigint"): ColumnSpecification => ({
    keyspace: "system_views",
    table: "view_jobs",
    name,
    type: nativeType(type),
  })
  const status = [column("job_id", "text"), column("state", "text"), column("progress_percent", "double")]
  return resultMetadata([...status, ...counts.map((name) => column(name, "bigint"))])
}
