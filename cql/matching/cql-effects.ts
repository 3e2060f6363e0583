// How the semantics 'cql' of a view affect a query that it answers.
import { underSemantics } from "../../data/schema/resolve-schema.ts"
import type { Schema, TableSchema } from "../../data/schema/schema.ts"
import { shownTable } from "../../data/schema/shown-table.ts"
import { lookupIn, upstreamOf } from "../../data/views/stages.ts"
import { hiddenPartIds } from "../../data/views/view-parts.ts"
import { constructsIn } from "../expressions/computation.ts"
import type { Selectable } from "../language/ast-terms.ts"
import { conditionOf } from "../language/conditions.ts"
import type { StandIn } from "../plan.ts"
import type { CompileContext } from "../terms/term.ts"
import { columnsIn, nodesIn } from "../terms/expression-tree.ts"
import { type StoredExpression, storedExpressions } from "../views/emit/stored-expressions.ts"
import { type Select, isReference } from "../views/query/query.ts"
import { identityOfSet } from "./identity.ts"
import { mayBeNull, mayLoseNulls } from "./lost-nulls.ts"
import type { Remainder, ViewQuery } from "./match.ts"
import { scratchContext } from "../rewrite/query-rewrite.ts"
import { SelectableCompiler } from "../expressions/selectable.ts"
import { orRefusal } from "../errors.ts"

interface Match {
  readonly query: Select
  readonly view: TableSchema
  readonly ofView: ViewQuery
  readonly remainder: Remainder
}

export interface CqlEffects extends Pick<StandIn, "warnings" | "advice"> {
  /**
   * It is equal for two views if they leave out the same nulls and compute the same parts of the query. A part that fails
   * is null if the view computes it, but an error if the read does.
   */
  readonly meaning: string
}

export function cqlEffects({ query, view, ofView, remainder }: Match, context: CompileContext): CqlEffects {
  if (view.semantics === "sql") return { meaning: "", warnings: [], advice: [] }
  const { nonNullTerms, columns } = ofView
  const read = [
    ...(remainder.selectors ?? []).map(({ selectable }) => selectable),
    ...remainder.where.map(conditionOf),
    ...(remainder.sortBy ?? []).map(({ expression }) => expression),
  ]
  const used = new Set(read.flatMap(columnsIn))
  const computed = columns.flatMap(({ name, node }) => (used.has(name) && !isReference(node) ? node : []))
  const losesNulls = nonNullTerms !== null && mayLoseNulls(query, nonNullTerms)
  return {
    meaning:
      identityOfSet(computed) +
      (losesNulls ? identityOfSet(nonNullTerms.filter((term) => mayBeNull(term, query))) : ""),
    warnings: losesNulls ? [nullRowsWarning(view)] : [],
    advice: adviceFor(query, view, read, context),
  }
}

function nullRowsWarning({ keyspace, name }: TableSchema): string {
  return (
    `Materialized view ${keyspace}.${name} has the semantics 'cql', so the result can lack rows with a null in a term ` +
    `that the query groups, ranks or joins by. Create it again to include them, or write IS NOT NULL in the view and the query to confirm`
  )
}

/** Only stored expressions have types, so this lists their constructs, except for functions that the query does not call. */
function adviceFor(query: Select, view: TableSchema, read: readonly Selectable[], context: CompileContext): string[] {
  const { schema } = context
  const calls = nodesIn(query as unknown as Selectable).flatMap((node) =>
    node.kind === "function" ? node.name.name : [],
  )
  const isUsed = (construct: string): boolean => {
    const name = /^([a-z][\w$]*)\(/.exec(construct)?.[1]
    return name === undefined || calls.includes(name)
  }
  const stored = expressionsBehind(view, schema)
  const differences = new Set(
    stored.flatMap(({ node, condition = node, table }) => [
      ...constructsIn(condition, underSemantics(table, "sql")).differences,
    ]),
  )
  const shown = underSemantics(shownTable(view), "sql")
  const inSql = {
    ...scratchContext(context),
    table: shown,
    allowsSql: true,
    semantics: shown.semantics,
    usedZones: new Map(),
    differences,
  }
  for (const node of read) orRefusal(() => new SelectableCompiler(shown, inSql).compile(node))
  return constructWarnings(view.name, [...differences].filter(isUsed))
}

function expressionsBehind({ descriptor }: TableSchema, schema: Schema): StoredExpression[] {
  const byId = lookupIn(schema)
  return upstreamOf(descriptor, byId)
    .filter(({ view }) => view !== null && view.semantics !== "sql")
    .flatMap((each) => [each, ...hiddenPartIds(each.view).map(byId)])
    .flatMap((part) => storedExpressions(part, schema))
}

function constructWarnings(view: string, constructs: readonly string[]): string[] {
  if (constructs.length === 0) return []
  return [`Materialized view '${view}' follows CQL, whose results can differ from SQL's for ${constructs.join(", ")}`]
}
