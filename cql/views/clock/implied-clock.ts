// `age(t)` reads the clock without naming it.
import type { Selectable } from "../../language/ast-terms.ts"
import { CURRENT_DATE } from "../../language/clock-calls.ts"
import { replaceSyntax } from "../../language/query-tree.ts"
import { withSpanOf } from "../../language/source-spans.ts"

/** Returns any syntax tree with `age(current_date(), t)` for each `age(t)`. Unchanged parts keep their identity. */
export function withExplicitClock<T>(syntax: T): T {
  return replaceSyntax(syntax, (part) => {
    const node = part as Selectable
    const isAge = node.kind === "function" && node.name.name === "age" && (node.name.keyspace ?? "system") === "system"
    return isAge && node.arguments.length === 1
      ? withSpanOf(node, { ...node, arguments: [CURRENT_DATE, ...node.arguments] })
      : part
  })
}
