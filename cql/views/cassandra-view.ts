// Compiles a Cassandra-style view. Its statement is its own layout, and emitting that directly reports Cassandra's errors,
// in Cassandra's order.
import { resolveTable } from "../../data/schema/resolve-schema.ts"
import { findTable } from "../catalog/edit.ts"
import { InvalidRequestError, RequestError, orRefusal } from "../errors.ts"
import type { CreateViewStatement } from "../language/ast-schema.ts"
import type { SelectQuery } from "../language/ast-view-query.ts"
import { readsClock } from "../language/clock-calls.ts"
import { selectorsOf, starsOf } from "../language/query-tree.ts"
import { isGiven } from "./bind/key.ts"
import { type DraftInput, ViewDraft } from "./draft.ts"
import type { Target } from "./emit/rows.ts"
import { emitView } from "./emit/view.ts"
import { onlySelectsColumns } from "./plan/cassandra-views.ts"
import { Scan } from "./plan/scan.ts"
import { explainingRefusals } from "./refusals.ts"

type Request = Omit<Target, "schema" | "keyspace" | "id">

/** Throws RequestError. REQUIRES: the statement is in the CQL grammar. */
export function compileCassandraView(input: DraftInput, request: Request): ViewDraft {
  const { statement } = request
  const clause = addedClause(statement)
  if (clause !== null)
    throw new InvalidRequestError(`${clause} in materialized views needs materialized_view_extensions_enabled`)
  const draft = new ViewDraft(input)
  const { baseTable, primaryKey, clusteringOrder } = statement
  const query = statement.query as SelectQuery
  const selectors = starsOf(query).length > 0 ? null : selectorsOf(query)
  const source = new Scan(resolveTable(draft.source(baseTable.name)))
  const target = { ...request, schema: draft.schema, keyspace: draft.keyspace, id: draft.nextId }
  draft.add(emitView({ source, selectors, where: query.where, primaryKey, clusteringOrder }, target))
  return draft
}

/** Returns the error of a statement in Cassandra's syntax, whose text is Cassandra's, or null for any other statement. */
export function cassandraError(input: DraftInput, request: Request): RequestError | null {
  const { statement } = request
  const base = findTable(input.keyspace, statement.baseTable.name)
  if (input.preview !== undefined || base?.view !== null || !onlySelectsColumns(statement)) return null
  if (readsClock((statement.query as SelectQuery).where)) return null
  const compile = (): void => void compileCassandraView(input, { ...request, semantics: "cql" })
  const outcome = orRefusal(() => explainingRefusals(statement, input.keyspace, compile))
  return outcome instanceof RequestError ? outcome : null
}

/** Returns a clause that Cassandra lacks. */
function addedClause(statement: CreateViewStatement): string | null {
  const { from, groupBy, having } = statement.query as SelectQuery
  if (from?.form === "join") return "JOIN"
  return groupBy.length > 0 || having !== undefined || !isGiven(statement) ? "GROUP BY" : null
}
