// What an audit log is told of: who ran what, from where. Categories are Cassandra's.
import type { Plan } from "../../cql/plan.ts"
import type { ClientState } from "../../cql/request.ts"

export const AUDIT_CATEGORIES = ["AUTH", "DCL", "DDL", "DML", "QUERY", "OTHER"] as const
export type AuditCategory = (typeof AUDIT_CATEGORIES)[number]

/** Called before the request is run, also when it is going to be refused. */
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
    case "schema":
    case "truncate":
      return "DDL"
    case "role":
      return "DCL"
    default:
      return "OTHER"
  }
}

/** Of Cassandra's, and with no lines of their own here. */
const OTHER_CATEGORIES = ["ERROR", "PREPARE"]

/** Both are lists with commas, as in audit_logging_options; nothing included means everything. Throws an Error for an unknown name. */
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
