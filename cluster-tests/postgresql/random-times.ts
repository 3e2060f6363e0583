// Random expressions with time zones, PostgreSQL's literals of times, templates, and types that need sort keys.
import type { Random } from "../../runtime/random.ts"
import { oneIn, pick } from "../../simulation/operator/draws.ts"

const ZONES = ["'Europe/Oslo'", "'America/St_Johns'", "'Australia/Lord_Howe'", "'PST'", "'+05:30'"]
const TIMES = ["'20240101'", "'Jan 1, 2024 12:00 PM'", "'2024-01-01 01:00:03 Europe/Oslo'", "'infinity'"]

/** Returns expressions that contain `sql` and have its type. */
export function timesAround(random: Random, sql: string, type: string): string[] {
  const zone = (): string => pick(random, ZONES)
  switch (type) {
    case "timestamp":
      return [
        `((${sql} + interval '90 days') AT TIME ZONE ${zone()} AT TIME ZONE ${zone()})`,
        `date_trunc('day', ${sql}, ${zone()})`,
        `CASE WHEN ${sql} < ${pick(random, TIMES)} THEN ${sql} END`,
      ]
    case "decimal":
      return [`to_char(${sql}, 'FM999999999990.00')::numeric`]
    case "text":
      return [`format('%3s|%1$L', ${sql})`]
    default:
      return []
  }
}

/** Returns a term of ORDER BY, which is sometimes an interval or a UUID that is computed from `sql`. */
export function sortTerm(random: Random, { sql, type }: { readonly sql: string; readonly type: string }): string {
  if (!oneIn(random, 4)) return sql
  return type === "int" ? `${sql} * interval '9 hours'` : type === "text" ? `md5(${sql})::uuid` : sql
}
