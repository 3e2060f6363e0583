// Handles the requests of the Views panel.
import type { PlanStep } from "../../../cql/explain/plan-step.ts"
import { ControlError, type RouteContext } from "../control/route.ts"
import { optionalTextField, textField } from "./body-fields.ts"
import { checkLogin } from "./login.ts"
import { runningNode, withUserConnection } from "./user-connection.ts"
import type { ViewStatus, ViewsResponse } from "./view-types.ts"
import type { Connection } from "../../client/connection.ts"

const NODE_TIMEOUT_MS = 10_000

export function readViews(context: RouteContext): Promise<ViewsResponse> {
  return withUserConnection(context, optionalTextField(context.body, "node"), queryViews)
}

export async function queryViews(connection: Connection): Promise<ViewsResponse> {
  const options = { timeoutMs: NODE_TIMEOUT_MS }
  const local = await connection.query("SELECT schema_version FROM system.local", options)
  const { rows } = await connection.query("SELECT JSON * FROM system_views.view_status", options)
  return {
    schemaVersion: local.rows[0]?.[0]?.toString("hex") ?? "",
    views: rows.map(([json]) => JSON.parse(String(json)) as ViewStatus),
  }
}

/** Like DESCRIBE, this needs a login but no permission. */
export async function readViewPlan(context: RouteContext): Promise<PlanStep> {
  const { cluster, body } = context
  await checkLogin(context)
  const { address, adminPort } = runningNode(cluster, optionalTextField(body, "node"))
  const query = new URLSearchParams({ keyspace: textField(body, "keyspace"), view: textField(body, "view") })
  const response = await fetch(`http://${address}:${adminPort}/view-plan?${query}`, {
    signal: AbortSignal.timeout(NODE_TIMEOUT_MS),
  })
  const plan: unknown = await response.json()
  if (!response.ok) throw new ControlError(response.status, (plan as { error: string }).error)
  return plan as PlanStep
}
