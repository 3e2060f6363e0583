// Compiles WAIT FOR VIEW and WAIT FOR ALL VIEWS.
import { userViews } from "../../../data/schema/logical-schema.ts"
import type { TableSchema } from "../../../data/schema/schema.ts"
import { lookupIn, upstreamOf } from "../../../data/views/stages.ts"
import { guaranteeOf } from "../../../data/views/view-guarantee.ts"
import { maintenanceOf } from "../../../data/views/view-maintenance.ts"
import { keyspaceOf } from "../../catalog/edit.ts"
import { InvalidRequestError } from "../../errors.ts"
import type { ViewWaitStatement } from "../../language/ast-dml.ts"
import type { ViewWaitPlan } from "../../plan.ts"
import type { CompileContext } from "../../terms/term.ts"
import { findView, timeoutOf } from "./job-plan.ts"

const WAIT_TIMEOUT_MS = 60_000

/** Throws InvalidRequestError. */
export function compileViewWait(statement: ViewWaitStatement, context: CompileContext): ViewWaitPlan {
  const { limits, repairsBase } = statement
  const level = limits.consistency?.toUpperCase() ?? "ALL"
  const isLocal = level === "LOCAL_QUORUM"
  const isQuorum = isLocal || level === "QUORUM"
  const isRefreshed = (view: TableSchema): boolean => guaranteeOf(view, context.schema) === "refreshed"
  const views =
    statement.views?.map((name) => findView(name, context)) ??
    filledViews(statement, context).filter((view) => !((isQuorum || repairsBase) && isRefreshed(view)))
  const timeoutMs = timeoutOf(limits.timeout, WAIT_TIMEOUT_MS)
  if (level !== "ALL" && !isQuorum)
    throw new InvalidRequestError(
      `WAIT FOR VIEW supports the consistency levels LOCAL_QUORUM, QUORUM and ALL, not ${level}`,
    )
  const refreshed = repairsBase ? views.find(isRefreshed) : undefined
  if (refreshed !== undefined)
    throw new InvalidRequestError(
      `Cannot wait WITH REPAIR for ${refreshed.keyspace}.${refreshed.name}: writes reach it only through REFRESH MATERIALIZED VIEW`,
    )
  return { kind: "viewWait", views: [...new Set(views)], isQuorum, isLocal, repairsBase, timeoutMs }
}

/** Returns the keyspace's views, except those that await a first REFRESH or are about to be dropped. */
function filledViews(statement: ViewWaitStatement, { schema, keyspace: session }: CompileContext): TableSchema[] {
  const name = keyspaceOf({ keyspace: statement.keyspace, name: "" }, session)
  const keyspace = schema.keyspaces.get(name)
  if (keyspace === undefined) throw new InvalidRequestError(`Keyspace '${name}' does not exist`)
  const drops = [...keyspace.tables.values()].flatMap(({ view }) => view?.rebuild?.drops ?? [])
  return userViews(keyspace)
    .filter((view) => drops.every(({ table }) => table !== view.name))
    .filter(({ descriptor }) =>
      upstreamOf(descriptor, lookupIn(schema)).every((each) => !maintenanceOf(each).isDeferred),
    )
}
