// The audit log hook, which receives the role, the client address and the statement of each request, and Cassandra's
// audit categories.
import type { Plan } from "../../cql/plan.ts"
import type { ClientState } from "../../cql/request.ts"

export const AUDIT_CATEGORIES = ["AUTH", "DCL", "DDL", "DML", "QUERY", "OTHER"] as const
export type AuditCategory = (typeof AUDIT_CATEGORIES)[number]

/**
 * Called after a statement has been compiled and before it is authorized, so it also sees statements that are then
 * rejected.
 */
export type Audit = (
  category: AuditCategory,
  client: Pick<ClientState, "role" | "remote" | "keyspace">,
  operation: string,
) => void

export function categoryOf(plan: Plan): AuditCategory {
  switch (plan.kind) {
    case "read":
      return "QUERY"
    case "write":
    case "cas":
    case "batch":
      return "DML"
    case "transaction":
      return plan.writes.length > 0 ? "DML" : "QUERY"
    case "schema":
    case "truncate":
      return "DDL"
    case "role":
      return "DCL"
    default:
      return "OTHER"
  }
}

/** Cassandra categories that the settings accept but for which nothing is logged. */
const OTHER_CATEGORIES = ["ERROR", "PREPARE"]

/**
 * The categories to log. Both arguments are comma-separated lists, as in audit_logging_options, and an empty `included`
 * means all categories. Throws an Error for an unknown name.
 */
export function chosenCategories(included: string, excluded: string): AuditCategory[] {
  const [wanted = [], unwanted = []] = [included, excluded].map((list) =>
    list
      .toUpperCase()
      .split(/[\s,]+/)
      .filter((name) => name !== ""),
  )
  const unknown = [...wanted, ...unwanted].find((name) => ![...AUDIT_CATEGORIES, ...OTHER_CATEGORIES].includes(name))
  if (unknown !== undefined) throw new Error(`category ${unknown} not found in AuditLogEntryCategory`)
  return AUDIT_CATEGORIES.filter((name) => (wanted.length === 0 || wanted.includes(name)) && !unwanted.includes(name))
}
