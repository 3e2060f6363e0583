// `age(t)` reads the clock without naming it.
import type { Selectable } from "../../language/ast-terms.ts"
import { CURRENT_DATE } from "../../language/clock-calls.ts"

/** Returns any syntax tree with `age(current_date(), t)` for each `age(t)`. Unchanged parts keep their identity. */
export function withExplicitClock<T>(syntax: T): T {
  if (typeof syntax !== "object" || syntax === null) return syntax
  let result = syntax
  for (const [key, part] of Object.entries(syntax)) {
    const replaced: unknown = withExplicitClock(part)
    if (replaced !== part) result = Object.assign(Array.isArray(result) ? [] : {}, result, { [key]: replaced })
  }
  const node = result as object as Selectable
  const isAge = node.kind === "function" && node.name.name === "age" && (node.name.keyspace ?? "system") === "system"
  return isAge && node.arguments.length === 1 ? { ...result, arguments: [CURRENT_DATE, ...node.arguments] } : result
}
