// Compiles a query as a view in a private schema, and a SELECT that reads its result.
import type { Schema, TableSchema } from "../../data/schema/schema.ts"
import { isImmediate } from "../../data/views/view-maintenance.ts"
import { assert } from "../../runtime/pure.ts"
import type { PreviewStatement } from "../language/ast.ts"
import type { SelectStatement } from "../language/ast-dml.ts"
import type { Term } from "../language/ast-terms.ts"
import { parameterNode } from "../language/parse-terms.ts"
import { parseStored } from "../language/parse.ts"
import { createView } from "../schema/view.ts"
import type { SelectPlan } from "../select/run/select-plan.ts"
import { compileSelect } from "../select/select.ts"
import { BindVariables } from "../terms/bind-variables.ts"
import { columnNode, selectorOf } from "../terms/expression-tree.ts"
import type { CompileContext } from "../terms/term.ts"
import { integer } from "../views/lower/set-operators.ts"
import { type PreviewRules, type Query, columnsOf, reference, selectFrom } from "../views/query/query.ts"
import { needsResult } from "../views/stored/result-table.ts"
import { FIRST_ID, privateSchema, resolved, withTotals } from "./private-schema.ts"
import { parameterized } from "./query-parameters.ts"
import { baseTablesOf } from "../../data/entries/view-shape.ts"
import { hasSecretKey } from "../roles/definer-reads.ts"

const NO_UUID = "00000000-0000-0000-0000-000000000000"

export interface QueryView {
  readonly schema: Schema
  /** The resolved query, with parameters. */
  readonly query: Query
  /** The sources that are read with a SELECT. */
  readonly read: readonly TableSchema[]
  /** Whether CREATE would compile the same view. */
  readonly isAsCreated: boolean
  readonly select: SelectPlan
  readonly warnings: readonly string[]
}

/**
 * With `asCreated`, the clock needs stages and a plain view stands for its table, as in CREATE. REQUIRES: the statement
 * has the private names of its tables. Throws RequestError.
 */
export function compileQueryView(
  { definition, clauses, markers, isSelect, resultNames = [] }: PreviewStatement,
  sources: readonly TableSchema[],
  context: CompileContext,
  asCreated: boolean,
): QueryView {
  const { functions } = context
  const keyspace = definition.view.keyspace as string
  const plain = sources.filter((each) => each.view !== null && isImmediate(each) && !needsResult(each.descriptor))
  const unread = asCreated ? plain.flatMap(({ id, view }) => [id, ...(view === null ? [] : baseTablesOf(view))]) : []
  const read = sources.filter(({ id }) => !unread.includes(id))
  const before = privateSchema(
    context.schema,
    keyspace,
    sources,
    read.filter(({ view }) => view === null),
  )
  let found = null as (Pick<QueryView, "query" | "isAsCreated"> & { outer: Outer }) | null
  const rules: PreviewRules = {
    read: new Set(read.map(({ id }) => id)),
    secretKeys: new Set(read.flatMap((each) => (isSelect && hasSecretKey(each) ? each.id : []))),
    isSelect,
    compileTimes: context.variables.compileTimes,
    rewrite: (written, names) => {
      const query = parameterized(written, markers.length)
      const { rows, ...limit } = isSelect ? withoutLimit(query) : { rows: query }
      const compiled = asCreated ? written : inDistinctOrder(rows)
      const selectors = columnsOf(rows).map(({ name }, at) =>
        selectorOf(columnNode(name), resultNames[at] ?? (names[at] as string)),
      )
      const outer = { ...limit, ...((isSelect || selectors.some(({ alias }) => alias !== null)) && { selectors }) }
      found = { query, outer, isAsCreated: compiled === written && plain.length === 0 }
      return compiled
    },
  }
  const create = createView(definition, keyspace, functions, rules)
  const { next, warnings } = create(before.schema, before.descriptor, functions.nowMicros(), () => NO_UUID)
  assert(found !== null, "every definition is resolved")
  const hasRowsOf = (id = 0): boolean => id >= FIRST_ID || rules.read.has(id)
  const schema = withTotals(resolved(next, before.schema), ({ view }) => hasRowsOf(view?.baseTable))
  const { limit = null, offset, json = false } = clauses
  const statement = {
    ...(parseStored("SELECT * FROM t") as SelectStatement),
    table: definition.view,
    json,
    limit: limit && asParameter(limit),
    ...(offset && { offset: asParameter(offset) }),
    ...found.outer,
  }
  const select = compileSelect(statement, { ...context, schema, variables: new BindVariables() })
  return { ...found, schema, read, select, warnings }
}

/** The clauses that the reading SELECT takes over. */
type Outer = Partial<Pick<SelectStatement, "selectors" | "limit" | "offset">>

function asParameter(term: Term): Term {
  return term.kind === "marker" ? parameterNode(term.index) : term
}

/** A reader keeps only the best rows of a sort, whereas a view would hold all of them once more. */
function withoutLimit(query: Query): Outer & { readonly rows: Query } {
  if ("branches" in query) return { rows: query }
  const { limit, ...ranking } = query.ranking
  if (limit === undefined || limit.withTies) return { rows: query }
  const [count, offset] = [integer(limit.count), integer(limit.offset)] as [Term, Term]
  return { rows: { ...query, ranking }, limit: count, ...(limit.offset > 0 && { offset }) }
}

/** In a view, the ORDER BY of DISTINCT ON only chooses rows. A query also returns them in that order. */
function inDistinctOrder(query: Query): Query {
  if ("branches" in query) return query
  const { distinctOn, orderBy, limit } = query.ranking
  if (distinctOn === undefined || orderBy === undefined || limit !== undefined) return query
  const terms = orderBy.map(({ expression }, at) => ({ name: `distinct$${at}`, node: expression }))
  const rows = selectFrom("distinct$", { ...query, columns: [...query.columns, ...terms] })
  return {
    ...rows,
    columns: rows.columns.slice(0, query.columns.length),
    ranking: { orderBy: orderBy.map((key, at) => ({ ...key, expression: reference("distinct$", `distinct$${at}`) })) },
  }
}
