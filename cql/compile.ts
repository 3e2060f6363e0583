// Compiles CQL text into a plan: parses it, then passes the syntax tree to the compiler for that kind of statement.
import { dialectOf } from "../data/schema/dialect.ts"
import { md5 } from "../runtime/pure.ts"
import type { Schema } from "../data/schema/schema.ts"
import { auditSubjectOf } from "./audit-subject.ts"
import { InvalidRequestError, RequestError, orRefusal } from "./errors.ts"
import type { FunctionContext } from "./functions/context.ts"
import type { Statement } from "./language/ast.ts"
import type { SelectStatement, TruncateStatement } from "./language/ast-dml.ts"
import { parseCounted } from "./language/parse.ts"
import type { Plan, Prepared } from "./plan.ts"
import { compileBatch, compileModification } from "./writes/batch.ts"
import { needsOf } from "./roles/needs.ts"
import { BindVariables } from "./terms/bind-variables.ts"
import { ConditionalPlan } from "./writes/cas-plan.ts"
import { compileDescribe } from "./describe/describe.ts"
import { compileExplain } from "./explain/compile-explain.ts"
import { EXPLAIN_METADATA } from "./explain/explain-rows.ts"
import { acceptsSql, findTable } from "./terms/find-table.ts"
import { compileDdl } from "./lifecycle/compile-ddl.ts"
import { compileWithRewrites } from "./rewrite/query-rewrite.ts"
import { compileSelect } from "./select/select.ts"
import { SelectPlan } from "./select/run/select-plan.ts"
import { compileSubscribe } from "./subscribe/compile-subscribe.ts"
import type { CompileContext } from "./terms/term.ts"
import { compileRangeRefresh } from "./fills/refresh-range.ts"
import { compileViewJob } from "./views/stored/job-plan.ts"
import type { ModificationPlan } from "./writes/write-plan.ts"
import { refuseReadOnly } from "./writes/write-table.ts"
import { compileRequestClauses } from "./terms/request-clauses.ts"
import type { AcceptsSql } from "./language/sql-fallback.ts"
import { qualifiesColumns } from "./select/sql-reads.ts"
import { compileTransaction } from "./transactions/compile-transaction.ts"
import { compilePreview } from "./preview/compile-preview.ts"
import { whyClosed } from "../data/schema/table-loads.ts"
import { compileViewWait } from "./views/stored/wait-plan.ts"
import { type Refusal, compileMatched } from "./matching/compile-matched.ts"
import { asksForSql, withCure } from "./language/cures.ts"
import { withWorkBudget } from "./language/work-budget.ts"
import { compileComputed } from "./matching/computed-select.ts"

/**
 * Compiles one statement against a schema. Throws SyntaxError, InvalidRequestError or another RequestError.
 *
 * - `keyspace` is the session's current keyspace.
 * - `functions` supplies the clock and randomness for functions such as now(). It is one object for the life of the
 *   node.
 * - `hidesMasked` compiles the plan for clients that see masked values instead of the real values of masked columns.
 */
export function compileStatement(
  text: string,
  schema: Schema,
  keyspace: string | null,
  functions: FunctionContext,
  hidesMasked = false,
): Prepared {
  const context: CompileContext = { schema, keyspace, variables: new BindVariables(), functions, hidesMasked }
  return withWorkBudget(() => compileText(text, context), text.length)
}

function compileText(text: string, context: CompileContext): Prepared {
  const { functions } = context
  const dialect = dialectOf(functions)
  const accepts: AcceptsSql = (table, asQualifier) =>
    table !== null && asQualifier === true ? qualifiesColumns(table, context) : acceptsSql(table, context)
  const written = orRefusal(() => {
    const { statement, tokenCount } = parseCounted(text, accepts, dialect)
    return prepare(text, statement, tokenCount, context)
  })
  const refusal = written instanceof RequestError ? { error: written, lookups: [] } : refusalIn(written.plan)
  if (refusal === null) return written as Prepared
  const matched = orRefusal(() =>
    compileMatched(text, refusal, context, (statement, tokenCount, standIn) =>
      prepare(text, statement, tokenCount, { ...context, variables: new BindVariables(), standIn }),
    ),
  )
  const computed = orRefusal(() =>
    compileComputed(text, matched instanceof RequestError ? null : matched, context, (statement, tokenCount) =>
      prepare(text, statement, tokenCount, { ...context, variables: new BindVariables() }),
    ),
  )
  if (computed !== null && !(computed instanceof RequestError)) return computed
  if (!(matched instanceof RequestError)) return matched
  if (!(written instanceof RequestError)) return written
  if (computed !== null && asksForSql(written)) throw computed
  throw functions.hasViewExtensions === true ? withCure(matched, text, dialect) : matched
}

/** A query that its table refuses still compiles in EXPLAIN, or as a lookup in simple views. */
function refusalIn(plan: Plan): Refusal | null {
  if (plan.kind === "explain") {
    const rejection = plan.filtering?.rejection ?? null
    return rejection === null ? refusalIn(plan.explained) : { error: new InvalidRequestError(rejection), lookups: [] }
  }
  if (plan.kind !== "read" || plan.rewriting === undefined || plan.rewriting.rejection === null) return null
  const { rejection, rewrites } = plan.rewriting
  return { error: new InvalidRequestError(rejection), lookups: rewrites.map((each) => each.plan.table) }
}

