// The filters of audit_logging_options, which select the lines of the audit log by category, keyspace and user.
import { AUDIT_CATEGORIES, type AuditCategory } from "../../cql/audit-subject.ts"

/** Each list has a `key` in the admin API, a `setting` in cassandra.yaml, and a `flag` on the command line. */
export const AUDIT_LISTS = (["Keyspaces", "Users"] as const).flatMap((names) =>
  (["included", "excluded"] as const).map((side) => ({
    key: `${side}${names}` as const,
    setting: `${side}_${names.toLowerCase()}`,
    flag: `${side}-${names.toLowerCase()}`,
    description: `${side === "included" ? "audit only" : "do not audit"} these ${names.toLowerCase()}`,
  })),
)

export type AuditList = (typeof AUDIT_LISTS)[number]["key"]

export interface AuditFilter extends Partial<Readonly<Record<AuditList, readonly string[] | undefined>>> {
  /** If empty, the audit log is disabled. */
  readonly categories: readonly AuditCategory[]
}

/** As in Cassandra, exclusion wins, and a line without a name passes only if `included` is empty. */
export function passes(
  name: string | null,
  included: readonly string[] = [],
  excluded: readonly string[] = [],
): boolean {
  if (name === null) return included.length === 0
  return !excluded.includes(name) && (included.length === 0 || included.includes(name))
}

/** Splits a list at commas only, because a role's name may contain spaces. */
export function namesIn(list: string): string[] {
  return list.split(",").flatMap((name) => name.trim() || [])
}

/** Returns the categories that pass two comma-separated lists. Throws an Error for an unknown name. */
export function chosenCategories(included: string, excluded: string): AuditCategory[] {
  const [wanted = [], unwanted = []] = [included, excluded].map((list) => list.toUpperCase().match(/[^\s,]+/g) ?? [])
  const unknown = [...wanted, ...unwanted].find((name) => !AUDIT_CATEGORIES.some((known) => known === name))
  if (unknown !== undefined) throw new Error(`category ${unknown} not found in AuditLogEntryCategory`)
  return AUDIT_CATEGORIES.filter((name) => passes(name, wanted, unwanted))
}