function prepare(text: string, statement: Statement, tokenCount: number, context: CompileContext): Prepared {
  const { schema, keyspace, functions } = context
  const clauses = compileRequestClauses(statement, context)
  const plan = compilePlan(statement, context)
  const needs = needsOf(statement, plan, context)
  const [closed] =
    plan.kind === "truncate" ? [] : needs.tables.flatMap(({ table }) => whyClosed(table.descriptor) ?? [])
  if (closed !== undefined) throw new InvalidRequestError(closed)
  return {
    id: md5((keyspace ?? "") + text),
    text,
    dialect: dialectOf(functions),
    tokenCount,
    keyspace,
    plan,
    clauses,
    schemaVersion: schema.version,
    usesCompileTime: context.variables.usesCompileTime,
    userFunctions: context.variables.userFunctions,
    warnings: [],
    needs,
    auditSubject: auditSubjectOf(statement, keyspace),
    bindVariables: context.variables.specifications(),
    partitionKeyIndexes: keyIndexes(plan, context.variables),
    resultMetadata:
      plan instanceof SelectPlan
        ? (plan.subscription?.metadata ?? plan.resultMetadata)
        : plan.kind === "explain"
          ? EXPLAIN_METADATA
          : plan.kind === "transaction" || plan.kind === "preview"
            ? plan.resultMetadata
            : null,
  }
}

function compilePlan(statement: Statement, context: CompileContext): Plan {
  switch (statement.kind) {
    case "select":
      if (statement.subscription !== undefined) return compileSubscribe(statement, context)
      return statement.isChecked === true ? compileChecked(statement, context) : compileWithRewrites(statement, context)
    case "insert":
    case "insertJson":
    case "update":
    case "delete":
      return conditional(compileModification(statement, context), context)
    case "batch":
      return compileBatch(statement, context)
    case "transaction":
      return compileTransaction(statement, context)
    case "explain":
      return compileExplain(statement, context, (explained) => compilePlan(explained, context))
    case "preview":
      return compilePreview(statement, context)
    case "truncate":
      return compileTruncate(statement, context)
    case "viewWait":
      return compileViewWait(statement, context)
    case "viewJob":
      return statement.action === "refresh" && statement.where.length > 0
        ? compileRangeRefresh(statement, context)
        : compileViewJob(statement, context)
    case "use":
      if (!context.schema.keyspaces.has(statement.keyspace))
        throw new InvalidRequestError(`Keyspace '${statement.keyspace}' does not exist`)
      return statement
    case "describe":
      return compileDescribe(statement, context.keyspace, context.functions.dialect)
    case "createRole":
    case "alterRole":
    case "dropRole":
    case "grantRole":
    case "revokeRole":
    case "grantPermissions":
    case "revokePermissions":
    case "listPermissions":
    case "listRoles":
    case "listUsers":
    case "listSuperusers":
    case "addIdentity":
    case "dropIdentity":
      return { kind: "role", statement, keyspace: context.keyspace }
    default:
      return compileDdl(statement, context.keyspace, context.functions)
  }
}

/** Compiles SELECT ... WITH CHECK, which reads a view and compares the rows that it finds with the base table. */
function compileChecked(statement: SelectStatement, context: CompileContext): Plan {
  const { view } = findTable(statement.table, context)
  const base =
    view === null || (view.groups ?? view.join ?? view.parts ?? view.isStaged) !== undefined
      ? null
      : context.schema.tableById(view.baseTable)
  if (base === null)
    throw new InvalidRequestError("WITH CHECK is only supported on materialized views whose rows are rows of one table")
  const plan = compileSelect(statement, context)
  plan.checkedAgainst = base
  return plan
}

/** Wraps a write that has an IF clause as a lightweight transaction. Other writes are returned unchanged. */
function conditional(plan: ModificationPlan, context: CompileContext): Plan {
  return (plan.definition.conditions ?? null) === null
    ? plan
    : new ConditionalPlan([plan], false, context.functions.dialect)
}

function compileTruncate(statement: TruncateStatement, context: CompileContext): Plan {
  const table = findTable(statement.table, context)
  if (table.kind === "view")
    throw new InvalidRequestError("Cannot TRUNCATE materialized view directly; must truncate base table instead")
  refuseReadOnly(table, "Truncation")
  return { kind: "truncate", table }
}

/**
 * Returns the indexes of the bind variables that make up the partition key, for token-aware routing. A batch has them
 * only if all its statements write to the same table.
 */
function keyIndexes(plan: Plan, variables: BindVariables): readonly number[] {
  if (plan.kind === "read" || plan.kind === "write" || plan.kind === "cas" || plan.kind === "transaction")
    return variables.partitionKeyIndexes(plan.table)
  if (plan.kind === "explain") return keyIndexes(plan.explained, variables)
  if (plan.kind !== "batch") return []
  const first = plan.statements[0]
  if (first === undefined) return []
  return plan.statements.every(({ table }) => table === first.table) ? variables.partitionKeyIndexes(first.table) : []
}
